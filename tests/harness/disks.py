"""Lets the disks of running members hang or fail, with strace."""

import contextlib
import os
from pathlib import Path

import pytest

from .processes import background, run, until


def strace(calls, fault):
    """Returns a command that injects a fault into these system calls. Skips the test if the machine forbids this."""
    if run("strace", "-e", "trace=none", "true").returncode:
        pytest.skip("this machine does not permit strace")
    return ["strace", "-f", "-qq", "-o", os.devnull, "-e", f"trace={calls}", "-e", f"inject={calls}:{fault}"]


@contextlib.contextmanager
def attached(command, members):
    def is_traced(member):
        threads = Path(f"/proc/{member.process.pid}/task").glob("*/status")
        with contextlib.suppress(OSError):  # a thread has just ended
            return not any("TracerPid:\t0" in each.read_text() for each in threads)

    with background(*command, *(f"-p{each.process.pid}" for each in members)):
        until(lambda: all(map(is_traced, members)), "strace is attached")
        yield


def hanging_disks(members, only=(), calls="fdatasync,fsync"):
    """Blocks the syncs or other calls of these members during a `with` statement. `only` restricts this to some files."""
    return attached([*strace(calls, "delay_enter=600s"), *(f"-P{path}" for path in only)], members)


def slow_disks(members):
    """Delays all syncs of these members by 200 ms during a `with` statement."""
    return attached(strace("fdatasync,fsync", "delay_enter=200ms"), members)


def unreadable(files, error="EIO"):
    """Returns a command of strace that fails all reads of these files or folders."""
    return [*strace("read,pread64,preadv2,getdents64", f"error={error}"), *(f"-P{path}" for path in files)]


def tables_of(*members):
    return [path for member in members for path in member.data.glob("member/store/state-*/*.sst")]
