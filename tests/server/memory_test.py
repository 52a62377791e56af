"""Tests the memory budget with real members."""

import contextlib
import http.client
import itertools
import json
import re
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from harness import TIMEOUT, encoded, run, until
from harness.http2 import (DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, SETTINGS, WINDOW_UPDATE, frame, grpc_head,
                           received_frames)
from harness.methods import methods

MIB = 1 << 20
METHODS = methods()
VALUE = b"v" * (16 << 10)
KEYS_PER_MIB = MIB // len(VALUE)


class Call:
    """A gRPC call on its own connection. Its client accepts only 64 KB until responses() is called."""

    def __init__(self, member, name, source="127.0.0.1", **fields):
        self.method = METHODS[name]
        message = self.method.request(**fields).SerializeToString()
        body = struct.pack(">BI", 0, len(message)) + message
        self.socket = socket.create_connection((member.host, member.client_port), TIMEOUT, (source, 0))
        self.socket.sendall(PREFACE)
        self.socket.recv(1, socket.MSG_PEEK)  # the member has sent its settings, which the next frame acknowledges
        self.socket.sendall(frame(SETTINGS, 1, 0) + frame(HEADERS, END_HEADERS, 1, grpc_head(name.replace(".", "/")))
                            + frame(DATA, 0 if self.method.asks_many else END_STREAM, 1, body))

    def responses(self):
        """Yields the responses until the member closes the connection."""
        window = struct.pack(">I", 1 << 30)
        self.socket.sendall(frame(WINDOW_UPDATE, 0, 0, window) + frame(WINDOW_UPDATE, 0, 1, window))
        unread = bytearray()
        with self.socket:
            for kind, payload in received_frames(self.socket):
                unread += payload if kind == DATA else b""
                while len(unread) >= (end := 5 + int.from_bytes(unread[1:5], "big")):
                    yield self.method.response.FromString(memoryview(unread)[5:end])
                    del unread[:end]


def key(number):
    return b"k%06d" % number


def keys_of(mebibytes):
    """Returns the fields of a range with the first keys, whose values have this size."""
    return {"key": key(0), "range_end": key(mebibytes * KEYS_PER_MIB)}


def fill(member, numbers, keys_per_revision):
    txn = METHODS["KV.Txn"]
    with grpc.insecure_channel(f"{member.host}:{member.client_port}") as channel:
        for first in numbers[::keys_per_revision]:
            puts = [{"request_put": {"key": key(first + each), "value": VALUE}} for each in range(keys_per_revision)]
            txn.call(channel, [txn.request(success=puts)], 1, (), TIMEOUT)


def wait_until_nothing_more_is_sent(member):
    sent = []

    def has_stopped():
        sent.append(member.metric("etcd_network_client_grpc_sent_bytes_total"))
        return sent[-5:] == [sent[-1]] * 5

    until(has_stopped, "the member waits for its clients")


def test_large_lists_and_resuming_watches_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=512MiB")
    list_sizes, watch_size, watch_count = [100, 40, 200, 60, 150, 120], 4, 100
    numbers = range(max(list_sizes) * KEYS_PER_MIB)
    fill(member, numbers[:watch_size * KEYS_PER_MIB], 2)  # a watch holds at least one whole revision
    fill(member, numbers[watch_size * KEYS_PER_MIB:], KEYS_PER_MIB)
    watches = [Call(member, "Watch.Watch", create_request={**keys_of(watch_size), "start_revision": 1, "prev_kv": True})
               for _ in range(watch_count)]
    lists = [Call(member, "KV.Range", **keys_of(size)) for size in list_sizes]
    wait_until_nothing_more_is_sent(member)

    def listed_keys(call):
        with contextlib.closing(call.responses()) as responses:
            return [each.key for each in next(responses).kvs]

    def watched_keys(call):
        with contextlib.closing(call.responses()) as responses:
            keys = (event.kv.key for response in responses for event in response.events)
            return list(itertools.islice(keys, watch_size * KEYS_PER_MIB))

    def expected_keys(size):
        return [key(number) for number in range(size * KEYS_PER_MIB)]

    with ThreadPoolExecutor(len(lists) + len(watches)) as threads:
        listed, watched = threads.map(listed_keys, lists), threads.map(watched_keys, watches)
    assert list(listed) == list(map(expected_keys, list_sizes))
    assert list(watched) == [expected_keys(watch_size)] * watch_count
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 512 * MIB  # this peak includes the program's file, and so exceeds the anonymous memory


def test_the_watches_of_a_large_deletion_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    size, watch_count = 70, 6
    fill(member, range(size * KEYS_PER_MIB), KEYS_PER_MIB)
    deletion = member.call("kv/deleterange", key=encoded("k"), range_end=encoded("l"))
    request = {**keys_of(size), "start_revision": int(deletion["header"]["revision"]), "prev_kv": True}
    watches = [Call(member, "Watch.Watch", create_request=request) for _ in range(watch_count)]
    until(lambda: member.metric("etcd_network_client_grpc_sent_bytes_total") > size * MIB, "a watch has its response")
    wait_until_nothing_more_is_sent(member)

    def deleted_bytes(call):
        with contextlib.closing(call.responses()) as responses:
            return next(sum(len(event.prev_kv.value) for event in each.events) for each in responses if each.events)

    with ThreadPoolExecutor(watch_count) as threads:
        assert list(threads.map(deleted_bytes, watches)) == [size * MIB] * watch_count
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_writes_whose_responses_wait_for_memory_hold_up_no_small_request(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    fill(member, range(14 * KEYS_PER_MIB), KEYS_PER_MIB)
    before = int(member.status()["header"]["revision"])
    stalled = [Call(member, "KV.Range", **keys_of(14)) for _ in range(2)]
    until(lambda: member.metric("etcd_network_client_grpc_sent_bytes_total") > 28 * MIB, "the lists have all permits")
    write = METHODS["KV.Txn"].request(success=[{"request_put": {"key": b"other", "value": bytes(MIB)}},
                                               {"request_range": keys_of(14)}]).SerializeToString()
    with grpc.insecure_channel(f"{member.host}:{member.client_port}") as channel:
        writes = []
        for count in range(1, 21):  # together they exceed the 16 MiB of unanswered requests that a client may have
            writes.append(channel.unary_unary("/etcdserverpb.KV/Txn").future(write))
            until(lambda: member.metric("etcd_debugging_mvcc_current_revision") == before + count)
        assert member.get("missing") is None
        assert stalled and not any(each.done() for each in writes), "the small request has waited for the queue"


def test_frozen_lists_delay_other_clients_only_if_their_responses_do_not_fit(cluster):
    """The large list waits for one stall timeout, which is 30 s."""
    member = cluster.start_single("--memory-budget=256MiB")
    fill(member, range(30 * KEYS_PER_MIB), KEYS_PER_MIB)
    frozen = [Call(member, "KV.Range", "127.0.0.2", **keys_of(30)) for _ in range(50)]
    until(lambda: member.metric("quorate_responses_waiting") == len(frozen) - 1, "the frozen lists wait")

    def listed_pairs(size, source):
        with contextlib.closing(Call(member, "KV.Range", source, **keys_of(size)).responses()) as responses:
            return len(next(responses).kvs)

    for source in "127.0.0.2", "127.0.0.3":
        assert listed_pairs(5, source) == 5 * KEYS_PER_MIB
    assert member.metric("quorate_responses_waiting") == len(frozen) - 1
    assert listed_pairs(30, "127.0.0.3") == 30 * KEYS_PER_MIB
    assert member.metric("quorate_responses_waiting") >= len(frozen) - 3
    assert '"responses wait for a slow client","client":"127.0.0.2"' in member.log()


def test_waiting_lists_and_streams_let_a_compaction_free_the_index(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    fill(member, range(30 * KEYS_PER_MIB), KEYS_PER_MIB)
    slow = [Call(member, name, **keys_of(30)) for name in ("KV.Range", "KV.Range", "KV.RangeStream")]
    slow.append(Call(member, "Maintenance.Snapshot"))
    wait_until_nothing_more_is_sent(member)
    put_without_values(member, [b"x%05d" % number + bytes(2000) for number in range(5000)])
    member.call("kv/deleterange", key=encoded("x"), range_end=encoded("y"))
    member.call("kv/compaction", revision=member.put("last", "")["header"]["revision"], physical=True)
    until(lambda: member.metric("quorate_index_memory_bytes") < 2 * MIB, "the index is small again")
    assert any(each.remaining_bytes == 0 for each in slow[-1].responses())


def put_without_values(member, keys, lease=0):
    txn = METHODS["KV.Txn"]
    with grpc.insecure_channel(f"{member.host}:{member.client_port}") as channel:
        for first in range(0, len(keys), 125):
            puts = [{"request_put": {"key": each, "lease": lease}} for each in keys[first:first + 125]]
            txn.call(channel, [txn.request(success=puts)], 1, (), TIMEOUT)


@pytest.mark.parametrize("key_size, key_count, by_lease", [(26, 400_000, True), (50, 400_000, False), (2000, 15_000, False)])
def test_a_huge_deletion_is_one_revision_and_stays_within_the_budget(cluster, key_size, key_count, by_lease):
    member = cluster.start_single("--memory-budget=256MiB")
    member.call("lease/grant", ID=1, TTL=3600)
    put_without_values(member, [key(number).ljust(key_size) for number in range(key_count)], lease=int(by_lease))
    watch = Call(member, "Watch.Watch", create_request={"key": b"k", "range_end": b"l"}).responses()
    assert next(watch).created

    before = int(member.status()["header"]["revision"])
    # On a busy machine, the answer can be a timeout. The watch shows the result.
    if by_lease:
        member.try_call("lease/revoke", ID=1)
    else:
        member.try_call("kv/deleterange", key=encoded("k"), range_end=encoded("l"))
    events = next(watch).events
    assert len(events) == key_count
    assert events[0].kv.mod_revision == events[-1].kv.mod_revision == before + 1
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB

    member.kill()
    member.start()
    assert "count" not in member.call("kv/range", key=encoded("k"), range_end=encoded("l"), count_only=True)
    assert member.memory() < 256 * MIB


def test_lists_of_the_keys_of_a_huge_lease_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    member.call("lease/grant", ID=1, TTL=3600)
    keys = [key(number).ljust(50) for number in range(400_000)]
    put_without_values(member, keys, lease=1)

    for _ in range(5):
        with contextlib.closing(Call(member, "Lease.LeaseTimeToLive", ID=1, keys=True).responses()) as responses:
            assert list(next(responses).keys) == keys
    status, refusal = member.try_call("lease/timetolive", ID=1, keys=True)  # JSON has a lower limit
    assert status == 429 and "larger than the limit" in refusal["message"]
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_many_unread_lists_of_the_keys_of_a_lease_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    member.call("lease/grant", ID=1, TTL=3600)
    keys = [key(number).ljust(2000) for number in range(10_000)]
    put_without_values(member, keys, lease=1)
    calls = [Call(member, "Lease.LeaseTimeToLive", ID=1, keys=True) for _ in range(30)]
    wait_until_nothing_more_is_sent(member)
    assert member.call("lease/timetolive", ID=1)["grantedTTL"] == "3600"

    def listed_keys(call):
        with contextlib.closing(call.responses()) as responses:
            return len(next(responses).keys)

    with ThreadPoolExecutor(len(calls)) as threads:
        assert list(threads.map(listed_keys, calls)) == [len(keys)] * len(calls)
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_a_large_list_and_a_large_revision_do_not_displace_each_other(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    size = 100
    fill(member, range(size * KEYS_PER_MIB), KEYS_PER_MIB)
    revision = int(member.call("kv/deleterange", key=encoded("k"), range_end=encoded("l"))["header"]["revision"])
    listing = Call(member, "KV.Range", **keys_of(size), revision=revision - 1)
    until(lambda: member.metric("etcd_network_client_grpc_sent_bytes_total") > size * MIB, "the list has its response")
    watch = Call(member, "Watch.Watch", create_request={**keys_of(size), "start_revision": revision, "prev_kv": True})
    wait_until_nothing_more_is_sent(member)
    with contextlib.closing(listing.responses()) as responses:
        assert [len(each.kvs) for each in itertools.islice(responses, 1)] == [size * KEYS_PER_MIB]
    with contextlib.closing(watch.responses()) as responses:
        assert [len(each.events) for each in itertools.islice(responses, 2)] == [0, size * KEYS_PER_MIB]
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_many_lists_and_large_revisions_take_turns(cluster):
    """Two threads of the member share the queue for memory, so the nightly tests repeat this with ThreadSanitizer."""
    member = cluster.start_single("--memory-budget=256MiB")
    size, rounds = 9, 8  # a list of this size does not fit beside the reservation of a watch
    fill(member, range(size * KEYS_PER_MIB), KEYS_PER_MIB)
    revision = int(member.call("kv/deleterange", key=encoded("k"), range_end=encoded("l"))["header"]["revision"])

    def listed_pairs(_):
        with contextlib.closing(Call(member, "KV.Range", **keys_of(size), revision=revision - 1).responses()) as responses:
            return len(next(responses).kvs)

    def deleted_pairs(_):
        watch = Call(member, "Watch.Watch", create_request={**keys_of(size), "start_revision": revision, "prev_kv": True})
        with contextlib.closing(watch.responses()) as responses:
            return next(len(each.events) for each in responses if each.events)

    with ThreadPoolExecutor(2) as listers, ThreadPoolExecutor(2) as watchers:
        listed, deleted = listers.map(listed_pairs, range(rounds)), watchers.map(deleted_pairs, range(rounds))
    assert list(listed) == list(deleted) == [size * KEYS_PER_MIB] * rounds
    assert member.stop() == 0


def test_the_kernel_buffers_little_for_clients_that_stop_reading(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    fill(member, range(3 * KEYS_PER_MIB), KEYS_PER_MIB)
    with contextlib.ExitStack() as pool:
        for _ in range(10):
            connection = http.client.HTTPConnection(member.host, member.client_port, TIMEOUT)
            pool.callback(connection.close)
            connection.request("POST", "/v3/kv/range", json.dumps({"key": encoded("k"), "range_end": encoded("l")}))
            connection.sock.recv(1, socket.MSG_PEEK)
        wait_until_nothing_more_is_sent(member)
        with open("/proc/net/tcp") as sockets:
            unsent = [int(row[4].split(":")[0], 16) for row in map(str.split, sockets)
                      if row[1].endswith(f":{member.client_port:04X}")]
    assert 0 < max(unsent) < MIB // 4


def test_idle_connections_do_not_keep_their_json_responses(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    size = 8
    fill(member, range(size * KEYS_PER_MIB), KEYS_PER_MIB)
    with contextlib.ExitStack() as pool:
        for _ in range(30):
            connection = http.client.HTTPConnection(member.host, member.client_port, TIMEOUT)
            pool.callback(connection.close)
            connection.request("POST", "/v3/kv/range", json.dumps({"key": encoded("k"), "range_end": encoded("l")}))
            assert len(json.load(connection.getresponse())["kvs"]) == size * KEYS_PER_MIB
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_the_watches_of_many_small_deletions_of_large_values_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    keys, watch_count = [key(number) for number in range(32)], 6
    for each in keys:
        revision = int(member.put(each.decode(), "v" * 1_400_000)["header"]["revision"])
    for each in keys:
        member.call("kv/deleterange", key=encoded(each.decode()))
    request = {"key": b"k", "range_end": b"l", "start_revision": revision + 1, "prev_kv": True}
    watches = [Call(member, "Watch.Watch", create_request=request) for _ in range(watch_count)]
    until(lambda: member.metric("etcd_network_client_grpc_sent_bytes_total") > watch_count * MIB, "the watches have responses")
    wait_until_nothing_more_is_sent(member)

    def deleted_keys(call):
        with contextlib.closing(call.responses()) as responses:
            return list(itertools.islice((event.prev_kv.key for each in responses for event in each.events), len(keys)))

    assert [deleted_keys(call) for call in watches] == [keys] * watch_count
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


def test_several_deletions_of_large_values_under_a_live_watch_stay_within_the_budget(cluster):
    member = cluster.start_single("--memory-budget=256MiB")
    deletions, keys_per_deletion = 12, 32
    keys = [key(number) for number in range(deletions * keys_per_deletion)]
    put, delete = METHODS["KV.Put"], METHODS["KV.DeleteRange"]
    with grpc.insecure_channel(f"{member.host}:{member.client_port}") as channel:
        for each in keys:
            put.call(channel, [put.request(key=each, value=b"v" * 1_400_000)], 1, (), TIMEOUT)
        watch = Call(member, "Watch.Watch", create_request={"key": b"k", "range_end": b"l", "prev_kv": True})
        with contextlib.closing(watch.responses()) as responses:
            assert next(responses).created
            # A deletion is answered before its previous values are read, so these reads overlap.
            for first in range(0, len(keys), keys_per_deletion):
                delete.call(channel, [delete.request(key=key(first), range_end=key(first + keys_per_deletion))], 1, (), TIMEOUT)
            assert list(itertools.islice((event.prev_kv.key for each in responses for event in each.events), len(keys))) == keys
    print(f"peak of the resident memory: {member.memory() // MIB} MiB")
    assert member.memory() < 256 * MIB


@pytest.mark.parametrize("flags, key_count", [([], None), (["--quota-backend-bytes=8000000000"], 1000)])
def test_a_full_index_raises_nospace_while_the_member_can_still_recover(cluster, flags, key_count):
    """The client rewrites `key_count` keys without a compaction, or creates new ones."""
    member = cluster.start_single("--memory-budget=192MiB", *flags)
    txn, numbers = METHODS["KV.Txn"], itertools.count()
    with grpc.insecure_channel(f"{member.host}:{member.client_port}") as channel:
        send = channel.unary_unary("/etcdserverpb.KV/Txn")

        def request():
            keys = [key(next(numbers) % (key_count or 1 << 30)) for _ in range(125)]
            return txn.request(success=[{"request_put": {"key": each}} for each in keys]).SerializeToString()

        requests = itertools.cycle([request() for _ in range(8)]) if key_count else iter(request, None)

        def fill_until_alarm():
            with pytest.raises(grpc.RpcError) as refusal:
                for each in requests:
                    send(each, timeout=TIMEOUT)
            assert "has filled the members' memory; compact the history" in refusal.value.details()
            return member.call("maintenance/alarm").get("alarms")

        fill_until_alarm()
        until(fill_until_alarm, "the alarm is raised")
    assert member.metric("quorate_index_memory_bytes") > 0.9 * member.metric("quorate_index_memory_limit_bytes")
    peak = member.memory()

    member.kill()
    member.start()
    assert member.call("kv/range", key=encoded("k"), range_end=encoded("l"), limit=10)["kvs"]
    assert "has filled the members' memory" in member.try_call("kv/put", key=encoded("k"))[1]["message"]
    all_keys = {"key": b"k", "range_end": b"l"}
    stalled = [Call(member, "Watch.Watch", create_request={**all_keys, "start_revision": 2}) for _ in range(40)]
    stalled.append(Call(member, "KV.Range", **all_keys, limit=200_000))
    wait_until_nothing_more_is_sent(member)
    until(lambda: member.try_call("kv/deleterange", key=encoded("k"), range_end=encoded("l"))[0] == 200, "the keys are deleted")
    revision = member.put("compact_rev_key", "1")["header"]["revision"]
    member.call("kv/compaction", revision=revision, physical=True)
    if flags:
        until(lambda: "memory" not in member.try_call("kv/put", key=encoded("k"))[1]["message"], "the index has room")
        member.etcdctl("alarm", "disarm")
    until(lambda: member.try_call("kv/put", key=encoded("k"))[0] == 200, "the alarm has ended")
    print(f"peak of the resident memory: {peak // MIB} MiB, and {member.memory() // MIB} MiB during the recovery")
    assert max(peak, member.memory()) < 192 * MIB


def test_members_with_different_budgets_apply_all_commands_alike(cluster):
    small, medium, large = cluster.define("abc")
    for member, budget in ((small, "128MiB"), (medium, "512MiB"), (large, "8GiB")):
        member.flags.append(f"--memory-budget={budget}")
    cluster.start()

    # The keys exceed the index's share of the small member, and a list of them exceeds its largest response.
    for number in range(70):
        large.put(f"{number:02}" + "k" * 1_000_000, "v")
    small.wait_for_log("memory is low for the key index")
    assert small.metric("quorate_index_memory_bytes") > small.metric("quorate_index_memory_limit_bytes")
    small.put("after", "the warning")
    some_keys = {"key": encoded("0"), "range_end": encoded("1")}
    assert len(medium.call("kv/range", **some_keys)["kvs"]) == 10
    status, refusal = small.try_call("kv/range", **some_keys)
    assert status == 429 and "raise --memory-budget" in refusal["message"]

    small.call("kv/deleterange", **some_keys)

    for number in range(10):
        large.put(f"v{number}", "v" * 1_000_000)
    status, refusal = small.try_call("kv/deleterange", key=encoded("v"), range_end=encoded("w"), prev_kv=True)
    assert status == 429 and "they were executed" in refusal["message"]
    for member in cluster.members:
        assert member.call("kv/range", key=encoded("0"), range_end=encoded("z"), count_only=True)["count"] == "61"
    cluster.wait_for_equal_hashes()

    medium.call("kv/deleterange", key=encoded("1"), range_end=encoded("4"))
    medium.call("kv/compaction", revision=medium.put("last", "v")["header"]["revision"])
    small.wait_for_log("memory is no longer low")
    assert "memory is low" not in medium.log() + large.log()


@pytest.mark.parametrize("limit, flags, budget, logged", [
    (300 * MIB, [], 300 * MIB, "/sys/fs/cgroup/"),
    (50 * MIB, [], 128 * MIB, "memory budget raised to the minimum"),
    (300 * MIB, ["--memory-budget=1GiB"], 1024 * MIB, "--memory-budget exceeds the available memory")])
def test_the_budget_follows_the_limit_of_the_container(cluster, limit, flags, budget, logged):
    """The member sees ordinary files instead of the control groups, in a mount namespace of its own."""
    in_namespace = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
    if run(*in_namespace, "mount -t tmpfs none /sys/fs/cgroup").returncode != 0:
        pytest.skip("this machine does not permit mount namespaces")
    member, = cluster.define("a", *flags)
    member.prefix = [*in_namespace, f"""mount -t tmpfs none /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
        echo {limit} | tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@" """, "sh"]
    member.start()
    assert member.metric("quorate_memory_budget_bytes") == budget
    assert logged in member.log()


@pytest.fixture
def small_member(cluster):
    """A member that must stay within the smallest budget, and must cut off no client."""
    member = cluster.start_single("--memory-budget=128MiB")
    yield member
    counts = re.findall(r"^quorate_clients_cut_off_total.* (\d+)$", member.page("/metrics"), re.MULTILINE)
    assert set(counts) == {"0"}, member.log()
    assert member.memory() < 128 * MIB


def read_first(calls, count=1):
    """Reads from all calls at the same time. Returns the last of the first `count` responses of each."""
    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(lambda call: list(itertools.islice(call.responses(), count))[-1], calls))


@pytest.mark.parametrize("shares_events", [True, False])
def test_a_crowd_of_watchers_gets_a_large_value(small_member, shares_events):
    calls = [Call(small_member, "Watch.Watch", create_request={"key": b"k", "watch_id": 1 if shares_events else 1 + each})
             for each in range(300)]
    until(lambda: small_member.metric("etcd_debugging_mvcc_watcher_total") == len(calls))
    small_member.put("k", "v" * 500_000)
    assert {len(each.events[0].kv.value) for each in read_first(calls, 2)} == {500_000}


def test_a_crowd_of_lists_waits_for_memory(small_member):
    fill(small_member, range(3 * KEYS_PER_MIB), KEYS_PER_MIB)
    calls = [Call(small_member, "KV.Range", **keys_of(3)) for _ in range(60)]
    until(lambda: small_member.metric("quorate_responses_waiting") > 50)
    small_member.put("small", "passes")
    assert {len(each.kvs) for each in read_first(calls)} == {3 * KEYS_PER_MIB}


@pytest.mark.parametrize("route", ["one connection", "many connections", "JSON"])
def test_large_puts_take_turns(small_member, route):
    put, address = METHODS["KV.Put"], f"{small_member.host}:{small_member.client_port}"
    requests = [put.request(key=key(each), value=b"v" * (1_000_000 if each % 6 else 1)) for each in range(60)]

    def send(request):
        if route == "JSON":
            return small_member.put(request.key.decode(), request.value.decode())
        with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as own:
            return put.call(shared if route == "one connection" else own, [request], 1, (), TIMEOUT)

    with grpc.insecure_channel(address) as shared, ThreadPoolExecutor(len(requests)) as pool:
        list(pool.map(send, requests))
    assert small_member.metric("etcd_debugging_mvcc_keys_total") == len(requests)
