"""Tests with real processes that no accident leaves two clusters (ADR 30)."""

import re
import shutil

import pytest

from harness import ROOT, output_of, run, until
from harness.certificates import LOCAL, Certificate
from harness.disks import strace
from harness.migration import Migration

pytestmark = pytest.mark.usefixtures("etcd")
FORCE = "--force-new-cluster"
FOUNDED = "it bootstrapped a single-member cluster"
EXCLUDED = "was forced to continue without it"
HOST = "127.0.0.2"  # at 127.0.0.1, a founder does not wait for callers


def peer_tls(folder, name="ca"):
    """Returns the flags of a member with a certificate from a new CA."""
    ca = Certificate(folder, name)
    return ca.issue(f"{name}-member", hosts=(*LOCAL, HOST)).flags(ca, "--peer-")


@pytest.fixture(params=["plain", "tls"])
def define(request, cluster, folder):
    """Returns a function like Cluster.define(), whose members use peer TLS in the second run."""
    flags, tls = (peer_tls(folder), ["peer"]) if request.param == "tls" else ([], [])
    return lambda names: cluster.define(names, *flags, tls=tls, host=HOST)


def assert_stops(member, reason):
    assert member.run_until_exit() == 1
    assert reason in member.log()


def overrule(member):
    """Runs the command that the member's error names."""
    output_of(*re.findall("`(mv .*?)`", member.log())[-1].split())


def lose_disk_of_first_host(member):
    member.kill()
    shutil.rmtree(member.data)
    member.initial_members = [member]


def wait_for_refusal(member):
    """Waits until a member of another cluster has called this one."""
    member.wait_for_log("belong to different clusters")


def test_a_first_host_that_has_lost_its_disk_stops_until_it_is_overruled(cluster, define):
    a, = define("a")
    a.start()
    b, = define("b")
    b.initial_members = [a, b]
    b.flags.append("--initial-cluster-state=existing")
    cluster.add(b)
    b.start()
    cluster.move_leader(b)  # so b is a voter, and not a learner that waits for its promotion
    b.put("k", "old")
    lose_disk_of_first_host(a)
    assert_stops(a, FOUNDED)
    assert b.is_running()

    b.kill()
    assert_stops(a, FOUNDED)
    overrule(a)
    a.start()
    assert a.get("k") is None


def test_a_first_host_also_stops_after_a_migration(cluster):
    migration = Migration(cluster)
    a, b, c = cluster.define("abc")
    migration.start("etcd")
    a.put("k", "old")
    cluster.stop()
    migration.move("quorate")
    lose_disk_of_first_host(a)
    assert_stops(a, FOUNDED)
    until(lambda: b.try_put("k", "new")[0] == 200)


def test_a_caller_without_a_trusted_certificate_stops_no_founder(cluster, folder):
    a, b = cluster.start_new("ab", *peer_tls(folder), tls=["peer"], host=HOST)
    lose_disk_of_first_host(a)
    a.flags = [*peer_tls(folder, "other-ca")]
    a.start()
    b.wait_for_log("certificate")
    a.put("k", "v")


def test_excluded_members_stop_and_can_be_chosen_instead(quorate, cluster, define):
    a, b, c = define("abc")
    cluster.start()
    a.kill()
    a.flags.append(FORCE)
    assert_stops(a, "quorum is not lost")
    cluster.kill()
    a.launch()
    a.wait_for_log(f"{FORCE} is ignored")
    a.stop()
    output_of(quorate, *re.findall('"quorate (log force-new-cluster .*?)"', a.log())[-1].split())
    a.start()
    a.put("k", "forced")
    for member in (b, c):
        assert_stops(member, EXCLUDED)
    assert a.get("k") == "forced"

    a.kill()
    for member in (b, c):
        assert_stops(member, EXCLUDED)
        overrule(member)
    cluster.start(b, c)
    assert b.get("k") is None


def test_a_forgotten_flag_does_not_act_again_but_the_command_does(quorate, cluster):
    a, _ = cluster.start_new("ab")
    cluster.kill()
    a.flags.append(FORCE)
    a.start()
    c = cluster.define_joining("c")
    cluster.add(c)
    c.start()
    cluster.move_leader(c)  # so c is a voter
    c.put("k", "v")
    cluster.kill()
    a.launch()
    a.wait_for_log(f"{FORCE} is ignored")
    c.start()
    a.wait_until_ready()
    assert cluster.id_of(c)

    cluster.kill()
    output_of(quorate, "log", "force-new-cluster", a.data, "--i-have-lost-the-majority")
    a.start()
    assert a.get("k") == "v"
    assert_stops(c, EXCLUDED)


def damage_store(member):
    for manifest in member.data.glob("member/store/state-*/MANIFEST-*"):
        manifest.unlink()


def test_the_repair_of_a_store_does_not_let_a_forgotten_flag_act_again(cluster):
    a, _ = cluster.start_new("ab")
    cluster.kill()
    a.flags.append(FORCE)
    a.start()
    c = cluster.define_joining("c")
    cluster.add(c)
    c.start()
    cluster.move_leader(c)  # so c is a voter
    a.stop()
    damage_store(a)
    a.start()
    assert "moved the store aside" in a.log()
    a.stop()
    a.start()
    assert f"{FORCE} is ignored" in a.log()


def test_a_member_without_its_store_cannot_be_forced(quorate, cluster):
    a, _, _ = cluster.start_new("abc")
    a.call("maintenance/defragment")
    a.wait_for_log("a snapshot was taken")
    cluster.stop()
    shutil.rmtree(a.data / "member/store")
    shutil.rmtree(a.data / "member/node/snapshots/1")
    (a.data / "member/node/store-repair").touch()  # as if the source had failed during the repair
    a.flags.append(FORCE)
    assert a.run_until_exit() == 1
    assert "is replacing its store" in a.log()
    assert "is replacing its store" in run(quorate, "log", "force-new-cluster", a.data, "--i-have-lost-the-majority").stderr


@pytest.mark.parametrize("marker", ["store-fault", "store-repair"])
def test_a_build_without_the_server_does_not_force_a_member_with_a_faulty_store(cluster, marker):
    a, _, _ = cluster.start_new("abc")
    cluster.stop()
    program = ROOT / "build/tests/cli_without_server"  # `make test` builds it
    force = [program, "log", "force-new-cluster", a.data, "--i-have-lost-the-majority"]
    log_before = output_of(program, "log", "dump", a.data)
    marker_file = a.data / "member/node" / marker
    marker_file.touch()
    refused = run(*force)
    assert refused.returncode == 1 and "cannot check the store" in refused.stderr
    unreadable = run(*strace("%%stat,openat", "error=EIO"), f"-P{marker_file}", *force)
    assert unreadable.returncode == 1 and "Input/output error" in unreadable.stderr
    assert output_of(program, "log", "dump", a.data) == log_before
    marker_file.unlink()
    assert "this node is the only member" in output_of(*force)
    assert output_of(program, "log", "dump", a.data) != log_before


def restore(snapshot, *members):
    for member in members:
        member.kill()
        shutil.rmtree(member.data)
        output_of(*member.restore_command(snapshot))


def test_stale_hosts_do_not_stop_a_member_that_was_restored_alone(cluster, define, folder):
    a, b, c = define("abc")
    cluster.start()
    a.put("k", "saved")
    a.etcdctl("snapshot", "save", folder / "backup")
    a.initial_members = [a]
    restore(folder / "backup", a)
    a.initial_members = [a, b, c]  # the operator does not change the flags of the service
    a.start()
    wait_for_refusal(a)
    assert a.stop() == 0
    a.start()
    assert a.get("k") == "saved"


def test_neither_a_stale_host_nor_a_forgotten_flag_disturbs_a_restored_majority(cluster, folder):
    a, b, c = cluster.start_new("abc")
    a.put("k", "saved")
    a.etcdctl("snapshot", "save", folder / "backup")
    restore(folder / "backup", a, b)
    a.flags.append(FORCE)
    a.launch()
    a.wait_for_log(f"{FORCE} is ignored")
    wait_for_refusal(a)
    b.start()
    assert b.get("k") == "saved"
    assert a.is_running()
