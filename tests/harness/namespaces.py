"""Gives each member its own network namespace. Another namespace has a bridge that connects them. So a test can partition
the network without any effect on the network of this machine.

A namespace exists as long as the process in it, which ends with this program."""

import contextlib
import ctypes
import subprocess
from concurrent.futures import ThreadPoolExecutor


class Namespace:
    def __init__(self):
        # The process in the namespace is `cat`. It ends when this program closes the pipe.
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE,
                                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        if not self.holder.stdout.readline():
            self.close()
            raise PermissionError("this machine does not permit network namespaces")
        self.enter = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]

    def ip(self, *words):
        subprocess.run([*self.enter, "ip", *map(str, words)], check=True, capture_output=True)

    def call(self, function):
        """Calls a function in a new thread inside of this namespace. Its threads and processes are also inside."""
        def enter_and_call():
            with open(f"/proc/{self.holder.pid}/ns/net") as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0, "this machine does not permit setns"
            return function()

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(enter_and_call).result()

    def close(self):
        self.holder.stdin.close()
        self.holder.stdout.close()
        self.holder.wait()


def address_of(number):
    return f"10.0.0.{number}"


def allowed():
    """Returns whether this machine permits network namespaces."""
    try:
        with contextlib.closing(Namespaces([])) as network:
            network.hub.ip("link", "add", "type", "veth")
    except (OSError, subprocess.CalledProcessError):
        return False
    return True


class Namespaces:
    """A namespace for each member, and a hub that connects them. Processes in the hub always reach all members."""

    def __init__(self, members):
        self.hub, self.homes = Namespace(), {}
        self.hub.ip("link", "add", "hub", "type", "bridge")
        self.hub.ip("address", "add", f"{address_of(254)}/24", "dev", "hub")
        self.hub.ip("link", "set", "hub", "up")
        for member in members:
            home = self.homes[member] = Namespace()
            self.hub.ip("link", "add", "name", member.name, "type", "veth", "peer", "name", "out", "netns", home.holder.pid)
            self.hub.ip("link", "set", "dev", member.name, "master", "hub", "up")
            home.ip("address", "add", f"{member.host}/24", "dev", "out")
            home.ip("link", "set", "out", "up")
            home.ip("link", "set", "lo", "up")
            member.prefix = home.enter

    def cut(self, source, target):
        """Drops all packets from one member to another: they go to a hardware address that does not exist."""
        self.homes[source].ip("neigh", "replace", target.host, "lladdr", "02:00:00:00:00:99", "dev", "out",
                              "nud", "permanent")

    def isolate(self, member, others):
        for other in others:
            self.cut(member, other)
            self.cut(other, member)

    def heal(self):
        for home in self.homes.values():
            home.ip("neigh", "flush", "dev", "out", "nud", "all")

    def close(self):
        for each in (self.hub, *self.homes.values()):
            each.close()
