"""Each test injects one kind of fault into three real servers, while clients record all answers. Trial.finish() checks them."""

import contextlib
import json
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import namespaces, run, until
from lib.rot import change_a_byte
from trial import SHORT_TIMEOUTS, Trial, crash, lose_leaders, strace

# The minimum number of calls that one thread makes while a member starts and serves clients for a moment.
CALLS = {"fdatasync": 90, "pwrite64,pwritev,pwritev2,writev": 100, "rename,renameat,renameat2": 2, "unlink,unlinkat": 1,
         "openat": 15}


def pytest_generate_tests(metafunc):
    """Runs each test with each seed of --seeds. With each seed, every second test uses TLS between the members."""
    position = [name for name in globals() if name.startswith("test_")].index(metafunc.function.__name__)
    cases = [(seed, "plain" if (seed + position) % 2 else "tls") for seed in metafunc.config.option.seeds or [1]]
    metafunc.parametrize("seed, transport", cases)


@pytest.fixture
def trial(cluster, quorate_lab, seed, transport, request):
    failures = request.session.testsfailed
    with Trial(cluster, quorate_lab, seed, tls=transport == "tls") as trial:
        yield trial
    if request.session.testsfailed > failures:  # the same seed may not cause the failure again
        print("The members' files are in", cluster.folder.rename(f"{cluster.folder}-failed"))


@pytest.fixture
def can_trace():
    if run("strace", "-e", "trace=none", "true").returncode:
        pytest.skip("this machine does not permit strace")


def run_with_fault(member, call, fault, *options):
    """Runs a member under strace until it ends, and returns its exit code."""
    member.prefix = [*strace(call, fault), "-D", *options]
    code = member.run_until_exit()
    member.prefix = []
    return code


def start_and_fill_a_disk(trial):
    """Returns a member whose disk is full, and the file that occupies the space."""
    index = trial.random.randrange(3)
    disk = trial.cluster.folder / f"n{index + 1}"
    disk.mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=500m,mode=0700", "quorate-battery", disk).returncode:
        pytest.skip("this machine does not permit mount")
    trial.callback(run, "umount", disk)
    trial.start()
    member, ballast = trial.members[index], disk / "ballast"
    with contextlib.suppress(OSError), ballast.open("wb", buffering=0) as file:
        while True:
            file.write(bytes(1 << 20))
    fill_log(trial, member)
    assert "the disk of this member is full" in trial.log_entry("value", at=[member])
    trial.wait_for_operations(50)
    return member, ballast


def fill_log(trial, member):
    """Writes large entries until a member reports a full disk. The log has allocated segments ahead, so this takes up to
    500 MiB, and minutes on a slow machine. There is no total time limit, but one for each 10 MiB."""
    def is_full():
        return "the disk is full" in member.log()

    def log_large_entry(_):
        return "lease not found" in trial.log_entry("x" * 1_400_000, at=trial.others(member))

    with ThreadPoolExecutor(4) as pool:
        for _ in range(50):
            until(lambda: is_full() or any(list(pool.map(log_large_entry, range(8)))), "10 MiB are logged")
    assert is_full()


def test_members_survive_a_kill_at_a_system_call(trial, can_trace):
    trial.start()
    for call, made in CALLS.items():
        victim, when = trial.random.choice(trial.members), trial.random.randint(1, made)
        crash(victim)
        # Without this filter, the member would be killed while it loads its shared libraries.
        paths = [f"--trace-path={path}" for path in victim.data.rglob("*") if call == "openat"]
        assert run_with_fault(victim, call, f"signal=KILL:when={when}", *paths) == -signal.SIGKILL
        victim.start()
    trial.finish()


def test_killed_members_lose_nothing(trial, cluster):
    trial.start(users=4)
    for _ in range(5):
        victim = trial.random.choice([trial.leader(), *trial.members])
        crash(victim)
        trial.wait_for_operations(trial.random.randrange(1, 300))
        victim.start()
    crash(*trial.members)
    cluster.start(*trial.members)
    trial.finish("users signed in", "permissions granted")


def test_elections_succeed_with_slow_links(trial):
    trial.start(proxies=True, timeouts=SHORT_TIMEOUTS)
    trial.proxies.delay_all(0.15)
    lose_leaders(trial, 3)
    trial.finish()


def test_a_paused_leader_is_replaced(trial):
    trial.start()
    for i in range(4):
        victim = trial.leader() if i % 2 == 0 else trial.random.choice(trial.members)
        victim.pause()
        trial.leader(but=victim)
        trial.wait_for_operations(trial.random.randrange(1, 50))
        victim.resume()
    trial.finish("unknown")


def test_elections_succeed_with_slow_disks(trial, can_trace):
    trial.start(timeouts=SHORT_TIMEOUTS)
    seconds = lose_leaders(trial, 3, sync_delay=0.3)
    assert sorted(seconds)[1] > 0.6, "an election needs two syncs, so the disks were not slow"
    trial.finish()


def test_partitions_cause_no_wrong_answer(trial):
    if not namespaces.allowed():
        pytest.skip("this machine does not permit network namespaces")
    trial.start(apart=True)
    for i in range(6):
        if i % 2 == 0:
            leader = trial.leader()
            trial.network.isolate(leader, trial.others(leader))
            trial.leader(but=leader)
        else:
            trial.network.cut(*trial.random.sample(trial.members, 2))
        trial.wait_for_operations(trial.random.randrange(1, 50))
        trial.network.heal()
    trial.finish("unknown")


def test_a_member_continues_after_a_full_disk(trial):
    member, ballast = start_and_fill_a_disk(trial)
    ballast.unlink()
    member.wait_for_log("the disk has free space again")
    trial.finish()


def test_a_member_with_a_full_disk_stops_and_restarts(trial):
    member, ballast = start_and_fill_a_disk(trial)
    assert member.stop() == 0
    ballast.unlink()
    member.start()
    trial.finish()


def test_a_rolling_upgrade_raises_the_version(trial):
    def version(member):
        return json.loads(member.page("/version"))["etcdcluster"]

    trial.start("--emulated-etcd-version=3.4.33")
    for member in trial.members:
        until(lambda: version(member) == "3.4.0", "the cluster has the version of its oldest members")
        assert member.stop() == 0
        member.flags.append("--emulated-etcd-version=3.5.21")
        member.start()
    until(lambda: version(member) == "3.5.0", "the cluster has the new version")
    trial.finish()


def test_the_leader_is_removed_and_added_again(trial):
    trial.start()
    trial.add(trial.spare)
    trial.wait_for_operations()
    leader = trial.leader()
    trial.remove(leader)
    trial.wait_for_operations()
    trial.add(leader)
    trial.finish()


def test_flipped_bits_cause_no_wrong_answer(trial):
    trial.start(proxies=True)
    trial.proxies.flips_one_in = 100
    until(lambda: trial.proxies.flipped >= 20, "twenty bits are flipped")
    trial.proxies.flips_one_in = 0
    trial.finish()


def test_the_others_repair_a_corrupt_log(trial):
    trial.start()
    for victim in trial.members:
        mark = f"marked-{victim.name}-".encode() + b"x" * 200
        trial.log_entry(mark.decode())
        until(lambda: any(mark in path.read_bytes() for path in victim.data.rglob("*.log")), "the mark is in the log")
        trial.wait_for_operations()
        crash(victim)
        assert change_a_byte(victim.data, mark), "the entry is not in the log"
        victim.start()
        assert "the log is repaired" in victim.log()
    trial.finish()


def test_a_failing_sync_ends_the_member(trial, can_trace):
    trial.start()
    for victim in trial.members:
        crash(victim)
        assert run_with_fault(victim, "fdatasync", "error=EIO:when=20") == 1
        trial.wait_for_operations()
        victim.start()
    trial.finish()


def test_the_checks_detect_reset_disks(trial, cluster):
    """Resets all disks to an old state. No server can survive this."""
    trial.start()
    for source, target in (("", ".kept"), (".kept", "")):
        crash(*trial.members)
        for member in trial.members:
            shutil.rmtree(f"{member.data}{target}", ignore_errors=True)
            shutil.copytree(f"{member.data}{source}", f"{member.data}{target}")
        cluster.start(*trial.members)
        trial.wait_for_operations()
    _, wrong = trial.results()
    # The members now have other changes at old revisions, and clients know newer revisions.
    assert "is not the same on all members" in wrong
    assert "was known before this request began" in wrong
