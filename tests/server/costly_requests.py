#!/usr/bin/env python3
"""Searches for single requests that occupy a member for long.

usage: costly_requests.py SERVER [--seconds N] [--seed N]

First sends the known costly requests. With --seconds, then mutates requests to all methods, as gRPC and as JSON, with and
without a login, and keeps the mutations that cost the most. Prints the costliest requests, and `N passed, M failed`.

A request fails if the member crashes, or needs more than MAX_CPU for it. All times are CPU times of the member.
"""

import argparse
import base64
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import re
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from typing import NamedTuple

import grpc

from rpcs.definitions import SOURCES, methods
from serving import PATIENCE, Trial, kill, members_of, until

MAX_CPU = 2  # seconds; a quadratic algorithm needs minutes for a large request
MAX_BYTES = {"grpc": 2 << 20, "json": 3 << 20}
METHODS = methods()
JSON_PATHS = {name: "/v3/" + path for path, name in
              re.findall(r'\{"([\w/-]+)", "\w+\.(\w+\.\w+)"\}', (SOURCES / "server/http/json_gateway_routes.cc").read_text())}
# In these patterns of strings, each `#` becomes a new number.
PATTERNS = [b"a", b"z", b"\0", b"\xff", b"/", b"#", b"a/#", b'"\n', b"http://127.0.0.1:#", b"3.6.", "ä".encode()]
GARBAGE = [b"[", b"{", b'{"a":', b'"', b"'", b"\\", b"\\u0000", b"\n", b" ", b"9", b"e9", b"1,", b'"a":1,', b"{}",
           b"\x12\0", b"\x7b", b"\x7b\x7c", b"\x78\0", b"\x7a\0", b"\x80", b"\xff"]


class Field(NamedTuple):
    name: str
    value: object  # a number, a list of fields, or the pattern of a string and its repetitions
    count: int = 1


class Request(NamedTuple):
    method: str
    encoding: str
    fields: list
    logs_in: bool = True
    messages: int = 1
    garbage: tuple = (0, b"", 0)  # the relative position in the encoded message, inserted bytes, and their repetitions


# ---- Encoding

def varint(number):
    number %= 1 << 64
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


class Encoder:
    """Encodes a request without protobuf's library, which would not repeat fields. Stops near the largest size."""

    def __init__(self, request):
        self.request, self.is_json = request, request.encoding == "json"
        self.room, self.numbers = MAX_BYTES[request.encoding], itertools.count(1)

    def messages(self):
        message = self.message(METHODS[self.request.method].request.DESCRIPTOR, self.request.fields)
        position, garbage, repetitions = self.request.garbage
        at = int(position * len(message))
        message = message[:at] + (garbage * repetitions)[:max(self.room, 0)] + message[at:]
        return [message] * max(1, min(self.request.messages, MAX_BYTES["grpc"] // (len(message) + 5)))

    def message(self, descriptor, fields):
        parts = [part for field in fields for part in self.field(descriptor.fields_by_name[field.name], field)]
        return b"{%s}" % b",".join(parts) if self.is_json else b"".join(parts)

    def field(self, descriptor, field):
        values = []
        while len(values) < field.count and self.room > 0:
            self.room -= 16  # limits the time of this function, and still exceeds the member's limit of fields
            values.append(self.value(descriptor, field.value))
        if self.is_json:
            if descriptor.label == descriptor.LABEL_REPEATED:
                values = [b"[%s]" % b",".join(values)]
            return [b'"%s":%s' % (field.name.encode(), value) for value in values]
        if isinstance(field.value, int):
            return [varint(descriptor.number << 3) + value for value in values]
        return [varint(descriptor.number << 3 | 2) + varint(len(value)) + value for value in values]

    def value(self, descriptor, value):
        if descriptor.message_type:
            return self.message(descriptor.message_type, value)
        if isinstance(value, int):
            value = bool(value) if descriptor.type == descriptor.TYPE_BOOL else value
            return json.dumps(value).encode() if self.is_json else varint(value)
        pattern, repetitions = value
        pattern = pattern.replace(b"#", b"%d" % next(self.numbers))
        text = pattern * min(repetitions, 1_500_000 // len(pattern))
        if self.is_json:
            text = base64.b64encode(text) if descriptor.type == descriptor.TYPE_BYTES else text
            text = json.dumps(text.decode("latin-1")).encode()
        self.room -= len(text)
        return text


# ---- Mutation

def random_size(largest):
    return int(largest ** random.random())


def random_field(message_type):
    descriptor = random.choice(message_type.fields)
    if descriptor.message_type:
        return Field(descriptor.name, mutated_fields(descriptor.message_type, []))
    if descriptor.cpp_type == descriptor.CPPTYPE_STRING:
        return Field(descriptor.name, (random.choice(PATTERNS), random.choice([1, 1, random_size(4_000_000)])))
    return Field(descriptor.name, random.choice([0, 1, 1, 2, 3, 4, -1, 2**63 - 1, -2**63, random_size(2**40)]))


def mutated_fields(message_type, fields):
    if not message_type.fields:
        return fields
    if not fields or random.random() < 0.2:
        return [*fields, random_field(message_type)]
    at = random.randrange(len(fields))
    field = fields[at]
    nested_type = message_type.fields_by_name[field.name].message_type
    if nested_type and random.random() < 0.75:
        replacement = [field._replace(value=mutated_fields(nested_type, field.value))]
    else:
        counts = [random_size(128), random_size(100_000), field.count * 2, field.count // 2 + 1]
        replacement = random.choice([[], [random_field(message_type)], *([field._replace(count=each)] for each in counts)])
    return fields[:at] + replacement + fields[at + 1:]


def mutated(request):
    method, choice = METHODS[request.method], random.random()
    if choice < 0.1:
        return request._replace(garbage=(random.random(), random.choice(GARBAGE), random_size(3_000_000)))
    if choice < 0.2:
        return request._replace(garbage=(0, b"", 0))
    if choice < 0.3 and method.asks_many:
        return request._replace(messages=random_size(20_000))
    if choice < 0.3 and request.method == "KV.Txn" and repr(request).count("request_txn") < 60:
        return request._replace(fields=nested(request.fields, random_size(8)))
    return request._replace(fields=mutated_fields(method.request.DESCRIPTOR, request.fields))


# ---- Known requests

def nested(fields, *counts):
    """Returns a transaction that contains the fields in nested transactions, with one count for each level."""
    for count in counts:
        fields = [Field("success", [Field("request_txn", fields)], count)]
    return fields


def known_requests():
    """Yields requests, each with a part of the expected answer."""
    def operations(name, count, *fields):
        return [Field("success", [Field(name, list(fields))], count)]

    key, all_keys = Field("key", (b"#", 1)), [Field("key", (b"\0", 1)), Field("range_end", (b"\0", 1))]
    puts, deletions = operations("request_put", 21, key), operations("request_delete_range", 21, key)
    for encoding in MAX_BYTES:
        both = nested(deletions, 21, 21) + nested(puts, 21, 21)
        yield Request("KV.Txn", encoding, both), "OK"
        yield Request("KV.Txn", encoding, both, logs_in=False), "user name is empty"
        yield Request("KV.Txn", encoding, nested(both, *[1] * 16)), "OK"
        yield Request("KV.Txn", encoding, nested(deletions, 30, 30) + nested(puts, 30, 30)), "more than 65536"
        yield Request("KV.Txn", encoding, [Field("compare", [], 100_000)]), "more than 65536"
        yield Request("KV.Txn", encoding, nested(puts + operations("request_range", 21, *all_keys), 20)), "too many operations"
        yield Request("KV.Put", encoding, [key, Field("value", (b"a", 1_500_000))]), "OK"
        yield Request("Cluster.MemberAdd", encoding, [Field("peerURLs", (b"http://127.0.0.1:#", 1), 50_000)]), "URLs are invalid"
    hidden_lists = b'''"a":',"b":"',compare:''' + b"[" * 20_000 + b"1," * 20_000 + b'"'
    yield Request("KV.Txn", "json", [], logs_in=False, garbage=(0.5, hidden_lists, 1)), "JSON text is invalid"
    yield Request("Auth.Authenticate", "grpc", [Field("name", (b"\xff", 1))], logs_in=False), "not a valid request"


# ---- Measurement

class Cost(NamedTuple):
    loop: float  # the most CPU time that the event loop has used while a request of another client waited
    total: float
    answer: str


class Target:
    """A member with authentication, an empty store and the lease 1."""

    def __init__(self, server, folder):
        self.member, = members_of(server, folder, ["member"])
        self.member.command += ["--bcrypt-cost=4", "--election-timeout=100", "--heartbeat-interval=10"]
        self.sender = ThreadPoolExecutor(1)
        self.token = ""

    def restart(self):
        kill([self.member])
        shutil.rmtree(self.member.log.with_suffix(""), ignore_errors=True)
        self.member.log.write_text("")
        assert until(self.member.start()), self.member.log.read_text()
        root = {"name": "root", "password": "root"}
        for path, body in (("lease/grant", {"ID": 1, "TTL": 9999}), ("auth/user/add", root),
                           ("auth/user/grant", {"user": "root", "role": "root"}), ("auth/enable", {}), ("auth/authenticate", root)):
            answer = self.post("/v3/" + path, json.dumps(body))
        self.token = json.loads(answer)["token"]

    def connect(self, source, timeout=PATIENCE):
        return contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.member.client, timeout, (source, 0)))

    def post(self, path, body, token="", timeout=PATIENCE):
        with self.connect("127.0.0.1", timeout) as connection:
            connection.request("POST", path, body, {"Authorization": token})
            return connection.getresponse().read()

    def send(self, request, messages):
        """Returns `OK` or the error."""
        method, token = METHODS[request.method], self.token if request.logs_in else ""
        timeout = 0.5 if request.method.endswith(("Watch", "Observe", "Lock", "Campaign")) else PATIENCE
        try:
            if request.encoding == "json":
                answer = self.post(JSON_PATHS[request.method], b"".join(messages), token, timeout)
                return answer[9:200].decode(errors="replace") if answer.startswith(b'{"error":') else "OK"
            with grpc.insecure_channel(f"127.0.0.1:{self.member.client}", [("grpc.max_receive_message_length", -1)]) as channel:
                list(channel.stream_stream(method.path)(iter(messages), timeout, [("token", token)]))
                return "OK"
        except grpc.RpcError as error:
            return error.details()
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def thread_times(self):
        """Returns the CPU time of each thread by its id and name."""
        times = {}
        for task in pathlib.Path(f"/proc/{self.member.process.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # the thread has ended
                times[task.name, (task / "comm").read_text().strip()] = int((task / "schedstat").read_text().split()[0]) / 1e9
        return times

    def process_time(self):
        return time.clock_gettime(~self.member.process.pid << 3 | 2)  # Linux's id for the CPU clock of a process

    def measure(self, request):
        messages, longest = Encoder(request).messages(), 0
        with self.connect("127.0.0.2") as probe:
            began, before = self.process_time(), self.thread_times()
            answer, is_over = self.sender.submit(self.send, request, messages), False
            while not is_over:
                is_over = bool(wait([answer], timeout=0.005).done)
                probe.request("OPTIONS", "/")  # the event loop answers this by itself
                probe.getresponse().read()
                after = self.thread_times()
                longest = max([longest, *(after[each] - before[each] for each in after.keys() & before if each[1] == "loop")])
                before = after
        cost = Cost(longest, self.process_time() - began, answer.result())
        self.post("/v3/kv/deleterange", '{"key":"AA==","range_end":"AA=="}', self.token)
        return cost


def check(trial, target, request):
    """Returns the cost of the request."""
    try:
        cost = target.measure(request)
    except (OSError, http.client.HTTPException) as error:
        trial.check(f"the member survives {request}"[:2000], False, f": {error!r}\n{target.member.log.read_text()[-2000:]}")
        target.restart()
        return Cost(0, 0, "")
    trial.check(f"the CPU time is bounded for {request}"[:2000], cost.total < MAX_CPU, f": {cost}")
    return cost


def search(trial, target, costs, seconds):
    """Returns the costliest request for each method, encoding, kind of caller and kind of answer."""
    def kind(request, cost):
        return request.method, request.encoding, request.logs_in, re.sub("[^a-z]", "", cost.answer[:36].lower())

    def score(cost):
        return cost.loop + cost.total / 10

    best = {kind(*each): each for each in sorted(costs, key=lambda each: score(each[1]))}
    empty = [Request(name, encoding, [], logs_in) for name in METHODS for encoding in MAX_BYTES for logs_in in (False, True)
             if encoding == "grpc" or name in JSON_PATHS]
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        target.restart()  # undoes alarms and changes of users, and removes the history
        for _ in range(50):
            rivals = random.choices(list(best.values()), k=random_size(10))
            request = random.choice(empty) if random.random() < 0.2 else max(rivals, key=lambda each: score(each[1]))[0]
            for _ in range(random_size(8)):
                request = mutated(request)
            cost = check(trial, target, request)
            if kind(request, cost) not in best or score(cost) > score(best[kind(request, cost)][1]):
                best[kind(request, cost)] = request, cost
    return list(best.values())


def print_costliest(target, costs):
    """Measures the costliest requests again, because the search prefers measurements that were too high."""
    print("event loop  all threads  request")
    for request, _ in sorted(costs, key=lambda each: each[1], reverse=True)[:20]:
        target.restart()
        cost = sorted(target.measure(request) for _ in range(3))[1]
        print(f"{cost.loop * 1e3:7.0f} ms {cost.total * 1e3:9.0f} ms  {cost.answer[:60]}: {request}"[:1000])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("server")
    parser.add_argument("--seconds", type=int, default=0)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    random.seed(options.seed)
    with tempfile.TemporaryDirectory() as folder:
        target = Target(options.server, pathlib.Path(folder))
        trial, costs = Trial([target.member]), []
        try:
            target.restart()
            for request, expected in known_requests():
                cost = check(trial, target, request)
                trial.check(f"'{expected}' is the answer to {request}"[:2000], expected in cost.answer, f": {cost.answer}")
                costs.append((request, cost))
            trial.check("all log lines are JSON", all(line[0] == "{" for line in target.member.log.read_text().splitlines()))
            if options.seconds:
                print_costliest(target, search(trial, target, costs, options.seconds))
        finally:
            kill([target.member])
        return trial.close()


if __name__ == "__main__":
    sys.exit(main())
