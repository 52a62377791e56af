"""Tests snapshots that etcdctl saves, and that `quorate snapshot restore` turns into a new cluster."""

import itertools
import json
import shutil
import signal

import pytest

from harness import output_of, run


@pytest.fixture
def snapshot(etcd, cluster, folder):
    """The file with a snapshot of the cluster's only member."""
    source = cluster.start_single()
    for i in range(300):
        source.put(f"k{i % 100}", "v" * 500 + str(i))
    source.etcdctl("snapshot", "save", folder / "saved.snap")
    return folder / "saved.snap"


def test_only_an_intact_snapshot_is_accepted(quorate, snapshot, folder):
    whole = snapshot.read_bytes()
    assert len(whole) % 512 == 32
    assert json.loads(output_of(quorate, "snapshot", "status", snapshot, "-w", "json"))["revision"] > 300
    for damaged, error in (whole[:-1000], "cut short"), (whole.replace(b"v0", b"w0", 1), "altered"):
        snapshot.write_bytes(damaged)
        done = run(quorate, "snapshot", "restore", snapshot, "--data-dir", folder / "nothing")
        assert done.returncode == 1 and error in done.stderr
        assert not (folder / "nothing").exists()


def test_a_snapshot_of_one_member_is_restored_as_three(cluster, snapshot):
    source, = cluster.members
    old_id = source.status()["header"]["cluster_id"]
    assert source.stop() == 0
    x, y, z = cluster.define("xyz")
    for member in x, y, z:
        output_of(*member.restore_command(snapshot))
    cluster.start(x, y, z)
    assert x.status()["header"]["cluster_id"] != old_id
    assert x.get("k99") == "v" * 500 + "299"
    assert x.get("k99", revision=200) == "v" * 500 + "99"
    assert len(cluster.etcdctl("get", "--prefix", "k", "--keys-only").split()) == 100
    assert cluster.etcdctl("member", "list").count("started") == 3
    y.put("new", "1")
    cluster.wait_for_equal_hashes()

    # A member that has lost its store starts from the snapshot in its log.
    z.stop()
    shutil.rmtree(z.data / "member/store")
    z.start()
    assert (z.get("new"), z.get("k99")) == ("1", "v" * 500 + "299")


def test_a_restore_supports_wal_dir_and_ignores_flags_for_etcds_database(cluster, folder, snapshot):
    member, = cluster.define("x", f"--wal-dir={folder}/log")
    output_of(*member.restore_command(snapshot), *member.flags, "--initial-memory-map-size=1", "--timeout=1s")
    member.start()
    assert member.get("k99") == "v" * 500 + "299"


def test_a_restore_that_replaces_only_the_folder_member_needs_its_own_log(cluster, folder, snapshot):
    member, = cluster.start_new("x", f"--wal-dir={folder}/log")
    member.stop()
    shutil.rmtree(member.data / "member")
    output_of(*member.restore_command(snapshot), f"--wal-dir={folder}/new-log")
    assert not member.try_start() and "different origins" in member.log()
    shutil.rmtree(folder / "log")
    (folder / "new-log").rename(folder / "log")
    member.start()
    assert member.get("k99") == "v" * 500 + "299"


def test_a_killed_restore_is_either_marked_or_complete(cluster, snapshot):
    """Kills a restore at each of its calls of fsync. Each restore finds the leftovers of the one before."""
    member, = cluster.define("x")
    before, marked = snapshot.read_bytes(), 0
    for count in itertools.count(1):
        done = run("strace", "-e", "trace=fsync", "-e", f"inject=fsync:signal=KILL:when={count}", *member.restore_command(snapshot))
        assert done.returncode == -signal.SIGKILL, done.stderr
        if (member.data / "member/restoring").exists():
            marked += 1
            assert "has not finished" in run(*member.command()).stderr
        elif list(member.data.glob("member/*")):
            break
    assert marked > 5
    member.start()
    assert member.get("k99") == "v" * 500 + "299"
    assert snapshot.read_bytes() == before
