"""A real cluster in the situations in which the methods are tested (README.md)."""

import re
import time

import grpc

from harness import TIMEOUT, until

from . import answers
from .table import NOT_ASKED, WAITS

SERVED = ("learner", "leader", "follower")
REFUSED = ("stranger", "guest", "forger")  # with authentication: without a token, without a role, with an invalid token
LEADERLESS = ("leaderless", "demanding")   # the second one sends `hasleader`
SITUATIONS = (*SERVED, *REFUSED, *LEADERLESS)

UNHEALTHY = "14 etcdserver: unhealthy cluster"  # the answer to membership changes in the first five seconds
LOCAL = ("Maintenance.", "Watch.")  # these methods return the local state of a member, which can be old
A_MOMENT = 2  # seconds, after which a call without an answer counts as waiting
OPTIONS = [("grpc.enable_retries", 0), ("grpc.max_send_message_length", -1)]


class Stage:
    """A cluster. Its first member is the leader."""

    def __init__(self, cluster, methods):
        self.cluster, self.methods = cluster, methods
        self.members = cluster.start_new("abc", "--bcrypt-cost=4")
        self.is_etcd = self.members[0].is_etcd
        self.ids, self.channels, self.names = {}, {}, []
        self.revision = 0
        self.older = ""  # the version to which the cluster can be downgraded
        self.told = {}  # situation -> ids in answers that later requests need, such as that of a new member
        self.tokens = {}
        for member in self.members:
            self._meet(member)
        cluster.move_leader(self.members[0])
        until(lambda: {self._status(name).leader for name in self.ids} == {self.ids["a"]})
        until(lambda: self.is_etcd or self._status("a").storageVersion, "the leader decides the cluster version")
        self.revision = self._status("a").header.revision
        major, minor, _ = self._status("a").version.split(".")
        self.older = f"{major}.{int(minor) - 1}.0"

    def add_learner(self):
        learner = self.cluster.define_joining("d", "--bcrypt-cost=4")
        self.cluster.add(learner, "--learner")
        self.members.append(learner)
        learner.start()
        self._meet(learner)
        until(lambda: self._status("d").raftAppliedIndex >= self._status("a").raftAppliedIndex)

    def enable_auth(self):
        for method, text in (("UserAdd", 'name: "root" password: "p"'), ("UserGrantRole", 'user: "root" role: "root"'),
                             ("UserAdd", 'name: "guest" password: "p"'), ("AuthEnable", "")):
            try:
                self.ask("a", "Auth." + method, text)
            except grpc.RpcError:
                pass  # it was done before
        self.tokens["guest"] = self.token("guest")

    def lose_majority(self):
        for member in self.members[1:]:
            member.kill()
        until(lambda: not self._status("a").leader)

    def close(self):
        for channel in self.channels.values():
            channel.close()

    def ask(self, name, method, text, **more):
        """Sends a request to a member, and returns the answer."""
        called = self.methods[method]
        return called.call(self.channels[name], [called.parse(text)], 1, (), TIMEOUT, **more)[0]

    def token(self, user, member="a"):
        try:
            return self.ask(member, "Auth.Authenticate", f'name: "{user}" password: "p"').token
        except grpc.RpcError:
            return ""  # authentication is not enabled

    def is_to_answer(self, row, situation):
        expected = row.expected.get(situation)
        return expected and not (self.is_etcd and expected == NOT_ASKED)

    def answer(self, row, situation):
        """Sends the request of a row in a situation, and returns the answer as text."""
        if situation not in LEADERLESS and self.cluster.running() != self.members:
            raise RuntimeError(f"a member has ended before the request {row.head}")
        end = time.monotonic() + TIMEOUT
        while True:
            text = self._answer_once(row, situation)
            if text != UNHEALTHY or situation not in SERVED or time.monotonic() > end:
                return text
            time.sleep(0.1)

    def _answer_once(self, row, situation):
        method = self.methods[row.method]
        channel = self.channels[{"learner": "d", "follower": "b"}.get(situation, "a")]
        requests = [method.parse(self._filled(part, situation)) for part in row.text.split(" ; ")]
        try:
            heard = method.call(channel, requests, row.answers, self._metadata(row, situation),
                                A_MOMENT if situation in row.lasting else TIMEOUT)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                return WAITS
            return answers.named(f"{error.code().value[0]} {error.details()}", self.names)
        return " ; ".join(self._rendered(each, row, situation) for each in heard) or "the end"

    def _rendered(self, message, row, situation):
        before = self.revision
        if hasattr(message, "header"):
            if situation == "learner" or row.method.startswith(LOCAL):
                before = min(before, message.header.revision)
            self.revision = max(self.revision, message.header.revision)
        told = self.told.setdefault(situation, {})
        if hasattr(message, "member"):
            told["new"] = message.member.ID
        if hasattr(message, "leader") and hasattr(message.leader, "rev"):
            told["elected"] = message.leader.rev
        names = [*self.names, *((str(value), "$" + name) for name, value in told.items() if name == "new")]
        parts = [answers.header_of(message, before)] if hasattr(message, "header") else []
        return " ".join([*parts, answers.render(message, self.revision, names)]).strip()

    def _metadata(self, row, situation):
        if situation == "demanding":
            return (("hasleader", "true"),)
        if situation == "forger":
            return (("token", "forged.1"),)
        token = self.tokens.get(situation, "")
        if row.user and situation in SERVED:
            if not row.still:
                # A follower of etcd may refuse a token that the leader has issued a moment ago.
                self.tokens[row.user] = self.token(row.user, "b" if situation == "follower" else "a")
            token = self.tokens[row.user]
        return (("token", token),) if token else ()

    def _filled(self, text, situation):
        number = SITUATIONS.index(situation) + 1
        values = {"n": number, "lease": 16 + number, "hex": f"{16 + number:x}", "r": self.revision,
                  "large": "x" * 1_600_000, "new": 404, "elected": 1, "learner": self.ids.get("d", 405),
                  "peer": self.members[0].peer_url, "older": self.older,
                  "many": " ".join(f'success {{ request_put {{ key: "{i}" }} }}' for i in range(129)),
                  **self.ids, **self.told.get(situation, {})}
        return re.sub(r"\$(\w+)", lambda found: str(values[found[1]]), text)

    def _meet(self, member):
        self.channels[member.name] = grpc.insecure_channel(f"127.0.0.1:{member.client_port}", options=OPTIONS)
        self.ids[member.name] = self._status(member.name).header.member_id
        self.names += [(str(self.ids[member.name]), "$" + member.name),
                       (f"{self.ids[member.name]:x}", "$" + member.name),
                       (f"127.0.0.1:{member.client_port}", f"{member.name}:client"),
                       (f"127.0.0.1:{member.peer_port}", f"{member.name}:peer")]

    def _status(self, name):
        return self.ask(name, "Maintenance.Status", "")
