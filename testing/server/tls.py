#!/usr/bin/env python3
"""Tests `quorate serve` with TLS for clients and between members.

usage: tls.py SERVER

Prints each check that fails, and a last line `N passed, M failed`.
"""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading

from serving import PATIENCE, Trial, kill, members_of, until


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

    def run(self, *words):
        done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, check=False,
                              env={"PATH": "/usr/bin:/bin", "ETCDCTL_API": "3"})
        return done.stdout + done.stderr

    def etcdctl(self, *words):
        return self.run("etcdctl", "--endpoints", self.url, *self.own, *words)

    def ctl(self, *words, flags=None):
        return self.run(self.server, "ctl", "--endpoints", self.url, *(self.own if flags is None else flags), *words)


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
    plain = client.run("curl", "-sS", client.url.replace("https", "http"))
    trial.check("a client without TLS learns that the port requires it", "use https://" in plain, plain)
    other_port = client.run("curl", "-sSk", f"https://127.0.0.1:{member.peer}/version")
    trial.check("a client at the port of members is rejected", "alert" in other_port, other_port)


def check_users(trial, client, member):
    """The common name of a certificate is the name of the user, unless the client has a token."""
    for words in (["role", "add", "reader"], ["role", "grant-permission", "reader", "read", "a"],
                  ["user", "add", "alice:secret"], ["user", "grant-role", "alice", "reader"],
                  ["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
        client.etcdctl(*words)
    trial.check("a certificate names the user", client.etcdctl("get", "a") == "a\n1\n")
    trial.check("the user has only its own permissions", "permission denied" in client.etcdctl("put", "a", "2"))
    trial.check("a login replaces the certificate", "OK" in client.etcdctl("--user", "root:secret", "put", "a", "1"))
    client.etcdctl("--user", "root:secret", "auth", "disable")
    log = member.log.read_text()
    trial.check("the log names each change of a user", '"Auth/UserGrantRole"' in log and '"user":"root"' in log)
    trial.check("the log contains no password", "secret" not in log)


def create_certificates(server, folder):
    for words in (["member", "--host", "127.0.0.1"], ["alice"]):
        subprocess.run([server, "cert", "create", *words, "--dir", folder], check=True, capture_output=True)


def check_new_ca(trial, server, members, certificates, folder):
    """The certificates of a running cluster are replaced by those of another CA. Its members are not restarted."""
    create_certificates(server, folder)

    def replace(name, text):
        """Returns when all members use the new file."""
        before = [member.log.read_text().count("reloaded the certificates") for member in members]
        (certificates / "new").write_text(text)
        (certificates / "new").chmod(0o600)
        (certificates / "new").rename(certificates / name)
        return until(lambda: all(member.log.read_text().count("reloaded the certificates") > count
                                 for member, count in zip(members, before)))

    both = (certificates / "ca.pem").read_text() + (folder / "ca.pem").read_text()
    trial.check("the members reload the CAs", replace("ca.pem", both))
    client = Client(server, members[0], folder)
    (certificates / "member.pem").write_text((folder / "member.pem").read_text())  # does not match the key yet
    trial.check("the members reload their certificate", replace("member.key", (folder / "member.key").read_text()))
    trial.check("a client of the new CA can write", "OK" in client.etcdctl("put", "new", "1"))
    trial.check("only the new CA is trusted", replace("ca.pem", (folder / "ca.pem").read_text()))
    trial.check("writes continue", "OK" in client.etcdctl("put", "new", "2"))


def check_migration(trial, server, folder, certificates):
    """A running cluster changes from plain text to TLS. Its members are restarted one after another."""
    members = members_of(server, folder, ["p1", "p2", "p3"])
    plain = [list(member.command) for member in members]
    endpoints = ",".join(f"127.0.0.1:{member.client}" for member in members)
    failures, stopped = [], threading.Event()

    def write():
        number = 0
        while not stopped.is_set():
            number += 1
            done = subprocess.run([server, "ctl", "--endpoints", endpoints, "put", "count", str(number)],
                                  capture_output=True, text=True, timeout=PATIENCE, check=False)
            failures.extend([done.stderr] if done.returncode else [])

    def restart_all(scheme):
        """`scheme` returns the new value of --listen-peer-urls for an old one."""
        for member, command in zip(members, plain):
            member.end()
            member.command = [scheme(word) if before == "--listen-peer-urls" else word
                              for before, word in zip(["", *command], command)]
            member.command += tls_flags(certificates, "member")[6:]
            trial.check(f"{member.name} starts", until(member.start()))

    try:
        ready = [member.start() for member in members]
        until(lambda: all(each() for each in ready))
        writer = threading.Thread(target=write)
        writer.start()
        restart_all(lambda url: f"{url},{url.replace('http:', 'https:')}")
        restart_all(lambda url: url.replace("http:", "https:"))
        stopped.set()
        writer.join()
        trial.check("no write fails while the members change to TLS", not failures, str(failures))
    finally:
        stopped.set()
        kill(members)


def check_refused_flags(trial, server, folder, certificates):
    """A member must not start with less protection than its flags promise."""
    def error_of(*words):
        done = subprocess.run([server, "serve", "--data-dir", f"{folder}/none", *words], capture_output=True,
                              text=True, timeout=PATIENCE, check=False)
        return done.stderr + done.stdout

    listen = ["--listen-client-urls", "https://127.0.0.1:1", "--advertise-client-urls", "https://127.0.0.1:1"]
    trial.check("https:// needs a certificate", "needs --cert-file" in error_of(*listen))
    trial.check("a certificate needs https://", "use https://" in error_of(*tls_flags(certificates, "member")[:6]))
    trial.check("--client-cert-auth needs a CA", "--trusted-ca-file is missing" in error_of(
        *listen, *tls_flags(certificates, "member")[:4], "--client-cert-auth"))


def check_socket_and_hosts(trial, server, folder):
    """A member serves clients at a UNIX socket, with a certificate of --auto-tls, and checks --host-whitelist."""
    [member] = members_of(server, folder, ["u1"])
    socket = folder / "socket"
    plain = f"http://127.0.0.1:{member.client}"
    member.command += ["--listen-client-urls", f"unixs://{socket},{plain}", "--auto-tls", "--host-whitelist", "good"]
    run = Client(server, member, folder).run
    try:
        socket.write_text("data")
        member.start()
        trial.check("a socket does not replace another file", until(member.process.poll) and socket.is_file())
        kill([member])
        socket.unlink()
        trial.check("a member starts with --auto-tls", until(member.start()))
        trial.check("a client writes through the socket", "OK" in run(
            server, "ctl", "--endpoints", f"unixs://{socket}", "--insecure-skip-tls-verify", "put", "a", "1"))
        trial.check("a listed host is accepted", "etcdserver" in run("curl", "-sH", "Host: good", f"{plain}/version"))
        trial.check("another host is refused", "--host-whitelist" in run("curl", "-s", f"{plain}/version"))
        kill([member])
        trial.check("a member replaces its socket after a crash", until(member.start()))
    finally:
        kill([member])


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
            members[0].start()
            old = folder / "old"
            shutil.copytree(certificates, old)
            check_new_ca(trial, server, members, certificates, folder / "new-certs")
            check_refused_flags(trial, server, folder, old)
            check_migration(trial, server, folder, old)
            check_socket_and_hosts(trial, server, folder)
        finally:
            kill(members)
        return trial.close()


if __name__ == "__main__":
    sys.exit(main())
