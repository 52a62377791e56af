"""Tests `quorate serve` with TLS for clients and between members."""

import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import ssl
import threading
import types

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, Encoding, PrivateFormat

from harness import encoded, free_port, free_ports, output_of, run, until
from harness.certificates import LOCAL, Certificate, client_context, connect, pem_of, replace_file
from harness.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, PREFACE, frame, head, streams
from harness.probes import answers_frame, fetch, send_request

TLS12, TLS13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3


def printed_by(*words, **variables):
    """Runs a program, and returns its output and errors."""
    done = run("env", "-i", "PATH=/usr/bin:/bin", *(f"{name}={value}" for name, value in variables.items()), *words)
    return done.stdout + done.stderr


def tls_flags(folder, prefix):
    return [f"{prefix}cert-file={folder}/member.pem", f"{prefix}key-file={folder}/member.key",
            f"{prefix}trusted-ca-file={folder}/ca.pem"]


def create_certificates(quorate, folder):
    for words in (["member", "--host", "127.0.0.1"], ["alice"]):
        output_of(quorate, "cert", "create", *words, "--dir", folder)
    return folder


@pytest.fixture
def certificates(quorate, folder):
    return create_certificates(quorate, folder / "certs")


@pytest.fixture
def members(cluster, certificates):
    """Three running members, whose ports require certificates."""
    return cluster.start_new("abc", *tls_flags(certificates, "--"), *tls_flags(certificates, "--peer-"), "--client-cert-auth",
                             f"--auth-token=jwt,sign-method=ES256,priv-key={certificates}/member.key", tls=("client", "peer"))


class Client:
    """Runs etcdctl, `quorate ctl` and curl with TLS flags, and returns their output and errors."""

    def __init__(self, server, member, certificates):
        self.server, self.url = server, member.client_url
        self.ca = ["--cacert", f"{certificates}/ca.pem"]
        self.own = [*self.ca, "--cert", f"{certificates}/alice.pem", "--key", f"{certificates}/alice.key"]

    def etcdctl(self, *words):
        return printed_by("etcdctl", "--endpoints", self.url, *self.own, *words)

    def ctl(self, *words, flags=None):
        return printed_by(self.server, "ctl", "--endpoints", self.url, *(self.own if flags is None else flags), *words)


def test_only_clients_with_a_certificate_are_served(quorate, certificates, members):
    member, client = members[0], Client(quorate, members[0], certificates)
    assert "OK" in client.etcdctl("put", "a", "1"), "etcdctl writes"
    assert client.ctl("get", "a") == "a\n1\n", "quorate ctl reads"
    assert "https://127.0.0.1" in client.etcdctl("member", "list"), "the peer URLs begin with https://"
    assert "requires a certificate" in client.ctl("get", "a", flags=client.ca), "a client without a certificate is rejected"
    assert "does not trust the CA" in client.ctl("get", "a", flags=[]), "a client that does not know the CA learns this"
    member.wait_for_log("it does not trust the CA")
    plain = printed_by("curl", "-sS", client.url.replace("https", "http"))
    assert "use https://" in plain, "a client without TLS learns that the port requires it"
    other_port = printed_by("curl", "-sSk", f"https://127.0.0.1:{member.peer_port}/version")
    assert "alert" in other_port, "a client at the port of members is rejected"
    member.kill()
    until(lambda: "OK" in Client(quorate, members[1], certificates).etcdctl("put", "b", "2"), "writes continue")
    member.start()


def test_the_common_name_is_the_user_unless_the_client_has_a_token(quorate, certificates, members):
    member, client = members[0], Client(quorate, members[0], certificates)
    client.etcdctl("put", "a", "1")
    for words in (["role", "add", "reader"], ["role", "grant-permission", "reader", "read", "a"],
                  ["user", "add", "alice:secret"], ["user", "grant-role", "alice", "reader"],
                  ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        client.etcdctl(*words)
    assert client.etcdctl("get", "a") == "a\n1\n", "a certificate names the user"
    assert "permission denied" in client.etcdctl("put", "a", "2"), "the user has only its own permissions"
    assert "can connect as a member" in member.log(), "the log warns that clients and members have one CA"
    assert "OK" in client.etcdctl("--user", "root:secret", "put", "a", "1"), "a login replaces the certificate"
    stranger = [*client.ca, "--cert", f"{certificates}/member.pem", "--key", f"{certificates}/member.key"]
    assert "3.7.1" in client.ctl("--user=root:secret", "endpoint", "status", flags=stranger), "also if its user does not exist"
    client.etcdctl("--user", "root:secret", "auth", "disable")
    member.wait_for_log("Auth/AuthDisable")
    log = member.log()
    assert '"Auth/UserGrantRole"' in log and '"user":"root"' in log, "the log names each change of a user"
    # The log names the user of a certificate before authentication is enabled.
    assert '"user":"alice"' in next(line for line in log.splitlines() if '"Auth/RoleAdd"' in line)
    stored = printed_by("grep", "-rlaF", encoded('{"alg":"ES256",'), member.data)
    assert stored == "", "the data directory contains no signed token"
    assert "secret" not in log, "the log contains no password"


@contextlib.contextmanager
def writing(when, command):
    """Writes during a `with` statement, and checks that no write fails. `command` is `quorate ctl` with its flags."""
    failures, stopped = [], threading.Event()

    def write():
        while not stopped.is_set():
            output = printed_by(*command, "put", "count", "1")
            failures.extend([output] if output != "OK\n" else [])

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stopped.set()
        writer.join()
    assert not failures, f"no write fails while {when}"


def test_a_running_cluster_changes_to_another_ca(quorate, folder, certificates, members):
    new = create_certificates(quorate, folder / "new")

    def replace(name, text):
        """Returns when all members use the new file."""
        before = [member.log().count("reloaded the certificates") for member in members]
        replace_file(certificates / name, text)
        until(lambda: all(member.log().count("reloaded the certificates") > count
                          for member, count in zip(members, before)))

    old_client, client = Client(quorate, members[0], certificates), Client(quorate, members[0], new)
    both = (certificates / "ca.pem").read_bytes() + (new / "ca.pem").read_bytes()
    replace("ca.pem", both)
    with writing("the certificates change", [quorate, "ctl", "--endpoints", client.url, *old_client.own]):
        replace_file(certificates / "member.pem", (new / "member.pem").read_bytes())  # does not match the key yet
        replace("member.key", (new / "member.key").read_bytes())
    with writing("the old CA is removed", [quorate, "ctl", "--endpoints", client.url, *client.own]):
        replace("ca.pem", (new / "ca.pem").read_bytes())
    until(lambda: "OK" not in old_client.ctl("put", "new", "1"), "a client of the old CA is refused")
    members[0].stop()
    members[0].start()
    assert "OK" in client.etcdctl("put", "new", "2"), "a restarted member connects with its new certificate"


def test_a_running_cluster_changes_from_plain_text_to_tls(quorate, cluster, certificates):
    members = cluster.start_new("abc")
    flags = [*tls_flags(certificates, "--")[:2], *tls_flags(certificates, "--peer-")]

    def secure(urls):
        return urls.replace("http:", "https:")

    with writing("the members begin to accept TLS", [quorate, "ctl", "--endpoints", cluster.endpoints]):
        for member in members:
            member.stop()
            member.flags = [*flags, f"--listen-client-urls={member.client_url},{secure(member.client_url)}",
                            f"--listen-peer-urls={member.peer_url},{secure(member.peer_url)}"]
            member.start()
    ctl = [quorate, "ctl", f"--cacert={certificates}/ca.pem", "--endpoints", secure(cluster.endpoints)]
    with writing("the members begin to require TLS", ctl):
        for member in members:
            member.stop()
            member.client_url, peer = secure(member.client_url), secure(member.peer_url)  # --initial-cluster stays as it is
            member.flags = [*flags, f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
            member.start()
    until(lambda: (text := printed_by(*ctl, "member", "list")).count("https://") == 6 and "http://" not in text)


class Pki:
    """A CA, a certificate for members, and one for the client alice. Starts one cluster after the other."""

    def __init__(self, cluster):
        self.cluster, self.server, self.ca = cluster, cluster.program, Certificate(cluster.folder, "ca")
        self.own, self.alice = self.ca.issue("member", hosts=LOCAL), self.ca.issue("alice")

    def members(self, *flags, tls=("client",), count=1):
        """Returns the members of a new cluster. `tls` names the ports whose URLs begin with https://."""
        # A single member cannot lose an election, and starts sooner with short timeouts.
        timeouts = ["--heartbeat-interval=10", "--election-timeout=100"] if count == 1 else []
        return self.cluster.define([f"m{len(self.cluster.members) + i}" for i in range(count)], *timeouts, *flags, tls=tls)

    @contextlib.contextmanager
    def running(self, *flags, **how):
        """Runs a cluster for the time of a `with` statement, and yields its first member."""
        members = self.members(*flags, **how)
        self.cluster.start(*members)
        yield members[0]
        self.cluster.kill()

    def ctl(self, url, *words, **variables):
        return printed_by(self.server, "ctl", "--endpoints", url, *words, **variables)


@pytest.fixture
def pki(cluster):
    return Pki(cluster)


def test_a_member_uses_the_flags_that_quorate_cert_prints(quorate, folder, pki):
    folder = folder / "printed"
    printed = printed_by(quorate, "cert", "create", "member", "--host", "127.0.0.1", "--dir", folder)
    printed_by(quorate, "cert", "create", "alice", "--dir", folder)
    printed_by(quorate, "cert", "create", "two", "--host", "10.0.0.1,m1", "--dir", folder)
    assert "IP Address:10.0.0.1, DNS:m1" in printed_by(quorate, "cert", "show", folder / "two.pem"), "--host takes a list"
    assert "leave out the scheme" in printed_by(quorate, "cert", "create", "url", "--host=https://10.0.0.1:2380", "--dir", folder)
    flags = printed.partition("quorate serve")[2].partition("...")[0].replace("\\", "").split()
    with pki.running(*flags, tls=("client", "peer")) as member:
        files = [types.SimpleNamespace(pem=folder / f"{name}.pem", key=folder / f"{name}.key") for name in ("member", "alice")]
        # With the printed flags, a user cannot connect as a member.
        assert [answers_frame(member.peer_port, client_context(each, "quorate")) for each in files] == [True, False]
        assert "will reject it" not in member.log(), "the printed flags cause no warning about certificates"
        limits = pathlib.Path(f"/proc/{member.process.pid}/limits").read_text()
        assert limits.partition("Max core file size")[2].split()[:2] in (["0", "0"], ["1", "1"]), "core dumps are disabled"


def test_risky_peer_flags_cause_warnings(folder, pki):
    copy = folder / "copy.pem"
    shutil.copy(pki.ca.pem, copy)
    for flag, warning in ((f"--peer-trusted-ca-file={copy}", "every client can connect as a member"),
                          ("--peer-cert-allowed-cn=other", "will reject it"),
                          ("--peer-cert-allowed-hostname=other", "will reject it")):
        with pki.running(*pki.own.flags(pki.ca), *pki.own.flags(pki.ca, "--peer-"), flag, tls=("client", "peer")) as member:
            assert warning in member.log(), f"{flag} causes a warning"


def test_auto_tls_creates_certificates(pki):
    with pki.running("--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=3", tls=("client", "peer"), count=2) as member:
        url = member.client_url
        served = x509.load_pem_x509_certificate(ssl.get_server_certificate(("127.0.0.1", member.client_port)).encode())
        # --self-signed-cert-validity sets the years.
        assert (served.not_valid_after - served.not_valid_before).days // 365 == 3
        # Members with --auto-tls and --peer-auto-tls serve a client that skips the verification.
        assert pki.ctl(url, "--insecure-skip-tls-verify", "put", "a", "1") == "OK\n"
        assert "does not trust" in pki.ctl(url, "get", "a"), "quorate ctl does not trust the certificate of --auto-tls"
        assert answers_frame(member.peer_port, client_context(protocol="quorate"))
        assert not answers_frame(member.peer_port, None), "--peer-auto-tls requires TLS"


def test_clients_use_unix_sockets(folder, pki):
    """The certificate for unixs:// must contain the name of the socket's file without its port, as in etcd."""
    plain, secure = f"unix://{folder}/plain", f"unixs://{folder}/localhost:1"
    ca = f"--cacert={pki.ca.pem}"
    with pki.running(f"--listen-client-urls={plain},{secure}", *pki.own.flags()) as member:
        assert pki.ctl(plain, "put", "a", "1") == "OK\n", "quorate ctl writes through unix://"
        assert printed_by("etcdctl", "--endpoints", plain, "get", "a") == "a\n1\n", "etcdctl reads through unix://"
        assert pki.ctl(secure, ca, "get", "a") == "a\n1\n", "quorate ctl reads through unixs://"
        assert "requires TLS" in printed_by("curl", "--unix-socket", secure[8:], "http://localhost"), "unixs:// requires TLS"
        other, = pki.members(f"--listen-client-urls={plain}", tls=())
        assert "cannot listen" in error_at_start(other), "a second server does not take the socket"
        member.kill()
        member.start()
        assert pki.ctl(plain, "get", "a") == "a\n1\n", "a member replaces its old sockets after kill -9"
    other, = pki.members(f"--listen-client-urls=unix://{pki.alice.key}", tls=())
    assert "cannot listen" in error_at_start(other) and pki.alice.key.is_file(), "a socket does not replace another file"


def test_members_use_unix_sockets(cluster, folder, pki):
    for scheme, flags in (("unix", []), ("unixs", pki.own.flags(pki.ca, "--peer-"))):
        members = pki.members(*flags, tls=(), count=2)
        for member in members:
            member.peer_url = f"{scheme}://{folder}/localhost:{member.peer_port}"
        cluster.start(*members)
        members[0].put("a", "1")
        listed = pki.ctl(members[0].client_url, "member", "list")
        assert all(member.peer_url in listed for member in members)


def test_the_host_whitelist_applies_without_tls(pki):
    port = free_port()
    with pki.running("--host-whitelist=good.example,::1", f"--listen-metrics-urls=https://127.0.0.1:{port}",
                     *pki.own.flags(), tls=()) as member:
        for host, status in (("good.example", 200), ("good.example:2379", 200), ("[::1]", 200), ("bad.example", 421)):
            for path, body in (("/version", None), ("/v3/maintenance/status", "{}")):
                assert fetch(member.client_port, None, path, body, {"Host": host})[0] == status, \
                    f"--host-whitelist answers {path} at {host} with {status}"
        assert fetch(port, client_context(), headers={"Host": "bad"})[0] == 200, "--host-whitelist does not apply to TLS"
    member, = pki.members("--host-whitelist=127.0.0.1", *pki.own.flags(), tls=())
    member.flags += [f"--listen-client-urls=http://127.0.0.1:{member.client_port},https://127.0.0.1:{member.client_port}"]
    member.start()
    # --host-whitelist applies to an address with and without TLS.
    assert fetch(member.client_port, None, "/version", None, {"Host": "bad.example"})[0] == 421


def test_the_address_of_a_peer_is_checked(pki):
    """If the certificate of a member contains hosts, the member must connect from one of them."""
    accepted = {("127.0.0.1",): True, ("localhost",): True, (): True, ("192.0.2.1",): False}
    for skip in ([], ["--peer-skip-client-san-verification"]):
        with pki.running(*pki.own.flags(pki.ca, "--peer-"), *skip, tls=("peer",)) as member:
            for hosts, expected in accepted.items():
                context = client_context(pki.ca.issue("other", hosts=hosts), "quorate")
                assert answers_frame(member.peer_port, context) == (expected or bool(skip)), \
                    f"the address of a member with the hosts {hosts} is checked, with the flags {skip}"
            if not skip:
                member.wait_for_log("does not contain its address 127.0.0.1")


def test_the_revocation_list_covers_a_separate_http_port(pki):
    port, revoked = free_port(), pki.ca.issue("revoked")
    with pki.running(*pki.own.flags(pki.ca), f"--client-crl-file={pki.ca.revoke(revoked)}",
                     f"--listen-client-http-urls=https://127.0.0.1:{port}") as member:
        assert [fetch(port, client_context(each))[0] for each in (revoked, pki.alice)] == [None, 200]
        assert [bool(negotiate(member, client_context(each))) for each in (revoked, pki.alice)] == [False, True]


def test_an_intermediate_ca_is_trusted_until_it_is_revoked(folder, pki):
    intermediate = pki.ca.issue("intermediate", is_ca=True)
    own = intermediate.issue("below", hosts=LOCAL)
    with pki.running(*own.flags(intermediate), *own.flags(pki.ca, "--peer-"), tls=("client", "peer")) as member:
        assert answers_frame(member.peer_port, client_context(own, "quorate")), "a root CA is trusted through an intermediate CA"
        assert fetch(member.client_port, client_context(own))[0] == 200, "an intermediate CA is trusted without its root CA"
        assert fetch(member.client_port, client_context(pki.alice))[0] is None, "this does not extend to the root CA"
    with pki.running(*pki.own.flags(pki.ca), f"--client-crl-file={pki.ca.revoke()}") as member:
        context = client_context(own)
        with watching(member, context, negotiate(member, context)[2]) as receives_event:
            pki.ca.revoke(intermediate)
            until(lambda: not negotiate(member, context))
            assert not receives_event(pki.alice), "a resumed connection is closed when its CA is revoked"
        # The clients of a revoked intermediate CA are refused.
        assert [fetch(member.client_port, client_context(each))[0] for each in (own, pki.alice)] == [None, 200]
    # OpenSSL stops verifying at the first CA that is in the CA file.
    upper = pki.ca.issue("upper", is_ca=True)
    lower = upper.issue("lower", is_ca=True)
    context = client_context(lower.issue("lowest"))
    bundle = folder / "bundle.pem"
    bundle.write_text("".join(each.pem.read_text() for each in (pki.ca, upper, lower)))
    with pki.running(*pki.own.flags(pki.ca), f"--trusted-ca-file={bundle}", f"--client-crl-file={pki.ca.revoke()}") as member:
        with watching(member, context, negotiate(member, context)[2]) as receives_event:
            pki.ca.revoke(upper)
            until(lambda: not negotiate(member, context), "a revoked CA in the CA file is refused")
            assert not receives_event(pki.alice), "this also closes resumed connections"


@contextlib.contextmanager
def watching(member, context, session=None):
    """Watches the key `a`. Yields a function that writes the key, and returns whether the watch receives the event."""
    def receives_event(writer):
        assert fetch(member.client_port, client_context(writer), "/v3/kv/put", json.dumps({"key": encoded("a")}))[0] == 200
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            return b"events" in response.readline()
        return False

    with connect(member.client_port, context, session) as connection:
        assert connection.session_reused == (session is not None)
        with send_request(connection, "/v3/watch", json.dumps({"create_request": {"key": encoded("a")}})) as response:
            assert b"created" in response.readline()
            yield receives_event


def test_a_revocation_closes_only_the_revoked_clients_watch(pki):
    crl, own = pki.ca.revoke(), pki.ca.issue("expiring", hosts=LOCAL)

    def revoke_unnoticed(client):
        """Changes the list, but keeps its inode, size and time. So only SIGHUP makes the member read it."""
        before = crl.stat()
        with crl.open("r+b") as file:
            file.write(pki.ca.revocation_list(client))  # the size stays the same, because the previous list is longer
        os.utime(crl, ns=(before.st_atime_ns, before.st_mtime_ns))
        member.process.send_signal(signal.SIGHUP)

    def revoke_after_expiry(client):
        pki.ca.issue("expiring", hosts=LOCAL, days=(-2, -1))
        pki.ca.revoke(client)

    with pki.running(*own.flags(pki.ca), f"--client-crl-file={crl}") as member, \
            watching(member, client_context(pki.alice)) as other:
        for when, revoke in (("the list changes", lambda client: pki.ca.revoke(client, pki.ca.issue("carol"))),
                             ("SIGHUP arrives", revoke_unnoticed),
                             ("the member's own certificate has expired", revoke_after_expiry)):
            client = pki.ca.issue("bob")
            with watching(member, client_context(client)) as receives_event:
                revoke(client)
                until(lambda: fetch(member.client_port, client_context(client))[0] is None)
                assert not receives_event(pki.alice), f"the watch of a revoked client is closed when {when}"
                assert other(pki.alice), f"the watch of another client continues when {when}"
        member.wait_for_log(f"{own.pem}: the certificate has expired")


def test_a_member_warns_in_the_last_part_of_the_life_of_a_certificate_or_its_ca(quorate, pki, folder):
    old_ca, ca = Certificate(folder, "old-ca", days=(-3000, 20)), Certificate(folder, "new-ca", days=(-1, 3000))
    trusted = types.SimpleNamespace(pem=folder / "both.pem")
    trusted.pem.write_bytes(old_ca.pem.read_bytes() + ca.pem.read_bytes())
    own = ca.issue("ageing", hosts=LOCAL, days=(-360, 5.5))

    with pki.running(*own.flags(trusted, "--peer-"), tls=("peer",)) as member:
        def expect(text, own_warns, ca_warns):
            until(lambda: text in " ".join(output_of(quorate, "top", "--once", f"--endpoints={member.client_url}").split()), text)
            for kind, warns in (("own", own_warns), ("ca", ca_warns)):
                assert member.metric(f'quorate_certificate_expires_soon{{port="peer",certificate="{kind}"}}') == warns
            assert '"health":"true"' in member.page("/health")

        expect("expires in 5 d", 1, 0)
        member.wait_for_log("a certificate expires soon")
        ca.issue("ageing", hosts=LOCAL, days=(-3 / 24, 1 / 24))  # a short life, and a CA that is only a leftover
        expect("The cluster is healthy", 0, 0)
        old_ca.issue("ageing", hosts=LOCAL, days=(-1, 300))
        expect("The peer CA of", 0, 1)
        until(lambda: member.log().count("a certificate expires soon") == 2, "each certificate is reported once")


def test_a_bad_file_does_not_prevent_the_reload_of_others(pki):
    peer = pki.ca.issue("peer")
    with pki.running(*pki.own.flags(pki.ca), f"--client-crl-file={pki.ca.revoke()}",
                     *peer.flags(pki.ca, "--peer-"), tls=("client", "peer")) as member:
        key = peer.key.read_bytes()
        replace_file(peer.key, b"garbage")
        pki.ca.revoke(pki.alice)
        # A client is revoked although a file of the peer port is bad.
        until(lambda: fetch(member.client_port, client_context(pki.alice))[0] is None)
        pki.ca.issue("member", hosts=LOCAL, days=(1, 2))
        member.wait_for_log("not valid before")
        bob, carol = pki.ca.issue("bob"), pki.ca.issue("carol")
        pki.ca.revoke(bob)
        until(lambda: fetch(member.client_port, client_context(bob))[0] is None, "a client is revoked meanwhile")
        # The member keeps its certificate if the new one is not valid yet.
        assert pki.ctl(member.client_url, "put", "a", "1", ETCDCTL_CACERT=pki.ca.pem, ETCDCTL_CERT=carol.pem,
                       ETCDCTL_KEY=carol.key) == "OK\n"
        pki.ca.issue("member", hosts=LOCAL, common_name="renewed")
        # The member uses a valid new certificate.
        until(lambda: "CN = renewed" in printed_by("openssl", "s_client", f"127.0.0.1:{member.client_port}"))
        before = member.log().count("reloaded the certificates")
        replace_file(peer.key, key)
        # The member notices the corrected file.
        until(lambda: member.log().count("reloaded the certificates") > before)


def negotiate(member, context, session=None):
    """Returns the version, the cipher suite, the session, and whether it was resumed. Returns None if the request fails."""
    with contextlib.suppress(ConnectionError, ssl.SSLError), connect(member.client_port, context, session) as connection:
        send_request(connection, "/version").read()
        return connection.version(), connection.cipher()[0], connection.session, connection.session_reused
    return None


def test_sessions_are_resumed_until_a_revocation(pki):
    with pki.running(*pki.own.flags(pki.ca), f"--client-crl-file={pki.ca.revoke()}") as member:
        sessions = {}
        for version in (TLS12, TLS13):
            context = client_context(pki.alice)
            context.maximum_version = version
            sessions[context] = negotiate(member, context)[2]
            assert negotiate(member, context, sessions[context])[3], f"a client resumes its session with {version.name}"
        large = client_context(pki.ca.issue("large", hosts=[f"host-{i}.example" for i in range(400)]))
        # The session of a large certificate is not kept.
        assert not negotiate(member, large, negotiate(member, large)[2])[3]
        pki.ca.revoke(pki.alice)
        until(lambda: not negotiate(member, context))
        assert not any(negotiate(member, *each) for each in sessions.items()), "a revoked client cannot resume a session"


def test_a_known_certificate_is_checked_again(pki):
    with pki.running(*pki.own.flags(pki.ca)) as member:
        assert all(negotiate(member, client_context(pki.alice)) for _ in range(2)), "a client connects twice"
        der = ssl.PEM_cert_to_DER_cert(pki.alice.pem.read_text())
        pki.alice.pem.write_text(ssl.DER_cert_to_PEM_cert(der[:-1] + bytes([der[-1] ^ 1])))
        # A known certificate with another signature is refused every time.
        assert not any(negotiate(member, client_context(pki.alice)) for _ in range(2))

        def accepted_client():  # on a busy machine, a certificate can expire before its first use
            context = client_context(pki.ca.issue("brief", days=(-1, 2 / 86400)))
            return negotiate(member, context) and context

        brief = until(accepted_client)
        until(lambda: not negotiate(member, brief), "a known certificate is refused when it expires")

        def client_with_session():
            context = client_context(pki.ca.issue("brief-ca", is_ca=True, days=(-1, 2 / 86400)).issue("bob"))
            first = negotiate(member, context)
            return first and (context, first[2])

        context, session = until(client_with_session)
        until(lambda: not negotiate(member, context))
        assert not negotiate(member, context, session), "a session is not resumed after its intermediate CA has expired"


def test_the_defaults_are_safe_without_openssl_cnf(pki):
    member, = pki.members(*pki.ca.issue("rsa", hosts=LOCAL, key=rsa.generate_private_key(65537, 2048)).flags())
    member.prefix = ["env", "OPENSSL_CONF=/dev/null"]
    member.start()
    for flags, is_accepted in (("--tlsv1.3 --curves X25519", True), ("--tlsv1.3 --curves ffdhe8192", False),
                               ("--tls-max 1.2 --ciphers ECDHE-RSA-AES128-GCM-SHA256", True),
                               ("--tls-max 1.2 --ciphers ECDHE-RSA-AES128-SHA", False),
                               ("--tls-max 1.2 --ciphers AES128-GCM-SHA256", False)):
        answer = printed_by("curl", "-sSk", *flags.split(), f"{member.client_url}/version", OPENSSL_CONF="/dev/null")
        assert ("etcdserver" if is_accepted else "handshake failure") in answer, \
            f"a client with {flags} is {'accepted' if is_accepted else 'refused'}"


def test_the_usual_keys_curves_and_ciphers_work(pki):
    keys = {"RSA": rsa.generate_private_key(65537, 2048), "P-384": ec.generate_private_key(ec.SECP384R1()),
            "Ed25519": ed25519.Ed25519PrivateKey.generate()}
    for name, key in keys.items():
        certificate = pki.ca.issue(name, hosts=LOCAL, key=key)
        with pki.running(*certificate.flags(pki.ca)) as member:
            for version in (TLS12, TLS13):
                context = client_context(certificate)
                context.maximum_version = version
                assert negotiate(member, context), f"{name} keys work with {version.name}"
    with pki.running(*pki.own.flags()) as member:
        for curve in ("X25519", "P-256", "P-384", "P-521"):
            assert "etcdserver" in printed_by("curl", "-sSk", "--curves", curve, f"{member.client_url}/version"), \
                f"the curve {curve} works"
        for cipher in ("AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"):
            context = client_context()
            context.maximum_version = TLS12
            context.set_ciphers(f"ECDHE-ECDSA-{cipher}")
            assert negotiate(member, context), f"the cipher {cipher} works"


def test_the_providers_of_openssl_cnf_are_used(quorate, folder, pki):
    """If openssl.cnf activates other providers than the default one, the server uses them."""
    if "libcrypto" not in printed_by("ldd", quorate):
        pytest.skip("the static program ignores openssl.cnf, which tests/release checks")

    def configuration(*providers):
        file = folder / f"{'-'.join(providers)}.cnf"
        file.write_text("openssl_conf = init\n[init]\nproviders = list\n[active]\nactivate = 1\n[list]\n" +
                        "".join(f"{name} = active\n" for name in providers))
        return file

    member, = pki.members(*pki.own.flags(pki.ca))
    member.prefix = ["env", f"OPENSSL_CONF={configuration('default', 'base')}"]
    member.start()
    assert negotiate(member, client_context(pki.alice)), "TLS works with two providers"
    error = pki.ctl(member.client_url, "get", "a", OPENSSL_CONF=configuration("base"))
    assert "check openssl.cnf" in error, "the error for a provider without ciphers names openssl.cnf"
    for words in (["serve", "--data-dir"], ["snapshot", "status"], ["cert", "create", "bob", "--dir"]):
        error = printed_by(quorate, *words, folder / "unused", OPENSSL_CONF=configuration("base"))
        assert "openssl.cnf" in error, f"`{words[0]}` names openssl.cnf if no provider has algorithms"


def test_flags_restrict_versions_and_cipher_suites(pki):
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
        with pki.running(*pki.own.flags(), flag) as member:
            found = []
            for version in (TLS12, TLS13):
                context = client_context()
                context.maximum_version = version
                result = negotiate(member, context)
                found.append(result and result[1 if "cipher" in flag else 0])
            assert found == expected, f"{flag} is obeyed"
            error = printed_by("curl", "-sSk", "--tlsv1.1", "--tls-max", "1.1", "--ciphers", "ALL:@SECLEVEL=0", member.client_url)
            assert "alert protocol version" in error, f"TLS 1.1 is refused with {flag}"


def test_a_yaml_file_and_variables_configure_tls(folder, pki):
    client, peer = (f"https://127.0.0.1:{port}" for port in free_ports(2))
    files = f"  cert-file: {pki.own.pem}\n  key-file: {pki.own.key}\n  trusted-ca-file: {pki.ca.pem}\n  client-cert-auth: true"
    config = folder / "config.yaml"
    config.write_text(f"""
data-dir: {folder}/data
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
    with pki.running(f"--config-file={config}"):
        variables = {"ETCDCTL_CERT": pki.alice.pem, "ETCDCTL_KEY": pki.alice.key}
        for name, value in (("ETCDCTL_CACERT", pki.ca.pem), ("ETCDCTL_INSECURE_SKIP_TLS_VERIFY", "true")):
            assert pki.ctl(client, "put", "a", "1", **variables, **{name: value}) == "OK\n", f"quorate ctl reads {name}"
        client_port, peer_port = (int(url.rpartition(":")[2]) for url in (client, peer))
        assert fetch(client_port, client_context())[0] is None, "a YAML file requires client certificates"
        assert fetch(client_port, client_context(pki.own))[0] is None, "a YAML file restricts the names of clients"
        # A YAML file restricts the names of members.
        assert [True, False] == [answers_frame(peer_port, client_context(each, "quorate")) for each in (pki.own, pki.alice)]


def put_together(member, request, tokens):
    """Sends a put with each token, all in one packet of HTTP/2, and waits for the answers."""
    packet = PREFACE
    for stream, token in zip(streams(), tokens):
        # A JWT is too long for head(), so its length is encoded here.
        length = bytes([len(token)] if len(token) < 127 else [127, (len(token) - 127) % 128 + 128, (len(token) - 127) // 128])
        fields = head("POST", "/v3/kv/put", (":authority", "localhost")) + b"\0\x0dauthorization" + length + token.encode()
        packet += frame(HEADERS, END_HEADERS, stream, fields) + frame(DATA, END_STREAM, stream, json.dumps(request).encode())
    with connect(member.client_port, client_context(protocol="h2")) as connection:
        connection.sendall(packet)
        answers = b""
        while answers.count(b'"code"') < len(tokens) and (more := connection.recv(4096)):
            answers += more


def test_requests_are_audited_without_secrets(folder, pki):
    """Plants secrets in requests that succeed and in requests that fail, and searches all output for them."""
    audit, password, value = folder / "audit.log", "planted-password", "planted-value"
    trace = folder / "trace"
    for tokens in ("simple", f"jwt,sign-method=ES256,priv-key={pki.alice.key}"):
        audit.unlink(missing_ok=True)
        with pki.running(*pki.own.flags(), f"--audit-log={audit}", "--audit-keys=/audited/", f"--auth-token={tokens}",
                         f"--trace-file={trace}", "--log-level=debug", "--metrics=extensive", "--bcrypt-cost=4",
                         "--experimental-warning-apply-duration=1us") as member:
            def post(path, token="", **request):
                return json.loads(fetch(member.client_port, client_context(), f"/v3/{path}", json.dumps(request),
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
            connection = http.client.HTTPSConnection("127.0.0.1", member.client_port, context=client_context())
            connection.request("POST", "/v3/watch", json.dumps({"create_request": watch}))
            connection.getresponse().readline()
            connection.close()
            post("lease/timetolive", token, ID="7", keys=True)
            post("lease/timetolive", token, ID="8")
            put_together(member, {"key": encoded("/audited/c"), "value": encoded("x"), "ignore_value": True}, [token, "", token])
            post("election/observe", name=encoded("/audited/" + "e" * 5000))
            post("auth/user/changepw", token, name="root", password=password + "-new")
            metrics = printed_by("curl", "-sk", f"{member.client_url}/metrics")
            member.stop()
        records = [json.loads(line) for line in audit.read_text().splitlines() if '"msg":"audit"' in line]
        # --audit-keys records who accessed a key, and the result.
        assert [(each["method"], each["user"], each["result"]) for each in records if "/audited/a" in each["request"]] == [
            (f"KV/{method}", *who) for who in (("root", "OK"), ("", "Unauthenticated")) for method in ("Put", "Txn", "Range")]
        # --audit-keys records elections that can read or delete such a key.
        assert {"Election/Leader", "Election/Resign"} <= {each["method"] for each in records}
        # --audit-keys records who lists the keys of a lease.
        assert ["ID: 7 keys: true"] == [each["request"] for each in records if each["method"] == "Lease/LeaseTimeToLive"]
        # Requests that arrive together are recorded with their own users.
        # The request without a login ends last, because the member first catches up with the leader.
        assert [each["user"] for each in records if "/audited/c" in each["request"]] == ["root", "root", ""]
        watches = [each["request"] for each in records if each["method"] == "Watch/Watch"]
        # The record of a large watch is short, and shows the end of its range.
        assert len(watches) == 1 and len(watches[0]) < 1000 and 'range_end: "0"' in watches[0]
        observed = [(each["result"], len(each["request"]) < 1100) for each in records if each["method"] == "Election/Observe"]
        # A refused stream has a short record for its request, and one for its end.
        assert len(observed) == 2 and observed[0] == ("Requested", True) and observed[1][1]
        assert "/other/" not in audit.read_text(), "--audit-keys records no other keys"
        # The log describes requests, and the metrics exist.
        assert "took too long" in member.log() and "etcd_" in metrics
        keys = [line for each in (pki.own, pki.alice) for line in each.key.read_text().splitlines()[1:-1]]
        secrets = [password, value, encoded(value), "$2a$", "$2b$", token, *keys]  # bcrypt's hashes begin with $2
        for where, text in (("log", member.log()), ("audit log", audit.read_text()), ("metrics", metrics),
                            ("trace", trace.read_text())):
            found = [secret for secret in secrets if secret in text]
            assert not found, f"there is no secret in the {where}"


def test_alarms_of_the_server_are_audited(pki):
    with pki.running("--quota-backend-bytes=1000", tls=()) as member:
        until(lambda: "space exceeded" in pki.ctl(f"127.0.0.1:{member.client_port}", "put", "a", "x" * 600))
        # The audit log records an alarm that the server raises.
        until(lambda: any("this server" in line and "NOSPACE" in line for line in member.log().splitlines()))


def error_at_start(member):
    """Starts a member that must end with an error, and returns its log."""
    assert not member.try_start() and member.wait_for_exit() in (1, 2), member.flags
    return member.log()


def test_bad_input_prevents_the_start(folder, pki):
    """A member with a bad file does not start. Its error names the file, the problem and the remedy."""
    ca, own = pki.ca, pki.own
    missing, garbage, other_type = folder / "missing", folder / "garbage", folder / "other-type"
    replace_file(garbage, b"garbage")
    replace_file(other_type, pem_of(ed25519.Ed25519PrivateKey.generate()))
    expired, early = ca.issue("expired", days=(-2, -1)), ca.issue("early", days=(1, 2))
    encrypted = folder / "encrypted"
    replace_file(encrypted, own.private.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, BestAvailableEncryption(b"secret")))
    stranger, old_ca = Certificate(folder, "other-ca"), Certificate(folder, "old-ca", days=(-2, -1))

    def check(flags, *texts):
        member, = pki.members(*own.flags(ca), *own.flags(ca, "--peer-"), *flags, tls=("client", "peer"))
        error = error_at_start(member)
        for text in texts:
            assert str(text) in error, flags
        assert not member.data.exists(), f"a member refuses {flags}"

    for prefix, crl in (("--", "--client-crl-file"), ("--peer-", "--peer-crl-file")):
        for flag in (prefix + "cert-file", prefix + "key-file", prefix + "trusted-ca-file", crl):
            check([f"{flag}={missing}"], missing, "No such file")
            check([f"{flag}={garbage}"], garbage)
        for key in (pki.alice.key, other_type):
            check([f"{prefix}key-file={key}"], key, own.pem, "is not the private key", "use the key")
        check([f"{prefix}key-file={encrypted}"], encrypted, "is encrypted", "openssl pkey")
        check(expired.flags(prefix=prefix), expired.pem, "has expired", "replace it")
        check([f"{prefix}trusted-ca-file={old_ca.pem}"], old_ca.pem, "has expired", "replace it")
        check(early.flags(prefix=prefix), early.pem, "is not valid before", "correct the clock")
    check([f"--peer-trusted-ca-file={stranger.pem}"], own.pem, f"no CA in {stranger.pem} has signed it", "add the CA")
    server_only = ca.issue("server-only", usage=x509.oid.ExtendedKeyUsageOID.SERVER_AUTH)
    check(server_only.flags(prefix="--peer-"), server_only.pem, "is missing the clientAuth extended key usage")
    check([f"--listen-peer-urls=https://127.0.0.1:{free_port()},unix://{folder}/socket"], "use TLS for all addresses")
    old_intermediate = ca.issue("old-intermediate", is_ca=True, days=(-2, -1))
    check(old_intermediate.issue("below").flags(prefix="--peer-"), "its CA 'old-intermediate'", "has expired")
    check([f"--peer-client-key-file={own.key}"], "--peer-client-cert-file and --peer-client-key-file belong together")
    check(["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"], "--tls-min-version is higher")
    check(["--tls-min-version=TLS1.3", "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"], "none of the cipher suites")


def test_keys_with_the_mode_of_a_kubernetes_secret_cause_only_warnings(pki):
    peer, signer, private = (pki.ca.issue(name) for name in ("peer", "signer", "private"))
    for each in pki.own, peer, signer, pki.alice:
        each.key.chmod(0o644)
    with pki.running(*pki.own.flags(pki.ca), *peer.flags(pki.ca, "--peer-"), *private.flags(prefix="--peer-client-"),
                     f"--auth-token=jwt,sign-method=ES256,priv-key={signer.key}", tls=("client", "peer")) as member:
        assert [f"chmod o= {each.key}" in member.log() for each in (pki.own, peer, signer, private)] == [True, True, True, False]
        assert pki.ctl(member.client_url, "put", "a", "1", ETCDCTL_CACERT=pki.ca.pem, ETCDCTL_CERT=pki.alice.pem,
                       ETCDCTL_KEY=pki.alice.key) == "OK\n"


def test_a_member_does_not_start_with_less_protection_than_its_flags_promise(pki):
    own = pki.own.flags()
    for tls, flags, error in ((("client",), [], "needs --cert-file"), ((), own, "use https://"),
                              (("client",), [*own, "--client-cert-auth"], "--trusted-ca-file is missing"),
                              (("peer",), pki.own.flags(prefix="--peer-"), "--peer-trusted-ca-file is missing"),
                              ((), [*pki.own.flags(pki.ca), "--listen-metrics-urls=https://127.0.0.1:0"],
                               "clients would need no certificate"),
                              ((), pki.own.flags(prefix="--peer-client-"), "use https://"),
                              (("peer",), ["--peer-auto-tls", "--peer-client-cert-auth"], "no CA signs")):
        assert error in error_at_start(*pki.members(*flags, tls=tls)), f"the error for {flags} contains '{error}'"
