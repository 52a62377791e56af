"""Starts members of `quorate serve` or etcd on this machine, for tests."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "scripts"))
from lib.ports import free_ports  # noqa: E402
from lib.rot import change_a_byte  # noqa: E402, F401

PATIENCE = 60  # seconds until an expected event counts as missing


def encoded(text):
    """Encodes a text for the JSON gateway."""
    return base64.b64encode(text.encode()).decode()


def until(condition):
    """Calls `condition` until it returns a true value, and returns this value. Returns None after a minute."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        value = condition()
        if value:
            return value
        time.sleep(0.05)
    return None


def ask(port, path, body):
    """Sends a request to the JSON gateway. Returns the status and the answer."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
    connection.request("POST", path, json.dumps(body))
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, json.loads(text)


def put(port, key, value):
    return ask(port, "/v3/kv/put", {"key": encoded(key), "value": encoded(value)})


def page(port, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=PATIENCE) as answer:
        return answer.read().decode()


class Member:
    def __init__(self, server, folder, name, client, peer, cluster):
        self.name, self.client, self.peer, self.cluster = name, client, peer, cluster
        self.log = folder / f"{name}.log"
        verb = [] if pathlib.Path(server).name == "etcd" else ["serve"]
        self.command = [
            server, *verb, "--name", name, "--data-dir", str(folder / name),
            "--listen-client-urls", f"http://127.0.0.1:{client}",
            "--advertise-client-urls", f"http://127.0.0.1:{client}",
            "--listen-peer-urls", f"http://127.0.0.1:{peer}",
            "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
            "--initial-cluster", cluster, "--heartbeat-interval", "100", "--election-timeout", "1000"]
        self.process = None

    def start(self):
        """Starts the process. Returns a function that returns whether the member is ready."""
        before = self.log.read_text().count("ready to serve") if self.log.exists() else 0
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, stderr=log, stdout=log)
        return lambda: self.log.read_text().count("ready to serve client requests") > before

    def end(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        return self.process.wait(timeout=PATIENCE)


def members_of(server, folder, names):
    """Returns the members of a new cluster. They are not started yet."""
    ports = free_ports(2 * len(names))
    peers = ports[len(names):]
    cluster = ",".join(f"{name}=http://127.0.0.1:{port}" for name, port in zip(names, peers))
    return [Member(server, folder, *each, cluster) for each in zip(names, ports, peers)]


def kill(members):
    for member in members:
        if member.process is not None and member.process.poll() is None:
            member.process.kill()
            member.process.wait()


class Trial:
    """Counts the checks that pass, and runs etcdctl."""

    def __init__(self, members):
        self.members = members
        self.passed = self.failed = 0

    def check(self, what, well, details=""):
        if well:
            self.passed += 1
        else:
            self.failed += 1
            print("failed: " + what + details)

    def ctl(self, *words, at=None, check=True, stdin=None):
        done = subprocess.run(**self._command(words, at), input=stdin, capture_output=True, timeout=PATIENCE, check=False)
        if check and done.returncode != 0:
            print(" ".join(words) + ": " + done.stderr)
        return done.stdout.strip()

    @contextlib.contextmanager
    def ctl_that_lasts(self, *words, at=None):
        """Runs a command of etcdctl in the background, for the time of a `with` statement."""
        with subprocess.Popen(**self._command(words, at), stdout=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.terminate()  # a shell may have disabled SIGINT for background processes

    def _command(self, words, at):
        ends = [at] if at else [member for member in self.members if member.process.poll() is None]
        endpoints = ",".join(f"127.0.0.1:{member.client}" for member in ends)
        return dict(args=["etcdctl", "--command-timeout=30s", "--endpoints", endpoints, *words],
                    env=dict(os.environ, ETCDCTL_API="3"), text=True)

    def status(self, member):
        return json.loads(self.ctl("endpoint", "status", "-w", "json", at=member))[0]["Status"]

    def leader(self):
        for each in json.loads(self.ctl("endpoint", "status", "-w", "json") or "[]"):
            status = each["Status"]
            if status.get("leader") == status["header"]["member_id"]:
                return next(m for m in self.members if each["Endpoint"].endswith(str(m.client)))
        return None

    def hashes(self):
        """Returns the distinct hashes of the members. They may differ for a moment, because a member can apply a change later."""
        return {each["HashKV"]["hash"] for each in json.loads(self.ctl("endpoint", "hashkv", "-w", "json"))}

    def close(self):
        """Prints the counts, and returns the exit code."""
        print(f"{self.passed} passed, {self.failed} failed")
        return 1 if self.failed else 0
