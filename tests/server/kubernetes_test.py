"""Sends the same requests as Kubernetes' API server: transactions that compare revisions, lists with pages, a cache that
follows a watch, and compaction by one of several servers."""

import queue

import grpc
import pytest

from harness import TIMEOUT, in_parallel, until
from harness.methods import methods

PODS = b"/registry/pods/"
EVENTS = b"/registry/events/"
COMPACTED = b"compact_rev_key"


def after(prefix):
    """Returns the end of the range of all keys with this prefix."""
    return prefix[:-1] + bytes([prefix[-1] + 1])


class ApiServer:
    """An API server, which uses one member."""

    called = methods()

    def __init__(self, member):
        self.channel = grpc.insecure_channel(f"127.0.0.1:{member.client_port}")

    def ask(self, method, **fields):
        request = self.called[method].request(**fields)
        return self.called[method].call(self.channel, [request], 1, (), TIMEOUT)[0]

    def guarded(self, key, revision, change):
        """Changes a key if its last change was at `revision`. Otherwise, the answer has the current value."""
        return self.ask("KV.Txn", compare=[dict(target="MOD", key=key, mod_revision=revision)],
                        success=[change], failure=[dict(request_range=dict(key=key))])

    def write(self, key, value, revision=0, lease=0):
        return self.guarded(key, revision, dict(request_put=dict(key=key, value=value, lease=lease)))

    def delete(self, key, revision):
        return self.guarded(key, revision, dict(request_delete_range=dict(key=key, prev_kv=True)))

    def pages(self, limit):
        """Yields all pages of the list of pods, at the revision of the first page."""
        start, revision = PODS, 0
        while start:
            page = self.ask("KV.Range", key=start, range_end=after(PODS), limit=limit, revision=revision)
            revision = revision or page.header.revision
            start = page.kvs[-1].key + b"\0" if page.more else None
            yield page, revision

    def count(self, prefix):
        """Counts objects without reading them, as the API server does for its metrics."""
        return self.ask("KV.Range", key=prefix, range_end=after(prefix), count_only=True)

    def compact(self, version, revision):
        """Compacts the store if no other server has done so since `version`."""
        won = self.ask("KV.Txn", compare=[dict(target="VERSION", key=COMPACTED, version=version)],
                       success=[dict(request_put=dict(key=COMPACTED, value=str(revision).encode()))],
                       failure=[dict(request_range=dict(key=COMPACTED))])
        if won.succeeded:
            self.ask("KV.Compact", revision=revision)
        return won


class WatchCache:
    """A cache of all pods. It starts with a list, and then follows the events of a watch."""

    def __init__(self, server, kvs, revision):
        self.objects = {kv.key: (kv.mod_revision, kv.value) for kv in kvs}
        self.revision = revision
        self.torn = []  # keys whose previous value in an event differs from the cache
        self.requests = queue.Queue()
        method = server.called["Watch.Watch"]
        self.request = method.request
        self.stream = server.channel.stream_stream(
            method.path, method.request.SerializeToString, method.response.FromString)(
                iter(self.requests.get, None), metadata=(("hasleader", "true"),), timeout=TIMEOUT)
        self.requests.put(method.request(create_request=dict(
            key=PODS, range_end=after(PODS), start_revision=revision + 1, prev_kv=True, progress_notify=True)))
        self.created = next(self.stream).created

    def catch_up(self, revision):
        """Reads events until the watch reports progress up to this revision. A consistent read from the cache does this."""
        self.requests.put(self.request(progress_request={}))
        for answer in self.stream:
            for event in answer.events:
                self._take(event)
            self.revision = max(self.revision, answer.header.revision)
            if not answer.events:
                if self.revision >= revision:
                    return
                self.requests.put(self.request(progress_request={}))

    def _take(self, event):
        known = self.objects.pop(event.kv.key, None)
        told = (event.prev_kv.mod_revision, event.prev_kv.value) if event.HasField("prev_kv") else None
        if known != told:
            self.torn.append(event.kv.key)
        if event.type == 0:
            self.objects[event.kv.key] = (event.kv.mod_revision, event.kv.value)

    def close(self):
        self.requests.put(None)
        self.stream.cancel()


def test_three_api_servers_share_one_store(cluster):
    servers = [ApiServer(member) for member in cluster.start_new("abc")]
    keys = [PODS + f"default/pod-{number:03}".encode() for number in range(60)]
    for number, key in enumerate(keys):
        servers[number % 3].write(key, b"created")
    check_guards(servers, keys)
    cache = check_pages(servers, keys)
    check_cache(servers, keys, cache)
    check_events(servers)
    check_compactor(servers, keys)
    for server in servers:
        server.channel.close()


def check_guards(servers, keys):
    again = servers[1].write(keys[0], b"created again")
    there = again.responses[0].response_range.kvs[0]
    # An object is created only once, and a second request returns it.
    assert not again.succeeded and there.value == b"created"
    updated = servers[2].write(keys[0], b"updated", there.mod_revision)
    assert updated.succeeded, "an update with the current revision succeeds"
    assert not servers[0].write(keys[0], b"late", there.mod_revision).succeeded, "an update with an old revision fails"
    assert not servers[1].delete(keys[0], there.mod_revision).succeeded, "a delete with an old revision fails"
    gone = servers[1].delete(keys[0], updated.header.revision)
    assert gone.succeeded
    assert gone.responses[0].response_delete_range.prev_kvs[0].value == b"updated", "a delete returns the last value"


def check_pages(servers, keys):
    """Reads a list in pages while other servers change it. Returns a cache that starts with this list."""
    seen, counts = [], []
    for page, revision in servers[0].pages(limit=25):
        seen += page.kvs
        counts.append(page.count)
        servers[1].write(PODS + b"default/pod-000-later-%d" % len(counts), b"created")
        servers[2].delete(keys[-len(counts)], next(kv.mod_revision for kv in servers[2].ask(
            "KV.Range", key=keys[-len(counts)]).kvs))
    assert [kv.key for kv in seen] == keys[1:], "all pages show the same revision"
    assert counts == [59, 34, 9], "each page has the number of remaining objects"
    counted = servers[2].count(PODS)
    assert counted.count == 59 and not counted.kvs, "a count returns no objects"
    return WatchCache(servers[1], seen, revision)


def check_cache(servers, keys, cache):
    def update(part):
        server = servers[part]
        for key in keys[1 + part:50:3]:
            now = server.ask("KV.Range", key=key).kvs
            server.write(key, b"running", now[0].mod_revision)

    in_parallel(update, range(3))
    now = servers[2].ask("KV.Range", key=PODS, range_end=after(PODS))
    cache.catch_up(now.header.revision)
    assert cache.created
    # The cache is equal to the store after a progress notification.
    assert cache.objects == {kv.key: (kv.mod_revision, kv.value) for kv in now.kvs}
    assert not cache.torn, "each event has the previous value"
    cache.close()


def check_events(servers):
    """Writes events with a lease, because the API server keeps them only for a limited time."""
    lease = servers[0].ask("Lease.LeaseGrant", TTL=2).ID
    keys = [EVENTS + b"default/event-%d" % number for number in range(2)]
    written = [servers[0].write(key, b"happened", lease=lease) for key in keys]
    attached = servers[1].ask("Lease.LeaseTimeToLive", ID=lease, keys=True)
    assert all(each.succeeded for each in written) and list(attached.keys) == keys, "events are attached to a lease"
    until(lambda: servers[2].count(EVENTS).count == 0, "events are deleted when the lease expires")


def check_compactor(servers, keys):
    first = servers[0].ask("KV.Range", key=PODS, range_end=after(PODS), limit=5)
    revision = servers[1].write(keys[1] + b"-late", b"created").header.revision
    version = sum(kv.version for kv in servers[0].ask("KV.Range", key=COMPACTED).kvs)
    won = [server.compact(version, revision).succeeded for server in servers]
    assert won == [True, False, False], "one of three servers compacts the store"
    with pytest.raises(grpc.RpcError) as next_page:
        servers[2].ask("KV.Range", key=PODS, range_end=after(PODS), limit=5, revision=first.header.revision)
    assert next_page.value.details() == "etcdserver: mvcc: required revision has been compacted"
    late = WatchCache(servers[2], [], first.header.revision - 1)
    told = next(late.stream)
    assert told.canceled and told.compact_revision == revision, "a watch from a compacted revision is cancelled"
    late.close()
