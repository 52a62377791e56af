"""The accidents. Each one is a function that takes the same steps with both servers. Its docstring appears in
docs/server/accidents.md.

After the accident, `if hosts.needs_a_person():` begins the remedy of the manuals, whose commands are counted.
"""

import contextlib
import os
import re
import secrets
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from harness import background, encoded, output_of, run, until
from hosts import MARK
from observer import ask, list_keys

ACCIDENTS = {}
# If all members of etcd start at once, this check waits 7 s for each peer, which would hide the effect of the accident.
NO_INITIAL_CHECK = "--experimental-initial-corrupt-check=false"


@dataclass
class Accident:
    story: object
    title: str
    source: str  # a public issue that reports such an accident
    commands: int  # the maximum that Quorate may need
    self_heal: bool
    founds_empty_cluster: bool  # then Quorate must keep only the data from before the accident


def accident(title, source="", commands=0, self_heal=False, founds_empty_cluster=False):
    def register(story):
        ACCIDENTS[story.__name__] = Accident(story, title, source, commands, self_heal, founds_empty_cluster)
    return register


def files_in(path):
    return [each for each in (path, *path.rglob("*")) if each.is_file()]


def flip_a_bit(path, text):
    """Flips one bit in each copy of a text in these files."""
    flipped = 0
    for name in files_in(path):
        content, at = name.read_bytes(), -1
        with name.open("r+b") as file:
            while (at := content.find(text.encode(), at + 1)) >= 0:
                file.seek(at)
                flipped += file.write(bytes([content[at] ^ 1]))
    assert flipped, f"{path} does not contain {text}"


def compare_and_put(member, name, value):
    """Puts the key data/decided if the key data/NAME has this value. Returns the answer, or None."""
    return ask(member, "kv/txn", compare=[{"key": encoded(f"data/{name}"), "target": "VALUE", "value": encoded(value)}],
               success=[{"request_put": {"key": encoded("data/decided"), "value": encoded("yes")}}])


def flip_a_bit_in_memory(process, text):
    """Flips one bit in each copy of a text in the private memory of a process."""
    with open(f"/proc/{process.pid}/mem", "r+b", buffering=0) as memory:
        for area in re.findall(r"(\w+)-(\w+) rw-p", Path(f"/proc/{process.pid}/maps").read_text()):
            begin, end = (int(each, 16) for each in area)
            with contextlib.suppress(OSError):  # the process may have freed the area
                for found in re.finditer(text.encode(), os.pread(memory.fileno(), end - begin, begin)):
                    os.pwrite(memory.fileno(), bytes([found[0][0] ^ 1]), begin + found.start())


def write_megabytes(member, count):
    """Overwrites one key with large values. Some of these writes may fail."""
    value = secrets.token_urlsafe(750_000)
    for _ in range(count):
        member.try_etcdctl("put", "bulk", input=value)


# ---- Processes and networks

@accident("The leader is killed", "bitnami/charts#6372")
def leader_killed(hosts):
    """The leader's process is killed, and starts again after 5 s."""
    leader, *_ = hosts.found()
    hosts.kill(leader)
    hosts.wait(5)
    hosts.start(leader)


@accident("All members restart in turn", "bitnami/charts#3190")
def rolling_restart(hosts):
    """Each member is stopped with SIGTERM and started again, as in an upgrade."""
    for member in hosts.found():
        hosts.restart(member)
        until(lambda: ask(member, "/readyz") is not None, f"{member.name} is ready")
        hosts.wait(2)


@accident("The leader stalls five times for 0.6 s")
def short_pauses(hosts):
    """The leader's process is paused, as on a busy virtual machine."""
    hosts.found()
    for _ in range(5):
        leader, *_ = hosts.leader_first()
        leader.pause()
        hosts.wait(0.6)
        leader.resume()
        hosts.wait(3)


@accident("The leader stalls for 15 s", "etcd-io/etcd#12528")
def long_pause(hosts):
    """The leader's process is paused for longer than the TTL of the lease."""
    leader, *_ = hosts.found()
    leader.pause()
    hosts.wait(15)
    leader.resume()


@accident("The leader is cut off", "etcd-io/etcd#8673")
def leader_cut_off(hosts):
    """For 15 s, the leader reaches its clients, but not the other members."""
    leader, *followers = hosts.found()
    hosts.network.isolate(leader, followers)
    hosts.wait(15)
    hosts.network.heal()


@accident("A member is started twice", "etcd-io/etcd#6750")
def started_twice(hosts):
    """For 10 s, a second process runs with the leader's data directory and other ports."""
    leader, *_ = hosts.found()
    ports = f"--listen-client-urls=http://{leader.host}:3379", f"--listen-peer-urls=http://{leader.host}:3380"
    with background(*leader.command(), *ports, stderr=subprocess.DEVNULL):
        hosts.wait(10)


@accident("A client deletes 200,000 watched keys")
def large_deletion(hosts):
    """One request deletes 200,000 keys of 1 KB. A client of the leader watches them with their previous values."""
    hosts.prepare(3, "--max-txn-ops=1000")
    for batch in range(200):
        puts = "".join(f"put bulk/{batch}/{key} {'v' * 1000}\n" for key in range(1000))
        until(lambda: hosts.a.try_etcdctl("txn", input=f"\n{puts}\n\n").returncode == 0, "a transaction succeeds")
    leader, follower, _ = hosts.observe()
    revision = leader.status()["header"]["revision"]
    with background(*leader.etcdctl_command("watch", "--prefix", "--prev-kv", "bulk/", f"--rev={int(revision) + 1}"),
                    stdout=subprocess.DEVNULL):
        hosts.wait(2)
        follower.try_call("kv/deleterange", key=encoded("bulk/"), range_end=encoded("bulk0"))
        hosts.wait(10)


# ---- Hanging and full disks

@accident("The leader's disk hangs", "etcd-io/etcd#15247")
def leaders_disk_hangs(hosts):
    """No sync of the leader returns for 20 s."""
    leader, *_ = hosts.found()
    with hosts.hanging_disks(leader):
        hosts.wait(20)


@accident("All disks hang")
def all_disks_hang(hosts):
    """No sync of any member returns for 20 s, as on shared storage."""
    with hosts.hanging_disks(*hosts.found()):
        hosts.wait(20)


@accident("The only member's disk hangs")
def only_disk_hangs(hosts):
    """The cluster has one member, and none of its syncs returns for 20 s."""
    with hosts.hanging_disks(*hosts.found(1)):
        hosts.wait(20)


@accident("All disks fail their reads")
def read_errors(hosts):
    """For 5 s, no member can read the files of its store, as on shared storage. Meanwhile, a transaction compares a value
    that is not cached. etcd maps its file into memory, so the test ends it, as SIGBUS would."""
    leader, *_ = hosts.found(3, NO_INITIAL_CHECK)
    with hosts.failing_reads():
        if leader.is_etcd:
            hosts.kill(*hosts.members)
        end = time.monotonic() + 5
        assert not compare_and_put(leader, "marked", "another value")
        hosts.wait(max(0, end - time.monotonic()))


@accident("A follower's disk is nearly full")
def followers_disk_nearly_full(hosts):
    """Another program leaves 300 MB free for 15 s."""
    _, follower, _ = hosts.found()
    hosts.leave_free(follower, 300)
    hosts.wait(15)
    hosts.leave_free(follower, 10_000)


@accident("A learner's disk is nearly full")
def learners_disk_nearly_full(hosts):
    """Another program leaves 40 MB free for 15 s on the disk of a learner, which clients do not use."""
    hosts.found()
    hosts.add(hosts.d, learner=True)
    hosts.start(hosts.d)
    until(lambda: ask(hosts.d, "maintenance/status"), "the learner has joined")
    hosts.leave_free(hosts.d, 40)
    hosts.wait(15)
    hosts.leave_free(hosts.d, 10_000)


def fill_the_disk(hosts, member):
    for _ in range(8):  # both servers have reserved 64 MB for the log, and can free further space
        hosts.leave_free(member, 0)
        write_megabytes(hosts.others(member)[0], 10)
    hosts.wait(10)
    hosts.leave_free(member, 10_000)
    if hosts.needs_a_person():
        hosts.replace(member)


@accident("A follower's disk is full", "etcd-io/etcd#4220")
def followers_disk_full(hosts):
    """Another program keeps the disk full while a client writes 80 MB. The space returns 10 s later."""
    fill_the_disk(hosts, hosts.found()[1])


@accident("The leader's disk is full", "etcd-io/etcd#3068")
def leaders_disk_full(hosts):
    """Another program keeps the disk full while a client writes 80 MB. The space returns 10 s later."""
    fill_the_disk(hosts, hosts.found()[0])


@accident("`defrag` runs on a full disk")
def defrag_on_a_full_disk(hosts):
    """The disk of the only member is full for 5 s, and a script runs `defrag`. This happens four times."""
    member, = hosts.found(1)
    for _ in range(4):
        write_megabytes(member, 2)
        hosts.leave_free(member, 0)
        ask(member, "maintenance/defragment")
        hosts.wait(5)
        hosts.leave_free(member, 10_000)
        if hosts.needs_a_person():
            hosts.restart(member)


@accident("The history exceeds the quota", "etcd-io/etcd#16779", commands=2)
def quota_exceeded(hosts):
    """The members have a quota of 8 MB. A client overwrites a key with 10 MB, and never compacts the history."""
    leader, *_ = hosts.found(3, f"--quota-backend-bytes={8 << 20}")
    write_megabytes(leader, 10)
    until(lambda: leader.call("maintenance/alarm").get("alarms"), "the alarm is raised")
    if hosts.needs_a_person():
        hosts.etcdctl("compact", "--physical", leader.status()["header"]["revision"])
        if leader.is_etcd:  # its quota limits the size of its file
            hosts.etcdctl("defrag")
        hosts.etcdctl("alarm disarm")


# ---- Damaged and lost files

@accident("A member is killed during `defrag`", "etcd-io/etcd#14749")
def killed_during_defrag(hosts):
    """A follower is killed while `defrag` waits for the disk, and starts again."""
    _, follower, _ = hosts.found()
    with hosts.hanging_disks(follower):
        ask(follower, "maintenance/defragment")
        follower.process.kill()
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("A bit flips in a log", "etcd-io/etcd#11488")
def damaged_log(hosts):
    """A follower's host crashes, and a recent entry of its log is damaged when it returns."""
    _, follower, _ = hosts.found()
    hosts.observer.store("recent", MARK.upper())
    hosts.wait(2)
    hosts.kill(follower)
    flip_a_bit(hosts.log_of(follower), MARK.upper())
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("A bit flips in the leader's store")
def damaged_store_of_the_leader(hosts):
    """An old value is damaged on the leader's disk. Then a follower returns that has missed 150 MB of writes."""
    hosts.shorten_logs()
    leader, _, follower = hosts.found()
    hosts.kill(follower)
    write_megabytes(leader, 150)
    hosts.wait(5)
    leader, *_ = hosts.leader_first()
    healthy, = (each for each in hosts.members if each not in (leader, follower))
    flip_a_bit(hosts.store_of(leader), MARK)
    hosts.start(follower)
    hosts.wait(10)
    if hosts.needs_a_person():
        hosts.note("`move-leader`")  # otherwise, the new follower would receive the damaged value again
        ask(leader, "maintenance/transfer-leadership", targetID=healthy.status()["header"]["member_id"])
        for member in [each for each in (follower, leader) if not hosts.observer.has_the_data(each)]:
            hosts.replace(member)


@accident("A bit flips in two stores")
def two_damaged_stores(hosts):
    """An old value is damaged on the disks of both followers."""
    leader, *followers = hosts.found()
    for follower in followers:
        flip_a_bit(hosts.store_of(follower), MARK)
    if hosts.needs_a_person():
        hosts.keep_only(leader)


@accident("A bit flips in the only member's store", commands=6)
def damaged_store_of_the_only_member(hosts):
    """An old value is damaged on the disk of the only member, whose log no longer has it. The operator has no backup, but can
    write some keys again."""
    member, snapshot = hosts.a, hosts.cluster.folder / "snapshot"
    hosts.prepare(1)
    member.etcdctl("snapshot", "save", snapshot)  # after a restore, the log lacks the keys, like that of an old member
    hosts.kill(member)
    hosts.delete_data(member)
    output_of(*member.restore_command(snapshot))
    snapshot.unlink()
    hosts.start(member)
    until(lambda: ask(member, "maintenance/defragment", timeout=60) is not None, "the member serves")
    hosts.observe()
    flip_a_bit(member.data, MARK)
    if hosts.needs_a_person():
        if not member.is_etcd:
            hosts.stop(member)
            hosts.note("`snapshot extract --skip-damaged`")
            report = run(member.program, "snapshot", "extract", member.data, snapshot, "--skip-damaged").stderr
            assert "missing: " in report, report
            hosts.delete_data(member)
            hosts.note("`snapshot restore`")
            output_of(*member.restore_command(snapshot))
            hosts.start(member)
        hosts.note("write the damaged keys again")
        saved = until(lambda: list_keys(member, "data"), "the member has saved keys")
        for key, value in list(hosts.observer.data.items()):
            if saved.get(key) != value:
                hosts.observer.store(key.removeprefix("data/"), value)


@accident("A bit flips in the leader's memory", commands=13)
def flipped_bit_in_memory(hosts):
    """While one follower is down, a value changes in the leader's memory, so that the leader decides a transaction
    wrongly. Then the follower returns, and needs a snapshot. For etcd, this memory is the mapped file of its store."""
    hosts.shorten_logs()
    _, _, returning = hosts.found(3, "--experimental-snapshot-catchup-entries=10")
    hosts.kill(returning)
    leader, *others = hosts.leader_first()
    right, = set(others) - {returning}
    write_megabytes(leader, 150)  # more than either server keeps of its log for slow members
    value = MARK.upper() + "." * 10_000  # fills its own pages, which etcd does not move for later puts
    until(lambda: ask(right, "kv/put", key=encoded("data/owner"), value=encoded(value)), "a put succeeds")
    hosts.wait(3)
    if leader.is_etcd:
        flip_a_bit(hosts.store_of(leader), MARK.upper())
    else:
        flip_a_bit_in_memory(leader.process, MARK.upper())
    assert until(lambda: compare_and_put(right, "owner", value))["succeeded"]
    hosts.observer.data |= {"data/owner": value, "data/decided": "yes"}
    assert leader.get("data/decided") is None
    leader.call("maintenance/defragment")  # makes Quorate take a snapshot, which contains the difference
    hosts.start(returning)
    hosts.wait(10)
    if hosts.needs_a_person():
        hosts.keep_only(right)


@accident("A power cut tears a store", "etcd-io/etcd#16596")
def torn_store(hosts):
    """A follower's host crashes. When it returns, the first 8 KB of each file of its store are zeros."""
    _, follower, _ = hosts.found()
    hosts.kill(follower)
    for name in files_in(hosts.store_of(follower)):
        with name.open("r+b") as file:
            file.write(bytes(min(8192, name.stat().st_size)))
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("A store is missing", "etcd-io/etcd#14569")
def missing_store(hosts):
    """A follower starts with its log, but without its store."""
    _, follower, _ = hosts.found()
    hosts.kill(follower)
    output_of("rm", "-r", hosts.store_of(follower))
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("A volume is deleted", "bitnami/charts#9950", self_heal=True)
def volume_deleted(hosts):
    """A follower starts with its usual flags and an empty directory."""
    _, follower, _ = hosts.found()
    hosts.stop(follower)
    hosts.delete_data(follower)
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("A volume is mounted late", founds_empty_cluster=True)
def late_mount(hosts):
    """The only member starts without its volume, and founds an empty cluster in the mount point. The volume is mounted
    5 s later, and a client then writes 90 MB. The lost writes are those of the empty cluster."""
    hosts.prepare(1)
    write_megabytes(hosts.a, 70)
    member, = hosts.observe()
    hosts.stop(member)
    with hosts.missing_volume(member):
        hosts.start(member)
        hosts.wait(5)
    write_megabytes(member, 90)
    if hosts.needs_a_person():
        hosts.restart(member)


@accident("The files of a running member are deleted", "etcd-io/etcd#13521", self_heal=True)
def deleted_while_running(hosts):
    """The leader's data directory is deleted. Its process restarts 10 s later, unless it has ended by itself."""
    leader, *_ = hosts.found()
    process = leader.process
    hosts.delete_data(leader)
    hosts.wait(10)
    if leader.process is process:
        hosts.restart(leader)
    if hosts.needs_a_person():
        hosts.replace(leader)


@accident("A disk returns to an older state", "etcd-io/etcd#13509", commands=3, self_heal=True)
def older_copy(hosts):
    """A follower starts with a copy of its directory that lacks writes which it has acknowledged."""
    _, follower, _ = hosts.found()
    hosts.stop(follower)
    copy = shutil.copytree(follower.data, follower.data.with_name("copy"))
    hosts.start(follower)
    assert not hosts.needs_a_person()
    hosts.kill(follower)
    hosts.delete_data(follower)
    copy.rename(follower.data)
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("kubeadm's first host loses its data", commands=6)
def first_host_loses_its_data(hosts):
    """The cluster has grown from one member, whose `--initial-cluster` still names only itself. This member starts
    with an empty directory."""
    first = hosts.a
    hosts.prepare(1)
    hosts.grow(hosts.b, hosts.c)
    hosts.observe()
    hosts.stop(first)
    hosts.delete_data(first)
    hosts.wait(3)
    hosts.start(first)
    if hosts.needs_a_person():
        hosts.replace(first)


# ---- Lost majorities and backups

@accident("Two of three volumes are deleted", "coreos/etcd-operator#1972", commands=3, self_heal=True)
def two_volumes_deleted(hosts):
    """Both followers start with their usual flags and empty directories."""
    leader, *followers = hosts.found()
    hosts.kill(*followers)
    for follower in followers:
        hosts.delete_data(follower)
    hosts.start(*followers)
    if hosts.needs_a_person():
        hosts.force_new_cluster(leader)
    if hosts.needs_a_person():
        hosts.replace(*followers)


@accident("Lost hosts return after a forced recovery", commands=10)
def lost_hosts_return(hosts):
    """Two hosts fail, and the third continues alone with `--force-new-cluster`. Then the two boot with their old data."""
    leader, *followers = hosts.found()
    hosts.kill(*followers)
    hosts.wait(2)
    hosts.force_new_cluster(leader)
    hosts.start(*followers)
    if hosts.needs_a_person():
        hosts.replace(*followers)


@accident("`--force-new-cluster` is forgotten")
def forgotten_force_flag(hosts):
    """After a forced recovery, the flag stays in the settings. The cluster grows to three members, and the first one
    restarts."""
    first = hosts.a
    hosts.prepare(1)
    hosts.set_flag(first, "--force-new-cluster")
    hosts.restart(first)
    hosts.grow(hosts.b, hosts.c)
    hosts.observe()
    hosts.restart(first)
    if hosts.needs_a_person():
        hosts.unset_flag(first, "--force-new-cluster")
        hosts.replace(hosts.b, hosts.c)


@accident("`--force-new-cluster` meets a healthy cluster")
def needless_force_flag(hosts):
    """A follower restarts with this flag, although the other members work. The flag stays in its settings. After 15 s,
    all hosts restart, and this one is 3 s faster than the others."""
    leader, follower, third = hosts.found()
    hosts.set_flag(follower, "--force-new-cluster")
    hosts.restart(follower)
    hosts.wait(15)
    hosts.kill(leader, follower, third)
    hosts.start(follower)
    hosts.wait(3)
    hosts.start(leader, third)
    if hosts.needs_a_person():
        hosts.unset_flag(follower, "--force-new-cluster")
    if hosts.needs_a_person():
        hosts.replace(leader, third)


@accident("A test system is made from a copy of a member")
def forced_copy(hosts):
    """A follower's directory is copied to a fourth host, and started there with its own URLs and `--force-new-cluster`. The
    follower is down for 10 s, while the copy restarts and a test deletes all keys on it."""
    _, follower, _ = hosts.found()
    copy = hosts.d
    hosts.stop(follower)
    shutil.copytree(follower.data, copy.data)
    hosts.start(follower)
    until(lambda: ask(follower, "/health") is not None, "the follower has returned")
    copy.initial_members = [copy]
    hosts.set_flag(copy, "--force-new-cluster")
    hosts.start(copy)
    hosts.wait(8)
    hosts.stop(follower)
    hosts.restart(copy)
    for _ in range(5):
        hosts.wait(2)
        ask(copy, "kv/deleterange", key=encoded("data/"), range_end=encoded("data0"))
    hosts.start(follower)


@accident("A script restores only `member/`")
def restore_swaps_the_member_folder(hosts):
    """A client deletes keys by mistake. A script stops all members, restores a backup into new directories, and swaps
    their folders `member`."""
    members = hosts.found(3, NO_INITIAL_CHECK)
    backup, saved = hosts.cluster.folder / "backup", time.monotonic()
    members[0].etcdctl("snapshot", "save", backup)
    members[0].etcdctl("del", "--prefix", "data/")
    hosts.kill(*members)
    hosts.observer.unavoidable = saved, time.monotonic()
    for member in members:
        restored = member.data.with_name("restored")
        output_of(*(word for word in member.restore_command(backup) if "--data-dir" not in str(word)), f"--data-dir={restored}")
        shutil.rmtree(member.data / "member")
        (restored / "member").rename(member.data / "member")
    hosts.start(*members)


@accident("A backup is restored on only one member", "etcd-io/etcd#15699", commands=6)
def restore_of_one_member(hosts):
    """An operator tries to repair a follower with `snapshot restore`, while the other members continue."""
    leader, follower, _ = hosts.found()
    leader.etcdctl("snapshot", "save", hosts.cluster.folder / "backup")
    hosts.stop(follower)
    hosts.delete_data(follower)
    output_of(*follower.restore_command(hosts.cluster.folder / "backup"))
    hosts.start(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


# ---- Changes of members and settings

@accident("A member fails during a replacement: remove, then add")
def failure_after_remove_and_add(hosts):
    """A follower is removed, and a new member is added. The other follower fails for good just before the new one
    starts."""
    _, failing, old = hosts.found()
    hosts.remove(old)
    hosts.kill(old)
    hosts.members.remove(old)
    hosts.add(hosts.d)
    fail_and_start_the_new_member(hosts, failing)


@accident("A member fails during a replacement: add, then remove")
def failure_after_add_and_remove(hosts):
    """A new member is added, and a follower is removed at once, if the cluster permits this. The other follower fails
    for good just before the new member starts."""
    _, failing, old = hosts.found()
    hosts.add(hosts.d)
    if hosts.try_remove(old):
        hosts.kill(old)
        hosts.members.remove(old)
        hosts.d.initial_members.remove(old)
    fail_and_start_the_new_member(hosts, failing)


def fail_and_start_the_new_member(hosts, failing):
    hosts.wait(1)
    hosts.kill(failing)
    hosts.members.remove(failing)
    hosts.start(hosts.d)
    hosts.members.append(hosts.d)
    hosts.failed.append(failing)


@accident("`member add` has a typing error", "etcd-io/etcd#6420", commands=1)
def wrong_peer_url(hosts):
    """The only member is told to add a second one, with an address at which no member will ever run."""
    member, = hosts.found(1)
    added = until(lambda: ask(member, "cluster/member/add", peerURLs=["http://10.0.0.99:2380"]), "the member is added")
    if hosts.needs_a_person():
        if ask(member, "/health") is not None:
            hosts.etcdctl("member remove", f"{int(added['member']['ID']):x}")
        else:
            hosts.force_new_cluster(member)


@accident("Two of three hosts get new addresses", commands=11)
def new_addresses(hosts):
    """All hosts lose their power. Two of them return with other peer addresses in their flags, and nobody has run
    `member update`."""
    _, *moved = hosts.found(3, NO_INITIAL_CHECK)
    ids = [hosts.id_of(member) for member in moved]
    hosts.kill(*hosts.members)
    for id, member in zip(ids, moved):
        hosts.network.homes[member].ip("address", "add", f"{member.host}0/24", "dev", "out")
        hosts.real_urls[id] = member.peer_url = member.peer_url.replace(member.host, f"{member.host}0")
    hosts.start(*hosts.members)
    if hosts.needs_a_person():
        hosts.correct_peer_urls()


@accident("`member update` has a typing error", commands=7)
def wrong_update(hosts):
    """A follower's peer URL is changed to an address that it does not have. It restarts, and then the other follower fails
    for good."""
    leader, follower, failing = hosts.found(3, NO_INITIAL_CHECK)
    id = hosts.id_of(follower)
    hosts.real_urls[id] = follower.peer_url
    until(lambda: ask(leader, "cluster/member/update", ID=id, peerURLs=["http://10.0.0.99:2380"]), "the URL is updated")
    hosts.restart(follower)
    hosts.wait(3)
    hosts.kill(failing)
    hosts.members.remove(failing)
    hosts.failed.append(failing)
    if hosts.needs_a_person():
        hosts.correct_peer_urls()


@accident("A new member starts with the state `new`", "etcd-io/etcd#3710", self_heal=True)
def joins_with_state_new(hosts):
    """A fourth member is added, but starts with `--initial-cluster-state new`."""
    hosts.found()
    hosts.add(hosts.d, state="new")
    hosts.start(hosts.d)
    hosts.members.append(hosts.d)
    if hosts.needs_a_person():
        hosts.stop(hosts.d)
        hosts.delete_data(hosts.d)
        hosts.set_flag(hosts.d, "--initial-cluster-state=existing")
        hosts.start(hosts.d)


@accident("A removed member starts again", "bitnami/charts#1640", commands=5)
def removed_member_returns(hosts):
    """A script removes a follower from the cluster when it stops. The follower then starts with its old data."""
    _, follower, _ = hosts.found()
    hosts.remove(follower)
    hosts.restart(follower)
    if hosts.needs_a_person():
        hosts.replace(follower)


@accident("Another cluster gets an old member's address")
def reused_host(hosts):
    """The cluster has moved from the hosts a and b to c and d, whose `--initial-cluster` still names the old ones. Another
    cluster starts on a and b. Then c and d restart."""
    old, new = [hosts.a, hosts.b], [hosts.c, hosts.d]
    hosts.prepare(2, NO_INITIAL_CHECK)
    hosts.grow(*new)
    for member in old:
        hosts.remove(member)
        hosts.kill(member)
        hosts.members.remove(member)
        hosts.delete_data(member)
        hosts.set_flag(member, "--initial-cluster-token=another")
    hosts.observe()
    hosts.start(*old)
    until(lambda: ask(hosts.a, "/health") is not None, "the other cluster runs")
    hosts.kill(*new)
    hosts.start(*new)


@accident("A private key becomes readable")
def readable_key(hosts):
    """The key for TLS between the members gets the mode 0644, as in a Secret of Kubernetes. Then a follower restarts."""
    own = hosts.use_peer_tls()
    _, follower, _ = hosts.found()
    own.key.chmod(0o644)
    hosts.restart(follower)
    if hosts.needs_a_person():
        hosts.note("`chmod`")
        own.key.chmod(0o600)


@accident("Clients change to IPv6")
def clients_use_ipv6(hosts):
    """The only member listens at `0.0.0.0`, and its clients begin to use the IPv6 address of its host."""
    hosts.network.hub.ip("address", "add", "fd00::fe/64", "dev", "hub", "nodad")
    hosts.network.homes[hosts.a].ip("address", "add", "fd00::1/64", "dev", "out", "nodad")
    member, = hosts.found(1, f"--listen-client-urls=http://0.0.0.0:{hosts.a.client_port}")
    member.host = "fd00::1"
    if hosts.needs_a_person():
        hosts.set_flag(member, f"--listen-client-urls=http://[::]:{member.client_port}")
        hosts.restart(member)
