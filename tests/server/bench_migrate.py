"""Measures how long writes pause when a cluster moves from etcd and back, and the time of a backup and of a restore.

usage: ./dev bench migrate [MEGABYTES [MEMBERS]]

The defaults are 200 MB of values, with 4 kB each, and one member. Real members work at the same time on their own hosts, so one
member shows their pause, without the time to copy the file. The data is in TMPDIR, which needs 7 times the size for each member.
"""

import base64
import os
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import ROOT, Cluster, encoded, output_of, until
from harness.migration import Migration

VALUE_BYTES, KEYS_OF_BATCH = 4000, 125


def fill(member, megabytes):
    value = base64.b64encode(os.urandom(VALUE_BYTES)).decode()

    def write(batch):
        puts = [{"request_put": {"key": encoded(f"{batch}/{i}"), "value": value}} for i in range(KEYS_OF_BATCH)]
        until(lambda: member.try_call("kv/txn", success=puts)[0] == 200)

    with ThreadPoolExecutor() as pool:
        list(pool.map(write, range(megabytes * 10**6 // (VALUE_BYTES * KEYS_OF_BATCH))))


def timed(what, function):
    start = time.monotonic()
    result = function()
    print(f"{what:<36}{time.monotonic() - start:7.1f} s", flush=True)
    return result


def back_up_and_restore(member, folder, program, tool):
    file, restored = folder / "backup.db", folder / "restored"
    timed(f"backup of {program}", lambda: member.etcdctl("--command-timeout=600s", "snapshot", "save", file, timeout=None))
    timed(f"restore of {program}", lambda: output_of(tool, "snapshot", "restore", file, "--data-dir", restored, timeout=None))
    file.unlink()
    shutil.rmtree(restored)


def move(migration, to):
    timed("  stop", migration.cluster.stop)
    states = timed("  prepare", lambda: migration.prepare(to))
    timed("  export", lambda: migration.export(states))
    timed("  convert", migration.convert)
    timed("  start", lambda: migration.start(to))
    until(lambda: migration.cluster.members[0].try_put("moved", to)[0] == 200)


def main(megabytes=200, size=1):
    with tempfile.TemporaryDirectory() as folder, Cluster(ROOT / "build/quorate", folder) as cluster:
        first, *_ = cluster.define([f"m{i}" for i in range(size)], f"--quota-backend-bytes={64 << 30}")
        migration = Migration(cluster)
        migration.start("etcd")
        fill(first, megabytes)
        print(f"etcd's database has {(first.data / 'member/snap/db').stat().st_size // 10**6} MB")
        for program, tool, to in (("etcd", "etcdutl", "quorate"), ("quorate", cluster.program, "etcd")):
            back_up_and_restore(first, cluster.folder, program, tool)
            timed(f"pause of the move to {to}", lambda: move(migration, to))
            migration.file.unlink()
            for member in cluster.members:
                shutil.rmtree(member.data / "before-migration-1")


if __name__ == "__main__":
    if len(sys.argv) > 3 or not all(word.isdigit() for word in sys.argv[1:]):
        sys.exit(__doc__)
    main(*map(int, sys.argv[1:]))
