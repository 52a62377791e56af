"""Tests `quorate migrate` with the etcd in PATH."""

import contextlib
import hashlib
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import threading

import pytest

from harness import output_of, run, until
from harness.certificates import Certificate
from harness.cluster import etcdutl
from harness.migration import ANOTHER_IS_AHEAD, Migration

FAST = ["--heartbeat-interval=50", "--election-timeout=500"]
DIRECTIONS = (("etcd", "quorate"), ("quorate", "etcd"))


def digests(folder, *parts):
    return {path.relative_to(folder): hashlib.sha1(path.read_bytes()).digest()
            for part in parts for path in (folder / part).rglob("*") if path.is_file()}


@pytest.fixture
def migration(etcd, cluster):
    return Migration(cluster)


def keys(member):
    return set(member.etcdctl("get", "", "--prefix", "--keys-only").split())


def refused(done, words):
    assert done.returncode > 0, done.stdout + done.stderr
    assert words in done.stdout + done.stderr


def cannot_start(migration, program, member, words=""):
    member.program = migration.programs[program]
    refused(run(*member.command()), words)


def restore(file, member, program="etcd"):
    shutil.rmtree(member.data)
    member.program = program
    output_of(*member.restore_command(file))


@contextlib.contextmanager
def load(member, prefix, acknowledged):
    """Writes until the member ends. Yields a function that waits for more writes."""
    def write(writer):
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            for i in itertools.count():
                if member.try_put(key := f"{prefix}/{writer}/{i}", "v")[0] == 200:
                    acknowledged.add(key)

    def wait():
        goal = len(acknowledged) + 50
        until(lambda: len(acknowledged) > goal)

    writers = [threading.Thread(target=write, args=[i], daemon=True) for i in range(3)]
    for writer in writers:
        writer.start()
    yield wait
    for writer in writers:
        writer.join()


def test_no_write_is_lost_if_a_follower_stops_early_under_load(cluster, migration):
    cluster.define("abc", *FAST)
    acknowledged = set()
    migration.start("etcd")
    for number, (old, new) in enumerate(DIRECTIONS, 1):
        leader = cluster.leader()
        early, late = (member for member in cluster.members if member is not leader)
        with load(leader, old, acknowledged) as wait:
            wait()
            early.stop()
            wait()
            refused(migration.try_step("prepare", late, "--to", new), "is in use")
            for member in (late, leader):
                member.stop(signal.SIGTERM if old == "etcd" else signal.SIGKILL)
        parts = ["member"] if old == "etcd" else ["member/node", "member/store"]
        before = digests(leader.data, *parts)
        cannot_start(migration, new, leader, f"migrate prepare --data-dir {leader.data}`" if old == "etcd" else "")
        states = dict(zip(cluster.members, migration.prepare(new)))
        for program in (old, new):
            cannot_start(migration, program, early)
        assert migration.try_step("export", early, migration.file, *states.values()).returncode == ANOTHER_IS_AHEAD
        refused(migration.try_step("export", late, migration.file, states[early], states[late]),
                f"the state of '{leader.name}'")
        migration.export(states.values())
        revision, expected = re.search(r"revision (\d+), hash (\d+)", migration.convert()).groups()
        cannot_start(migration, old, leader)
        migration.start(new)
        for member in cluster.members:
            assert acknowledged - keys(member) == set()
            assert expected in member.etcdctl("endpoint", "hashkv", "--rev", revision)
        leader.etcdctl("put", new, "v")
        acknowledged.add(new)
        early.stop()
        cannot_start(migration, old, early)
        refused(migration.try_step("undo", early), "has already run")
        migration.start(new, early)
        assert digests(leader.data / f"before-migration-{number}", *parts) == before


@pytest.mark.night
def test_history_leases_and_users_move_with_a_wal_dir_and_peer_tls(cluster, folder, migration):
    member, = cluster.define("a", *FAST, f"--wal-dir={folder}/wal", "--peer-auto-tls", "--bcrypt-cost=4", tls=["peer"])
    migration.start("etcd")
    assert f"--wal-dir {folder / 'wal'}" in migration.step("check", member)
    lease = member.etcdctl("lease", "grant", "900").split()[1]
    root = "--user=root:secret"
    # etcd 3.4 does not store its index for the last two commands.
    for line in ("user add root:secret", "role add root", "user grant-role root root", "role add r",
                 "role grant-permission r read k", "put k 1", "put k 2", f"put k 3 --lease={lease}",
                 "compact 3", "auth enable", "del nothing", "lease grant 900"):
        member.etcdctl(root, *line.split())

    def content():
        reads = ("get k --rev=3", "user get root", "role get r", "lease list", "member list")
        return ([sorted(member.etcdctl(root, *line.split()).splitlines()) for line in reads],
                json.loads(member.etcdctl(root, "get", "k", "-w", "json"))["kvs"],
                member.try_get("k")[0])

    before = content()
    for _, new in DIRECTIONS:
        cluster.stop()
        refused(migration.try_step("prepare", member, "--to", new), "--wal-dir")
        assert ("--quota-backend-bytes" in migration.move(new, "--wal-dir", folder / "wal")) == (new == "etcd")
        assert content() == before


@pytest.mark.night
def test_a_cluster_that_grew_as_with_kubeadm_keeps_its_members(cluster, migration):
    a, = cluster.define("a", *FAST, "--strict-reconfig-check=false", "--snapshot-count=5")

    def add_learner(name):
        learner = cluster.define_joining(name, *FAST, "--strict-reconfig-check=false")
        added = a.etcdctl("member", "add", name, "--learner", f"--peer-urls={learner.peer_url}")
        learner.flags += ["--initial-cluster", re.search('ETCD_INITIAL_CLUSTER="(.*)"', added)[1]]
        migration.start("etcd", learner)
        return added.split()[1]

    def promote(learner):
        until(lambda: a.try_etcdctl("member", "promote", learner).returncode == 0)

    migration.start("etcd")
    promote(add_learner("b"))
    dead = a.etcdctl("member", "add", "dead", "--learner", "--peer-urls=http://127.0.0.1:1").split()[1]
    a.etcdctl("member", "remove", dead)
    learner = add_learner("c")
    a.etcdctl("put", "k", "v")
    before = a.etcdctl("member", "list")
    for _, new in DIRECTIONS:
        cluster.stop()
        migration.move(new)
        assert keys(a) == {"k"}
        assert a.etcdctl("member", "list") == before
    promote(learner)
    promote(add_learner("d"))
    until(lambda: cluster.members[-1].try_etcdctl("get", "k").stdout == "k\nv\n")


@pytest.mark.night
def test_a_database_that_lags_behind_the_log_is_refused(cluster, migration):
    member, = cluster.define("a", *FAST)
    migration.start("etcd")
    cluster.stop()
    database = member.data / "member/snap/db"
    stale = database.read_bytes()
    migration.start("etcd")
    member.etcdctl("put", "only-in-the-log", "v")
    cluster.kill()
    database.write_bytes(stale)
    refused(migration.try_step("export", member, migration.file, *migration.prepare("quorate")), "lags behind the log")
    migration.step("undo", member)
    migration.start("etcd")
    cluster.stop()
    migration.move("quorate")
    assert keys(member) == {"only-in-the-log"}


@pytest.mark.night
def test_the_file_and_the_members_of_an_earlier_attempt_are_refused(cluster, migration):
    a, b, c = cluster.define("abc", *FAST)
    migration.start("etcd")
    cluster.stop()
    first = migration.prepare("quorate")
    migration.export(first)
    migration.convert()
    for member in (a, b):
        migration.step("undo", member)
    migration.start("etcd", a, b)
    a.etcdctl("put", "later", "v")
    cluster.stop()
    second = [migration.step("prepare", member) for member in (a, b)]
    refused(migration.try_step("convert", a, migration.file), "has run since")
    migration.export(second + first[2:])
    refused(migration.try_step("convert", c, migration.file), "converted with another file")
    for member in (a, b):
        migration.step("convert", member, migration.file)
    migration.start("quorate", a, b)
    cannot_start(migration, "quorate", c, "holds a member of cluster")
    assert keys(a) == {"later"}


def test_the_check_only_notes_a_readable_key(cluster, folder, migration):
    ca = Certificate(folder, "ca")
    peer = ca.issue("peer")
    peer.key.chmod(0o644)
    member, = cluster.define("a", *FAST, *peer.flags(ca, "--peer-"), tls=["peer"])
    migration.start("etcd")
    assert re.search(f"^note .*chmod o= {peer.key}", migration.step("check", member), re.MULTILINE)


def test_serve_imports_only_a_fresh_restore(cluster, folder, migration):
    a, b, c = cluster.define("abc", *FAST)
    migration.start("etcd")
    for name in ("first", "second"):
        a.etcdctl("put", name, "v")
        a.etcdctl("snapshot", "save", folder / name)
    cluster.kill()
    for member, name in ((a, "second"), (b, "second"), (c, "first")):
        restore(folder / name, member)
    migration.start("quorate", a, b)
    cannot_start(migration, "quorate", c, "holds a member of cluster")
    restore(folder / "second", c)
    migration.start("quorate", c)
    assert keys(c) == {"first", "second"}
    cluster.kill()
    cannot_start(migration, "etcd", a)
    shutil.copytree(a.data / "before-migration-1", a.data, dirs_exist_ok=True)
    cannot_start(migration, "quorate", a, "data of both")
    for member in (a, b):
        restore(folder / "second", member)
    migration.start("etcd", a, b)
    cluster.kill()
    cannot_start(migration, "quorate", a, "quorate migrate prepare")


def test_scripts_can_swap_or_delete_the_folder_member(quorate, folder, migration, member):
    def swap(tool):
        """Restores the backup into another directory, and moves only its folder `member`."""
        live, member.data, member.program = member.data, folder / "new", tool
        output_of(*member.restore_command(folder / "backup"))
        member.data = live
        shutil.rmtree(member.data / "member")
        (folder / "new/member").rename(member.data / "member")
        shutil.rmtree(folder / "new")  # etcd 3.4 does not restore into an empty directory

    def check_and_ruin(expected):
        migration.start("quorate")
        assert keys(member) == expected
        member.put("ruined", "v")
        member.stop()
        cannot_start(migration, "etcd", member)

    migration.export(migration.prepare("quorate"))
    migration.convert()
    check_and_ruin({"k"})
    swap(quorate)
    refused(migration.try_step("undo", member), "has already run")
    check_and_ruin({"k"})
    swap("etcd")
    check_and_ruin({"k"})
    shutil.rmtree(member.data / "member")
    member.program = quorate
    output_of(*member.restore_command(folder / "backup"))
    check_and_ruin({"k"})
    shutil.rmtree(member.data / "member")
    check_and_ruin(set())
    assert sorted(os.listdir(member.data)) == ["before-migration-1", "before-migration-2", "member", "migration", "migration.lock"]


def test_etcd_does_not_start_empty_on_a_new_member_or_a_fresh_restore_of_quorate(quorate, cluster, folder, migration):
    member, = cluster.define("a", *FAST)
    migration.start("quorate")
    member.etcdctl("put", "k", "v")
    member.etcdctl("snapshot", "save", folder / "backup")
    cluster.stop()
    cannot_start(migration, "etcd", member)
    restore(folder / "backup", member, quorate)
    cannot_start(migration, "etcd", member)
    migration.start("quorate")
    assert keys(member) == {"k"}


def test_the_check_finds_a_stale_peer_url(cluster, migration):
    _, moved = cluster.define("ab", *FAST)
    migration.start("etcd")
    assert "listens at its registered peer URL" in migration.step("check", moved)
    moved.stop()
    moved.peer_url = moved.peer_url.replace("127.0.0.1", "127.0.0.2")
    moved.launch()
    until(lambda: "etcdctl member update" in migration.try_step("check", moved).stdout)
    assert migration.try_step("check", moved).returncode == 1


@pytest.mark.night
def test_v2_keys_and_damaged_files_are_refused(cluster, folder, migration):
    if "--enable-v2" not in (usage := run("etcd", "--help")).stdout + usage.stderr:
        pytest.skip("this etcd has no v2 API")
    member, = cluster.define("a", *FAST, "--enable-v2")
    migration.start("etcd")
    output_of("curl", "--noproxy", "*", "-fXPUT", f"{member.client_url}/v2/keys/k", "-dvalue=v")
    refused(migration.try_step("check", member), "--enable-v2")
    member.etcdctl("snapshot", "save", migration.file)
    cluster.stop()
    refused(migration.try_step("prepare", member), "keys of etcd's v2 API")
    state = migration.step("prepare", member, "--discard-v2-data")
    refused(migration.try_step("convert", member, migration.file), "quorate migrate export")
    migration.export([state])
    whole = migration.file.read_bytes()
    output_of(etcdutl(), "snapshot", "restore", migration.file, "--data-dir", folder / "restored")
    for damaged in (whole[:-4096], whole[:9000] + b"damage" + whole[9006:]):
        migration.file.write_bytes(damaged)
        refused(migration.try_step("convert", member, migration.file), str(migration.file))
    cannot_start(migration, "quorate", member, "is unfinished")


# ---- The server's account, 1234, tries to make root delete a file in the folder `private`.


@pytest.fixture
def as_root(folder):
    if os.geteuid() != 0:
        pytest.skip("needs root")
    folder.chmod(0o755)
    before = os.umask(0o022)
    yield
    os.umask(before)


def prepare(quorate, folder, script, *variables):
    """Changes a directory with a hostile journal by a shell script, and runs `migrate prepare` on it."""
    output_of("sh", "-ec", f"""
        rm -rf home private
        mkdir -p home/data private/before-migration-1
        touch private/before-migration-1/file
        chmod -R 770 private
        chgrp -R 4321 private
        echo 'phase: MOVING_OLD from: QUORATE old_folder: "before-migration-1" wal_dir: "{folder}/private"' >home/data/migration
        {script}""", cwd=folder)
    return run("env", "-i", *variables, quorate, "migrate", "prepare", "--data-dir", folder / "home/data", extra_groups=[4321])


def test_the_servers_account_gains_no_rights(quorate, folder, as_root):
    for script, error in (
            ("chown -R 1234:1234 home/data", "Permission denied"),
            ("mkdir home/data/member; chown -R 1234:1234 home/data", "Permission denied"),
            ("ln -s ../../private home/data/member; chown -R 1234 home/data", "user 1234 can change"),
            ("chown 1234 home/data/migration", "user 1234 can change"),
            ("chown 1234 home", "user 1234 can change"),
            ("mkdir home/own; mv home/data home/own; ln -s own/data home; chown 1234 home/own", "user 1234 can change"),
            ("chown -R 99 private home/data; chown 1234 home", "user 1234 can change"),
            ("chgrp 1234 home/data; chmod g+w home/data", "other users can change"),
            ("chmod 1777 home/data", "other users can change"),
            ("sed -i 's|before-migration-1.*|../../private\"|' home/data/migration", "is not a journal")):
        done = prepare(quorate, folder, script)
        assert (folder / "private/before-migration-1/file").exists(), script
        refused(done, error)


def test_a_journal_is_obeyed_if_only_trusted_users_can_write_it(quorate, folder, as_root):
    for script in ("mv home/data home/disk; ln -s disk home/data", "chown 1000 home home/data; mkdir home/data/member",
                   "mkdir home/data/member; chown -R 1234:1234 private home/data; chown 0 home/data; chmod g+w home/data"):
        refused(prepare(quorate, folder, script, "SUDO_UID=1000"), "contains no data of etcd")
        assert not (folder / "private/before-migration-1/file").exists(), script


def test_root_creates_files_for_the_owner_of_the_data(cluster, migration, as_root):
    data = cluster.define("a", *FAST)[0].data
    migration.start("quorate")
    cluster.stop()
    output_of("chown", "-R", "1234:5678", data)
    for new in ("etcd", "quorate"):
        migration.export(migration.prepare(new))
        migration.convert()
        assert {(path.stat().st_uid, path.stat().st_gid) for path in data.rglob("*")} == {(1234, 5678)}


# ---- strace kills each command before each of its renames, and lets its writes fail as on a full disk.

FAULTS = ("/^rename:signal=KILL:when={}", "/^pwrite:error=ENOSPC:when={}+")


@pytest.fixture
def member(cluster, migration, folder):
    """A stopped member of etcd with the key k, which is also in the snapshot `backup`."""
    member, = cluster.define("a", "--heartbeat-interval=10", "--election-timeout=100")
    migration.start("etcd")
    member.etcdctl("put", "k", "v")
    member.etcdctl("snapshot", "save", folder / "backup")
    cluster.stop()
    return member


def copy(source, target):
    shutil.rmtree(target, ignore_errors=True)
    output_of("cp", "-a", "--sparse=always", source, target)


def programs_that_start(migration, member):
    """Tries both programs with a copy of the directory. A program that starts must have the key."""
    started, original = [], member.data.rename(member.data.with_name("original"))
    for name, program in migration.programs.items():
        member.program = program
        copy(original, member.data)
        if member.try_start():
            assert keys(member) == {"k"}
            started.append(name)
        member.kill()
    shutil.rmtree(member.data)
    original.rename(member.data)
    return started


def interruptions(data, command):
    """Yields after each interrupted run. Each run begins with the same directory, and the last one is complete."""
    saved, trace = data.with_name("saved"), data.with_name("trace")
    copy(data, saved)
    # The writes that fill a new log with zeros are many, and all alike.
    for fault, numbers in zip(FAULTS, (itertools.count(1), (i + 2**i for i in itertools.count()))):
        for number in numbers:
            copy(saved, data)
            done = run("strace", "-o", trace, "-e", "inject=" + fault.format(number), *command)
            if not re.search("INJECTED|killed by SIGKILL", trace.read_text()):
                assert number > 1, done.stderr
                break
            if "ENOSPC" in fault:
                refused(done, "No space left")
            yield


@pytest.mark.night
def test_each_interrupted_step_can_be_repeated(cluster, migration, member):
    def interrupt(step, *words, result):
        command = migration.command(step, member, *words)
        for _ in interruptions(member.data, command):
            assert len(programs_that_start(migration, member)) <= 1
            output_of(*command)
            assert programs_that_start(migration, member) == result

    for old, new in DIRECTIONS:
        interrupt("prepare", "--to", new, result=[])
        interrupt("export", migration.file, *migration.prepare(new), result=[])
        interrupt("convert", migration.file, result=[new])
        interrupt("undo", result=[old])
        migration.move(new)
        cluster.stop()


@pytest.mark.night
def test_serve_continues_an_interrupted_import(quorate, folder, migration, member):
    restore(folder / "backup", member)
    member.program = quorate
    # The missing certificate ends the server after the import.
    for _ in interruptions(member.data, [*member.command(), "--cert-file=missing"]):
        assert "quorate" in programs_that_start(migration, member)
