"""Tests locks, elections and downgrades through the JSON gateway."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import encoded, until


@pytest.mark.parametrize("cluster", ["quorate", "etcd"], indirect=True)
def test_a_second_client_waits_for_a_lock(cluster):
    member = cluster.start_single()
    for lease in 0xa1, 0xb2:
        member.call("lease/grant", ID=lease, TTL=300)
    first = member.call("lock/lock", name=encoded("L"), lease=0xa1)
    assert first["key"] == encoded("L/a1")
    with ThreadPoolExecutor() as pool:
        second = pool.submit(member.call, "lock/lock", name=encoded("L"), lease=0xb2)
        until(lambda: member.get("L/b2") is not None)
        assert not second.done()
        member.call("lock/unlock", key=first["key"])
        assert second.result()["key"] == encoded("L/b2")


def test_only_the_leader_of_an_election_changes_its_value(cluster):
    member, name = cluster.start_single(), encoded("E")
    assert member.try_call("election/leader", name=name)[1]["message"] == "election: no leader"
    lease = member.call("lease/grant", TTL=300)["ID"]
    leader = member.call("election/campaign", name=name, lease=lease, value=encoded("a"))["leader"]
    assert member.etcdctl("get", "--prefix", "E/", "--print-value-only") == "a"
    member.call("election/proclaim", leader=leader, value=encoded("b"))
    assert member.call("election/leader", name=name)["kv"]["value"] == encoded("b")
    member.call("election/resign", leader=leader)
    _, answer = member.try_call("election/proclaim", leader=leader, value=encoded("c"))
    assert answer["message"] == "election: not leader"


def test_a_validated_downgrade_has_not_begun(cluster):
    member = cluster.start_single()
    until(lambda: member.status().get("storageVersion"))
    assert member.call("maintenance/downgrade", action="VALIDATE", version="3.6.0")["version"] == "3.7.0"
    _, answer = member.try_call("maintenance/downgrade", action="CANCEL")
    assert answer["message"] == "etcdserver: no inflight downgrade job"
