"""Adds clients to a cluster. They record all answers, and check them with the checkers of the simulator
(`quorate-lab store-trial`)."""

import contextlib
import json
import random
import selectors
import shutil
import signal
import socket
import subprocess
import time
from pathlib import Path

from harness import TIMEOUT, background, output_of, run, until
from harness.namespaces import Namespaces, address_of
from links import Links

# Slow links and disks are harder to survive with these timeouts than with the defaults.
SHORT_TIMEOUTS = ("--heartbeat-interval=50", "--election-timeout=250")
# These timeouts prevent elections on a busy machine.
LONG_TIMEOUTS = ("--heartbeat-interval=50", "--election-timeout=500")
# The member commits this put, and then refuses it because the lease does not exist. So the put changes nothing.
PUT = b'{"key": "eA==", "lease": "2147483647"}'
# A trial fails if one of these events never happened, because it has not tested them then.
REQUIRED_EVENTS = ("done", "transactions", "watch events", "leases granted", "leases ended", "hashes compared")


def crash(*members):
    """Kills the members at the same time, and checks that none has ended before."""
    for member in members:
        member.process.kill()
    for member in members:
        assert member.wait_for_exit() == -signal.SIGKILL, f"{member.name} has ended by itself"


class Trial(contextlib.ExitStack):
    """The clients and the network of a Cluster. `members` are its current members, and `spare` can be added."""

    def __init__(self, cluster, quorate_lab, seed, tls=False):
        super().__init__()
        self.cluster, self.quorate_lab, self.seed, self.tls = cluster, quorate_lab, seed, tls
        self.random = random.Random(seed)
        self.members, self.spare, self.network, self.proxies, self.clients = [], None, None, None, None

    def start(self, *flags, size=3, apart=False, proxies=False, timeouts=LONG_TIMEOUTS, users=0):
        """Starts the members n1, n2 and so on, and their clients.

        apart    gives each member its own network namespace; otherwise, all use loopback
        proxies  adds proxies between the members
        users    enables authentication with this number of users; ctl() does not work then
        """
        for number in range(1, size + 2):
            self.cluster.define([f"n{number}"], *flags, tls=["peer"] if self.tls else [],
                                host=address_of(number) if apart else "127.0.0.1")
        *self.members, self.spare = self.cluster.members
        for member in self.cluster.members:
            member.initial_members, member.timeouts = self.members, timeouts
        if self.tls:
            self._add_certificate()
        if apart:
            self.network = self.enter_context(contextlib.closing(Namespaces(self.cluster.members)))
        if proxies:
            self._add_proxies()
        self.callback(self.cluster.kill)
        self.clients = self.enter_context(background(
            *(self.network.hub.enter if apart else ()), self.quorate_lab, "store-trial", "--seed", self.seed,
            "--patience", TIMEOUT, "--users", users,
            "--members", ",".join(f"{member.host}:{member.client_port}" for member in self.cluster.members),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.cluster.start(*self.members)
        self.wait_for_operations()

    def _add_certificate(self):
        certs = self.cluster.folder / "certs"
        hosts = {f"--host={member.host}" for member in self.cluster.members}
        output_of(self.cluster.program, "cert", "create", "member", *hosts, "--dir", certs)
        for member in self.cluster.members:
            member.flags += [f"--peer-cert-file={certs}/member.pem", f"--peer-key-file={certs}/member.key",
                             f"--peer-trusted-ca-file={certs}/ca.pem"]

    def _add_proxies(self):
        ports = {member.name: member.peer_port for member in self.cluster.members}
        self.proxies = self.enter_context(contextlib.closing(Links(ports, self.seed)))
        for member in self.cluster.members:
            member.flags.append(f"--listen-peer-urls={member.peer_url}")
            member.peer_url = ("https://" if self.tls else "http://") + self.proxies.addresses[member.name]

    def others(self, member):
        return [each for each in self.members if each is not member]

    # ---- The clients

    def _ask(self, *words):
        print(*words, file=self.clients.stdin, flush=True)
        return self.clients.stdout.readline().strip()

    def wait_for_operations(self, operations=100):
        """Waits until the clients have done more operations."""
        assert self._ask("wait", operations) == "ok", f"{operations} operations were not done within {TIMEOUT} s"

    def leader(self, but=None):
        """Waits for a leader other than `but`, and returns it. Members may be paused or in other namespaces."""
        candidates = {member.name: member for member in self.others(but)}
        return until(lambda: candidates.get("n" + self._ask("leader")), "there is a leader")

    def lose_leader(self):
        """Kills the leader. Returns it, and the seconds until another member completes a write."""
        leader = self.leader()
        request = b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s" % (len(PUT), PUT)
        crash(leader)
        begun = time.monotonic()
        with contextlib.ExitStack() as connections, selectors.DefaultSelector() as answers:
            # Begins new puts all the time, because earlier ones can wait for the lost leader. They come from another
            # address than the requests of the other clients.
            while time.monotonic() < begun + TIMEOUT:
                for member in self.others(leader):
                    connection = connections.enter_context(
                        socket.create_connection((member.host, member.client_port), source_address=("127.0.0.2", 0)))
                    connection.sendall(request)
                    answers.register(connection, selectors.EVENT_READ)
                for answer, _ in answers.select(0.02):
                    if b"lease not found" in answer.fileobj.recv(4096):
                        return leader, time.monotonic() - begun
                    answers.unregister(answer.fileobj)
        raise AssertionError(f"no write succeeds within {TIMEOUT} s after the loss of the leader")

    def results(self):
        """Stops the clients. Returns the counts of events, and a description of the wrong answers, which may be empty."""
        print("judge", *(member.name.removeprefix("n") for member in self.members), file=self.clients.stdin, flush=True)
        *counts, verdict = self.clients.stdout.read().splitlines() or ["WRONG: the clients ended"]
        wrong = verdict.partition("WRONG: ")[2]
        assert self.clients.wait(TIMEOUT) == bool(wrong), f"the clients ended with {self.clients.returncode}"
        return {name: int(count) for count, _, name in (line.partition(" ") for line in counts)}, wrong

    def finish(self, *events):
        """Checks that the cluster still works, that all answers were correct, and that these events have happened."""
        self.wait_for_operations()
        counts, wrong = self.results()
        print(counts)
        assert not wrong, wrong
        missing = [name for name in (*REQUIRED_EVENTS, *events) if not counts[name]]
        assert not missing, f"these events never happened: {missing}"

    # ---- Requests of an administrator

    def ctl(self, *words, at=None, **options):
        """Runs `quorate ctl` with the members `at`, or with all. Returns the CompletedProcess."""
        endpoints = ",".join(member.client_url for member in at or self.members)
        return run(self.cluster.program, "ctl", "--endpoints", endpoints, *words, **options)

    def log_entry(self, value, at=None):
        """Logs a put that changes nothing, because its lease does not exist. Returns the error."""
        return self.ctl("put", "--command-timeout=30s", "--lease=7fffffff", "key", input=value, at=at).stderr

    def _ids_by_url(self):
        done = self.ctl("member", "list", "-w", "json")
        return {} if done.returncode else {each["peerURLs"][0]: each["ID"] for each in json.loads(done.stdout)["members"]}

    def add(self, member):
        """Adds a member, which starts with an empty directory."""
        shutil.rmtree(member.data, ignore_errors=True)
        add = ("member", "add", member.name, f"--peer-urls={member.peer_url}")
        until(lambda: member.peer_url in self._ids_by_url() or self.ctl(*add).returncode == 0, f"{member.name} is added")
        self.members.append(member)
        member.flags.append("--initial-cluster-state=existing")
        member.start()

    def remove(self, member):
        """Removes a member. Its process must then end by itself."""
        def is_gone():
            ids = self._ids_by_url()
            if member.peer_url in ids:
                self.ctl("member", "remove", f"{ids[member.peer_url]:x}")
            return ids and member.peer_url not in ids

        until(is_gone, f"{member.name} is removed")
        self.members.remove(member)
        assert member.wait_for_exit() == 0, f"{member.name} ended with an error after its removal"


def strace(call, fault):
    """Returns the beginning of a command that delays a system call, makes it fail, or kills the process at this call."""
    return ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={call}", "-e", f"inject={call}:{fault}"]


def slow_down_syncs(member, seconds):
    """Makes each disk sync of a member take longer, until the member ends."""
    # Creating a segment of the log takes many syncs, so it must happen before.
    until(lambda: any(member.data.glob("**/log/spare-*")), f"{member.name} has an unused segment")
    subprocess.Popen([*strace("fdatasync", f"delay_exit={int(seconds * 1e6)}"), "-p", str(member.process.pid)])
    status = Path(f"/proc/{member.process.pid}/status")
    until(lambda: "TracerPid:\t0" not in status.read_text(), f"strace is attached to {member.name}")


def lose_leaders(trial, times, sync_delay=0):
    """Kills the leader several times. Returns the seconds until the next write, for each time."""
    took = []
    for member in trial.members if sync_delay else ():
        slow_down_syncs(member, sync_delay)
    for _ in range(times):
        trial.wait_for_operations(30)
        leader, seconds = trial.lose_leader()
        took.append(seconds)
        leader.start()
        if sync_delay:
            slow_down_syncs(leader, sync_delay)
    return took
