#!/usr/bin/env python3
"""Tests `quorate serve` with TLS for clients and between members.

usage: tls.py SERVER

Prints each check that fails, and a last line `N passed, M failed`.
"""

import contextlib
import http.client
import itertools
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import types
from concurrent.futures import ThreadPoolExecutor

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat

from certificates import LOCAL, Certificate, client_context, connect, pem_of, replace_file
from probes import answers_frame, fetch, send_request
from abuse import DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, frame, head, streams
from serving import PATIENCE, Trial, encoded, free_ports, kill, members_of, until

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3


def run(*words, **variables):
    """Runs a program, and returns its output and errors."""
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False,
                          env={"PATH": "/usr/bin:/bin", "ETCDCTL_API": "3", **variables})
    return done.stdout + done.stderr


def tls_flags(folder, name):
    pair = [f"{folder}/{name}.pem", f"{folder}/{name}.key", f"{folder}/ca.pem"]
    flags = ["cert-file", "key-file", "trusted-ca-file"]
    return [word for prefix in ("--", "--peer-") for flag, value in zip(flags, pair) for word in (prefix + flag, value)]


def use_tls(member, certificates):
    """Changes the command line of a member: all its URLs use TLS."""
    member.command = [word.replace("http://", "https://") for word in member.command]
    member.command += tls_flags(certificates, "member")


class Client:
    """Runs etcdctl, `quorate ctl` and curl with TLS flags, and returns their output and errors."""

    def __init__(self, server, member, certificates):
        self.server, self.url = server, f"https://127.0.0.1:{member.client}"
        self.ca = ["--cacert", f"{certificates}/ca.pem"]
        self.own = [*self.ca, "--cert", f"{certificates}/alice.pem", "--key", f"{certificates}/alice.key"]

    def etcdctl(self, *words):
        return run("etcdctl", "--endpoints", self.url, *self.own, *words)

    def ctl(self, *words, flags=None):
        return run(self.server, "ctl", "--endpoints", self.url, *(self.own if flags is None else flags), *words)


def check_clients(trial, client, member):
    trial.check("etcdctl writes", "OK" in client.etcdctl("put", "a", "1"))
    trial.check("quorate ctl reads", client.ctl("get", "a") == "a\n1\n")
    trial.check("the peer URLs begin with https://", "https://127.0.0.1" in client.etcdctl("member", "list"))
    trial.check("a client without a certificate is rejected",
                "requires a certificate" in client.ctl("get", "a", flags=client.ca))
    trial.check("a client that does not know the CA learns this",
                "does not trust the CA" in client.ctl("get", "a", flags=[]))
    trial.check("the server learns that a client does not know the CA",
                until(lambda: "it does not trust the CA" in member.log.read_text()))
    plain = run("curl", "-sS", client.url.replace("https", "http"))
    trial.check("a client without TLS learns that the port requires it", "use https://" in plain, plain)
    other_port = run("curl", "-sSk", f"https://127.0.0.1:{member.peer}/version")
    trial.check("a client at the port of members is rejected", "alert" in other_port, other_port)


def check_users(trial, client, member):
    """The common name of a certificate is the name of the user, unless the client has a token."""
    for words in (["role", "add", "reader"], ["role", "grant-permission", "reader", "read", "a"],
                  ["user", "add", "alice:secret"], ["user", "grant-role", "alice", "reader"],
                  ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        client.etcdctl(*words)
    trial.check("a certificate names the user", client.etcdctl("get", "a") == "a\n1\n")
    trial.check("the user has only its own permissions", "permission denied" in client.etcdctl("put", "a", "2"))
    trial.check("the log warns that clients and members have one CA", "can connect as a member" in member.log.read_text())
    trial.check("a login replaces the certificate", "OK" in client.etcdctl("--user", "root:secret", "put", "a", "1"))
    client.etcdctl("--user", "root:secret", "auth", "disable")
    until(lambda: "Auth/AuthDisable" in member.log.read_text())
    log = member.log.read_text()
    trial.check("the log names each change of a user", '"Auth/UserGrantRole"' in log and '"user":"root"' in log)
    trial.check("the log names the user of a certificate before authentication is enabled", '"user":"alice"' in
                next(line for line in log.splitlines() if '"Auth/RoleAdd"' in line))
    stored = run("grep", "-rlaF", encoded('{"alg":"ES256",'), member.log.with_suffix(""))
    trial.check("the data directory contains no signed token", stored == "", stored)
    trial.check("the log contains no password", "secret" not in log)


def create_certificates(server, folder):
    for words in (["member", "--host", "127.0.0.1"], ["alice"]):
        subprocess.run([server, "cert", "create", *words, "--dir", folder], check=True, capture_output=True)


@contextlib.contextmanager
def writing(trial, when, command):
    """Writes during a `with` statement, and checks that no write fails. `command` is `quorate ctl` with its flags."""
    failures, stopped = [], threading.Event()

    def write():
        while not stopped.is_set():
            output = run(*command, "put", "count", "1")
            failures.extend([output] if output != "OK\n" else [])

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stopped.set()
        writer.join()
    trial.check(f"no write fails while {when}", not failures, str(failures))


def check_new_ca(trial, server, members, certificates, folder):
    """The certificates of a running cluster are replaced by those of another CA. Its members are not restarted."""
    create_certificates(server, folder)

    def replace(name, text):
        """Returns when all members use the new file."""
        before = [member.log.read_text().count("reloaded the certificates") for member in members]
        replace_file(certificates / name, text)
        return until(lambda: all(member.log.read_text().count("reloaded the certificates") > count
                                 for member, count in zip(members, before)))

    old_client, client = Client(server, members[0], certificates), Client(server, members[0], folder)
    both = (certificates / "ca.pem").read_bytes() + (folder / "ca.pem").read_bytes()
    trial.check("the members reload the CAs", replace("ca.pem", both))
    with writing(trial, "the certificates change", [server, "ctl", "--endpoints", client.url, *old_client.own]):
        replace_file(certificates / "member.pem", (folder / "member.pem").read_bytes())  # does not match the key yet
        trial.check("the members reload their certificate", replace("member.key", (folder / "member.key").read_bytes()))
    with writing(trial, "the old CA is removed", [server, "ctl", "--endpoints", client.url, *client.own]):
        trial.check("the members reload the CAs again", replace("ca.pem", (folder / "ca.pem").read_bytes()))
    trial.check("a client of the old CA is refused", until(lambda: "OK" not in old_client.ctl("put", "new", "1")))
    members[0].end()
    trial.check("a restarted member connects with its new certificate",
                until(members[0].start()) and "OK" in client.etcdctl("put", "new", "2"))


def check_migration(trial, server, folder, certificates):
    """A running cluster changes from plain text to TLS. Its members are restarted one after another."""
    members = members_of(server, folder, ["p1", "p2", "p3"])
    plain = [list(member.command) for member in members]

    def ctl(scheme, *flags):
        return [server, "ctl", *flags, "--endpoints", ",".join(f"{scheme}://127.0.0.1:{each.client}" for each in members)]

    def restart_all(flags, urls):
        """Restarts each member with certificates. `urls` maps the old value of each of the flags to its new one."""
        for member, command in zip(members, plain):
            member.end()
            member.command = [urls(word) if before.startswith(flags) else word
                              for before, word in zip(["", *command], command)]
            member.command += [f"--cert-file={certificates}/member.pem", f"--key-file={certificates}/member.key",
                               *tls_flags(certificates, "member")[6:]]
            trial.check(f"{member.name} starts", until(member.start()))

    try:
        ready = [member.start() for member in members]
        until(lambda: all(each() for each in ready))
        with writing(trial, "the members begin to accept TLS", ctl("http")):
            restart_all("--listen-", lambda url: f"{url},{url.replace('http:', 'https:')}")
        with writing(trial, "the members begin to require TLS", ctl("https", f"--cacert={certificates}/ca.pem")):
            restart_all(("--listen-", "--advertise-", "--initial-advertise-"), lambda url: url.replace("http:", "https:"))
        listed = [*ctl("https", f"--cacert={certificates}/ca.pem"), "member", "list"]
        trial.check("the member list has only https:// URLs",
                    until(lambda: (text := run(*listed)).count("https://") == 6 and "http://" not in text))
    finally:
        kill(members)


class Setup:
    """A folder with a CA, a certificate for members, and one for the client alice. Starts clusters in this folder."""

    def __init__(self, server, folder):
        folder.mkdir()
        self.server, self.folder, self.ca = server, folder, Certificate(folder, "ca")
        self.own, self.alice = self.ca.issue("member", hosts=LOCAL), self.ca.issue("alice")

    def members(self, *flags, tls=("client",), count=1):
        """Returns the members of a new cluster. `tls` names the ports whose URLs begin with https://."""
        members = members_of(self.server, pathlib.Path(tempfile.mkdtemp(dir=self.folder)), [f"m{i}" for i in range(count)])
        for member in members:
            for i, flag in enumerate(member.command[:-1]):
                if ("client" if "client" in flag else "peer") in tls:
                    member.command[i + 1] = member.command[i + 1].replace("http://", "https://")
            # A single member cannot lose an election, and starts sooner with short timeouts.
            member.command += ["--heartbeat-interval=10", "--election-timeout=100", *flags] if count == 1 else flags
        return members

    @contextlib.contextmanager
    def running(self, *flags, **how):
        """Runs a cluster for the time of a `with` statement, and yields its first member."""
        members = self.members(*flags, **how)
        try:
            for member, is_ready in [(member, member.start()) for member in members]:
                until(lambda: is_ready() or member.process.poll() is not None)
                assert is_ready(), f"a member with {flags} does not serve: {member.log.read_text()}"
            yield members[0]
        finally:
            kill(members)

    def ctl(self, url, *words, **variables):
        return run(self.server, "ctl", "--endpoints", url, *words, **variables)


def check_printed_flags(trial, setup):
    """A member uses the flags that `quorate cert` prints."""
    folder = setup.folder / "printed"
    printed = run(setup.server, "cert", "create", "member", "--host", "127.0.0.1", "--dir", folder)
    run(setup.server, "cert", "create", "alice", "--dir", folder)
    run(setup.server, "cert", "create", "two", "--host", "10.0.0.1,m1", "--dir", folder)
    trial.check("--host takes a list", "IP Address:10.0.0.1, DNS:m1" in run(setup.server, "cert", "show", folder / "two.pem"))
    trial.check("--host refuses a URL", "leave out the scheme" in run(
        setup.server, "cert", "create", "url", "--host", "https://10.0.0.1:2380", "--dir", folder))
    flags = printed.partition("quorate serve")[2].partition("...")[0].replace("\\", "").split()
    with setup.running(*flags, tls=("client", "peer")) as member:
        files = [types.SimpleNamespace(pem=folder / f"{name}.pem", key=folder / f"{name}.key") for name in ("member", "alice")]
        trial.check("with the printed flags, a user cannot connect as a member",
                    [answers_frame(member.peer, client_context(each, "quorate")) for each in files] == [True, False])
        trial.check("the printed flags cause no warning about certificates", "will reject it" not in member.log.read_text())
        limits = pathlib.Path(f"/proc/{member.process.pid}/limits").read_text()
        trial.check("core dumps are disabled", limits.partition("Max core file size")[2].split()[:2] in (["0", "0"], ["1", "1"]))


def check_warnings(trial, setup):
    copy = setup.folder / "copy.pem"
    shutil.copy(setup.ca.pem, copy)
    for flag, warning in ((f"--peer-trusted-ca-file={copy}", "every client can connect as a member"),
                          ("--peer-cert-allowed-cn=other", "will reject it"),
                          ("--peer-cert-allowed-hostname=other", "will reject it")):
        with setup.running(*setup.own.flags(setup.ca), *setup.own.flags(setup.ca, "--peer-"), flag, tls=("client", "peer")) as member:
            trial.check(f"{flag} causes a warning", warning in member.log.read_text())


def check_auto_tls(trial, setup):
    with setup.running("--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=3", tls=("client", "peer"), count=2) as member:
        url = f"https://127.0.0.1:{member.client}"
        served = x509.load_pem_x509_certificate(ssl.get_server_certificate(("127.0.0.1", member.client)).encode())
        trial.check("--self-signed-cert-validity sets the years", (served.not_valid_after - served.not_valid_before).days // 365 == 3)
        trial.check("members with --auto-tls and --peer-auto-tls serve a client that skips the verification",
                    setup.ctl(url, "--insecure-skip-tls-verify", "put", "a", "1") == "OK\n")
        trial.check("quorate ctl does not trust the certificate of --auto-tls", "does not trust" in setup.ctl(url, "get", "a"))
        trial.check("--peer-auto-tls requires TLS", answers_frame(member.peer, client_context(protocol="quorate"))
                    and not answers_frame(member.peer, None))


def check_unix_sockets(trial, setup):
    """The certificate for unixs:// must contain the name of the socket's file without its port, as in etcd."""
    plain, secure = f"unix://{setup.folder}/plain", f"unixs://{setup.folder}/localhost:1"
    ca = f"--cacert={setup.ca.pem}"
    with setup.running(f"--listen-client-urls={plain},{secure}", *setup.own.flags()) as member:
        trial.check("quorate ctl writes through unix://", setup.ctl(plain, "put", "a", "1") == "OK\n")
        trial.check("etcdctl reads through unix://", run("etcdctl", "--endpoints", plain, "get", "a") == "a\n1\n")
        trial.check("quorate ctl reads through unixs://", setup.ctl(secure, ca, "get", "a") == "a\n1\n")
        trial.check("unixs:// requires TLS", "requires TLS" in run("curl", "--unix-socket", secure[8:], "http://localhost"))
        other, = setup.members(f"--listen-client-urls={plain}", tls=())
        trial.check("a second server does not take the socket", "cannot listen" in error_at_start(other))
        member.end(signal.SIGKILL)
        trial.check("a member replaces its old sockets after kill -9",
                    until(member.start()) and setup.ctl(plain, "get", "a") == "a\n1\n")
    other, = setup.members(f"--listen-client-urls=unix://{setup.alice.key}", tls=())
    trial.check("a socket does not replace another file", "cannot listen" in error_at_start(other) and setup.alice.key.is_file())


def check_unix_sockets_between_members(trial, setup):
    for scheme, flags in (("unix", []), ("unixs", setup.own.flags(setup.ca, "--peer-"))):
        members = setup.members(*flags, tls=(), count=2)
        urls = {f"http://127.0.0.1:{each.peer}": f"{scheme}://{setup.folder}/localhost:{each.peer}" for each in members}
        for member, (old, new) in itertools.product(members, urls.items()):
            member.command = [word.replace(old, new) for word in member.command]
        try:
            until(lambda ready=[member.start() for member in members]: all(each() for each in ready))
            client = f"127.0.0.1:{members[0].client}"
            trial.check(f"two members replicate through {scheme}://", setup.ctl(client, "put", "a", "1") == "OK\n")
            listed = setup.ctl(client, "member", "list")
            trial.check(f"the member list shows the {scheme}:// URLs", all(url in listed for url in urls.values()), listed)
        finally:
            kill(members)


def check_host_whitelist(trial, setup):
    port, = free_ports(1)
    with setup.running("--host-whitelist=good.example,::1", f"--listen-metrics-urls=https://127.0.0.1:{port}",
                       *setup.own.flags(), tls=()) as member:
        for host, status in (("good.example", 200), ("good.example:2379", 200), ("[::1]", 200), ("bad.example", 421)):
            for path, body in (("/version", None), ("/v3/maintenance/status", "{}")):
                trial.check(f"--host-whitelist answers {path} at {host} with {status}",
                            fetch(member.client, None, path, body, {"Host": host})[0] == status)
        trial.check("--host-whitelist does not apply to TLS", fetch(port, client_context(), headers={"Host": "bad"})[0] == 200)
    member, = setup.members("--host-whitelist=127.0.0.1", *setup.own.flags(), tls=())
    member.command += [f"--listen-client-urls=http://127.0.0.1:{member.client},https://127.0.0.1:{member.client}"]
    try:
        trial.check("--host-whitelist applies to an address with and without TLS", until(member.start())
                    and fetch(member.client, None, "/version", None, {"Host": "bad.example"})[0] == 421)
    finally:
        kill([member])


def check_peer_addresses(trial, setup):
    """If the certificate of a member contains hosts, the member must connect from one of them."""
    accepted = {("127.0.0.1",): True, ("localhost",): True, (): True, ("192.0.2.1",): False}
    for skip in ([], ["--peer-skip-client-san-verification"]):
        with setup.running(*setup.own.flags(setup.ca, "--peer-"), *skip, tls=("peer",)) as member:
            for hosts, expected in accepted.items():
                context = client_context(setup.ca.issue("other", hosts=hosts), "quorate")
                trial.check(f"the address of a member with the hosts {hosts} is checked, with the flags {skip}",
                            answers_frame(member.peer, context) == (expected or bool(skip)))
            trial.check("the log names the missing address",
                        skip or until(lambda: "does not contain its address 127.0.0.1" in member.log.read_text()))


def check_intermediate_ca(trial, setup):
    intermediate = setup.ca.issue("intermediate", is_ca=True)
    own = intermediate.issue("below", hosts=LOCAL)
    with setup.running(*own.flags(intermediate), *own.flags(setup.ca, "--peer-"), tls=("client", "peer")) as member:
        trial.check("a root CA is trusted through an intermediate CA", answers_frame(member.peer, client_context(own, "quorate")))
        trial.check("an intermediate CA is trusted without its root CA", fetch(member.client, client_context(own))[0] == 200)
        trial.check("this does not extend to the root CA", fetch(member.client, client_context(setup.alice))[0] is None)
    with setup.running(*setup.own.flags(setup.ca), f"--client-crl-file={setup.ca.revoke()}") as member:
        context = client_context(own)
        with watching(member, context, negotiate(member, context)[2]) as receives_event:
            setup.ca.revoke(intermediate)
            until(lambda: not negotiate(member, context))
            trial.check("a resumed connection is closed when its CA is revoked", not receives_event(setup.alice))
        trial.check("the clients of a revoked intermediate CA are refused",
                    [fetch(member.client, client_context(each))[0] for each in (own, setup.alice)] == [None, 200])
    # OpenSSL stops verifying at the first CA that is in the CA file.
    upper = setup.ca.issue("upper", is_ca=True)
    lower = upper.issue("lower", is_ca=True)
    context = client_context(lower.issue("lowest"))
    bundle = setup.folder / "bundle.pem"
    bundle.write_text("".join(each.pem.read_text() for each in (setup.ca, upper, lower)))
    with setup.running(*setup.own.flags(setup.ca), f"--trusted-ca-file={bundle}", f"--client-crl-file={setup.ca.revoke()}") as member:
        with watching(member, context, negotiate(member, context)[2]) as receives_event:
            setup.ca.revoke(upper)
            trial.check("a revoked CA in the CA file is refused", until(lambda: not negotiate(member, context)))
            trial.check("this also closes resumed connections", not receives_event(setup.alice))


@contextlib.contextmanager
def watching(member, context, session=None):
    """Watches the key `a`. Yields a function that writes the key, and returns whether the watch receives the event."""
    def receives_event(writer):
        assert fetch(member.client, client_context(writer), "/v3/kv/put", json.dumps({"key": encoded("a")}))[0] == 200
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            return b"events" in response.readline()
        return False

    with connect(member.client, context, session) as connection:
        assert connection.session_reused == (session is not None)
        with send_request(connection, "/v3/watch", json.dumps({"create_request": {"key": encoded("a")}})) as response:
            assert b"created" in response.readline()
            yield receives_event


def check_revocation(trial, setup):
    crl, own = setup.ca.revoke(), setup.ca.issue("expiring", hosts=LOCAL)

    def revoke_unnoticed(client):
        """Changes the list, but keeps its inode, size and time. So only SIGHUP makes the member read it."""
        before = crl.stat()
        with crl.open("r+b") as file:
            file.write(setup.ca.revocation_list(client))  # the size stays the same, because the previous list is longer
        os.utime(crl, ns=(before.st_atime_ns, before.st_mtime_ns))
        member.process.send_signal(signal.SIGHUP)

    def revoke_after_expiry(client):
        setup.ca.issue("expiring", hosts=LOCAL, days=(-2, -1))
        setup.ca.revoke(client)

    with setup.running(*own.flags(setup.ca), f"--client-crl-file={crl}") as member, \
            watching(member, client_context(setup.alice)) as other:
        for when, revoke in (("the list changes", lambda client: setup.ca.revoke(client, setup.ca.issue("carol"))),
                             ("SIGHUP arrives", revoke_unnoticed),
                             ("the member's own certificate has expired", revoke_after_expiry)):
            client = setup.ca.issue("bob")
            with watching(member, client_context(client)) as receives_event:
                revoke(client)
                until(lambda: fetch(member.client, client_context(client))[0] is None)
                trial.check(f"the watch of a revoked client is closed when {when}", not receives_event(setup.alice))
                trial.check(f"the watch of another client continues when {when}", other(setup.alice))
        trial.check("the log names the expired certificate",
                    until(lambda: f"{own.pem}: the certificate has expired" in member.log.read_text()))


def check_reload_with_a_bad_file(trial, setup):
    peer = setup.ca.issue("peer")
    with setup.running(*setup.own.flags(setup.ca), f"--client-crl-file={setup.ca.revoke()}",
                       *peer.flags(setup.ca, "--peer-"), tls=("client", "peer")) as member:
        peer.key.chmod(0o644)
        setup.ca.revoke(setup.alice)
        trial.check("a client is revoked although a file of the peer port is bad",
                    until(lambda: fetch(member.client, client_context(setup.alice))[0] is None))
        setup.ca.issue("member", hosts=LOCAL, days=(1, 2))
        trial.check("the log names a certificate that is not valid yet", until(lambda: "not valid before" in member.log.read_text()))
        bob, carol = setup.ca.issue("bob"), setup.ca.issue("carol")
        setup.ca.revoke(bob)
        trial.check("a client is revoked meanwhile", until(lambda: fetch(member.client, client_context(bob))[0] is None))
        trial.check("the member keeps its certificate if the new one is not valid yet", setup.ctl(
            f"https://127.0.0.1:{member.client}", "put", "a", "1", ETCDCTL_CACERT=setup.ca.pem, ETCDCTL_CERT=carol.pem,
            ETCDCTL_KEY=carol.key) == "OK\n")
        setup.ca.issue("member", hosts=LOCAL, common_name="renewed")
        trial.check("the member uses a valid new certificate", until(lambda: "CN = renewed" in run(
            "sh", "-c", f"openssl s_client -connect 127.0.0.1:{member.client} </dev/null")))
        before = member.log.read_text().count("reloaded the certificates")
        peer.key.chmod(0o600)
        trial.check("the member notices corrected permissions",
                    until(lambda: member.log.read_text().count("reloaded the certificates") > before))


def negotiate(member, context, session=None):
    """Returns the version, the cipher suite, the session, and whether it was resumed. Returns None if the request fails."""
    with contextlib.suppress(ConnectionError, ssl.SSLError), connect(member.client, context, session) as connection:
        send_request(connection, "/version").read()
        return connection.version(), connection.cipher()[0], connection.session, connection.session_reused
    return None


def check_resumption(trial, setup):
    with setup.running(*setup.own.flags(setup.ca), f"--client-crl-file={setup.ca.revoke()}") as member:
        sessions = {}
        for version in (TLS12, TLS13):
            context = client_context(setup.alice)
            context.maximum_version = version
            sessions[context] = negotiate(member, context)[2]
            trial.check(f"a client resumes its session with {version.name}", negotiate(member, context, sessions[context])[3])
        large = client_context(setup.ca.issue("large", hosts=[f"host-{i}.example" for i in range(400)]))
        trial.check("the session of a large certificate is not kept", not negotiate(member, large, negotiate(member, large)[2])[3])
        setup.ca.revoke(setup.alice)
        until(lambda: not negotiate(member, context))
        trial.check("a revoked client cannot resume a session", not any(negotiate(member, *each) for each in sessions.items()))


def check_returning_clients(trial, setup):
    with setup.running(*setup.own.flags(setup.ca)) as member:
        trial.check("a client connects twice", all(negotiate(member, client_context(setup.alice)) for _ in range(2)))
        der = ssl.PEM_cert_to_DER_cert(setup.alice.pem.read_text())
        setup.alice.pem.write_text(ssl.DER_cert_to_PEM_cert(der[:-1] + bytes([der[-1] ^ 1])))
        trial.check("a known certificate with another signature is refused every time",
                    not any(negotiate(member, client_context(setup.alice)) for _ in range(2)))

        def accepted_client():  # on a busy machine, a certificate can expire before its first use
            context = client_context(setup.ca.issue("brief", days=(-1, 2 / 86400)))
            return negotiate(member, context) and context

        brief = until(accepted_client)
        trial.check("a known certificate is refused when it expires", brief and until(lambda: not negotiate(member, brief)))

        def client_with_session():
            context = client_context(setup.ca.issue("brief-ca", is_ca=True, days=(-1, 2 / 86400)).issue("bob"))
            first = negotiate(member, context)
            return first and (context, first[2])

        context, session = until(client_with_session)
        until(lambda: not negotiate(member, context))
        trial.check("a session is not resumed after its intermediate CA has expired", not negotiate(member, context, session))


def check_safe_defaults(trial, setup):
    """The defaults must not depend on the openssl.cnf of the machine."""
    member, = setup.members(*setup.ca.issue("rsa", hosts=LOCAL, key=rsa.generate_private_key(65537, 2048)).flags())
    member.command[:0] = ["env", "OPENSSL_CONF=/dev/null"]
    try:
        until(member.start())
        for flags, is_accepted in (("--tlsv1.3 --curves X25519", True), ("--tlsv1.3 --curves ffdhe8192", False),
                                   ("--tls-max 1.2 --ciphers ECDHE-RSA-AES128-GCM-SHA256", True),
                                   ("--tls-max 1.2 --ciphers ECDHE-RSA-AES128-SHA", False),
                                   ("--tls-max 1.2 --ciphers AES128-GCM-SHA256", False)):
            answer = run("curl", "-sSk", *flags.split(), f"https://127.0.0.1:{member.client}/version", OPENSSL_CONF="/dev/null")
            trial.check(f"a client with {flags} is {'accepted' if is_accepted else 'refused'}",
                        ("etcdserver" if is_accepted else "handshake failure") in answer, answer)
    finally:
        kill([member])


def check_key_types(trial, setup):
    keys = {"RSA": rsa.generate_private_key(65537, 2048), "P-384": ec.generate_private_key(ec.SECP384R1()),
            "Ed25519": ed25519.Ed25519PrivateKey.generate()}
    for name, key in keys.items():
        certificate = setup.ca.issue(name, hosts=LOCAL, key=key)
        with setup.running(*certificate.flags(setup.ca)) as member:
            for version in (TLS12, TLS13):
                context = client_context(certificate)
                context.maximum_version = version
                trial.check(f"{name} keys work with {version.name}", negotiate(member, context))
    with setup.running(*setup.own.flags()) as member:
        for curve in ("X25519", "P-256", "P-384", "P-521"):
            trial.check(f"the curve {curve} works", "etcdserver" in run(
                "curl", "-sSk", "--curves", curve, f"https://127.0.0.1:{member.client}/version"))
        for cipher in ("AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"):
            context = client_context()
            context.maximum_version = TLS12
            context.set_ciphers(f"ECDHE-ECDSA-{cipher}")
            trial.check(f"the cipher {cipher} works", negotiate(member, context))


def check_openssl_configuration(trial, setup):
    """If openssl.cnf activates other providers than the default one, the server uses them."""
    if "libcrypto" not in run("ldd", setup.server):
        return  # the static program ignores openssl.cnf, which tests/release/programs.py checks

    def configuration(*providers):
        file = setup.folder / f"{'-'.join(providers)}.cnf"
        file.write_text("openssl_conf = init\n[init]\nproviders = list\n[active]\nactivate = 1\n[list]\n" +
                        "".join(f"{name} = active\n" for name in providers))
        return file

    member, = setup.members(*setup.own.flags(setup.ca))
    member.command[:0] = ["env", f"OPENSSL_CONF={configuration('default', 'base')}"]
    try:
        trial.check("TLS works with two providers", until(member.start()) and negotiate(member, client_context(setup.alice)))
        error = setup.ctl(f"https://127.0.0.1:{member.client}", "get", "a", OPENSSL_CONF=configuration("base"))
        trial.check("the error for a provider without ciphers names openssl.cnf", "check openssl.cnf" in error, error)
        for words in (["serve", "--data-dir"], ["snapshot", "status"], ["cert", "create", "bob", "--dir"]):
            error = run(setup.server, *words, setup.folder / "unused", OPENSSL_CONF=configuration("base"))
            trial.check(f"`{words[0]}` names openssl.cnf if no provider has algorithms", "openssl.cnf" in error, error)
    finally:
        kill([member])


def check_versions_and_suites(trial, setup):
    old, new = "ECDHE-ECDSA-AES128-GCM-SHA256", "TLS_CHACHA20_POLY1305_SHA256"
    # flag: what is negotiated with clients whose highest versions are TLS 1.2 and TLS 1.3
    for flag, expected in {"--tls-min-version=TLS1.2": ["TLSv1.2", "TLSv1.3"],
                           "--tls-min-version=TLS1.3": [None, "TLSv1.3"],
                           "--tls-max-version=TLS1.2": ["TLSv1.2", "TLSv1.2"],
                           "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256": [old, "TLS_AES_128_GCM_SHA256"],
                           "--cipher-suites=": [old, "TLS_AES_128_GCM_SHA256"],
                           "--cipher-suites=TLS_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,"
                           "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384":
                               ["ECDHE-ECDSA-CHACHA20-POLY1305", "TLS_AES_128_GCM_SHA256"],
                           f"--cipher-suites={new}": [None, new]}.items():
        with setup.running(*setup.own.flags(), flag) as member:
            found = []
            for version in (TLS12, TLS13):
                context = client_context()
                context.maximum_version = version
                result = negotiate(member, context)
                found.append(result and result[1 if "cipher" in flag else 0])
            trial.check(f"{flag} is obeyed", found == expected, f": {found}")
            trial.check(f"TLS 1.1 is refused with {flag}", "alert protocol version" in run(
                "curl", "-sSk", "--tlsv1.1", "--tls-max", "1.1", "--ciphers", "ALL:@SECLEVEL=0", f"https://127.0.0.1:{member.client}"))


def check_config_file_and_variables(trial, setup):
    client, peer = (f"https://127.0.0.1:{port}" for port in free_ports(2))
    files = f"  cert-file: {setup.own.pem}\n  key-file: {setup.own.key}\n  trusted-ca-file: {setup.ca.pem}\n  client-cert-auth: true"
    config = setup.folder / "config.yaml"
    config.write_text(f"""
data-dir: {setup.folder}/data
listen-client-urls: {client}
advertise-client-urls: {client}
listen-peer-urls: {peer}
initial-advertise-peer-urls: {peer}
client-transport-security:
{files}
  allowed-cn: [alice]
peer-transport-security:
{files}
  allowed-cn: [member, other]
""")
    with setup.running(f"--config-file={config}"):
        variables = {"ETCDCTL_CERT": setup.alice.pem, "ETCDCTL_KEY": setup.alice.key}
        for name, value in (("ETCDCTL_CACERT", setup.ca.pem), ("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "true")):
            trial.check(f"quorate ctl reads {name}", setup.ctl(client, "put", "a", "1", **variables, **{name: value}) == "OK\n")
        client_port, peer_port = (int(url.rpartition(":")[2]) for url in (client, peer))
        trial.check("a YAML file requires client certificates", fetch(client_port, client_context())[0] is None)
        trial.check("a YAML file restricts the names of clients", fetch(client_port, client_context(setup.own))[0] is None)
        trial.check("a YAML file restricts the names of members", [True, False] == [
            answers_frame(peer_port, client_context(each, "quorate")) for each in (setup.own, setup.alice)])


def put_together(member, request, tokens):
    """Sends a put with each token, all in one packet of HTTP/2, and waits for the answers."""
    packet = PREFACE
    for stream, token in zip(streams(), tokens):
        # A JWT is too long for head(), so its length is encoded here.
        length = bytes([len(token)] if len(token) < 127 else [127, (len(token) - 127) % 128 + 128, (len(token) - 127) // 128])
        fields = head("POST", "/v3/kv/put", (":authority", "localhost")) + b"\0\x0dauthorization" + length + token.encode()
        packet += frame(HEADERS, END_HEADERS, stream, fields) + frame(DATA, END_STREAM, stream, json.dumps(request).encode())
    context = client_context()
    context.set_alpn_protocols(["h2"])
    with context.wrap_socket(socket.create_connection(("127.0.0.1", member.client)), server_hostname="127.0.0.1") as connection:
        connection.sendall(packet)
        answers = b""
        while answers.count(b'"code"') < len(tokens) and (more := connection.recv(4096)):
            answers += more


def check_audit_and_secrets(trial, setup):
    """Plants secrets in requests that succeed and in requests that fail, and searches all output for them."""
    audit, password, value = setup.folder / "audit.log", "planted-password", "planted-value"
    trace = setup.folder / "trace"
    for tokens in ("simple", f"jwt,sign-method=ES256,priv-key={setup.alice.key}"):
        audit.unlink(missing_ok=True)
        with setup.running(*setup.own.flags(), f"--audit-log={audit}", "--audit-keys=/audited/", f"--auth-token={tokens}",
                           f"--trace-file={trace}", "--log-level=debug", "--metrics=extensive", "--bcrypt-cost=4",
                           "--experimental-warning-apply-duration=1us") as member:
            def post(path, token="", **request):
                return json.loads(fetch(member.client, client_context(), f"/v3/{path}", json.dumps(request),
                                        {"Authorization": token} if token else {})[1])

            post("auth/user/add", name="root", password=password)
            post("auth/user/grant", user="root", role="root")
            post("auth/enable")
            post("auth/authenticate", name="root", password=password + "-wrong")
            token = post("auth/authenticate", name="root", password=password)["token"]
            put = {"key": encoded("/audited/a"), "value": encoded(value)}
            for sent in (token, token + "forged"):
                post("kv/put", sent, **put)
                post("kv/txn", sent, compare=[{"target": "VALUE", **put}], success=[{"request_put": put}])
                post("kv/range", sent, key=put["key"])
                post("kv/put", sent, key=encoded("/other/a"), value=encoded(value))
            post("kv/put", token, key=5, value=value)
            post("election/leader", token, name="")  # reads all keys that begin with a slash
            post("election/resign", token, leader={"name": encoded("other"), "key": encoded("/audited/b")})
            watch = {"key": encoded("/" + "a" * 2000), "range_end": encoded("0"), "filters": ["NOPUT"] * 1000}
            connection = http.client.HTTPSConnection("127.0.0.1", member.client, context=client_context())
            connection.request("POST", "/v3/watch", json.dumps({"create_request": watch}))
            connection.getresponse().readline()
            connection.close()
            post("lease/timetolive", token, ID="7", keys=True)
            post("lease/timetolive", token, ID="8")
            put_together(member, {"key": encoded("/audited/c"), "value": encoded("x"), "ignore_value": True}, [token, "", token])
            post("election/observe", name=encoded("/audited/" + "e" * 5000))
            post("auth/user/changepw", token, name="root", password=password + "-new")
            metrics = run("curl", "-sk", f"https://127.0.0.1:{member.client}/metrics")
            member.end()
        records = [json.loads(line) for line in audit.read_text().splitlines() if '"msg":"audit"' in line]
        trial.check("--audit-keys records who accessed a key, and the result", [
            (each["method"], each["user"], each["result"]) for each in records if "/audited/a" in each["request"]] == [
            (f"KV/{method}", *who) for who in (("root", "OK"), ("", "Unauthenticated")) for method in ("Put", "Txn", "Range")],
            str(records))
        trial.check("--audit-keys records elections that can read or delete such a key",
                    {"Election/Leader", "Election/Resign"} <= {each["method"] for each in records}, str(records))
        trial.check("--audit-keys records who lists the keys of a lease", ["ID: 7 keys: true"] ==
                    [each["request"] for each in records if each["method"] == "Lease/LeaseTimeToLive"], str(records))
        # The request without a login ends last, because the member first catches up with the leader.
        trial.check("requests that arrive together are recorded with their own users",
                    [each["user"] for each in records if "/audited/c" in each["request"]] == ["root", "root", ""], str(records))
        watches = [each["request"] for each in records if each["method"] == "Watch/Watch"]
        trial.check("the record of a large watch is short, and shows the end of its range",
                    len(watches) == 1 and len(watches[0]) < 1000 and 'range_end: "0"' in watches[0], str(watches))
        observed = [(each["result"], len(each["request"]) < 1100) for each in records if each["method"] == "Election/Observe"]
        trial.check("a refused stream has a short record for its request, and one for its end",
                    len(observed) == 2 and observed[0] == ("Requested", True) and observed[1][1], str(observed))
        trial.check("--audit-keys records no other keys", "/other/" not in audit.read_text())
        trial.check("the log describes requests, and the metrics exist", "took too long" in member.log.read_text() and "etcd_" in metrics)
        keys = [line for each in (setup.own, setup.alice) for line in each.key.read_text().splitlines()[1:-1]]
        secrets = [password, value, encoded(value), "$2a$", "$2b$", token, *keys]  # bcrypt's hashes begin with $2
        for where, text in (("log", member.log.read_text()), ("audit log", audit.read_text()), ("metrics", metrics),
                            ("trace", trace.read_text())):
            found = [secret for secret in secrets if secret in text]
            trial.check(f"there is no secret in the {where}", not found, f": {found}")


def check_audit_of_alarms(trial, setup):
    with setup.running("--quota-backend-bytes=1000", tls=()) as member:
        until(lambda: "space exceeded" in setup.ctl(f"127.0.0.1:{member.client}", "put", "a", "x" * 600))
        trial.check("the audit log records an alarm that the server raises",
                    until(lambda: any("this server" in line and "NOSPACE" in line for line in member.log.read_text().splitlines())))


def error_at_start(member):
    """Starts a member, and returns its log if it ends with an error. Returns an empty string if it serves or only waits."""
    is_ready = member.start()
    until(lambda: is_ready() or member.process.poll() is not None)
    code = member.process.poll()
    kill([member])
    return member.log.read_text() if code in (1, 2) else ""


def check_bad_input(trial, setup):
    """A member with a bad file does not start. Its error names the file, the problem and the remedy."""
    ca, own, folder = setup.ca, setup.own, setup.folder
    missing, garbage, other_type = folder / "missing", folder / "garbage", folder / "other-type"
    replace_file(garbage, b"garbage")
    replace_file(other_type, pem_of(ed25519.Ed25519PrivateKey.generate()))
    expired, early, public = ca.issue("expired", days=(-2, -1)), ca.issue("early", days=(1, 2)), ca.issue("public")
    public.key.chmod(0o644)
    encrypted = folder / "encrypted"
    replace_file(encrypted, own.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"secret")))
    stranger, old_ca = Certificate(folder, "other-ca"), Certificate(folder, "old-ca", days=(-2, -1))

    def check(flags, *texts):
        member, = setup.members(*own.flags(ca), *own.flags(ca, "--peer-"), *flags, tls=("client", "peer"))
        error = error_at_start(member)
        trial.check(f"a member refuses {flags}", all(str(text) in error for text in texts)
                    and not (member.log.parent / member.name).exists(), ": " + error)

    for prefix, crl in (("--", "--client-crl-file"), ("--peer-", "--peer-crl-file")):
        for flag in (prefix + "cert-file", prefix + "key-file", prefix + "trusted-ca-file", crl):
            check([f"{flag}={missing}"], missing, "No such file")
            check([f"{flag}={garbage}"], garbage)
        for key in (setup.alice.key, other_type):
            check([f"{prefix}key-file={key}"], key, own.pem, "is not the private key", "use the key")
        check([f"{prefix}key-file={encrypted}"], encrypted, "is encrypted", "openssl pkey")
        check(expired.flags(prefix=prefix), expired.pem, "has expired", "replace it")
        check([f"{prefix}trusted-ca-file={old_ca.pem}"], old_ca.pem, "has expired", "replace it")
        check(early.flags(prefix=prefix), early.pem, "is not valid before", "correct the clock")
        check(public.flags(prefix=prefix), public.key, "every user", "chmod o=")
    check([f"--peer-trusted-ca-file={stranger.pem}"], own.pem, f"no CA in {stranger.pem} has signed it", "add the CA")
    server_only = ca.issue("server-only", usage=x509.oid.ExtendedKeyUsageOID.SERVER_AUTH)
    check(server_only.flags(prefix="--peer-"), server_only.pem, "lacks the extended key usage clientAuth")
    check([f"--listen-peer-urls=https://127.0.0.1:{free_ports(1)[0]},unix://{folder}/socket"], "use TLS for all addresses")
    old_intermediate = ca.issue("old-intermediate", is_ca=True, days=(-2, -1))
    check(old_intermediate.issue("below").flags(prefix="--peer-"), "its CA 'old-intermediate'", "has expired")
    check([f"--peer-client-key-file={own.key}"], "--peer-client-cert-file and --peer-client-key-file belong together")
    check(["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], "--tls-min-version is higher")
    check(["--tls-min-version=TLS1.3", "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"], "none of the cipher suites")


def check_refused_flags(trial, setup):
    """A member must not start with less protection than its flags promise."""
    own = setup.own.flags()
    for tls, flags, error in ((("client",), [], "needs --cert-file"), ((), own, "use https://"),
                              (("client",), [*own, "--client-cert-auth"], "--trusted-ca-file is missing"),
                              (("peer",), setup.own.flags(prefix="--peer-"), "--peer-trusted-ca-file is missing"),
                              ((), [*setup.own.flags(setup.ca), "--listen-metrics-urls=https://127.0.0.1:0"],
                               "clients would need no certificate"),
                              ((), setup.own.flags(prefix="--peer-client-"), "use https://"),
                              (("peer",), ["--peer-auto-tls", "--peer-client-cert-auth"], "no CA signs")):
        trial.check(f"the error for {flags} contains '{error}'", error in error_at_start(*setup.members(*flags, tls=tls)))


# Each of these checks gets its own Setup.
WITH_SETUP = (check_printed_flags, check_warnings, check_auto_tls, check_unix_sockets, check_unix_sockets_between_members,
              check_host_whitelist, check_peer_addresses, check_intermediate_ca, check_revocation,
              check_reload_with_a_bad_file, check_resumption, check_returning_clients, check_safe_defaults, check_key_types,
              check_openssl_configuration, check_versions_and_suites, check_config_file_and_variables,
              check_audit_and_secrets, check_audit_of_alarms, check_bad_input, check_refused_flags)


def main():
    server = str(pathlib.Path(sys.argv[1]).resolve())
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        certificates = folder / "certs"
        create_certificates(server, certificates)
        members = members_of(server, folder, ["m1", "m2", "m3"])
        trial = Trial(members)
        try:
            for member in members:
                use_tls(member, certificates)
                member.command += ["--client-cert-auth",
                                   "--auth-token", f"jwt,sign-method=ES256,priv-key={certificates}/member.key"]
            ready = [member.start() for member in members]
            trial.check("the members start", until(lambda: all(each() for each in ready)))
            check_clients(trial, Client(server, members[0], certificates), members[0])
            check_users(trial, Client(server, members[0], certificates), members[0])
            members[0].end(9)
            others = Client(server, members[1], certificates)
            trial.check("writes continue without one member", until(lambda: "OK" in others.etcdctl("put", "b", "2")))
            trial.check("the member starts again", until(members[0].start()))
            old = folder / "old"
            shutil.copytree(certificates, old)
            check_new_ca(trial, server, members, certificates, folder / "new-certs")
            check_migration(trial, server, folder, old)
        finally:
            kill(members)
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda check: check(trial, Setup(server, folder / check.__name__)), WITH_SETUP))
        return trial.close()


if __name__ == "__main__":
    sys.exit(main())
