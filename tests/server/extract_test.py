"""Tests `quorate snapshot extract`. full_disk_test.py tests it with a read-only disk and a full one."""

import base64
import contextlib
import hashlib
import random
import re
import shutil
import time
from pathlib import Path

import pytest

from harness import encoded, output_of, run, until
from harness.disks import hanging_disks
from lib.rot import change_a_byte

ALL_KEYS = {"key": encoded("\0"), "range_end": encoded("\0")}
MARK = "abcdefghijklmnopqrstuvwxyz"  # a text that compression does not change


def fingerprint(*folders):
    """Returns the content of each file, and the time of the last change to each inode, which also reveals temporary links."""
    return {path: (path.stat().st_ctime_ns, path.is_file() and hashlib.sha256(path.read_bytes()).digest())
            for folder in folders for path in (folder, *folder.rglob("*"))}


def content(member):
    found = member.call("kv/range", **ALL_KEYS)
    return {"revision": found["header"]["revision"], "keys": found.get("kvs"),
            "hash of the history": member.call("maintenance/hashkv")["hash"],
            "leases": member.call("lease/leases").get("leases"), "roles": member.call("auth/role/list").get("roles")}


def log_contains(member, text):
    return any(text.encode() in path.read_bytes() for path in member.data.glob("member/node/log/*"))


@pytest.fixture
def file(folder):
    return folder / "extracted.snap"


@pytest.fixture
def extract(quorate, file):
    """Runs the command, checks that it has changed nothing and left nothing behind, and returns the CompletedProcess."""
    def run_command(data, wal=None, *, flags=()):
        folders = [data, wal] if wal else [data]
        before = fingerprint(*folders)
        done = run(quorate, "snapshot", "extract", data, file, *flags, *([f"--wal-dir={wal}"] if wal else []))
        assert fingerprint(*folders) == before
        assert list(file.parent.glob(f"{file.name}*")) == ([file] if done.returncode == 0 else []), done.stderr
        return done

    return run_command


@pytest.fixture
def restore(cluster, file):
    """Starts and returns a new member with the extracted snapshot."""
    def start(program=cluster.program):
        member, = cluster.define([f"restored{len(cluster.members)}"], "--heartbeat-interval=20", "--election-timeout=100")
        member.program = program
        output_of(*member.restore_command(file))
        member.start()
        return member

    return start


def test_a_killed_member_gives_what_its_cluster_has_answered(etcd, cluster, file, extract, restore):
    a, *_ = cluster.start_new("abc")
    a.call("lease/grant", ID=7, TTL=600)
    for i in range(60):
        a.put(f"k{i % 25}", str(i), lease=7 * (i % 2))
        if i == 30:
            a.call("maintenance/defragment")  # the store has the earlier writes, and only the log has the later ones
    a.call("kv/deleterange", key=encoded("k1"), range_end=encoded("k2"))
    a.call("kv/compaction", revision=40)
    a.call("auth/role/add", name="reader")
    a.put("last", MARK)
    expected = content(a)
    until(lambda: log_contains(a, MARK))  # the other members can commit an entry before this one has written it
    cluster.kill()

    done = extract(a.data)
    assert done.stdout.startswith(f"extracted revision {expected['revision']} with {len(expected['keys'])} keys")
    assert "is missing any writes" in done.stderr and done.stderr.count("WARNING") == 1
    assert file.stat().st_mode & 0o777 == 0o600
    assert content(restore()) == expected
    assert content(restore(etcd)) == expected


def test_writes_that_only_one_stopped_member_has_can_be_rescued(cluster, folder, extract, restore):
    """Causes the three faults that docs/server/members.md describes, and follows its steps."""
    def prepare_replacement(member):
        old_directory = member.data.rename(folder / f"replaced-{member.name}")
        cluster.remove(member)
        cluster.add(member)
        member.flags.append("--initial-cluster-state=existing")
        return old_directory

    a, b, c = cluster.start_new("abc")
    cluster.move_leader(b)
    c.stop()
    prepare_replacement(c)
    a.put("earlier", "1")
    a.stop()
    c.start()
    b.put("lost", "2")
    b.kill()
    c.kill()
    shutil.rmtree(c.data)
    a.launch()
    a.wait_for_log("a peer cannot be reached")  # a is not ready without a majority, but it answers c
    c.start()
    a.wait_until_ready()
    assert a.get("lost") is None

    old_directory = prepare_replacement(b)
    b.start()
    cluster.wait_for_equal_hashes()
    assert extract(old_directory).returncode == 0
    a.put("lost", restore().get("lost"))
    assert [(each.get("earlier"), each.get("lost")) for each in (a, b, c)] == [("1", "2")] * 3


def test_a_restored_member_gives_its_raft_snapshot_and_its_log(cluster, file, extract, restore):
    first = cluster.start_single()
    first.put("k", "1")
    first.etcdctl("snapshot", "save", file)
    second = restore()
    second.put("k", "2")
    expected = content(second)
    second.kill()
    file.unlink()
    shutil.rmtree(second.data / "member/store")
    (second.data / "member/node/lock").unlink()
    assert extract(second.data).stderr.count("WARNING") == 1
    assert content(restore()) == expected


def test_the_log_replaces_a_damaged_store_as_long_as_it_has_all_entries(quorate, cluster, folder, file, extract, restore):
    member = cluster.start_single(f"--wal-dir={folder}/wal")
    member.put("k", MARK)
    member.call("maintenance/defragment")
    expected = content(member)
    member.kill()
    shutil.copytree(member.data, folder / "copy")
    assert change_a_byte(folder / "copy", MARK.encode())
    done = extract(folder / "copy", folder / "wal")
    assert "the store is damaged" in done.stderr and f"{folder}/copy/member/store" in done.stderr and ".part" not in done.stderr
    assert content(restore()) == expected
    file.unlink()

    member.start()

    def write_and_find_deleted_entries():
        for _ in range(40):
            member.put("large", "v" * 1_000_000)
        return re.search(r"begins after [1-9]", run(quorate, "log", "dump", folder / "wal").stdout)

    assert any(write_and_find_deleted_entries() for _ in range(25))
    member.stop()
    assert extract(member.data, folder / "wal").stderr.count("WARNING") == 1
    file.unlink()
    (member.data / "member/store/live").write_text("damaged")
    done = extract(member.data, folder / "wal")
    assert done.returncode == 1 and "the store is damaged" in done.stderr and "use another member or a backup" in done.stderr


@pytest.fixture
def only_member(cluster, file, restore):
    """Returns a stopped member with 3000 keys and a role. Only its log has the newest writes. As with any older member, the log
    lacks the first ones, and the Raft snapshot shares its tables with the store."""
    first = cluster.start_single()
    for batch in range(30):
        values = {f"k{batch:02}{i:02}": random.Random(f"{batch}/{i}").randbytes(500).hex() for i in range(100)}
        values |= {"k0777": MARK} if batch == 7 else {}
        puts = [{"request_put": {"key": encoded(key), "value": encoded(value)}} for key, value in values.items()]
        first.call("kv/txn", success=puts)
    first.call("auth/role/add", name=MARK.upper())
    first.etcdctl("snapshot", "save", file)
    member = restore()
    file.unlink()
    member.call("maintenance/defragment")
    revision = member.call("kv/range", key=encoded("k0776"))["kvs"][0]["mod_revision"]
    assert member.call("kv/txn", compare=[{"key": encoded("k0776"), "target": "MOD", "mod_revision": revision}],
                       success=[{"request_put": {"key": encoded("k0776"), "value": encoded("newer")}}])["succeeded"]
    member.expected = content(member)
    member.kill()
    return member


def damage(member, text):
    """Damages the text in the store. The Raft snapshot has its own copy if RocksDB has just rewritten the table."""
    assert change_a_byte(member.data / "member/store", text.encode())
    while change_a_byte(member.data / "member/node/snapshots", text.encode()):
        pass


def values_in(found):
    return {base64.b64decode(each["key"]).decode(): each["value"] for each in found["keys"] or []}


def test_the_intact_keys_of_a_damaged_only_member_can_be_saved(etcd, only_member, extract, restore):
    damage(only_member, MARK)
    assert "add --skip-damaged" in extract(only_member.data).stderr
    done = extract(only_member.data, flags=["--skip-damaged"])
    missing = re.findall(r'missing: the key "(.*)"', done.stderr)
    assert "k0777" in missing and "k0776" not in missing and len(missing) < 20 and done.stderr.count("WARNING") == 2, done.stderr
    intact = {key: value for key, value in values_in(only_member.expected).items() if key not in missing}
    for member in restore(), restore(etcd):
        assert (values_in(content(member)), content(member)["roles"]) == (intact, [MARK.upper()])


def test_users_and_roles_are_not_dropped_silently(only_member, extract, restore):
    damage(only_member, MARK.upper())
    done = extract(only_member.data, flags=["--skip-damaged"])
    assert "ALL USERS AND ROLES ARE LOST" in done.stderr and "the newest writes are missing" in done.stderr
    assert re.search("left out: [1-9].*; authentication is disabled", done.stdout)
    assert values_in(content(restore())).keys() == values_in(only_member.expected).keys()


def enable_auth(member):
    for name in "root", "guest":
        member.call("auth/user/add", name=name, password="secret")
    member.call("auth/user/grant", user="root", role="root")
    member.call("auth/enable")


def test_a_refused_command_is_not_replayed_without_the_users(only_member, extract, restore):
    only_member.start()
    only_member.call("auth/role/add", name="root")
    enable_auth(only_member)
    assert "permission denied" in only_member.try_etcdctl("--user=guest:secret", "del", "--prefix", "k").stderr
    only_member.kill()
    damage(only_member, MARK.upper())
    assert "may have enabled authentication" in extract(only_member.data, flags=["--skip-damaged"]).stderr
    assert values_in(content(restore())).keys() == values_in(only_member.expected).keys()


@pytest.mark.parametrize("is_clean", [True, False], ids=["stopped", "killed"])
def test_an_early_damaged_entry_costs_nothing_after_a_clean_stop(cluster, extract, is_clean):
    member = cluster.start_single("--bcrypt-cost=4")
    member.put("early", MARK)
    member.put("later", "v")
    member.call("auth/role/add", name="root")
    enable_auth(member)
    member.stop() if is_clean else member.kill()
    assert change_a_byte(member.data / "member/node/log", MARK.encode())
    done = extract(member.data)
    if is_clean:
        assert "with 2 keys" in done.stdout and "left out: 0; authentication is enabled" in done.stdout
    else:
        assert re.search("left out: [1-9][0-9]* or more; authentication is disabled", done.stdout)
        assert "may have enabled authentication" in done.stderr


def test_a_hanging_disk_does_not_prevent_a_stop(cluster):
    member = cluster.start_single()
    member.put("k", "v")
    member.wait_for_log("ready to serve")
    with hanging_disks([member]):
        member.process.terminate()
        member.wait_for_log("the store was not flushed")
        member.wait_for_log("shutdown timed out")
    assert member.wait_for_exit() == 0
    member.start()
    assert member.get("k") == "v"


def test_a_hanging_log_disk_does_not_prevent_a_stop(cluster):
    leader, other, _ = cluster.start_new("abc")
    cluster.move_leader(leader)
    with hanging_disks([leader], only=leader.data.glob("member/node/log/*")):
        other.put("k", "v")
        leader.process.terminate()
        leader.wait_for_log("shutdown timed out")
    assert leader.wait_for_exit() == 0
    leader.start()
    assert leader.get("k") == "v"


def test_a_dead_mount_does_not_prevent_a_stop(cluster):
    member = cluster.start_single()

    def blocked_threads():
        tasks = Path(f"/proc/{member.process.pid}/task")
        with contextlib.suppress(OSError):  # a thread has just ended
            return {each.read_text() for each in tasks.glob("*/status") if "tracing stop" in each.read_text()}
        return set()

    with hanging_disks([member], calls="%stat,%fstat"):
        until(lambda: blocked_threads() & (time.sleep(0.2) or blocked_threads()), "the check of the directories hangs")
        member.process.terminate()
        member.wait_for_log("shutdown timed out")
    assert member.wait_for_exit() == 0


@pytest.mark.parametrize("is_clean", [True, False], ids=["stopped", "killed"])
def test_damage_at_the_end_of_the_log_is_reported(cluster, extract, is_clean):
    member = cluster.start_single()
    member.put("early", "v")
    member.put("late", MARK)
    member.put("last", "v")
    member.stop() if is_clean else member.kill()
    segment, = (path for path in member.data.glob("member/node/log/*") if MARK.encode() in path.read_bytes())
    with segment.open("r+b") as file:
        used = file.read().rstrip(b"\0")
        file.seek(used.index(MARK.encode()))
        file.write(random.Random(1).randbytes(len(used) - file.tell()))
    done = extract(member.data)
    assert "the end of the log is torn or damaged" in done.stderr and "or more;" in done.stdout
    assert f"with {'3 keys' if is_clean else '1 key'} " in done.stdout
    if is_clean:
        member.launch()
        member.wait_for_log("the end of the log was damaged")
        assert member.wait_for_exit() == 1


def test_the_saved_keys_end_before_a_transaction_that_compares_a_lost_value(only_member, extract, restore):
    only_member.start()
    only_member.call("kv/txn", compare=[{"key": encoded("k0777"), "target": "VALUE", "value": encoded(MARK)}],
                     failure=[{"request_delete_range": {"key": encoded("k0000")}}])
    only_member.put("later", "write")
    only_member.kill()
    damage(only_member, MARK)
    assert "the newest writes are missing" in extract(only_member.data, flags=["--skip-damaged"]).stderr
    assert {"k0000", "later"} & set(values_in(content(restore()))) == {"k0000"}


def test_a_store_without_the_table_of_its_values_reports_their_loss(only_member, extract):
    for table in only_member.data.rglob("*.sst"):
        if MARK.encode() in table.read_bytes():
            table.unlink()
    done = extract(only_member.data, flags=["--skip-damaged"])
    assert "the store is damaged" in done.stderr
    assert ("missing: " if done.returncode == 0 else "use another member") in done.stderr


def test_a_snapshot_ends_before_a_damaged_entry(cluster, extract, restore):
    member = cluster.start_single()
    member.put("k", "1")
    expected = content(member)
    for value in MARK, *"23456":  # damage at the end of the log could also be a torn write
        member.put("k", value)
    member.kill()
    assert change_a_byte(member.data / "member/node/log", MARK.encode())
    assert "the log is damaged" in extract(member.data).stderr
    assert content(restore()) == expected


def test_a_store_that_is_ahead_of_its_log_is_used_alone(cluster, folder, extract, restore):
    member = cluster.start_single(f"--wal-dir={folder}/wal")
    member.stop()
    shutil.copytree(folder / "wal", folder / "old-wal")
    member.start()
    member.put("k", "1")
    member.call("maintenance/defragment")
    expected = content(member)
    member.stop()
    assert "the log is damaged or outdated" in extract(member.data, folder / "old-wal").stderr
    assert content(restore()) == expected


def test_the_alarm_corrupt_causes_a_warning(cluster, extract):
    member = cluster.start_single()
    member.call("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=1)
    member.kill()
    done = extract(member.data)
    assert done.returncode == 0 and "the CORRUPT alarm is active" in done.stderr


def test_wrong_arguments_are_explained(quorate, etcd, cluster, folder, file):
    def error_of(data, target=file, *flags):
        done = run(quorate, "snapshot", "extract", data, target, *flags)
        assert done.returncode in (1, 2) and not list(folder.rglob("*.snap")), done.stderr
        return done.stderr

    of_etcd, = cluster.define("e", "--heartbeat-interval=20", "--election-timeout=100")
    of_etcd.program = etcd
    of_etcd.start()
    member = cluster.start_single(wal := f"--wal-dir={folder}/wal")
    assert "is in use; stop Quorate first" in error_of(member.data, file, wal)
    cluster.kill()
    assert "is a data directory of etcd" in error_of(of_etcd.data)
    assert "No such file" in error_of(folder / "missing")
    assert "contains no data of Quorate" in error_of(member.data / "member")
    assert "give the member's --wal-dir" in error_of(member.data)
    assert "No such file" in error_of(member.data, folder / "missing/x.snap", wal)
    for inside in member.data / "x.snap", folder / "wal/node/x.snap":
        assert "must stay unchanged" in error_of(member.data, inside, wal)
    for name in "old", "other.part":
        (folder / name).write_text("precious")
        assert f"{name} already exists" in error_of(member.data, folder / name.removesuffix(".part"), wal)
        assert (folder / name).read_text() == "precious"
    (folder / "wal/node/store-repair").touch()
    assert "has set its store aside" in error_of(member.data, file, wal)
