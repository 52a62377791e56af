#!/usr/bin/env python3
"""Checks that a cluster writes nothing to its disks while clients only read, renew a lease and probe its health.

usage: idle.py SERVER ROUNDS

A round takes about a second. The last line is `N passed, M failed`.
"""

import contextlib
import pathlib
import sys
import tempfile
import time

from serving import Trial, ask, encoded, kill, members_of, page, put, until


def files_of(folder):
    """Returns the time of the last change for everything in the data directories."""
    times = {}
    for path in folder.glob("*/**/*"):
        with contextlib.suppress(FileNotFoundError):
            times[str(path.relative_to(folder))] = path.stat().st_mtime_ns
    return times


def stays_unchanged(folder, members, rounds):
    before = files_of(folder)
    assert before, "the members have no files"
    for _ in range(rounds):
        for member in members:
            assert ask(member.client, "/v3/kv/range", {"key": encoded("k")})[1]["count"] == "1"
            assert ask(member.client, "/v3/lease/keepalive", {"ID": 1})[1]["result"]["TTL"] == "600"
            page(member.client, "/health")
            page(member.client, "/metrics")
        time.sleep(1)
        if changed := before.items() ^ files_of(folder).items():
            print("changed:", *sorted(dict(changed)), flush=True)
            return False
    return True


def main():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        members = members_of(sys.argv[1], folder, "abc")
        trial = Trial(members)
        try:
            ready = [member.start() for member in members]
            assert all(until(each) for each in ready)
            ask(members[0].client, "/v3/lease/grant", {"ID": 1, "TTL": 600})
            before = files_of(folder)
            put(members[0].client, "k", "v")
            trial.check("a put changes files", files_of(folder) != before)
            # The members first finish the work that their start and the put have caused.
            trial.check("an idle cluster changes no files", until(lambda: stays_unchanged(folder, members, int(sys.argv[2]))))
        finally:
            kill(members)
        return trial.close()


if __name__ == "__main__":
    sys.exit(main())
