"""Tests hanging and slow disks, and early elections. No test measures time: a timeout that must not be needed is very long."""

import json
import urllib.error
import urllib.request

import pytest

from harness import TIMEOUT, background, until
from harness.disks import hanging_disks, slow_disks

FOREVER = ["--heartbeat-interval=100", "--election-timeout=50000"]


def reason_of_health(member):
    try:
        return json.loads(member.page("/health"))["reason"]
    except urllib.error.HTTPError as error:
        return json.load(error)["reason"]


def call(member, path, token, **request):
    posted = urllib.request.Request(f"{member.client_url}/v3/{path}", json.dumps(request).encode(), {"Authorization": token})
    with urllib.request.urlopen(posted, timeout=TIMEOUT) as response:
        return json.load(response)


@pytest.mark.parametrize("names", ["a", "abc"])
def test_a_user_renews_a_lease_while_all_disks_hang(cluster, names):
    """Uses the default timing."""
    members = cluster.define(names, "--bcrypt-cost=4")
    for member in members:
        member.timeouts = []
    cluster.start()
    first = members[0]
    first.call("auth/user/add", name="root", password="secret")
    first.call("auth/role/add", name="root")
    first.call("auth/user/grant", user="root", role="root")
    lease = first.call("lease/grant", TTL=60)["ID"]
    first.put("session", "held", lease=lease)
    first.call("auth/enable")
    token = first.call("auth/authenticate", name="root", password="secret")["token"]

    def renew_everywhere():
        for member in members:
            assert call(member, "lease/keepalive", token, ID=lease)["result"]["TTL"] == "60"
        return True

    renew_everywhere()
    with hanging_disks(members), background(*first.etcdctl_command("--user=root:secret", "put", "key", "value")):
        until(lambda: renew_everywhere() and reason_of_health(first) == "THE DISK HANGS", "the member reports its disk")
        renew_everywhere()
        for member in members:
            assert call(member, "kv/range", token, key="c2Vzc2lvbg==")["count"] == "1"
            assert member.page("/readyz") == "ok"
    until(lambda: reason_of_health(first) == "", "the member is healthy again")
    renew_everywhere()


def test_a_leader_with_a_slow_disk_hands_over_and_all_members_say_why(cluster):
    members = cluster.start_new("abc")
    leader = cluster.leader()
    series = f'quorate_slow_leader_handovers_total{{member="{cluster.id_of(leader)}",symptom="disk"}}'
    with slow_disks([leader]):
        until(lambda: leader.put("key", "value") and not leader.is_leader(), "the leader hands over")
        for member in members:
            member.wait_for_log("slow leader stepped down")
            assert "check the disk of that member" in member.log()
            assert member.metric(series) == 1
        assert cluster.leader() is not leader


def test_a_leader_that_cannot_commit_fails_its_health_check_and_explains_a_failed_move(cluster):
    cluster.start_new("abc")
    leader, followers = cluster.leader(), cluster.followers()
    target = followers[0].status()["header"]["member_id"]
    with hanging_disks(followers), background(*leader.etcdctl_command("put", "key", "value")):
        until(lambda: reason_of_health(leader) == "WRITES ARE NOT COMMITTED", "the leader reports its entries")
        leader.wait_for_log("commits stalled")
        assert leader.page("/livez") == leader.page("/readyz") == "ok"
        assert '"health":"true"' in leader.page("/health?serializable=true")
        _, answer = leader.try_call("maintenance/transfer-leadership", targetID=target)
        assert "the target answers, but has stored the log only up to entry" in answer["message"]
    until(lambda: reason_of_health(leader) == "", "the leader is healthy again")


def test_the_only_member_does_not_wait_for_the_election_timeout(cluster):
    member, = cluster.define("a", *FOREVER)
    for _ in range(2):
        member.launch()
        until(member.is_ready, "the member serves", timeout=45)
        member.kill()


def test_a_killed_leader_is_replaced_without_an_election_timeout(cluster):
    a, b, c = cluster.define("abc")
    b.timeouts = c.timeouts = FOREVER
    cluster.start()
    assert cluster.leader() is a
    a.kill()
    until(lambda: b.is_leader() or c.is_leader(), "there is a new leader", timeout=45)
