"""Checks that a cluster writes nothing to its disks while clients only read, renew a lease and probe its health."""

import contextlib
import time

import pytest

from harness import TIMEOUT, until
from harness.disks import tables_of


def files_of(folder):
    """Returns the time of the last change for everything in the data directories."""
    times = {}
    for path in folder.glob("*/**/*"):
        with contextlib.suppress(FileNotFoundError):
            times[str(path.relative_to(folder))] = path.stat().st_mtime_ns
    return times


def stays_unchanged(cluster, seconds):
    before = files_of(cluster.folder)
    assert before, "the members have no files"
    for _ in range(seconds):
        for member in cluster.members:
            assert member.get("k") == "v"
            assert member.call("lease/keepalive", ID=1)["result"]["TTL"] == "600"
            member.page("/health")
            member.page("/metrics")
        time.sleep(1)
        if changed := before.items() ^ files_of(cluster.folder).items():
            print("changed:", *sorted(dict(changed)))
            return False
    return True


@pytest.mark.parametrize("seconds", [5, pytest.param(900, marks=pytest.mark.night)])
def test_an_idle_cluster_changes_no_files(cluster, folder, seconds):
    member = cluster.start_new("abc")[0]
    member.call("lease/grant", ID=1, TTL=600)
    before = files_of(folder)
    member.put("k", "v")
    assert files_of(folder) != before
    # The members first finish the work that their start and the put have caused. They flush it after five minutes.
    until(lambda: stays_unchanged(cluster, seconds), "the files stay unchanged", timeout=TIMEOUT + seconds)
    if seconds > 300:
        assert tables_of(member), "the store has flushed the put"
