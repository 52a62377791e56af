#!/usr/bin/python3
"""usage: tests/release/two_builds.py SERVER SERVER

Checks that two builds with different versions of RocksDB read each other's data directories and snapshots.
The last line is `N passed, M failed`.
"""

import itertools
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "server"))
import stored_directories  # noqa: E402
from serving import Member, Trial, ask, free_ports, kill, members_of, put, until  # noqa: E402


def rocksdb_of(server):
    return re.search(r"RocksDB \S+", subprocess.check_output([server, "version"], text=True))[0]


def start(members):
    for member, is_ready in [(member, member.start()) for member in members]:
        assert until(is_ready), member.log.read_text()


def hash_of(member, revision):
    return until(lambda: ask(member.client, "/v3/maintenance/hashkv", {"revision": revision})[1].get("hash"))


def check_snapshot(trial, writer, reader, folder, name):
    """Lets a learner receive a snapshot. Then both members exchange their programs twice."""
    [leader] = trial.members = members_of(writer, folder, ["leader"])
    start([leader])
    for number in range(200):  # more than the leader keeps in its log for slow members
        status, answer = put(leader.client, f"key/{number % 20}", f"{number:10}" * 100_000)
        assert status == 200, answer
    revision = answer["header"]["revision"]
    assert trial.ctl("compact", "--physical", "190") and trial.ctl("defrag")
    expected = hash_of(leader, revision)
    assert expected

    client, peer = free_ports(2)
    url = f"http://127.0.0.1:{peer}"
    assert trial.ctl("member", "add", "learner", "--learner", f"--peer-urls={url}")
    learner = Member(reader, folder, "learner", client, peer, f"{leader.cluster},learner={url}")
    learner.command.append("--initial-cluster-state=existing")
    trial.members.append(learner)
    start([learner])
    trial.check(f"{name}: a snapshot is installed", until(lambda: "installed a snapshot" in learner.log.read_text()))
    learner_id = trial.status(learner)["header"]["member_id"]
    assert until(lambda: ask(leader.client, "/v3/cluster/member/promote", {"ID": learner_id})[0] == 200)

    for exchanges in range(3):
        if exchanges > 0:
            assert trial.ctl("put", "later", "value") and trial.ctl("defrag")
            kill(trial.members)
            leader.command[0], learner.command[0] = learner.command[0], leader.command[0]
            start(trial.members)
        for member in trial.members:
            trial.check(f"{name}: the {member.name} has all data after {exchanges} exchanges", hash_of(member, revision) == expected)


def main(*servers):
    trial = Trial([])
    trial.check("the builds have different versions of RocksDB", len(set(map(rocksdb_of, servers))) == 2)
    for writer, reader in itertools.permutations(servers):
        name = f"from {rocksdb_of(writer)} to {rocksdb_of(reader)}"
        with tempfile.TemporaryDirectory() as folder:
            stored_directories.save(trial, writer, Path(folder), Path(folder, name))
            stored_directories.check_all_parts(trial, reader, Path(folder, name))
            try:
                check_snapshot(trial, writer, reader, Path(folder), name)
            finally:
                kill(trial.members)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else __doc__)
