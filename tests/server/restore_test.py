"""Tests snapshots that etcdctl saves, and that `quorate snapshot restore` turns into a new cluster."""

import json
import shutil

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
    shutil.rmtree(z.data / "store")
    z.start()
    assert (z.get("new"), z.get("k99")) == ("1", "v" * 500 + "299")
