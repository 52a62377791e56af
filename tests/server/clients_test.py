"""Tests three members with other clients: etcdctl, curl, h2load, python3-etcd3, python3-etcd3gw and npm's etcd3."""

import json
import queue
import re
import signal
import subprocess
import sys
import time

import etcd3
import pytest

from harness import ROOT, TIMEOUT, background, encoded, in_parallel, output_of, until
from harness.h2load import start_calls, start_puts, text_field

CURL_FLAGS = {"1.1": "--http1.1", "2": "--http2-prior-knowledge"}


@pytest.fixture(scope="module")
def members(shared_cluster):
    """Three members. The tests use different keys, and leave all members running."""
    return shared_cluster.start_new("abc")


def test_every_member_returns_the_writes_of_the_others(shared_cluster, members):
    assert shared_cluster.etcdctl("member", "list").count("started") == 3
    for member in members:
        assert member.etcdctl("put", f"at/{member.name}", "v") == "OK"
    for member in members:
        assert member.etcdctl("get", "--prefix", "at/", "--keys-only").split() == ["at/a", "at/b", "at/c"]
    assert "SUCCESS" in members[1].etcdctl("txn", input='version("at/a") = "1"\n\nput t 1\n\nput t 2\n\n')


def test_leases_and_locks_work_through_every_member(shared_cluster, members):
    a, b, c = members
    lease = a.etcdctl("lease", "grant", "300").split()[1]
    c.etcdctl("put", "--lease", lease, "leased", "v")
    for member in members:
        assert "attached keys([leased])" in member.etcdctl("lease", "timetolive", lease, "--keys")
        assert "TTL(300)" in member.etcdctl("lease", "keep-alive", "--once", lease)
    b.etcdctl("lease", "revoke", lease)
    assert c.get("leased") is None
    assert b.etcdctl("lock", "l", "echo", "held") == "held"
    a.put("short", "v", lease=b.call("lease/grant", TTL=2)["ID"])
    until(lambda: a.get("short") is None)
    shared_cluster.wait_for_equal_hashes()


def test_the_second_candidate_is_elected_when_the_first_one_resigns(members):
    def elect(member, *words):
        return background(*member.etcdctl_command("elect", "E", *words), stdout=subprocess.PIPE)

    def next_leader(process):
        return process.stdout.readline().strip(), process.stdout.readline().strip()

    a, b, c = members
    with elect(a, "first") as first:
        key, value = next_leader(first)
        assert key.startswith("E/") and value == "first"
        with elect(c, "--listen") as observer, elect(b, "second") as second:
            assert next_leader(observer) == (key, "first")
            until(lambda: len(c.etcdctl("get", "--prefix", "E/", "--keys-only").split()) == 2)
            assert b.etcdctl("get", "--prefix", "E/", "--sort-by=CREATE", "--limit=1").split() == [key, "first"]
            first.send_signal(signal.SIGINT)
            key, value = next_leader(second)
            assert value == "second" and next_leader(observer) == (key, value)


def test_a_mirror_copies_existing_keys_and_later_changes(members):
    a, b, c = members
    a.put("source/early", "1")
    a.put("source/gone", "1")
    with background(*a.etcdctl_command("make-mirror", "--prefix=source/", "--dest-prefix=mirror/", b.client_url)):
        until(lambda: c.etcdctl("get", "--prefix", "mirror/").split() == ["mirror/early", "1", "mirror/gone", "1"])
        c.put("source/late", "2")
        c.etcdctl("del", "source/gone")
        until(lambda: c.etcdctl("get", "--prefix", "mirror/").split() == ["mirror/early", "1", "mirror/late", "2"])


def test_python_etcd3_watches_swaps_locks_and_deletes(members):
    a, b, c = clients = [etcd3.client(member.host, member.client_port, timeout=30) for member in members]
    with a, b, c:
        answers, seen = queue.Queue(), []
        watch = c.add_watch_callback("w", answers.put)
        for i in range(20):
            clients[i % 2].put("w", str(i))
        while len(seen) < 20:
            seen += [int(event.value) for event in answers.get(timeout=TIMEOUT).events]
        assert seen == list(range(20))
        c.cancel_watch(watch)
        assert a.replace("w", "19", "new") and not b.replace("w", "19", "newer")
        with b.lock("mutex", ttl=30) as lock:
            assert lock.is_acquired()
        for i in range(3):
            a.put(f"python/{i}", "v")
        assert c.delete_prefix("python/").deleted == 3


def test_python_etcd3gw_passes_its_own_tests(members):
    output_of(sys.executable, ROOT / "tests/server/etcd3gw_suite.py", members[1].client_port, timeout=2 * TIMEOUT)


def test_the_client_from_npm_works(members):
    modules = ROOT / "build/npm/node_modules"
    if not (modules / "etcd3").exists():
        output_of("npm", "install", "--prefix", modules.parent, "--no-package-lock", "--no-audit", "etcd3@1.1.2", timeout=None)
    output_of("node", ROOT / "tests/server/npm_etcd3.js", *(f"{member.host}:{member.client_port}" for member in members),
              env={"NODE_PATH": modules}, timeout=2 * TIMEOUT)


def curl(member, version, path, body=None, status=200):
    """Sends a request, checks the HTTP version and the status of the answer, and returns the answer."""
    text, _, last = output_of("curl", "-sS", CURL_FLAGS[version], "-w", "\n%{http_version} %{http_code}",
                              *([] if body is None else ["-d", json.dumps(body)]), member.client_url + path).rpartition("\n")
    assert last == f"{version} {status}"
    return json.loads(text)


@pytest.mark.parametrize("version", CURL_FLAGS)
def test_curl_gets_answers_and_errors(members, version):
    a, b, _ = members
    key = {"key": encoded("curl")}
    curl(a, version, "/v3/kv/put", dict(key, value=encoded(version)))
    assert curl(b, version, "/v3/kv/range", key)["kvs"][0]["value"] == encoded(version)
    assert curl(a, version, "/v3/kv/range", {}, status=400)["message"] == "etcdserver: key is not provided"
    curl(a, version, "/v3/kv/txn", {"success": {"request_put": key}}, status=400)  # an object instead of a list
    assert curl(a, version, "/health")["health"] == "true"


def test_each_put_of_h2load_takes_effect_once(members):
    report, _ = start_puts(members[1], 2000, b"h2load", b"v" * 256, "-c10", "-m10").communicate(timeout=TIMEOUT)
    assert "2000 succeeded, 0 failed, 0 errored, 0 timeout" in report
    assert members[0].call("kv/range", key=encoded("h2load"))["kvs"][0]["version"] == "2000"


def test_a_client_can_request_more_data_than_the_server_buffers_for_it(members):
    a = members[0]
    for number in range(12):
        start_puts(a, 1, b"list/%d" % number, b"v" * (1 << 20)).communicate(timeout=TIMEOUT)
    for version in CURL_FLAGS:
        assert len(curl(a, version, "/v3/kv/range", {"key": encoded("list/"), "range_end": encoded("list0")})["kvs"]) == 12
    lists = start_calls(a, "Range", text_field(1, b"list/") + text_field(2, b"list0"), 20, "-c1", "-m20")
    assert int(re.search(r"traffic: .*?\((\d+)\) total", lists.communicate(timeout=TIMEOUT)[0])[1]) > 20 * 12 << 20


def test_check_datascale_passes(members):
    """There is no test of `check perf`, because it always takes a minute."""
    a = members[0]
    before = int(a.status()["header"]["revision"])
    assert "PASS: Approximate system memory used" in a.etcdctl("check", "datascale", "--load=s")
    assert int(a.status()["header"]["revision"]) > before + 10_000


def test_move_leader_transfers_the_leadership(shared_cluster, members):
    target = shared_cluster.followers()[0]
    assert shared_cluster.etcdctl("move-leader", shared_cluster.id_of(target)).startswith("Leadership transferred")
    until(target.is_leader)


def test_a_stopped_leader_catches_up(shared_cluster, members):
    leader, began = shared_cluster.leader(), time.monotonic()
    assert leader.stop() == 0
    assert time.monotonic() - began < 10
    shared_cluster.etcdctl("put", "after", "1")
    leader.start()
    assert leader.get("after") == "1"


def test_a_put_and_a_renewal_wait_for_the_successor_of_a_killed_leader(shared_cluster, members):
    leader, follower = shared_cluster.leader(), shared_cluster.followers()[0]
    lease = leader.etcdctl("lease", "grant", "5").split()[1]
    leader.kill()
    renewal, put = in_parallel(lambda line: follower.etcdctl(*line.split()), [f"lease keep-alive --once {lease}", "put after 2"])
    assert "keepalived" in renewal and put == "OK"
    leader.start()
    assert leader.get("after") == "2"
    shared_cluster.wait_for_equal_hashes()
