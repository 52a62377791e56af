"""usage: ./dev bench failover [--kills N] [--library] [CONDITION...]

Measures how long no write succeeds after kill -9 of the leader. The servers use their default options, and some clients
send requests. With --library, the members are nodes of examples/counter_bytes instead. Without CONDITION, all of them
are measured. Delays are those from one member to another.
"""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

from harness import Cluster, free_port, until
from harness.examples import BINARIES, BUILD, Process
from links import Links
from trial import Trial, lose_leaders

REGIONS = {frozenset(("n1", "n2")): 0.03, frozenset(("n2", "n3")): 0.08, frozenset(("n1", "n3")): 0.15}


@contextlib.contextmanager
def busy_machine():
    """Runs five times as many busy processes as the machine has processors."""
    busy = [subprocess.Popen(["sh", "-c", "while :; do :; done"]) for _ in range(5 * os.cpu_count())]
    try:
        yield
    finally:
        for process in busy:
            process.kill()
            process.wait()


# The maximum in seconds, and the arguments of measure().
CONDITIONS = {
    "fast": (0.4, {}),
    "100ms": (1.5, {"delay": 0.1}),
    "150ms": (2.0, {"delay": 0.15}),
    "200ms": (2.6, {"delay": 0.2}),
    "regions": (2.0, {"delays": REGIONS}),
    "sync-300ms": (1.7, {"sync_delay": 0.3}),
    "sync-500ms": (2.5, {"sync_delay": 0.5}),
    "five": (0.4, {"members": 5}),
    "five-150ms": (2.0, {"members": 5, "delay": 0.15}),
    "overload": (0.4, {"around": busy_machine}),
}


class Counter:
    """A node of examples/counter_bytes. The other nodes reach it through a proxy."""

    def __init__(self, name, folder, proxies):
        self.name, self.data, self.process = name, Path(folder, name), None
        self.command = [BINARIES / "counter_bytes", self.data, proxies.addresses[name], "--listen",
                        f"127.0.0.1:{proxies.ports[name]}", *proxies.addresses.values()]

    def start(self, *flags):
        self.process = Process(*self.command, *flags)


class Counters:
    """Nodes of the library, with the functions of a Trial that lose_leaders() needs."""

    def __init__(self, folder, size):
        self.proxies = Links({f"n{number + 1}": free_port() for number in range(size)}, 1)
        self.members = [Counter(name, folder, self.proxies) for name in self.proxies.ports]

    def __enter__(self):
        for member in self.members:
            member.start("--new")
        return self

    def __exit__(self, *_):
        for member in self.members:
            member.process.kill()
        self.proxies.close()

    def write(self, but=None):
        """Repeats a command until it succeeds. Returns the leader."""
        while True:
            for member in self.members:
                if member is not but and member.process.ask("add 1").isdigit():
                    return member
            time.sleep(0.005)

    def wait_for_operations(self, _):
        """Waits until all nodes have applied a new command."""
        self.write()
        until(lambda: all(member.process.ask("get").isdigit() for member in self.members), "all nodes are up to date")

    def lose_leader(self):
        leader = self.write()
        leader.process.kill()
        begun = time.monotonic()
        self.write(but=leader)
        return leader, time.monotonic() - begun


def measure(kills, library, members=3, delay=0, delays=None, sync_delay=0, around=contextlib.nullcontext):
    with tempfile.TemporaryDirectory(prefix="quorate-failover-") as folder, contextlib.ExitStack() as stack:
        if library:
            trial = stack.enter_context(Counters(folder, members))
        else:
            cluster = stack.enter_context(Cluster(BUILD / "quorate", folder))
            trial = stack.enter_context(Trial(cluster, BUILD / "quorate-lab", seed=1))
            trial.start(size=members, proxies=bool(delay or delays), timeouts=())
        if delays:
            trial.proxies.delays = delays
        elif delay:
            trial.proxies.delay_all(delay)
        with around():
            return lose_leaders(trial, kills, sync_delay)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter, usage=argparse.SUPPRESS)
    parser.add_argument("condition", nargs="*", help=", ".join(CONDITIONS))
    parser.add_argument("--kills", type=int, default=5, help="how often the leader is killed under each condition")
    parser.add_argument("--library", action="store_true", help="measure nodes of the library instead of servers")
    arguments = parser.parse_args()
    unknown = [name for name in arguments.condition if name not in CONDITIONS]
    if unknown:
        parser.error(f"there is no condition '{unknown[0]}'; there are {', '.join(CONDITIONS)}")
    print(f"{'condition':<12} {'target':>7} {'median':>7} {'longest':>8}")
    for name in arguments.condition or CONDITIONS:
        target, how = CONDITIONS[name]
        took = sorted(measure(arguments.kills, arguments.library, **how))
        print(f"{name:<12} {target:>5.1f} s {took[len(took) // 2]:>5.2f} s {took[-1]:>6.2f} s", flush=True)


if __name__ == "__main__":
    main()
