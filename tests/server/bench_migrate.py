#!/usr/bin/env python3
"""Measures how long writes pause when a cluster moves from etcd and back, and the time of a backup and of a restore.

usage: bench_migrate.py SERVER [MEGABYTES [MEMBERS]]

The defaults are 200 MB of values, with 4 kB each, and one member. Real members work at the same time on their own hosts, so one
member shows their pause, without the time to copy the file. The data is in TMPDIR, which needs 7 times the size for each member.
"""

import base64
import os
import pathlib
import shutil
import sys
import tempfile
import time

from moving import Cluster, data_of, in_parallel, output_of, run
from serving import ask, encoded, put, until

VALUE_BYTES, KEYS_OF_BATCH = 4000, 125


def fill(cluster, megabytes):
    value = base64.b64encode(os.urandom(VALUE_BYTES)).decode()

    def write(batch):
        puts = [{"request_put": {"key": encoded(f"{batch}/{i}"), "value": value}} for i in range(KEYS_OF_BATCH)]
        assert until(lambda: ask(cluster.members[0].client, "/v3/kv/txn", {"success": puts})[0] == 200)

    in_parallel(write, range(megabytes * 10**6 // (VALUE_BYTES * KEYS_OF_BATCH)))


def timed(what, function):
    start = time.monotonic()
    result = function()
    print(f"{what:<36}{time.monotonic() - start:7.1f} s", flush=True)
    return result


def back_up_and_restore(cluster, folder, program, tool):
    file, restored = folder / "backup.db", folder / "restored"
    timed(f"backup of {program}", lambda: output_of(cluster.ctl("snapshot", "save", file)))
    timed(f"restore of {program}", lambda: output_of(run(tool, "snapshot", "restore", file, "--data-dir", restored)))
    file.unlink()
    shutil.rmtree(restored)


def move(cluster, to):
    timed("  stop", cluster.stop)
    states = timed("  prepare", lambda: cluster.prepare(to))
    timed("  export", lambda: output_of(cluster.export(states)))
    timed("  convert", cluster.convert)
    timed("  start", lambda: cluster.start(to))
    assert until(lambda: put(cluster.members[0].client, "moved", to)[0] == 200)


def main(server, megabytes="200", members="1"):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        cluster = Cluster(server, folder, [f"m{i}" for i in range(int(members))], [f"--quota-backend-bytes={64 << 30}"])
        try:
            cluster.start("etcd")
            fill(cluster, int(megabytes))
            print(f"etcd's database has {(data_of(cluster.members[0]) / 'member/snap/db').stat().st_size // 10**6} MB")
            for program, tool, to in (("etcd", "etcdutl", "quorate"), ("quorate", server, "etcd")):
                back_up_and_restore(cluster, folder, program, tool)
                timed(f"pause of the move to {to}", lambda: move(cluster, to))
                cluster.file.unlink()
                for member in cluster.members:
                    shutil.rmtree(data_of(member) / "before-migration-1")
        finally:
            cluster.close()


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4 or not all(word.isdigit() for word in sys.argv[2:]):
        sys.exit(__doc__)
    main(*sys.argv[1:])
