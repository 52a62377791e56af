"""The code that the Python tests share. tests/conftest.py has their fixtures."""

from lib.ports import free_port, free_ports

from .cluster import Cluster, Member, encoded
from .processes import ROOT, TIMEOUT, background, in_parallel, output_of, run, until

__all__ = ["ROOT", "TIMEOUT", "Cluster", "Member", "background", "encoded", "free_port", "free_ports", "in_parallel",
           "output_of", "run", "until"]
