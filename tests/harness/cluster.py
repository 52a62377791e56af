"""Starts members of Quorate or etcd on this machine, and sends requests to them.

A request such as put() or etcdctl() must succeed. Its variant with `try_` returns a failure to the caller.
"""

import base64
import contextlib
import http.client
import json
import os
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

from lib.ports import free_ports

from .processes import TIMEOUT, output_of, run, until

CRASH_SIGNALS = {signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV}


def encoded(text):
    """Encodes a key or a value for the JSON gateway."""
    return base64.b64encode(text.encode()).decode()


class Etcdctl:
    """Runs the etcdctl in PATH with the `endpoints` of a member or a cluster."""

    def etcdctl_command(self, *words):
        return ["etcdctl", "--command-timeout=30s", f"--endpoints={self.endpoints}", *words]

    def etcdctl(self, *words, **options):
        """Returns the output."""
        return output_of(*self.etcdctl_command(*words), **options)

    def try_etcdctl(self, *words, **options):
        """Returns the CompletedProcess."""
        return run(*self.etcdctl_command(*words), **options)


class Member(Etcdctl):
    """A server process. A change of an attribute takes effect at the next start."""

    def __init__(self, program, folder, name, flags=(), tls=(), host="127.0.0.1"):
        """`tls` names the URLs that begin with https://, which can be "client" and "peer"."""
        self.program, self.name, self.host = program, name, host
        self.data, self.log_file = folder / name, folder / f"{name}.log"
        self.client_port, self.peer_port = free_ports(2)
        self.client_url = f"{'https' if 'client' in tls else 'http'}://{host}:{self.client_port}"
        self.peer_url = f"{'https' if 'peer' in tls else 'http'}://{host}:{self.peer_port}"
        self.initial_members = [self]
        self.timeouts = ["--heartbeat-interval=100", "--election-timeout=1000"]
        self.flags = list(flags)  # they come last, so they override the other flags
        self.prefix = []  # a command that runs the server, such as env or strace
        self.process = None
        self._log_start = 0
        self._stop_signal = None

    def __repr__(self):
        return f"<member {self.name}>"

    @property
    def endpoints(self):
        return self.client_url

    @property
    def is_etcd(self):
        return Path(self.program).name == "etcd"

    def identity_flags(self):
        """Returns the flags that the server has in common with `snapshot restore`."""
        return [f"--name={self.name}", f"--data-dir={self.data}", f"--initial-advertise-peer-urls={self.peer_url}",
                "--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in self.initial_members)]

    def command(self):
        return [*self.prefix, self.program, *([] if self.is_etcd else ["serve"]), *self.identity_flags(),
                f"--listen-client-urls={self.client_url}", f"--advertise-client-urls={self.client_url}",
                f"--listen-peer-urls={self.peer_url}", *self.timeouts, *self.flags]

    def restore_command(self, snapshot):
        """Returns the command that creates the data directory from a snapshot."""
        return [etcdutl() if self.is_etcd else self.program, "snapshot", "restore", snapshot, *self.identity_flags()]

    # ---- The process

    def launch(self, **options):
        """Starts the process, and does not wait. The options are those of Popen."""
        assert not self.is_running(), f"{self.name} runs already"
        assert not self.has_crashed(), f"{self.name} has crashed"
        self._stop_signal = None
        # The server would read the settings of our scripts, such as QUORATE_JOBS, as flags.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
        with self.log_file.open("ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(self.command(), **{"stdout": log, "stderr": log, "env": environment, **options})

    def start(self):
        """Starts the process, and waits until it serves. Cluster.start() starts members that need each other."""
        self.launch()
        self.wait_until_ready()

    def try_start(self):
        """Starts the process, waits until it serves or ends, and returns whether it has served."""
        self.launch()
        until(lambda: self.is_ready() or not self.is_running(), f"{self.name} serves or ends")
        return self.is_ready()

    def run_until_exit(self):
        """Starts a process that must end by itself, and returns its exit code."""
        self.launch()
        return self.wait_for_exit()

    def stop(self, how=signal.SIGTERM):
        """Ends the process with a signal, and returns its exit code."""
        self._stop_signal = how
        self.process.send_signal(how)
        return self.wait_for_exit()

    def kill(self):
        if self.is_running():
            self.stop(signal.SIGKILL)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def has_crashed(self):
        """Returns whether the process has ended with a signal such as SIGABRT that stop() has not sent."""
        return self.process is not None and -(self.process.poll() or 0) in CRASH_SIGNALS - {self._stop_signal}

    def is_ready(self):
        """Returns whether the member has begun to serve since its last start."""
        return "ready to serve client requests" in self.log()

    def wait_until_ready(self):
        self.wait_for_log("ready to serve client requests")
        if self.is_etcd:  # etcd opens its port a moment later
            until(lambda: "serving client traffic" in self.log() or "client requests on" in self.log())

    def wait_for_exit(self):
        return self.process.wait(TIMEOUT)

    def log(self):
        """Returns the log since the last start."""
        return self.log_file.read_bytes()[self._log_start:].decode(errors="replace")

    def wait_for_log(self, text):
        until(lambda: text in self.log() or not self.is_running(), f"{self.name} logs '{text}'")
        assert text in self.log(), f"{self.name} has ended with {self.process.returncode} before it logged '{text}'"

    def memory(self, field="VmHWM"):
        """Returns a size in /proc/PID/status in bytes. The default is the peak of the resident memory."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition(f"{field}:")[2].split()[0]) << 10

    # ---- Requests without TLS. A path such as "kv/put" names a method of the JSON gateway.

    @contextlib.contextmanager
    def post(self, path, body):
        """Sends a text, and yields the HTTPResponse. A stream has one message in each line."""
        with contextlib.closing(http.client.HTTPConnection(self.host, self.client_port, timeout=TIMEOUT)) as connection:
            connection.request("POST", f"/v3/{path}", body)
            yield connection.getresponse()

    def try_call(self, path, **request):
        """Returns the HTTP status and the answer."""
        with self.post(path, json.dumps(request)) as response:
            return response.status, json.load(response)

    def call(self, path, **request):
        status, answer = self.try_call(path, **request)
        assert status == 200, f"{path} fails on {self.name}: {answer}"
        return answer

    def try_put(self, key, value, **request):
        return self.try_call("kv/put", key=encoded(key), value=encoded(value), **request)

    def put(self, key, value, **request):
        return self.call("kv/put", key=encoded(key), value=encoded(value), **request)

    def try_get(self, key, **request):
        return self.try_call("kv/range", key=encoded(key), **request)

    def get(self, key, **request):
        """Returns the value, or None if the key does not exist."""
        found = self.call("kv/range", key=encoded(key), **request).get("kvs")
        return base64.b64decode(found[0].get("value", "")).decode() if found else None

    @contextlib.contextmanager
    def watch(self, key, **request):
        """Creates a watch, and yields an iterator over its further messages."""
        with self.post("watch", json.dumps({"create_request": {"key": encoded(key), **request}})) as response:
            messages = map(json.loads, response)
            assert next(messages)["result"]["created"]
            yield messages

    def status(self):
        return self.call("maintenance/status")

    def is_leader(self):
        status = self.status()
        return status.get("leader") == status["header"]["member_id"]

    def page(self, path, port=None):
        """Returns a page such as /health. Raises an HTTPError unless the status is 200."""
        with urllib.request.urlopen(f"http://{self.host}:{port or self.client_port}{path}", timeout=TIMEOUT) as page:
            return page.read().decode()

    def metric(self, name, port=None):
        """Returns the value of a series. The name includes its labels."""
        series = dict(line.rsplit(" ", 1) for line in self.page("/metrics", port).splitlines() if line.startswith(name))
        return float(series[name])


def etcdutl():
    """Returns the program that restores snapshots for the etcd in PATH."""
    return "etcdctl" if "Version: 3.4" in output_of("etcd", "--version") else "etcdutl"


class Cluster(Etcdctl):
    """Members with their files in one folder. A `with` statement kills them at its end."""

    active = []  # the clusters inside of a `with` statement, whose logs a failed test shows

    def __init__(self, program, folder):
        """`program` is the path of Quorate, or "etcd"."""
        self.program, self.folder, self.members = program, Path(folder), []
        self.folder.mkdir(exist_ok=True)

    def __enter__(self):
        Cluster.active.append(self)
        return self

    def __exit__(self, error, *_):
        Cluster.active.remove(self)
        crashed = [member.name for member in self.members if member.has_crashed()]
        if error or crashed:
            print(self.logs(), file=sys.stderr)
        self.kill()
        assert not crashed, f"these members have crashed: {crashed}"

    def define(self, names, *flags, **options):
        """Returns members that will found a cluster together. "abc" names three. The options are those of Member."""
        members = [Member(self.program, self.folder, name, flags, **options) for name in names]
        for member in members:
            member.initial_members = list(members)
        self.members += members
        return members

    def define_joining(self, name, *flags, **options):
        """Returns a member that will join the running members. It can start after add()."""
        member, = self.define([name], "--initial-cluster-state=existing", *flags, **options)
        member.initial_members += self.running()
        return member

    def start(self, *members):
        """Starts these members, or all, at the same time, and waits until they serve."""
        for member in members or self.members:
            member.launch()
        for member in members or self.members:
            member.wait_until_ready()

    def start_new(self, names, *flags, **options):
        """Defines members, starts them, and returns them."""
        members = self.define(names, *flags, **options)
        self.start(*members)
        return members

    def start_single(self, *flags, **options):
        """Starts and returns the only member, "a". It cannot lose an election, so short timeouts speed up its start."""
        return self.start_new("a", "--heartbeat-interval=20", "--election-timeout=100", *flags, **options)[0]

    def stop(self):
        for member in self.running():
            member.stop()

    def kill(self):
        for member in self.members:
            member.kill()

    def running(self):
        return [member for member in self.members if member.is_running()]

    @property
    def endpoints(self):
        return ",".join(member.client_url for member in self.running())

    def leader(self):
        """Waits for a leader, and returns it. Requires: no member is paused."""
        return until(lambda: next(filter(Member.is_leader, self.running()), None), "there is a leader")

    def followers(self):
        leader = self.leader()
        return [member for member in self.running() if member is not leader]

    def move_leader(self, target):
        def leads():
            if not target.is_leader():
                self.leader().try_call("maintenance/transfer-leadership", targetID=target.status()["header"]["member_id"])
            return target.is_leader()

        until(leads, f"{target.name} leads")

    def id_of(self, member):
        """Returns the id of the member with this peer URL as etcdctl prints it, or None if it is not in the cluster."""
        listed = json.loads(until(lambda: self.try_etcdctl("member", "list", "-w=json").stdout))["members"]
        return next((f"{each['ID']:x}" for each in listed if member.peer_url in each["peerURLs"]), None)

    def add(self, member, *flags):
        """Repeats `member add`, because a cluster refuses it for five seconds after the start of a member."""
        words = "member", "add", member.name, f"--peer-urls={member.peer_url}", *flags
        until(lambda: self.try_etcdctl(*words).returncode == 0 or self.id_of(member), f"{member.name} is added")

    def remove(self, member):
        """Repeats `member remove`, which can also be refused at first. Its answer can be lost if the member leads."""
        other = next(each for each in self.running() if each is not member)
        words = "member", "remove", until(lambda: self.id_of(member))
        until(lambda: other.try_etcdctl(*words).returncode == 0 or not self.id_of(member), f"{member.name} is removed")

    def wait_for_equal_hashes(self):
        def hashes():
            return {each["HashKV"]["hash"] for each in json.loads(self.etcdctl("endpoint", "hashkv", "-w=json"))}

        until(lambda: len(hashes()) == 1, "all members have the same hash")

    def logs(self):
        """Returns the last lines of the log of each member that was started."""
        lines = []
        for member in self.members:
            if member.process and member.log_file.exists():
                state = "running" if member.is_running() else f"exit code {member.process.returncode}"
                lines.append(f"==> {member.name} ({Path(member.program).name}, {state})")
                lines += [line[:500] for line in member.log_file.read_text(errors="replace").splitlines()[-40:]]
        return "\n".join(lines)
