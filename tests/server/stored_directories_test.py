"""Checks that the server continues with the data directory of each released version."""

import pytest

from harness.stored_directories import STORED, check


@pytest.mark.parametrize("name", sorted({"0.1.0.tar.xz", *(path.name for path in STORED.glob("*.tar.xz"))}))
def test_the_server_continues_with_the_directory_of_a_release(quorate, etcd, name):
    check(quorate, STORED / name)
