"""A cluster of `quorate serve` processes. Its clients (`quorate-lab store-trial`, lab/cli/store_trial.cc) record all
answers, and check them with the checkers of the simulator."""

import contextlib
import json
import selectors
import shutil
import signal
import socket
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from lib.ports import free_ports

from .links import Links
from .namespaces import Namespaces, address_of

BINARY = Path(__file__).resolve().parents[3] / "build" / "quorate"
LAB = BINARY.with_name("quorate-lab")
PATIENCE = 60  # seconds until an expected event counts as missing
# So that a busy machine causes no elections.
LONG_TIMEOUTS = ("--heartbeat-interval", "50", "--election-timeout", "500")
# The member commits this put, and then refuses it because the lease does not exist. So the put changes nothing.
PUT = b'{"key": "eA==", "lease": "2147483647"}'


def until(condition, what):
    end = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < end, f"not within {PATIENCE} s: {what}"
        time.sleep(0.05)
    return value


def create_certificates(directory):
    """Creates a certificate in the directory. A Cluster in this directory then uses TLS between its members."""
    hosts = [f"--host={host}" for host in ("127.0.0.1", *map(address_of, range(1, 10)))]
    subprocess.run([BINARY, "cert", "create", "member", *hosts, "--dir", Path(directory) / "certs"], check=True,
                   capture_output=True)


class Member:
    def __init__(self, number, cluster):
        self.number, self.cluster = number, cluster
        self.data = cluster.directory / f"n{number}"
        self.log = cluster.directory / f"n{number}.log"
        self.process, self.offset = None, 0

    def start(self, members, state="new", wrapper=()):
        """Starts the server. `wrapper` is a command that runs the server, such as strace."""
        client = "http://" + self.cluster.endpoint(self.number)
        listen = self.cluster.peer_scheme + self.cluster.addresses[self.number][1]
        peer = self.cluster.peer_url(self.number)
        everybody = ",".join(f"n{each}={self.cluster.peer_url(each)}" for each in members)
        self.offset = self.log.stat().st_size if self.log.exists() else 0
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                [*self.cluster.enter(self.number), *wrapper, str(BINARY), "serve", "--name", f"n{self.number}",
                 "--data-dir", str(self.data), "--listen-client-urls", client, "--advertise-client-urls", client,
                 "--listen-peer-urls", listen, "--initial-advertise-peer-urls", peer, "--initial-cluster", everybody,
                 "--initial-cluster-state", state, *self.cluster.timeouts, *self.cluster.tls_flags, *self.cluster.flags],
                stdout=log, stderr=log)
        return self

    def ready(self):
        until(lambda: self.has_logged("ready to serve client requests") or self.process.poll() is not None,
              f"n{self.number} serves")
        assert self.process.poll() is None, f"n{self.number} ended: " + self.log.read_text().splitlines()[-1]

    def has_logged(self, text):
        """Returns whether the log has this text since the last start."""
        with self.log.open("rb") as log:
            log.seek(self.offset)
            return text.encode() in log.read()

    def send_signal(self, number):
        if self.process.poll() is None:
            self.process.send_signal(number)

    def end(self, how=signal.SIGKILL):
        """Sends a signal, and checks that it ends the server. With SIGTERM, the exit code must be 0."""
        self.send_signal(how)
        code = self.process.wait(timeout=PATIENCE)
        assert code == (-how if how == signal.SIGKILL else 0), f"n{self.number} ended with {code}"


class Cluster:
    """A cluster with clients, and addresses for one more member.

    members  the number of members
    apart    gives each member its own network namespace; otherwise, all use loopback
    proxies  adds proxies between the members (links.py)
    users    enables authentication with this number of users; ctl() does not work then
    """

    def __init__(self, directory, seed, members=3, apart=False, proxies=False, timeouts=LONG_TIMEOUTS, flags=(), users=0):
        self.directory, self.timeouts, self.flags = Path(directory), timeouts, flags
        certs = self.directory / "certs"  # see create_certificates()
        self.tls_flags = [f"--peer-cert-file={certs}/member.pem", f"--peer-key-file={certs}/member.key",
                          f"--peer-trusted-ca-file={certs}/ca.pem"] if certs.exists() else []
        self.peer_scheme = "https://" if self.tls_flags else "http://"
        room = range(1, members + 2)
        self.numbers = list(room[:-1])
        self.links = Namespaces(room) if apart else None
        self.addresses = {number: [f"{address_of(number) if apart else '127.0.0.1'}:{port}" for port in free_ports(2)]
                          for number in room}
        self.proxies = None
        if proxies:
            self.proxies = Links({number: int(self.addresses[number][1].split(":")[1]) for number in room}, seed)
        self.members = {number: Member(number, self) for number in room}
        self.clients = subprocess.Popen(
            [*(self.links.hub.enter if apart else ()), str(LAB), "store-trial", "--seed", str(seed),
             "--patience", str(PATIENCE), "--users", str(users), "--members",
             ",".join(map(self.endpoint, room))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)

    def enter(self, number):
        return self.links.enter(number) if self.links else []

    def endpoint(self, number):
        return self.addresses[number][0]

    def peer_url(self, number):
        """Returns the URL at which the other members connect to a member."""
        return self.peer_scheme + (self.proxies.addresses[number] if self.proxies else self.addresses[number][1])

    def start(self, *numbers):
        for number in numbers:
            self.members[number].start(self.numbers)
        for number in numbers:
            self.members[number].ready()

    # ---- The clients

    def ask(self, *words):
        print(*words, file=self.clients.stdin, flush=True)
        return self.clients.stdout.readline().strip()

    def wait_for_operations(self, operations=100):
        """Waits until the clients have done more operations."""
        assert self.ask("wait", operations) == "ok", f"{operations} operations were not done within {PATIENCE} s"

    def leader(self, but=None):
        """Waits for a leader, other than `but`, and returns its number."""
        def who():
            answer = self.ask("leader")
            return int(answer) if answer.isdigit() and int(answer) != but else None
        return until(who, "there is a leader")

    def lose_leader(self):
        """Kills the leader. Returns its number, and the seconds until another member completes a write."""
        leader = self.leader()
        others = [self.endpoint(number).split(":") for number in self.numbers if number != leader]
        request = b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(PUT), PUT)
        self.members[leader].end()
        begun = time.monotonic()
        with contextlib.ExitStack() as connections, selectors.DefaultSelector() as answers:
            # Begins new puts all the time, because earlier ones can wait for the lost leader. They come from another
            # address than the requests of the other clients.
            while time.monotonic() < begun + PATIENCE:
                for host, port in others:
                    connection = connections.enter_context(
                        socket.create_connection((host, int(port)), source_address=("127.0.0.2", 0)))
                    connection.sendall(request)
                    answers.register(connection, selectors.EVENT_READ)
                for answer, _ in answers.select(0.02):
                    if b"lease not found" in answer.fileobj.recv(4096):
                        return leader, time.monotonic() - begun
                    answers.unregister(answer.fileobj)
        raise AssertionError(f"no write succeeds within {PATIENCE} s after the loss of the leader")

    def check_results(self):
        """Stops the clients, and checks all results. Returns the counts of events, and a description of the first error,
        which is empty if there is none."""
        print("judge", *self.numbers, file=self.clients.stdin, flush=True)
        *counts, verdict = self.clients.stdout.read().splitlines() or ["WRONG: the clients ended"]
        met = {name: int(count) for count, _, name in (line.partition(" ") for line in counts)}
        wrong = verdict.partition("WRONG: ")[2]
        assert self.clients.wait(PATIENCE) == bool(wrong), f"the clients ended with {self.clients.returncode}"
        return met, wrong

    def version(self, number):
        """Returns the version of the cluster that a member reports."""
        with urllib.request.urlopen(f"http://{self.endpoint(number)}/version", timeout=PATIENCE) as page:
            return json.load(page)["etcdcluster"]

    # ---- Requests of an administrator

    def ctl(self, *words, text="", but=None, only=None):
        """Runs `quorate ctl` with the member `only`, or all except `but`. Returns whether it succeeded, and its output."""
        members = [only] if only else [number for number in self.numbers if number != but]
        done = subprocess.run(
            [str(BINARY), "ctl", "--endpoints", ",".join(map(self.endpoint, members)), *words],
            input=text, capture_output=True, text=True, timeout=PATIENCE, check=False)
        return done.returncode == 0, done.stdout or done.stderr

    def fill_log(self, number):
        """Writes large entries until a member reports a full disk. The log has allocated segments ahead, so this takes up to
        500 MiB, and minutes on a slow machine. There is no total time limit, but one for each 10 MiB."""
        full = partial(self.members[number].has_logged, "the disk is full")
        with ThreadPoolExecutor(4) as pool:
            for _ in range(50):
                until(lambda: full() or any(list(pool.map(self.log_large, [number] * 8))), "10 MiB are logged")
                if full():
                    return
        raise AssertionError(f"n{number} has not reported a full disk")

    def log_large(self, but):
        """Logs an entry of more than one MiB that changes nothing, because its lease does not exist. Returns whether the
        server has answered so."""
        _, said = self.ctl("put", "--command-timeout=30s", "--lease=7fffffff", "large", text="x" * 1_400_000, but=but)
        return "lease not found" in said

    def listed(self):
        well, text = self.ctl("member", "list", "-w", "json")
        return {each["peerURLs"][0]: each["ID"] for each in json.loads(text)["members"]} if well else {}

    def add(self, number):
        """Adds a member, which starts with an empty directory."""
        member = self.members[number]
        shutil.rmtree(member.data, ignore_errors=True)
        url = self.peer_url(number)
        until(lambda: url in self.listed() or self.ctl("member", "add", f"n{number}", f"--peer-urls={url}")[0],
              f"n{number} is added")
        self.numbers.append(number)
        member.start(self.numbers, "existing").ready()

    def remove(self, number):
        """Removes a member. Its process must then end by itself."""
        url = self.peer_url(number)

        def is_gone():
            members = self.listed()
            if url in members:
                self.ctl("member", "remove", f"{members[url]:x}")
            return members and url not in members

        until(is_gone, f"n{number} is removed")
        self.numbers.remove(number)
        assert self.members[number].process.wait(PATIENCE) == 0, f"n{number} ended with an error after its removal"

    def end(self):
        for process in [self.clients, *(member.process for member in self.members.values())]:
            if process is not None and process.poll() is None:
                process.kill()
                process.wait()
        for between in (self.links, self.proxies):
            if between:
                between.end()
