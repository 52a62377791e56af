"""Tests --self-heal with real processes. The simulator tests its rules under faults (lab/sim/server/lost_volumes_test.cc)."""

import shutil

import pytest

from harness import output_of, until
from harness.certificates import LOCAL, Certificate

pytestmark = pytest.mark.usefixtures("etcd")


def empty(member):
    member.kill()
    shutil.rmtree(member.data)


def test_an_emptied_member_returns_and_its_old_volume_stops(cluster):
    a, _, c = cluster.start_new("abc", "--self-heal")
    a.put("key", "value")
    old_id = cluster.id_of(c)
    c.kill()
    old_volume = c.data.rename(c.data.with_name("old"))
    c.start()
    assert c.get("key") == "value"
    assert cluster.id_of(c) not in (old_id, None)
    assert c.metric('quorate_repairs_total{kind="replaced"}') == 1
    assert any("returned without data" in member.log() for member in cluster.members)

    empty(c)
    old_volume.rename(c.data)
    c.run_until_exit()
    assert "permanently removed" in c.log()
    until(lambda: a.try_put("key", "later")[0] == 200)

    shutil.rmtree(c.data)
    c.start()
    assert c.get("key") == "later"


def test_a_new_member_joins_only_with_the_same_token_and_not_after_its_removal(cluster):
    a, = cluster.start_new("a", "--self-heal")
    a.put("key", "value")
    b, = cluster.define("b", "--self-heal", "--initial-cluster-token=other")
    b.initial_members.append(a)
    b.launch()
    b.wait_for_log("the leader has another --initial-cluster-token")
    assert b.stop() == 0
    b.flags.pop()
    b.start()
    assert b.get("key") == "value"
    assert b.metric('quorate_repairs_total{kind="joined"}') == 1

    cluster.remove(b)
    empty(b)
    b.launch()
    b.wait_for_log("an operator has removed the member at these peer URLs")
    assert cluster.id_of(b) is None


def test_empty_members_found_no_cluster_and_join_one_that_is_restored(cluster, quorate):
    """The Helm chart restores a backup in this way."""
    old, = cluster.start_new("z")
    old.put("key", "value")
    old.etcdctl("snapshot", "save", cluster.folder / "snapshot")
    old.stop()
    a, b, c = cluster.define("abc", "--self-heal", "--initial-cluster-state=existing", "--initial-cluster-token=restored")
    for member in a, b, c:
        member.launch()
    for member in a, b, c:
        member.wait_for_log("doesn't bootstrap one")
    a.stop()
    output_of(quorate, "snapshot", "restore", cluster.folder / "snapshot", "--name=a", f"--data-dir={a.data}",
              f"--initial-advertise-peer-urls={a.peer_url}")
    a.start()
    for member in b, c:
        member.wait_until_ready()
        assert member.get("key") == "value"


def test_a_member_that_cannot_write_leaves_its_place_to_the_old_one(cluster):
    _, _, c = cluster.start_new("abc", "--self-heal")
    old_id = cluster.id_of(c)
    c.stop()
    c.flags.append("--data-dir=/proc/unmounted")
    assert c.run_until_exit() == 1
    c.flags.pop()
    c.start()
    assert cluster.id_of(c) == old_id


def test_a_leader_without_the_flag_admits_no_member(cluster):
    _, _, c = cluster.start_new("abc")
    empty(c)
    c.flags.append("--self-heal")
    c.launch()
    c.wait_for_log("the leader runs without --self-heal")


def test_a_peer_port_that_other_hosts_can_reach_needs_a_ca(cluster):
    ca = Certificate(cluster.folder, "ca")
    signed = ca.issue("member", hosts=LOCAL).flags(ca, "--peer-")
    member, = cluster.define("a", tls=["peer"])
    plain, tls = (f"{scheme}://0.0.0.0:{member.peer_port}" for scheme in ("http", "https"))
    for urls, flags in ((plain, []), (f"http://127.0.0.1:1,{plain}", []), ("http://127.example.com:1", []),
                        (tls, ["--peer-auto-tls"]), (f"{tls},{plain}", signed)):
        member.flags = ["--self-heal", f"--listen-peer-urls={urls}", *flags]
        assert not member.try_start() and "could become a member" in member.log(), urls
    member.flags = ["--self-heal", f"--listen-peer-urls={tls}", *signed]
    member.start()


def test_with_peer_tls_only_a_trusted_host_replaces_a_member(cluster):
    ca, foreign_ca = Certificate(cluster.folder, "ca"), Certificate(cluster.folder, "foreign-ca")
    a, _, c = cluster.start_new("abc", "--self-heal", *ca.issue("member", hosts=LOCAL).flags(ca, "--peer-"), tls=["peer"])
    a.put("key", "value")
    old_id, trusted_flags = cluster.id_of(c), list(c.flags)
    empty(c)
    both = cluster.folder / "both.pem"
    both.write_bytes(ca.pem.read_bytes() + foreign_ca.pem.read_bytes())
    c.flags += [*foreign_ca.issue("stranger", hosts=LOCAL).flags(prefix="--peer-"), f"--peer-trusted-ca-file={both}"]
    c.launch()
    c.wait_for_log("has not confirmed this")
    c.stop()
    assert cluster.id_of(c) == old_id
    c.flags = trusted_flags
    c.start()
    assert c.get("key") == "value"
