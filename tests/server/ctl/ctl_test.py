#!/usr/bin/env python3
"""Compares `quorate ctl` with etcdctl.

usage: side_by_side.py SERVER [CTL WORD...]

Each tool gets its own cluster of three members of `SERVER serve`, with the same names, URLs and ids. It runs the
commands in the file `commands`, each with another member. The exit codes and the outputs must be equal, except for
random values (Tool.normalize) and the commands in the file `differences`.

CTL WORD... is the command to test (default: SERVER ctl). Prints each check that fails, and a last line
`N passed, M failed`.
"""

import itertools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from serving import PATIENCE, Member, Trial, free_ports, kill, until  # noqa: E402

NAMES = ("one", "two", "three")
# These commands return the local state of a member. They run on the same member as the command before, because that
# member has applied everything.
OF_ITSELF = re.compile("endpoint|lease list|defrag|snapshot|.* --consistency s$")


class Cluster:
    """Three running members. The first one is the leader, because the others have a long election timeout."""

    def __init__(self, server, folder, ports):
        cluster = ",".join(f"{name}=http://127.0.0.1:{port}" for name, port in zip(NAMES, ports[3:]))
        self.members = [Member(server, folder, *each, cluster) for each in zip(NAMES, ports, ports[3:])]
        for member in self.members:  # a quota that follows the disk would add log entries at different times in both runs
            member.command.append(f"--quota-backend-bytes={2 << 30}")
        for member in self.members[1:]:
            member.command[member.command.index("--election-timeout") + 1] = "10000"
        self.endpoints = [f"127.0.0.1:{member.client}" for member in self.members]
        ready = [member.start() for member in self.members]
        if not all([until(each) for each in ready]):
            self.end()
            raise RuntimeError("\n".join(member.log.read_text() for member in self.members))

    def end(self):
        kill(self.members)


class Tool:
    """etcdctl or `quorate ctl`, with its cluster."""

    def __init__(self, name, words, endpoints, folder):
        self.name, self.words, self.folder = name, words, folder
        self.environment = {"PATH": os.environ["PATH"], "ETCDCTL_API": "3",
                            "ETCDCTL_ENDPOINTS": endpoints[0]}
        self.endpoints = itertools.cycle(endpoints)
        self.leases = []  # in the order in which they were granted

    def move_on(self):
        """Uses the next member for the following commands."""
        self.environment["ETCDCTL_ENDPOINTS"] = next(self.endpoints)

    def start(self, words):
        return subprocess.Popen(self.words + words, env=self.environment, cwd=self.folder,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, encoding="utf-8", errors="surrogateescape")

    def run(self, line):
        """Runs a line of `commands`, and returns its exit code and output. `LEASE1` stands for the first lease."""
        line, _, standard_input = line.partition(" <<< ")
        for number, lease in enumerate(self.leases, 1):
            line = line.replace(f"LEASE{number}", lease)
        process = self.start(shlex.split(line))
        out, err = process.communicate(standard_input.encode().decode("unicode_escape"),
                                       timeout=PATIENCE)
        granted = re.search(r"lease (\w{16}) granted with TTL\(\d+s\)$", out.strip())
        if granted and line.startswith("lease grant"):
            self.leases.append(granted[1])
        if self.name == "etcdctl":  # Debian's newest etcdctl draws the lines of tables with other characters
            out = out.translate(str.maketrans("─│┌┬┐├┼┤└┴┘", "-|+++++++++"))
        return self.normalize(f"exit {process.returncode}\n{out}{err}")

    def normalize(self, text):
        """Replaces values that differ in each run: ids of leases, hashes, sizes, times, and the log of etcdctl."""
        for number, lease in enumerate(self.leases, 1):
            text = text.replace(lease, f"LEASE{number}").replace(
                lease.lstrip("0"), f"LEASE{number}").replace(str(int(lease, 16)), f"LEASE{number}")
        text = re.sub(r"^\{\"level\":.*\n", "", text, flags=re.MULTILINE)
        text = re.sub(r"\b\d+ B\b|((?:DB|db)Size(?:InUse)?\"\s?:\s?)\d+", r"\1-", text)
        if "HASH" in text:  # the width of this column depends on the hash
            text = re.sub(r"--+", "-", re.sub(r"  +", " ", text))
        text = re.sub(r"remaining\(\d+s\)", "remaining", text)
        text = re.sub(r"(\"[Hh]ash\"\s?:\s?|^127[.\d]*:\d+, |^\| 127[.\d]*:\d+ \| )\d+", r"\1-", text,
                      flags=re.MULTILINE)
        text = re.sub(r"\"ttl\":\d+", '"ttl":-', text)
        text = re.sub(r"(took = |\"Took\" : |\"took\":\"|[0-9] \|  *true \| *)[0-9.]+[mµn]?s", r"\1-", text)
        return text


def read_lines(name):
    lines = (HERE / name).read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def read_differences():
    """Returns {command: reason} from the file `differences`."""
    return dict(line.split(" ## ", 1) for line in read_lines("differences"))


def run_table(tool):
    answers = []
    for line in read_lines("commands"):
        if not OF_ITSELF.match(line):
            tool.move_on()
        answers.append((line, tool.run(line)))
    return answers


def read_until(process, wanted):
    """Returns the lines of the output, up to the one that is equal to `wanted`, or for which it returns True."""
    lines = []
    for line in process.stdout:
        lines.append(line.rstrip("\n"))
        if lines[-1] == wanted or (callable(wanted) and wanted(lines)):
            break
    return lines


def try_waiting(tool):
    """Returns the output of `watch` in all formats. This command runs until it receives a signal."""
    seen = {}
    for form in ("simple", "fields", "json"):
        tool.run("put w/1 first")
        process = tool.start(["watch", "--prefix", "w/", "--prev-kv", "--rev", "1", "-w", form])
        tool.move_on()
        tool.run("put w/1 second")
        tool.run("del w/1")
        tool.run("put w/end end")
        last = {"simple": "end", "fields": '"Lease" : 0', "json": "}"}[form]
        done = (lambda lines: any('"w/end"' in line or "dy9lbmQ=" in line for line in lines)
                and lines[-1].endswith(last)) if form != "simple" else last
        seen["watch " + form] = sorted(set(read_until(process, done)))
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=PATIENCE)
        tool.run("del --prefix w/")
    return seen


def holding(words, lines):
    """Returns a function that starts a command, and returns the process and its first lines."""
    def start(tool):
        process = tool.start(words)
        return process, [process.stdout.readline() for _ in range(lines)]
    return start


def try_ends(trial, tool):
    """Tests how the long-running commands of `quorate ctl` end."""
    for words in (["lock", "l"], ["elect", "l", "me"]):
        for how in (signal.SIGINT, signal.SIGTERM):
            process, lines = holding(words, 2)(tool)
            key = lines[0].strip()
            trial.check(f"{words[0]} prints its key", re.fullmatch(r"l/[0-9a-f]+", key))
            second = tool.start(words)
            process.send_signal(how)
            process.communicate(timeout=PATIENCE)
            trial.check(f"{how.name} ends {words[0]} without an error", process.returncode == 0)
            trial.check(f"the next client of {words[0]} gets its turn",
                        re.fullmatch(r"l/[0-9a-f]+\n", second.stdout.readline()))
            second.send_signal(how)
            second.communicate(timeout=PATIENCE)
            trial.check(f"{words[0]} deletes its key", tool.run("get --prefix l/") == "exit 0\n")
    tool.run("lease grant 300")
    for words in (["watch", "a"], ["lease", "keep-alive", tool.leases[-1]], ["elect", "-l", "x"]):
        tool.run("put a 1")
        process = tool.start(words)
        if words[0] == "lease":
            process.stdout.readline()
        process.send_signal(signal.SIGTERM)
        process.communicate(timeout=PATIENCE)
        trial.check("SIGTERM ends " + " ".join(words[:2]), process.returncode in (0, -15))
    process = tool.start(["lock", "l", "--", "sh", "-c", "exit 7"])
    process.communicate(timeout=PATIENCE)
    trial.check("lock returns the exit code of its command", process.returncode == 7)
    trial.check("lock releases the lock after its command", tool.run("get --prefix l/") == "exit 0\n")


def try_endpoints(trial, tool, endpoint):
    dead = free_ports(1)[0]
    tool.environment["ETCDCTL_ENDPOINTS"] = f"127.0.0.1:{dead},{endpoint}"
    trial.check("a write uses the next endpoint if one is down", tool.run("put e 1") == "exit 0\nOK\n")
    tool.environment["ETCDCTL_ENDPOINTS"] = f"127.0.0.1:{dead}"
    said = tool.run("get e --command-timeout=200ms")
    trial.check("the error names the endpoint that is down", "cannot connect to 127.0.0.1:" in said and
                said.startswith("exit 1\n") and said.endswith("Error: context deadline exceeded\n"), said)
    tool.environment["ETCDCTL_ENDPOINTS"] = endpoint
    tool.environment["QUORATE_CTL_WRITE_OUT"] = "json"
    trial.check("QUORATE_CTL variables have priority over those of etcdctl", tool.run("get e").startswith(
        'exit 0\n{"header":'))
    del tool.environment["QUORATE_CTL_WRITE_OUT"]


def main():
    sys.stdout.reconfigure(errors="backslashreplace")
    server = str(pathlib.Path(sys.argv[1]).resolve())
    ctl = sys.argv[2:] or [server, "ctl"]
    trial = Trial([])
    ports = free_ports(6)
    tables, waits = [], []
    for name, words in (("etcdctl", ["etcdctl"]), ("ctl", ctl)):
        with tempfile.TemporaryDirectory() as folder:
            folder = pathlib.Path(folder)
            running = Cluster(server, folder, ports)
            try:
                tool = Tool(name, words, running.endpoints, folder)
                tables.append(run_table(tool))
                waits.append(try_waiting(tool))
                if name == "ctl":
                    try_ends(trial, tool)
                    try_endpoints(trial, tool, running.endpoints[0])
            finally:
                running.end()
    differences = read_differences()
    for (line, theirs), (_, ours) in zip(*tables):
        well = theirs == ours
        if line in differences:
            trial.check(line, not well, ": the outputs are equal; delete the line in `differences`")
        else:
            trial.check(line, well, f"\n--- etcdctl\n{theirs}\n--- quorate ctl\n{ours}")
    for what, theirs in waits[0].items():
        trial.check(what, theirs == waits[1][what], f"\n{json.dumps([theirs, waits[1][what]], indent=1)}")
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
