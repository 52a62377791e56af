"""Sends every request with every identity to every port of a member that uses TLS and authentication, and checks each answer.

The requests are the methods in server/proto, through gRPC and through the JSON gateway, the pages, and the first frames of
a connection between members.
"""

import contextlib
import itertools
import re
import shutil
from dataclasses import dataclass

import grpc
from google.protobuf import json_format

from harness import ROOT as SOURCES
from harness import TIMEOUT, free_port, in_parallel, until
from harness.certificates import LOCAL, Certificate, client_context
from harness.methods import json_routes, methods
from harness.probes import FRAMES, HttpClient, answers_frame

# The rank that a method requires. SIGNED_IN: any user name. PERMITTED: a user who may read and write the keys in `k/`.
ANYONE, SIGNED_IN, PERMITTED, ROOT = range(4)
OK, REJECTED, NOT_FOUND = "ok", "the connection is rejected", "there is no such path"
NO_USER, DENIED = "user name is empty", "permission denied"
UNKNOWN_USER = "revision of auth store is old"  # etcd answers "user name not found", and serves requests for SIGNED_IN

LEADER = 'leader { name: "k/e" key: "k/e/1" rev: 1 lease: 1 }'
# method: (the required rank, a request, the answer for this rank if it is not OK). Each request can be repeated.
# The ranks are those of etcd 3.7.
METHODS = {
    "KV.Range": (PERMITTED, 'key: "k/a"'),
    "KV.RangeStream": (PERMITTED, 'key: "k/a"'),
    "KV.Put": (PERMITTED, 'key: "k/a"'),
    "KV.DeleteRange": (PERMITTED, 'key: "k/a"'),
    "KV.Txn": (PERMITTED, 'success { request_put { key: "k/a" } }'),
    "KV.Compact": (ROOT, "revision: 1000000", "mvcc: required revision is a future revision"),
    "Watch.Watch": (PERMITTED, 'create_request { key: "k/a" }'),
    "Lease.LeaseGrant": (SIGNED_IN, "TTL: 3600"),
    "Lease.LeaseRevoke": (SIGNED_IN, "ID: 404", "requested lease not found"),
    "Lease.LeaseKeepAlive": (PERMITTED, "ID: 1"),
    "Lease.LeaseTimeToLive": (SIGNED_IN, "ID: 1"),
    "Lease.LeaseLeases": (PERMITTED, ""),
    "Lock.Lock": (PERMITTED, 'name: "k/l" lease: 1'),
    "Lock.Unlock": (PERMITTED, 'key: "k/l/1"'),
    "Election.Campaign": (PERMITTED, 'name: "k/e" lease: 1'),
    "Election.Proclaim": (PERMITTED, LEADER, "election: not leader"),
    "Election.Leader": (PERMITTED, 'name: "k/e"'),
    "Election.Observe": (PERMITTED, 'name: "k/e"'),
    "Election.Resign": (PERMITTED, LEADER),
    "Cluster.MemberList": (SIGNED_IN, ""),
    "Cluster.MemberAdd": (ROOT, 'peerURLs: "$peer" isLearner: true', "Peer URLs already exists"),
    "Cluster.MemberRemove": (ROOT, "ID: 404", "member not found"),
    "Cluster.MemberUpdate": (ROOT, 'ID: 404 peerURLs: "https://127.0.0.1:1"', "member not found"),
    "Cluster.MemberPromote": (ROOT, "ID: 404", "member not found"),
    "Maintenance.Status": (SIGNED_IN, ""),
    "Maintenance.Alarm": (ROOT, "action: DEACTIVATE alarm: NOSPACE"),
    "Maintenance.Defragment": (ROOT, ""),
    "Maintenance.Hash": (ROOT, ""),
    "Maintenance.HashKV": (ROOT, ""),
    "Maintenance.Snapshot": (ROOT, ""),
    "Maintenance.MoveLeader": (ROOT, "targetID: 404", "bad leader transferee"),
    "Maintenance.Downgrade": (ROOT, "action: CANCEL", "no inflight downgrade job"),
    "Auth.Authenticate": (ANYONE, 'name: "guest" password: "p"'),
    "Auth.AuthStatus": (ANYONE, ""),
    "Auth.AuthEnable": (ROOT, ""),
    "Auth.AuthDisable": (ROOT, ""),
    "Auth.UserAdd": (ROOT, 'name: "other" password: "p"', "user name already exists"),
    "Auth.UserGet": (ROOT, 'name: "other"'),
    "Auth.UserList": (ROOT, ""),
    "Auth.UserDelete": (ROOT, 'name: "root"', "invalid auth management"),
    "Auth.UserChangePassword": (ROOT, 'name: "other" password: "p"'),
    "Auth.UserGrantRole": (ROOT, 'user: "other" role: "none"', "role name not found"),
    "Auth.UserRevokeRole": (ROOT, 'name: "other" role: "writer"', "role is not granted to the user"),
    "Auth.RoleAdd": (ROOT, 'name: "writer"', "role name already exists"),
    "Auth.RoleGet": (ROOT, 'role: "none"', "role name not found"),
    "Auth.RoleList": (ROOT, ""),
    "Auth.RoleDelete": (ROOT, 'role: "none"', "role name not found"),
    "Auth.RoleGrantPermission": (ROOT, 'name: "none" perm { key: "a" }', "role name not found"),
    "Auth.RoleRevokePermission": (ROOT, 'role: "none" key: "a"', "role name not found"),
    "Console.Overview": (SIGNED_IN, ""),
    "Console.ListKeys": (PERMITTED, 'key: "k/" range_end: "k0"'),
    "Console.KeyHistory": (PERMITTED, 'key: "k/a"'),
    "Console.Usage": (PERMITTED, 'prefix: "k/"'),
    "Console.MoveLeader": (ROOT, "targetID: 404", "bad leader transferee"),
    "Health.Check": (ANYONE, ""),
    "Health.Watch": (ANYONE, ""),
}
WITHOUT_JSON = {"KV.RangeStream", "Health.Check", "Health.Watch"}  # as in etcd
PAGES = {"/health", "/livez", "/readyz", "/version", "/metrics", "/console"}  # they need no user
PEER_PAGES = {"/version", "/members"}

SETUP = (*(("Auth.UserAdd", f'name: "{name}" password: "p"') for name in ("root", "user", "guest", "other")),
         ("Auth.RoleAdd", 'name: "writer"'),
         ("Auth.RoleGrantPermission", 'name: "writer" perm { permType: READWRITE key: "k/" range_end: "k0" }'),
         ("Auth.UserGrantRole", 'user: "user" role: "writer"'), ("Auth.UserGrantRole", 'user: "root" role: "root"'),
         ("Lease.LeaseGrant", "ID: 1 TTL: 3600"), ("Election.Campaign", 'name: "k/e" lease: 1'), ("Auth.AuthEnable", ""))


@dataclass
class Identity:
    certificate: Certificate = None
    ports: tuple = ()  # the ports that accept the certificate
    rank: int = ANYONE
    login: str = ""  # the user whose token is sent
    uses_tls: bool = True
    is_user: bool = True  # False if the certificate names a user that does not exist


def create_identities(folder, clients, peers):
    """Returns {name: identity}. Invalid certificates name root or a member, so that no other check refuses them."""
    both, nameless = ("client", "metrics"), clients.issue("nameless", common_name="")
    other = Certificate(folder, "other-ca")
    users = {"guest": SIGNED_IN, "user": PERMITTED, "root": ROOT}
    return {
        "no TLS": Identity(uses_tls=False),
        "no certificate": Identity(),
        "wrong CA": Identity(other.issue("foreign", common_name="root")),
        "expired": Identity(clients.issue("expired", common_name="root", days=(-2, -1))),
        "revoked": Identity(clients.issue("revoked", common_name="root")),
        "no common name": Identity(nameless, both),
        "wrong common name": Identity(clients.issue("stranger"), both, SIGNED_IN, is_user=False),
        **{name: Identity(clients.issue(name), both, rank) for name, rank in users.items()},
        **{f"token of {name}": Identity(nameless, both, rank, name) for name, rank in users.items()},
        "token of root without a certificate": Identity(login="root"),
        "client with the name of a member": Identity(clients.issue("impostor", common_name="member", hosts=LOCAL), both,
                                                     SIGNED_IN, is_user=False),
        "member": Identity(peers.issue("member", hosts=LOCAL), ("peer",)),
        "member with a wrong CA": Identity(other.issue("foreign-member", common_name="member")),
        "expired member": Identity(peers.issue("expired-member", common_name="member", days=(-2, -1))),
        "revoked member": Identity(peers.issue("revoked-member", common_name="member")),
        "member with a wrong common name": Identity(peers.issue("root-member", common_name="root")),
    }


def expected_answer(protocol, name, identity, port):
    if name in PEER_PAGES and port == "peer":
        return OK if port in identity.ports else REJECTED
    if port not in identity.ports or (port == "peer") != (protocol == "frame"):
        return REJECTED
    if protocol in ("frame", "page"):
        return NOT_FOUND if name == "/members" or (name, port) == ("/console", "metrics") else OK
    if port == "metrics":
        return NOT_FOUND
    required, _, answer = (*METHODS[name], OK)[:3]
    # As in etcd, a certificate names no user at the JSON gateway.
    rank = ANYONE if protocol == "JSON" and not identity.login else identity.rank
    if rank != ANYONE and not identity.is_user and (required in (SIGNED_IN, ROOT) or name.startswith("Lease.")):
        return UNKNOWN_USER
    return answer if rank >= required else NO_USER if rank == ANYONE else DENIED


def refusal_in(response):
    """Returns the reason if the response cancels a watch, and otherwise OK."""
    return next((reason for reason in (NO_USER, DENIED) if reason in response), OK)


class Caller:
    """Sends requests with one identity to one port. Each method for a protocol returns the answer in a few words."""

    def __init__(self, matrix, identity, port):
        self.matrix, self.identity, self.port = matrix, identity, port
        own, self.is_handshake_refused = identity.certificate, False
        http, self.frames = (client_context(own, each) if identity.uses_tls else None for each in ("http/1.1", "quorate"))
        self.http = HttpClient(port, http)
        pair = (own.key.read_bytes(), own.pem.read_bytes()) if own else ()
        self.channel = (grpc.secure_channel(f"127.0.0.1:{port}", grpc.ssl_channel_credentials(matrix.trusted, *pair))
                        if identity.uses_tls else grpc.insecure_channel(f"127.0.0.1:{port}"))

    def call(self, name, text, metadata=()):
        method = self.matrix.methods[name]
        return method.call(self.channel, [method.parse(text)], 1, metadata, TIMEOUT)[0]

    def grpc(self, name):
        try:
            return refusal_in(str(self.call(name, self.matrix.request(name), tuple(self._authorization().items()))))
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.UNAVAILABLE and not error.details().startswith("etcdserver"):
                return REJECTED
            return NOT_FOUND if "status: 404" in error.details() else error.details().removeprefix("etcdserver: ")

    def json(self, name, path):
        body = json_format.MessageToJson(self.matrix.methods[name].parse(self.matrix.request(name)))
        return self.page(path, body)

    def page(self, path, body=None):
        if self.is_handshake_refused:
            return REJECTED  # saves time: the handshake precedes the request, so each request would get the same alert
        status, text = self.http.fetch(path, body, self._authorization())
        self.is_handshake_refused = status is None and "ALERT" in text.upper()
        if status is None or "requires TLS" in text:
            return REJECTED
        if text.startswith("<!doctype html>"):
            return OK  # the console's script contains error messages, which the search below would match
        error = re.search(r'"message":"(?:etcdserver: )?(.*?)"', text)
        return error[1] if error else {200: refusal_in(text), 404: NOT_FOUND}.get(status, f"{status} {text}")

    def frame(self, name):
        return OK if answers_frame(self.port, self.frames, name) else REJECTED

    def _authorization(self):
        return {"authorization": self.matrix.token(self.identity.login)} if self.identity.login else {}


class Matrix:
    """A member with separate CAs for clients and members, and the requests that it offers."""

    def __init__(self, cluster, folder):
        clients, peers = Certificate(folder, "client-ca"), Certificate(folder, "peer-ca")
        self.identities = create_identities(folder, clients, peers)
        self.trusted, self.tokens = clients.pem.read_bytes() + peers.pem.read_bytes(), {}
        self.member, = cluster.define("m", tls=("client", "peer"))
        self.ports = {"client": self.member.client_port, "metrics": free_port(), "peer": self.member.peer_port}
        self.member.flags = [
            f"--listen-metrics-urls=https://127.0.0.1:{self.ports['metrics']}", "--bcrypt-cost=4",
            *clients.issue("server", hosts=LOCAL).flags(clients), "--client-cert-auth",
            f"--client-crl-file={clients.revoke(self.identities['revoked'].certificate)}",
            *self.identities["member"].certificate.flags(peers, "--peer-"), "--peer-cert-allowed-cn=member",
            f"--peer-crl-file={peers.revoke(self.identities['revoked member'].certificate)}"]
        self.methods, self.routes = methods(), json_routes()
        self.member.start()
        self.root = Caller(self, self.identities["root"], self.member.client_port)
        for name, text in SETUP:
            self.root.call(name, text)

    def request(self, name):
        return METHODS[name][1].replace("$peer", self.member.peer_url)

    def token(self, user):
        if user not in self.tokens:
            self.tokens[user] = self.root.call("Auth.Authenticate", f'name: "{user}" password: "p"').token
        return self.tokens[user]

    def check_completeness(self):
        """Checks that this file has an expectation for each method and page of the server."""
        sources = "".join(path.read_text() for path in SOURCES.glob("server/**/*.cc") if not path.stem.endswith("_test"))
        assert set(self.methods) == set(METHODS)
        assert set(self.methods) - {name for name, _ in self.routes} == WITHOUT_JSON
        assert set(re.findall(r'add_(?:page|checks)\([^"()]*"(/[^"]*)"', sources)) == PAGES

    def wrong_answers(self, who, port):
        identity = self.identities[who]
        caller = Caller(self, identity, self.ports[port])
        requests = [*(("gRPC", caller.grpc, name) for name in self.methods),
                    *(("JSON", caller.json, *route) for route in self.routes),
                    *(("page", caller.page, path) for path in sorted(PAGES | PEER_PAGES)),
                    *(("frame", caller.frame, name) for name in FRAMES)]
        with caller.channel, contextlib.closing(caller.http):
            for protocol, send, name, *path in requests:
                found, expected = send(name, *path), expected_answer(protocol, name, identity, port)
                if found != expected:
                    yield f"{name} ({protocol}), {who}, {port} port: '{found}', not '{expected}'"
                if name == "Auth.AuthDisable" and found == OK:
                    self.root.call("Auth.AuthEnable", "")
                    self.tokens.clear()


def test_each_identity_gets_only_the_answers_of_its_rank(cluster, folder, monkeypatch):
    monkeypatch.setenv("GRPC_VERBOSITY", "NONE")  # gRPC would log each rejected connection
    matrix = Matrix(cluster, folder)
    matrix.check_completeness()
    wrong = [line for caller in itertools.product(matrix.identities, matrix.ports) for line in matrix.wrong_answers(*caller)]
    assert not wrong, "\n".join(wrong)
    assert matrix.member.is_running()


def test_a_member_with_an_empty_store_serves_no_client_without_a_login(cluster):
    """The empty store does not know that authentication is enabled, and no leader tells it."""
    member, _ = cluster.start_new("ab", "--bcrypt-cost=4")
    member.call("auth/user/add", name="root", password="p")
    member.call("auth/user/grant", user="root", role="root")
    member.call("auth/enable")
    cluster.kill()
    shutil.rmtree(member.data / "member/store")
    member.launch()
    known = methods()
    with grpc.insecure_channel(f"127.0.0.1:{member.client_port}") as channel:
        def is_served(name):
            with contextlib.suppress(grpc.RpcError):
                request = known[name].parse(METHODS[name][1].replace("$peer", "http://127.0.0.1:1"))
                return refusal_in(str(known[name].call(channel, [request], 1, (), 1)[0])) == OK
            return False

        until(lambda: is_served("Health.Check"), "the client port is open")
        # The status is the exception (ADR 22).
        names = [name for name, (rank, *_) in METHODS.items() if rank != ANYONE and name != "Maintenance.Status"]
        assert list(itertools.compress(names, in_parallel(is_served, names))) == []
