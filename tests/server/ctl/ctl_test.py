"""Compares `quorate ctl` with etcdctl.

Each tool gets its own cluster of three members of Quorate, with the same names, URLs and ids. It runs the
commands in the file `commands`, each with another member. The exit codes and the outputs must be equal, except for
random values (Tool.normalize) and the commands in the file `differences`.
"""

import itertools
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess

import pytest

from harness import TIMEOUT, free_port, output_of, run, until

HERE = pathlib.Path(__file__).resolve().parent
NAMES = ("one", "two", "three")
# These commands return the local state of a member. They run on the same member as the command before, because that
# member has applied everything.
OF_ITSELF = re.compile("endpoint|lease list|defrag|snapshot|.* --consistency s$")


@pytest.fixture
def endpoints(cluster):
    """The addresses of three running members. The first one leads, because the others have a long election timeout."""
    # A quota that follows the disk would add log entries at different times in both runs.
    for member in cluster.define(NAMES, f"--quota-backend-bytes={2 << 30}")[1:]:
        member.flags.append("--election-timeout=10000")
    cluster.start()
    return [f"127.0.0.1:{member.client_port}" for member in cluster.members]


@pytest.fixture
def tool(quorate, endpoints, folder):
    return Tool("ctl", [quorate, "ctl"], endpoints, folder)


class Tool:
    """etcdctl or `quorate ctl`, with its cluster."""

    def __init__(self, name, words, endpoints, folder):
        self.name, self.words, self.folder = name, words, folder / name
        self.folder.mkdir()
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
                                       timeout=TIMEOUT)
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
        text = re.sub(r"remaining\(\d+s\)", "remaining", text)
        text = re.sub(r'("hash":)\d+', r"\1-", text)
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


def run_watches(tool):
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
        process.communicate(timeout=TIMEOUT)
        tool.run("del --prefix w/")
    return seen


def test_long_running_commands_end_cleanly(tool):
    for words in (["lock", "l"], ["elect", "l", "me"]):
        for how in (signal.SIGINT, signal.SIGTERM):
            process = tool.start(words)
            key, _ = (process.stdout.readline().strip() for _ in range(2))
            assert re.fullmatch(r"l/[0-9a-f]+", key), f"{words[0]} prints its key"
            second = tool.start(words)
            process.send_signal(how)
            process.communicate(timeout=TIMEOUT)
            assert process.returncode == 0, f"{how.name} ends {words[0]} without an error"
            assert re.fullmatch(r"l/[0-9a-f]+\n", second.stdout.readline()), f"the next client of {words[0]} gets its turn"
            second.send_signal(how)
            second.communicate(timeout=TIMEOUT)
            assert tool.run("get --prefix l/") == "exit 0\n", f"{words[0]} deletes its key"
    tool.run("lease grant 300")
    for words in (["watch", "a"], ["lease", "keep-alive", tool.leases[-1]], ["elect", "-l", "x"]):
        tool.run("put a 1")
        process = tool.start(words)
        if words[0] == "lease":
            process.stdout.readline()
        process.send_signal(signal.SIGTERM)
        process.communicate(timeout=TIMEOUT)
        assert process.returncode in (0, -15), "SIGTERM ends " + " ".join(words[:2])
    process = tool.start(["lock", "l", "--", "sh", "-c", "exit 7"])
    process.communicate(timeout=TIMEOUT)
    assert process.returncode == 7, "lock returns the exit code of its command"
    assert tool.run("get --prefix l/") == "exit 0\n", "lock releases the lock after its command"


def test_variables_select_the_endpoints_and_the_format(tool, endpoints):
    dead, endpoint = free_port(), endpoints[0]
    tool.environment["ETCDCTL_ENDPOINTS"] = f"127.0.0.1:{dead},{endpoint}"
    assert tool.run("put e 1") == "exit 0\nOK\n", "a write uses the next endpoint if one is down"
    tool.environment["ETCDCTL_ENDPOINTS"] = f"127.0.0.1:{dead}"
    said = tool.run("get e --command-timeout=200ms")
    assert "cannot connect to 127.0.0.1:" in said
    assert said.startswith("exit 1\n")
    assert said.endswith("Error: context deadline exceeded\n"), "the error names the endpoint that is down"
    tool.environment["ETCDCTL_ENDPOINTS"] = endpoint
    tool.environment["QUORATE_CTL_WRITE_OUT"] = "json"
    assert tool.run("get e").startswith('exit 0\n{"header":'), "QUORATE_CTL variables have priority over those of etcdctl"


@pytest.fixture
def ctl(quorate, cluster):
    """The words that run `quorate ctl` with the only member of a cluster."""
    member = cluster.start_single("--quota-backend-bytes=2000000000", "--bcrypt-cost=4", "--watch-progress-notify-interval=100ms")
    return [quorate, "ctl", f"--endpoints={member.client_url}"]


def test_endpoints_have_the_columns_of_etcdctl_3_7(etcd, cluster, ctl):
    """etcdctl 3.5 provides the values of the columns that it has."""
    def table(*words):
        lines = output_of(*words, "--cluster", "-w=table").replace("│", "|").splitlines()
        return dict(zip(*([cell.strip() for cell in line.split("|")[1:-1]] for line in lines if "|" in line)))

    def read_all(command):
        tools = ctl, cluster.etcdctl_command()
        return ([table(*tool, "endpoint", command) for tool in tools], output_of(*ctl, "endpoint", command, "--cluster"),
                [output_of(*tool, "endpoint", command, "-w=fields").splitlines() for tool in tools])

    def read_at_one_index(command):
        """Soon after its start, the leader appends the quota of the index, which changes the status."""
        return until(lambda: (outputs := read_all(command)) == read_all(command) and outputs, "the log stays unchanged")

    cluster.members[0].put("k", "v")
    status = ["ENDPOINT", "ID", "VERSION", "STORAGE VERSION", "DB SIZE", "IN USE", "PERCENTAGE NOT IN USE", "QUOTA", "IS LEADER",
              "IS LEARNER", "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS", "DOWNGRADE TARGET VERSION",
              "DOWNGRADE ENABLED"]
    for command, head, added in (
            ("status", status, {"STORAGE VERSION": "3.7.0", "PERCENTAGE NOT IN USE": "0%", "QUOTA": "2.0 GB",
                                "DOWNGRADE ENABLED": "false"}),
            ("hashkv", ["ENDPOINT", "HASH", "HASH REVISION"], {"HASH REVISION": "2"})):
        (ours, theirs), simple, (our_fields, their_fields) = read_at_one_index(command)
        assert list(ours) == head and len(theirs) >= 2
        assert ours == ours | theirs | added
        assert simple.split(", ") == list(ours.values())
        assert [line for line in our_fields if line in their_fields] == their_fields


def test_flags_of_etcdctl_3_7(cluster, ctl):
    member, = cluster.members
    for key in "abca":
        member.put(key, "v")
    for flag, keys in (("--min-create-rev=3", "bc"), ("--max-create-rev=3", "ab"),
                       ("--min-mod-rev=4", "ac"), ("--max-mod-rev=4", "bc")):
        assert output_of(*ctl, "get", "a", "z", "--keys-only", flag).split() == list(keys)
    assert run(*ctl, "get", "a", "--min-mod-rev=3", "--max-mod-rev=2").returncode == 4
    assert "exceeds --max-request-bytes" in run(*ctl, "put", "a", "v" * 100, "--max-request-bytes=100").stderr
    with subprocess.Popen([*ctl, "watch", "a", "--progress-notify"], stdout=subprocess.PIPE, text=True) as watch:
        line = watch.stdout.readline()
        watch.terminate()
    assert line == "progress notify: 5\n"
    for command in "user add root:p", "auth enable":
        output_of(*ctl, *command.split())
    token = member.call("auth/authenticate", name="root", password="p")["token"]
    assert output_of(*ctl, "get", "a", f"--auth-jwt-token={token}") == "a\nv"


def test_a_saved_snapshot_is_synced_before_its_rename_and_its_folder_afterwards(ctl, folder):
    trace = folder / "trace"
    output_of("strace", "-f", "-y", "-o", trace, "-e", "trace=fsync,/^rename", *ctl, "snapshot", "save", "s.db", cwd=folder)
    calls = re.findall(r"fsync\(\d+<(.*)>|(rename)", trace.read_text())
    assert ["".join(each) for each in calls] == [f"{folder}/s.db.part", "rename", str(folder)]


def test_members_can_be_listed_without_a_leader(cluster, tool):
    for member in cluster.members[1:]:
        member.kill()
    assert tool.run("member list --consistency s").count("started") == 3
    assert tool.run("member list --command-timeout=200ms").startswith("exit 1")


def test_only_a_flag_limits_the_size_of_a_response(cluster, ctl):
    for number in range(70):
        cluster.members[0].put(f"k{number}", "v" * 1_000_000)
    get = [*ctl, "get", "--prefix", "k", "--command-timeout=60s"]
    assert len(output_of(*get)) > 70_000_000
    assert "larger than the limit of 1000" in run(*get, "--max-recv-bytes=1000").stderr


def test_both_tools_print_the_same(etcd, cluster, tool, endpoints, folder):
    etcdctl = Tool("etcdctl", ["etcdctl"], endpoints, folder)
    table, watches = run_table(etcdctl), run_watches(etcdctl)
    for member in cluster.members:
        member.kill()
        shutil.rmtree(member.data)
    cluster.start()
    differences, wrong = read_differences(), []
    for (line, theirs), (_, ours) in zip(table, run_table(tool)):
        if line in differences and theirs == ours:
            wrong.append(f"{line}: the outputs are equal; delete the line in `differences`")
        elif line not in differences and theirs != ours:
            wrong.append(f"{line}\n--- etcdctl\n{theirs}\n--- quorate ctl\n{ours}")
    assert not wrong, "\n".join(wrong)
    assert run_watches(tool) == watches
