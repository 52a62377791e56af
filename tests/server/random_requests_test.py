"""Sends the same JSON requests to `quorate serve` and to etcd, and compares the answers. After a few fixed requests, it
sends random ones for keys and leases."""

import base64
import http.client
import itertools
import json
import random
import time

from harness import TIMEOUT, Cluster

REQUESTS = 1500
SECONDS = 7  # the time limit of a seed; a slow machine sends fewer requests
KEYS = ["a", "aa", "ab", "b", "c", "d", "\0", "a\0", "b\xff", ""]
ENDS = ["\0", "a", "ab", "b", "c", "e", ""]
TARGETS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision", "VALUE": "value", "LEASE": "lease"}


def encoded(text):
    return base64.b64encode(text.encode("latin1")).decode()


# Requests for paths that the random requests do not use.
FIXED = [
    ("lease/timetolive", {"ID": 9}), ("kv/lease/timetolive", {"ID": 9}),
    ("cluster/member/add", {"peerURLs": ["nonsense"]}), ("cluster/member/remove", {"ID": "1"}),
    ("cluster/member/promote", {"ID": "1"}), ("maintenance/transfer-leadership", {"targetID": "1"}),
    ("auth/user/add", {"name": "root", "password": "p"}), ("auth/role/add", {"name": "r"}),
    ("auth/role/grant", {"name": "r", "perm": {"permType": "READ", "key": encoded("a"), "range_end": encoded("b")}}),
    ("auth/role/get", {"role": "r"}), ("auth/user/grant", {"user": "root", "role": "r"}),
    ("auth/user/get", {"name": "root"}), ("auth/authenticate", {"name": "root", "password": "p"}), ("auth/enable", {})]


class Asker:
    """Creates random requests as JSON."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.revision = 1
        self.keeps = True

    def one_in(self, number):
        return self.random.randrange(number) == 0

    def key(self):
        return encoded(self.random.choice(KEYS if self.one_in(8) else KEYS[:6]))

    def number(self):
        return self.random.randint(-1, self.revision + 2)

    def ranged(self, request, ends):
        if self.one_in(2):
            request["range_end"] = encoded(self.random.choice(ends))
        return request

    def range(self):
        request = self.ranged({"key": self.key()}, ENDS)
        for field, most in {"limit": 4, "sort_order": 2, "sort_target": 4}.items():
            if self.one_in(3):
                request[field] = self.random.randint(0, most)
        for field in ("keys_only", "count_only", "serializable"):
            request[field] = self.one_in(6)
        for field in ("revision", "min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
            if self.one_in(8):
                request[field] = self.number()
        return request

    def put(self):
        request = {"key": self.key(), "value": encoded(self.random.choice(["1", "2", ""])), "prev_kv": self.one_in(3)}
        if self.one_in(5):
            request["lease"] = self.random.choice([77, 78, 79])
        if self.keeps and self.one_in(8):
            request = {"key": request["key"], self.random.choice(["ignore_value", "ignore_lease"]): True}
        return request

    def delete(self):
        return self.ranged({"key": self.key(), "prev_kv": self.one_in(2)}, ENDS[1:] if self.keeps else ENDS)

    def compare(self):
        target = self.random.choice(list(TARGETS))
        value = encoded("1") if target == "VALUE" else self.random.choice([0, 1, 2, 77, self.revision])
        return self.ranged({"key": self.key(), "target": target, "result": self.random.randrange(4),
                            TARGETS[target]: value}, ENDS)

    def operation(self, depth):
        kinds = ["range", "put", "put", "delete_range"] + ["txn"] * (depth < 2)
        kind = self.random.choice(kinds)
        request = {"range": self.range, "put": self.put, "delete_range": self.delete,
                   "txn": lambda: self.operations(depth + 1)}[kind]()
        return {"request_" + kind: request}

    def operations(self, depth=0):
        return {"compare": [self.compare() for _ in range(self.random.randrange(3))],
                "success": [self.operation(depth) for _ in range(self.random.randrange(4))],
                "failure": [self.operation(depth) for _ in range(self.random.randrange(3))]}

    def txn(self):
        # etcd crashes if a transaction deletes a key, and then puts it with `ignore_value`. Its own check finds this,
        # except if the deletion extends to the end of all keys. So a transaction has only one of the two.
        self.keeps = self.one_in(2)
        request = self.operations()
        self.keeps = True
        return request

    def next(self):
        """Returns a path of the JSON gateway, and a request."""
        lease = self.random.choice([77, 78, 79])
        path, make = self.random.choices([
            ("kv/range", self.range), ("kv/put", self.put), ("kv/deleterange", self.delete), ("kv/txn", self.txn),
            ("kv/compaction", lambda: {"revision": self.number(), "physical": self.one_in(2)}),
            ("lease/grant", lambda: {"ID": lease, "TTL": 1000}), ("lease/revoke", lambda: {"ID": lease}),
            ("lease/leases", dict)], weights=[25, 25, 10, 33, 1, 2, 2, 1])[0]
        return path, make()


class Server:
    def __init__(self, member):
        self.connection = http.client.HTTPConnection("127.0.0.1", member.client_port, timeout=TIMEOUT)

    def ask(self, path, request):
        self.connection.request("POST", "/v3/" + path, json.dumps(request))
        answer = self.connection.getresponse()
        body = json.loads(answer.read())
        # For older clients, Quorate repeats the message of an error in a field that etcd no longer sends.
        if "error" in body and body["error"] == body["message"]:
            del body["error"]
        # The status of an error depends on the version of etcd, so only success and failure are compared.
        return answer.status == 200, comparable(body)


def comparable(answer):
    """Removes the ids of the member and the cluster, and sorts lists that have no order."""
    if isinstance(answer, dict):
        return {name: comparable(value) for name, value in answer.items()
                if name not in ("cluster_id", "member_id", "raft_term")}
    if isinstance(answer, list):
        values = [comparable(value) for value in answer]
        return sorted(values, key=str) if values and "ID" in values[0] else values
    return answer


def first_difference(seed, ours, theirs):
    """Returns the first request with different answers as a text, or None."""
    asker = Asker(seed)
    end = time.monotonic() + SECONDS
    requests = itertools.chain(FIXED, (asker.next() for _ in range(REQUESTS)))
    for count, (path, request) in enumerate(requests):
        if time.monotonic() > end:
            break
        expected, answered = theirs.ask(path, request), ours.ask(path, request)
        if expected != answered:
            return f"seed {seed}, request {count}: {path} {json.dumps(request)}\n- {expected}\n+ {answered}"
        asker.revision = max(asker.revision, int(expected[1].get("header", {}).get("revision", 0)))
    return None


def test_quorate_and_etcd_give_the_same_answers(quorate, etcd, folder, seeds):
    differences = []
    for seed in seeds or [1, 2]:
        with Cluster(quorate, folder / f"quorate-{seed}") as ours, Cluster(etcd, folder / f"etcd-{seed}") as theirs:
            differences.append(first_difference(seed, Server(ours.start_single()), Server(theirs.start_single())))
    assert not any(differences), "\n".join(filter(None, differences))
