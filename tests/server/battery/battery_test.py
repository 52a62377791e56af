"""The trials. Each one injects one kind of failure into a cluster while its clients record all results.

A trial is a function with an empty directory and a seed. It returns a summary of the events, raises AssertionError if a
result is wrong, and raises NotPermitted if this machine does not permit the trial. `./dev battery --list` prints the first lines
of their descriptions."""

import contextlib
import random
import shutil
import signal
import subprocess
from pathlib import Path

from lib.rot import change_a_byte

from . import namespaces
from .members import Cluster, until


class NotPermitted(Exception):
    """This machine does not permit the trial."""


# A trial fails if one of these events never happened, because it has not tested them then.
ALWAYS = ("done", "transactions", "watch events", "leases granted", "leases ended", "hashes compared")
# Arguments of a trial with authentication.
WITH_USERS = {"users": 4, "met": ("users signed in", "permissions granted")}


@contextlib.contextmanager
def running_cluster(directory, seed, **how):
    """Runs a cluster with clients for the time of a `with` statement."""
    cluster = Cluster(directory, seed, **how)
    try:
        cluster.start(*cluster.numbers)
        cluster.wait_for_operations()
        yield cluster
    finally:
        cluster.end()


@contextlib.contextmanager
def checked_cluster(directory, seed, met=(), **how):
    """Like running_cluster(), but checks all results at the end. The events in `met` must have happened."""
    with running_cluster(directory, seed, **how) as cluster:
        yield cluster, random.Random(seed)
        cluster.wait_for_operations()
        counts, wrong = cluster.check_results()
        cluster.met = ", ".join(f"{count} {name}" for name, count in counts.items() if count)
        assert not wrong, f"{wrong} ({cluster.met})"
        missing = [name for name in (*ALWAYS, *met) if not counts[name]]
        assert not missing, f"these events never happened: {missing} ({cluster.met})"


def killed(directory, seed):
    """kill -9 of one member after the other, and then of all members at the same time"""
    with checked_cluster(directory, seed, **WITH_USERS) as (cluster, chance):
        for _ in range(5):
            victim = chance.choice([cluster.leader(), *cluster.numbers])
            cluster.members[victim].end()
            cluster.wait_for_operations(chance.randrange(1, 300))
            cluster.start(victim)
        for number in cluster.numbers:
            cluster.members[number].send_signal(signal.SIGKILL)
        for number in cluster.numbers:
            cluster.members[number].end()
        cluster.start(*cluster.numbers)
    return cluster.met


def paused(directory, seed):
    """SIGSTOP of the leader and of other members, until there is a new leader"""
    with checked_cluster(directory, seed, met=("unknown",)) as (cluster, chance):
        for i in range(4):
            victim = cluster.leader() if i % 2 == 0 else chance.choice(cluster.numbers)
            cluster.members[victim].send_signal(signal.SIGSTOP)
            cluster.leader(but=victim)
            cluster.wait_for_operations(chance.randrange(1, 50))
            cluster.members[victim].send_signal(signal.SIGCONT)
    return cluster.met


def partitioned(directory, seed):
    """the leader cannot reach the others; then one member cannot send to one other"""
    if not namespaces.allowed():
        raise NotPermitted("network namespaces are not permitted")
    with checked_cluster(directory, seed, met=("unknown",), apart=True) as (cluster, chance):
        for i in range(6):
            if i % 2 == 0:
                leader = cluster.leader()
                cluster.links.isolate(leader, [number for number in cluster.numbers if number != leader])
                cluster.leader(but=leader)
            else:
                cluster.links.cut(*chance.sample(cluster.numbers, 2))
            cluster.wait_for_operations(chance.randrange(1, 50))
            cluster.links.heal()
    return cluster.met


@contextlib.contextmanager
def without_room(directory, seed):
    """Runs a cluster in which the disk of one member is full, until the file `ballast` is deleted."""
    number = random.Random(seed).choice((1, 2, 3))
    folder = Path(directory) / f"n{number}"
    folder.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=500m,mode=0700", "quorate-battery", folder],
                      capture_output=True, check=False).returncode:
        raise NotPermitted("mount is not permitted")
    try:
        # Without the flag, the alarm NOSPACE would stop the puts of all members.
        with checked_cluster(directory, seed, flags=["--quota-backend-bytes=-1"]) as (cluster, _):
            member, ballast = cluster.members[number], folder / "ballast"
            fill(ballast)
            cluster.fill_log(number)
            _, said = cluster.ctl("put", "--lease=7fffffff", "key", "value", only=number)
            assert "the disk of this member is full" in said, said
            cluster.wait_for_operations(50)
            yield cluster, member, ballast
    finally:
        subprocess.run(["umount", folder], check=False)


def full_disk(directory, seed):
    """the disk of a member is full, and then has space again"""
    with without_room(directory, seed) as (cluster, member, ballast):
        ballast.unlink()
        until(lambda: member.has_logged("the disk has room again"), f"n{member.number} has room again")
    return cluster.met


def stopped_when_full(directory, seed):
    """a member stops while its disk is full, and restarts when there is space"""
    with without_room(directory, seed) as (cluster, member, ballast):
        member.end(signal.SIGTERM)
        ballast.unlink()
        cluster.start(member.number)
    return cluster.met


def upgraded(directory, seed):
    """a rolling upgrade: each member restarts with a newer version"""
    with checked_cluster(directory, seed, flags=["--emulated-etcd-version=3.4.33"]) as (cluster, _):
        cluster.flags = ["--emulated-etcd-version=3.5.21"]
        for number in cluster.numbers:
            until(lambda: cluster.version(number) == "3.4.0", "the cluster has the version of its oldest members")
            cluster.members[number].end(signal.SIGTERM)
            cluster.start(number)
        until(lambda: cluster.version(number) == "3.5.0", "the cluster has the new version")
    return cluster.met


def changed_members(directory, seed):
    """a member is added; the leader is removed, and added again with an empty directory"""
    with checked_cluster(directory, seed) as (cluster, _):
        cluster.add(4)
        cluster.wait_for_operations()
        leader = cluster.leader()
        cluster.remove(leader)
        cluster.wait_for_operations()
        cluster.add(leader)
    return cluster.met


def flipped_bits(directory, seed):
    """some of the data between the members is damaged"""
    with checked_cluster(directory, seed, proxies=True) as (cluster, _):
        cluster.proxies.flips_one_in = 100
        until(lambda: cluster.proxies.flipped >= 20, "twenty bits are flipped")
        cluster.proxies.flips_one_in = 0
    return cluster.met


def corrupt_log(directory, seed):
    """a log entry is damaged while its member is down; the others must repair it"""
    with checked_cluster(directory, seed) as (cluster, _):
        for victim in cluster.numbers:
            member, mark = cluster.members[victim], f"marked-{victim}-" + "x" * 200
            # The put is refused because its lease does not exist, but it is logged.
            cluster.ctl("put", "--lease=7fffffff", "marked", text=mark)
            until(lambda: holds(member.data, mark.encode()), f"n{victim} has the mark in its log")
            cluster.wait_for_operations()
            member.end()
            assert change_a_byte(member.data, mark.encode()), "the entry is not in the log"
            cluster.start(victim)
            assert member.has_logged("the log is repaired"), f"n{victim} has not reported the repair"
    return cluster.met


def holds(folder, mark):
    return any(mark in path.read_bytes() for path in folder.rglob("*.log"))


def strace(call, what, *target):
    """Returns a command that changes a system call: `what` is an option of strace that delays it, makes it fail, or kills the
    process. Without a `target` such as `-p PID`, the command is a wrapper for Member.start()."""
    if subprocess.run(["strace", "-e", "trace=none", "true"], capture_output=True, check=False).returncode:
        raise NotPermitted("strace is not permitted")
    return ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={call}", "-e", f"inject={call}:{what}", *(target or ["-D"])]


# The minimum number of calls that one thread makes while a member starts and serves clients for a moment.
CALLS = {"fdatasync": 90, "pwrite64,pwritev,pwritev2,writev": 100, "rename,renameat,renameat2": 2, "unlink,unlinkat": 1,
         "openat": 24}


def killed_at_a_system_call(directory, seed):
    """kill -9 of a member when it opens, writes, syncs, renames or deletes a file"""
    with checked_cluster(directory, seed) as (cluster, chance):
        for call, made in CALLS.items():
            victim = chance.choice(cluster.numbers)
            member, when = cluster.members[victim], chance.randint(1, made)
            member.end()
            wrapper = strace(call, f"signal=KILL:when={when}")
            if call == "openat":  # without this filter, the member would be killed while it loads its shared libraries
                wrapper += [f"--trace-path={path}" for path in member.data.rglob("*")]
            member.start(cluster.numbers, wrapper=wrapper)
            until(lambda: member.process.poll() is not None, f"n{victim} makes call {when} of {call}")
            assert member.process.returncode == -signal.SIGKILL, f"n{victim} ended by itself"
            cluster.start(victim)
    return cluster.met


def slow_down_syncs(cluster, number, seconds):
    """Makes each disk sync of a member take longer, until the member ends."""
    member = cluster.members[number]
    # Creating a segment of the log takes many syncs, so it must happen before.
    until(lambda: any(member.data.glob("**/log/spare-*")), f"n{number} has an unused segment")
    subprocess.Popen(strace("fdatasync", f"delay_exit={int(seconds * 1e6)}", "-p", str(member.process.pid)))
    status = Path(f"/proc/{member.process.pid}/status")
    until(lambda: "TracerPid:\t0" not in status.read_text(),
          f"strace is attached to n{number}")


def lose_leaders(cluster, times, sync_delay=0):
    """Kills the leader several times. Returns the seconds until the next write, for each time."""
    took = []
    for number in cluster.numbers if sync_delay else ():
        slow_down_syncs(cluster, number, sync_delay)
    for _ in range(times):
        cluster.wait_for_operations(30)
        leader, seconds = cluster.lose_leader()
        took.append(seconds)
        cluster.start(leader)
        if sync_delay:
            slow_down_syncs(cluster, leader, sync_delay)
    return took


def in_seconds(times):
    return ", ".join(f"{seconds:.1f}" for seconds in times) + " s until the next write"


def slow_links(directory, seed):
    """kill -9 of the leader while messages need 150 ms from one member to another"""
    with checked_cluster(directory, seed, proxies=True, timeouts=()) as (cluster, _):
        cluster.proxies.delay_all(0.15)
        took = lose_leaders(cluster, 3)
    return f"{in_seconds(took)}, {cluster.met}"


def slow_disks(directory, seed):
    """kill -9 of the leader while each disk sync takes 300 ms longer"""
    with checked_cluster(directory, seed, timeouts=()) as (cluster, _):
        took = lose_leaders(cluster, 3, sync_delay=0.3)
        assert sorted(took)[1] > 0.6, "an election needs two syncs, so the disks were not slow"
    return f"{in_seconds(took)}, {cluster.met}"


def failing_sync(directory, seed):
    """fdatasync fails; the member must end, and restarts"""
    with checked_cluster(directory, seed) as (cluster, _):
        for victim in cluster.numbers:
            member = cluster.members[victim]
            member.end()
            member.start(cluster.numbers, wrapper=strace("fdatasync", "error=EIO:when=20"))
            until(lambda: member.process.poll() is not None, f"n{victim} ends")
            assert member.process.returncode == 1, f"n{victim} ended with {member.process.returncode}"
            cluster.wait_for_operations()
            cluster.start(victim)
    return cluster.met


def reset_disks(directory, seed):
    """a test of the checks: all disks are reset to an old state, which must be detected"""
    with running_cluster(directory, seed) as cluster:
        for source, target in (("", ".kept"), (".kept", "")):
            for number in cluster.numbers:
                cluster.members[number].end()
            for number in cluster.numbers:
                data = cluster.members[number].data
                shutil.rmtree(f"{data}{target}", ignore_errors=True)
                shutil.copytree(f"{data}{source}", f"{data}{target}")
            cluster.start(*cluster.numbers)
            cluster.wait_for_operations()
        _, wrong = cluster.check_results()
        # The members now have other changes at old revisions, and clients know newer revisions.
        for reason in ("is not the same on all members", "was known before this request began"):
            assert reason in wrong, f"acknowledged writes were lost, but the result was: {wrong or 'no error'}"
    return f"found: {wrong}"


def fill(path):
    with contextlib.suppress(OSError), path.open("wb", buffering=0) as file:
        while True:
            file.write(b"\0" * (1 << 20))


# The longest trials are first, so that all threads end at about the same time.
ALL = (killed_at_a_system_call, killed, slow_links, slow_disks, paused, partitioned, full_disk, stopped_when_full, upgraded,
       changed_members, flipped_bits, corrupt_log, failing_sync, reset_disks)
