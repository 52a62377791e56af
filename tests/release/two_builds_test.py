"""Checks that the normal and the static build, whose versions of RocksDB differ, read each other's data."""

import re

import pytest

from harness import ROOT, output_of, stored_directories, until

pytestmark = pytest.mark.night
STATIC = ROOT / "build/static/amd64/quorate"


@pytest.fixture(params=["to_static", "from_static"])
def programs(request, quorate, etcd):
    """The program that writes, and the one that reads."""
    return (quorate, STATIC) if request.param == "to_static" else (STATIC, quorate)


def hash_of(member, revision):
    return until(lambda: member.try_call("maintenance/hashkv", revision=revision)[1].get("hash"))


def test_the_builds_have_different_versions_of_rocksdb(quorate):
    normal, static = (re.search(r"RocksDB \S+", output_of(program, "version"))[0] for program in (quorate, STATIC))
    assert normal != static


def test_the_other_build_reads_a_data_directory(programs, folder):
    writer, reader = programs
    stored_directories.save(writer, "member", folder / "stored.tar.xz")
    stored_directories.check(reader, "member", folder / "stored.tar.xz")


def test_the_other_build_installs_a_snapshot_and_both_exchange_their_programs(programs, cluster):
    cluster.program, reader = programs
    leader, = cluster.start_new(["leader"], "--memory-budget=512MiB")
    for number in range(200):  # more than the log keeps with this budget
        revision = leader.put(f"key/{number % 20}", f"{number:10}" * 100_000)["header"]["revision"]
    leader.etcdctl("compact", "--physical", "190")
    leader.etcdctl("defrag")
    expected = hash_of(leader, revision)

    learner = cluster.define_joining("learner")
    learner.program = reader
    leader.etcdctl("member", "add", "learner", "--learner", f"--peer-urls={learner.peer_url}")
    learner.start()
    learner.wait_for_log("installed a snapshot")
    learner_id = learner.status()["header"]["member_id"]
    until(lambda: leader.try_call("cluster/member/promote", ID=learner_id)[0] == 200, "the learner is promoted")
    assert hash_of(leader, revision) == hash_of(learner, revision) == expected

    for _ in range(2):
        cluster.etcdctl("put", "later", "value")
        cluster.etcdctl("defrag")
        cluster.kill()
        leader.program, learner.program = learner.program, leader.program
        cluster.start()
        assert hash_of(leader, revision) == hash_of(learner, revision) == expected
