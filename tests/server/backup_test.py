"""Tests `quorate backup` with real members of Quorate and etcd. Each restore is compared with a model."""

import contextlib
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import ROOT, Cluster, background, encoded, namespaces, output_of, run, until
from harness.backup import Model, Recorder, WatchProxy, moment, seconds_of, state_of
from harness.certificates import LOCAL, Certificate
from harness.disks import attached, strace

night = pytest.mark.night
with_both = pytest.mark.parametrize("cluster", ["quorate", "etcd"], indirect=True)
with_etcd_at_night = pytest.mark.parametrize("cluster", ["quorate", pytest.param("etcd", marks=night)], indirect=True)
SHORT_FILES = "--file-interval=100ms"
LAG, GAP, NEW_HISTORY = (f"quorate_backup_{name}_seconds" for name in ("lag", "gap_timestamp", "new_history_timestamp"))


@pytest.fixture
def other_host(quorate, folder):
    """Owns the processes that do not belong to the recorded cluster."""
    with Cluster(quorate, folder / "other") as host:
        yield host


@pytest.fixture
def backup(quorate, other_host):
    other_host.members.append(Recorder(quorate, other_host.folder))
    return other_host.members[-1]


@pytest.fixture
def model(cluster):
    """The model of a cluster with one member."""
    return Model(cluster.start_single())


class Restores:
    """Restores the backup into new members."""

    def __init__(self, backup, host):
        self.backup, self.host, self.numbers = backup, host, itertools.count()

    def file(self, *flags):
        """Returns a new snapshot, and the description that `restore` has printed."""
        file = self.host.folder / f"restored-{next(self.numbers)}.db"
        return file, json.loads(self.backup.do("restore", file, "-w=json", *flags))

    def error(self, *flags):
        file = self.host.folder / "refused.db"
        error = self.backup.error_of("restore", file, *flags)
        assert not list(self.host.folder.glob("refused*"))
        return error

    @contextlib.contextmanager
    def member(self, *flags, program=None):
        """Yields a running member with the restored state, and the description."""
        file, restored = self.file(*flags)
        member, = self.host.define([file.stem], "--heartbeat-interval=20", "--election-timeout=100")
        member.program = program or member.program
        output_of(*member.restore_command(file))
        member.start()
        yield member, restored
        member.kill()
        shutil.rmtree(member.data)
        file.unlink()

    def check(self, states, *flags, program=None):
        """Compares a restore with the state of its revision, and returns its description."""
        with self.member(*flags, program=program) as (member, restored):
            expected = states[restored["revision"]]
            assert state_of(member) == expected and restored["keys"] == len(expected), flags
            for lease in {entry.lease for entry in expected.values()} - {0}:
                keys = member.call("lease/timetolive", ID=lease, keys=True).get("keys", [])
                assert sorted(keys) == sorted(encoded(key) for key in expected if expected[key].lease == lease)
        return restored

    def check_at(self, model, *revisions, program=None):
        for revision in revisions:
            assert self.check(model.states, f"--at={revision}", program=program)["revision"] == revision


@pytest.fixture
def restores(backup, other_host):
    return Restores(backup, other_host)


def numbers_in(text):
    return {int(word) for word in re.findall(r"(?<![\w:.-])\d+(?![\w:-])", text)}


def replace_data(member, snapshot=None, *flags):
    """Restarts a single member with a snapshot, or empty. The new cluster has a longer Raft log than the old one."""
    before = member.status()
    member.kill()
    shutil.rmtree(member.data)
    if snapshot:
        output_of(*member.restore_command(snapshot), *flags)
    member.start()
    if member.is_etcd or not snapshot:  # Quorate gives a restored cluster a new id
        assert member.status()["header"]["cluster_id"] == before["header"]["cluster_id"]
    for _ in range(int(before["raftIndex"])):
        member.call("lease/grant", TTL=5000)


# ---- Recording


def write_through_leader(cluster, model, count):
    def answers():
        model.member = cluster.leader()
        return model.member.try_get("any")[0] == 200

    until(answers)
    return model.write(count)


def check_random_history(cluster, backup, restores, seed, rounds):
    model = Model(cluster.start_new("abc")[0], seed)
    backup.begin(cluster.members, SHORT_FILES, "--snapshot-interval=3s")
    recorded = {time.time(): 1}  # the revision that the folder had at each time
    for _ in range(rounds):
        for victim in model.random.sample(["recorder", "recorder", "leader", "follower"], 4):
            write_through_leader(cluster, model, model.random.randint(2, 25))
            process = {"recorder": backup, "leader": cluster.leader(), "follower": cluster.followers()[0]}[victim]
            process.kill()
            write_through_leader(cluster, model, model.random.randint(1, 25))
            process.launch()
            if process is not backup:
                process.wait_until_ready()
        backup.wait_for(model.revision)
        recorded[time.time()] = model.revision
        model.compact(model.revision - 1)
    backup.wait_for(write_through_leader(cluster, model, 10))
    assert backup.intervals() == [[(1, model.revision)]]
    backup.do("verify")
    assert backup.stop() == 0
    cluster.kill()
    programs = itertools.cycle([backup.program, "etcd"])
    assert restores.check(model.states, program=next(programs))["revision"] == model.revision
    for _ in range(2 * rounds):
        restores.check_at(model, model.random.randint(1, model.revision), program=next(programs))
    for _ in range(2 * rounds):
        at = model.sent[model.random.randint(2, model.revision)]
        restored = restores.check(model.states, f"--at={moment(at)}", program=next(programs))
        revision, reached = restored["revision"], seconds_of(restored["reached"])
        assert model.sent[revision] < at, "the restore contains a later change"
        assert revision >= max(each for when, each in recorded.items() if when < at - 0.001 or each == 1)
        assert reached <= at and reached <= model.acknowledged[revision + 1], "the restore claims a change that it lacks"


@with_both
def test_a_restore_has_the_state_of_its_moment_despite_kills(cluster, etcd, backup, restores, seeds, pytestconfig):
    for seed in seeds or [1]:
        print(f"seed {seed}")
        with Cluster(cluster.program, cluster.folder / str(seed)) as recorded:
            check_random_history(recorded, backup, restores, seed, rounds=5 if pytestconfig.option.night else 1)
        shutil.rmtree(recorded.folder)
        shutil.rmtree(backup.data)
        backup.connection.clear()
        backup.flags.clear()


@with_etcd_at_night
def test_a_restore_raises_the_revision_and_keeps_the_leases(cluster, model, backup, restores):
    early = model.grant()
    model.put("early", "v", early)
    backup.begin([model.member])
    late = model.grant()
    wanted = model.put("late", "v", late)
    backup.wait_for(model.write(1))
    with restores.member(f"--at={wanted}", program=cluster.program) as (member, restored):
        for lease in early, late:
            assert int(member.call("lease/timetolive", ID=lease)["grantedTTL"]) == model.leases[lease]
        assert int(member.put("new", "v")["header"]["revision"]) == restored["raised_revision"] + 1 > model.revision + 10**9
        with member.watch("late", start_revision=model.revision) as messages:  # like a client from before the restore
            assert int(next(messages)["result"]["compact_revision"]) == restored["raised_revision"]
    with restores.member(f"--at={wanted}", "--keep-revision", program=cluster.program) as (member, _):
        assert int(member.put("new", "v")["header"]["revision"]) == wanted + 1
    file, _ = restores.file()
    content = file.read_bytes()
    assert "exists" in backup.error_of("restore", file, f"--at={wanted}")
    assert file.read_bytes() == content


@night
@with_both
@pytest.mark.parametrize("fault", ["cut_off", "paused"])
def test_the_recorder_leaves_a_member_that_misses_the_writes(cluster, backup, restores, fault):
    if not namespaces.allowed():
        pytest.skip("this machine does not permit network namespaces")
    members = cluster.define("abc")
    for number, member in enumerate(members, 1):
        member.host = namespaces.address_of(number)
        member.client_url, member.peer_url = (f"http://{member.host}:{port}" for port in (member.client_port, member.peer_port))
    model = Model(members[0])

    def record(network):
        cluster.start()
        backup.begin(members)
        for faulty in members:  # the recorder uses at least one of them at the time of its fault
            others = [member for member in members if member is not faulty]
            if fault == "cut_off":
                network.isolate(faulty, others)
            else:
                faulty.pause()
            model.member = until(lambda: next((each for each in others if each.is_leader()), None))
            backup.wait_for(model.write(10))
            network.heal()
            faulty.resume()
            until(lambda: faulty.try_get("any")[0] == 200)

    with contextlib.closing(namespaces.Namespaces(members)) as network:
        network.hub.ip("link", "set", "lo", "up")  # for the metrics of the recorder
        network.hub.call(lambda: record(network))
    assert backup.intervals() == [[(1, model.revision)]]
    restores.check_at(model, model.revision)


@with_etcd_at_night
def test_the_lag_grows_while_the_cluster_has_no_majority(cluster, backup):
    members = cluster.start_new("ab")
    backup.begin(members)
    members[1].kill()
    until(lambda: backup.metric(LAG) > 3)
    members[1].start()
    until(lambda: backup.metric(LAG) < 2)
    assert backup.intervals() == [[(1, 1)]]


@with_etcd_at_night
@pytest.mark.parametrize("is_running", [True, pytest.param(False, marks=night)], ids=["live", "catching_up"])
def test_a_huge_revision_is_recorded_whole(cluster, model, backup, restores, is_running):
    backup.begin([model.member])
    for batch in range(8):  # the deletion will have 10 MB, and a request has 1.5 MB
        before = model.put_all({f"/huge/{batch}/{number}".ljust(10_000, "x"): "v" for number in range(125)})
    backup.wait_for(before)
    if not is_running:
        backup.stop()
    deletion = model.delete("/huge/")
    if not is_running:
        backup.launch()
    backup.wait_for(deletion)
    backup.kill()
    backup.launch()  # it compares the huge revision with that of the cluster
    backup.wait_for(model.write(1))
    assert backup.intervals() == [[(1, model.revision)]]
    restores.check_at(model, before, deletion)


@night
@with_both
def test_a_deletion_of_very_many_short_keys_is_recorded(cluster, backup):
    """etcd needs minutes to split this deletion into fragments. The recorder needs two blocks for it."""
    member = cluster.start_single("--max-txn-ops=10000")
    for batch in range(35):
        member.call("kv/txn", success=[{"request_put": {"key": encoded(f"/{batch:02}{each:04}")}} for each in range(10_000)])
    backup.begin([member])
    backup.wait_for_log("recording changes")
    deletion = int(member.status()["header"]["revision"]) + 1
    member.try_call("kv/deleterange", key=encoded("/"), range_end=encoded("0"))  # on a busy machine, the answer is a timeout
    backup.wait_for(deletion)
    assert "The 0 keys" in backup.do("verify")
    assert "copying" not in backup.log().partition("recording changes")[2], "the deletion has not come from the watch"


@night
@with_both
@pytest.mark.parametrize("absence", ["stopped", "paused"])
def test_only_etcd_is_spared_a_long_backlog_by_a_snapshot(cluster, backup, restores, absence):
    member = cluster.start_single()
    backup.begin([member])
    backup.wait_for_log("recording changes")
    leave, come_back = (backup.stop, backup.launch) if absence == "stopped" else (backup.pause, backup.resume)
    leave()
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda number: member.put(f"/{number % 500}", f"{number:01000}"), range(40_000)))
    come_back()
    while backup.files("changes-*") == [] or absence == "stopped" and "recording changes" not in backup.log():
        member.put("meanwhile", "v")
    last = int(member.put("last", "v")["header"]["revision"])
    backup.wait_for(last)
    assert backup.intervals() == [[(1, last)]] and len(backup.files("snapshot-*")) == 1
    assert ("copying missed changes" in backup.log()) == member.is_etcd
    for revision in 20_000, last:
        restores.check({revision: state_of(member, revision)}, f"--at={revision}")


@with_both
def test_the_snapshots_supply_the_changes_while_the_watch_is_stuck(cluster, model, backup, restores):
    proxy = WatchProxy(model.member)
    backup.begin([proxy], "--snapshot-interval=1s")
    backup.wait_for(model.write(5))
    proxy.is_stuck = True
    copied = model.write(10)
    until(lambda: backup.files(f"snapshot-*0{copied}-*"))
    assert backup.intervals() == [[(1, copied)]]

    backup.pause()
    lost = model.write(3)
    model.compact(kept := model.write(3))
    later = model.write(5)
    backup.resume()
    backup.wait_for(later)
    assert backup.intervals() == [[(1, copied), (kept, later)]] and proxy.watches == 1
    assert "gap" in restores.error(f"--at={lost}")
    restores.check_at(model, copied - 1, kept, kept + 1, later)
    backup.do("verify")


@night
@with_both
def test_a_silent_watch_is_replaced_by_a_snapshot_and_not_repeated(cluster, model, backup, restores):
    proxy = WatchProxy(model.member)
    backup.begin([proxy])
    backup.wait_for(model.write(5))
    proxy.is_stuck = True
    model.write(5)
    assert "no longer follows" in backup.error_of("verify", "--command-timeout=2s")
    until(lambda: "copying missed changes" in backup.log(), timeout=120)
    backup.wait_for(model.revision)
    assert backup.intervals() == [[(1, model.revision)]] and proxy.watches == 2
    restores.check_at(model, model.revision - 1)


@with_etcd_at_night
@pytest.mark.parametrize("tokens", ["simple", pytest.param("signed", marks=night)])
def test_the_recorder_logs_in_again_and_saves_changed_users(cluster, backup, restores, folder, tokens):
    ca = Certificate(folder, "ca")
    server, client = ca.issue("server", hosts=LOCAL), ca.issue("client")
    signed = [f"--auth-token=jwt,priv-key={server.key},sign-method=ES256,ttl=3s"] if tokens == "signed" else []
    member = cluster.start_single(*server.flags(ca), "--auth-token-ttl=2", "--bcrypt-cost=4", *signed, tls=["client"])
    backup.connection = [f"--cacert={ca.pem}", f"--cert={client.pem}", f"--key={client.key}"]

    def ctl(line):
        return output_of(backup.program, "ctl", f"--endpoints={member.client_url}", *backup.connection, *line.split())

    for line in "role add root", "user add root:secret", "user grant-role root root", "auth enable":
        ctl(line)
    backup.connection.append("--user=root:secret")
    backup.begin([member])
    backup.pause()
    ctl(f"put clock v --lease={ctl('lease grant 4').split()[1]}")
    until(lambda: not ctl("get clock"), "the lease has expired, and with it the token of the recorder")
    backup.resume()
    ctl("put key before")
    backup.wait_for(4)
    for line in "role add reader", "role grant-permission reader read key", "user add ann:hers", "user grant-role ann reader":
        ctl(line)
    ctl("put key after")

    def knows_ann():
        with restores.member() as (copy, _):
            return copy.try_etcdctl("--user=ann:hers", "get", "key").stdout == "key\nafter\n"

    until(knows_ann)
    assert backup.intervals() == [[(1, 5)]]
    backup.do("verify")
    assert "secret" not in backup.log()


def test_a_second_recorder_is_refused(model, backup):
    backup.begin([model.member])
    assert str(backup.data) in backup.error_of("run", *backup.connection)
    backup.wait_for(model.write(1))
    backup.do("verify")


# ---- Gaps and histories


@with_etcd_at_night
def test_a_compaction_that_overtakes_the_recorder_leaves_a_listed_gap(cluster, model, backup, restores):
    backup.begin([model.member])
    before = model.write(10)
    backup.wait_for(before)
    assert backup.metric(GAP) == 0
    backup.stop()
    inside = model.write(5)
    after = model.write(5)
    model.compact(after)
    copied = model.write(5)
    backup.launch()
    backup.wait_for(copied)
    backup.wait_for(model.write(10))
    assert backup.intervals() == [[(1, before), (after, model.revision)]]
    assert backup.metric(GAP) > 0 and backup.metric(NEW_HISTORY) == 0
    assert "gap" in backup.do("list")
    for at in inside, moment(model.acknowledged[inside]):
        assert {before, after} <= numbers_in(restores.error(f"--at={at}"))
    restores.check_at(model, before, after, copied - 1, model.revision)
    backup.do("verify")


@night
@with_both
@pytest.mark.parametrize("compacted", ["the_last_recorded_revision", "the_first_missing_revision"])
def test_a_compaction_at_a_deletion_hides_nothing(cluster, model, backup, restores, compacted):
    """A compaction can remove the event of a deletion at the compacted revision itself."""
    backup.begin([model.member])
    model.put_all({"first": "v", "second": "v"})
    recorded = model.delete("first")
    backup.wait_for(recorded)
    backup.stop()
    missing = model.delete("second")
    model.compact(recorded if compacted == "the_last_recorded_revision" else missing)
    model.write(1)
    backup.launch()
    backup.wait_for(model.revision)
    intervals, = backup.intervals()
    restores.check_at(model, *(revision for first, last in intervals for revision in range(first, last + 1)))


@with_etcd_at_night
def test_an_idle_cluster_that_has_compacted_its_last_deletion_continues_the_history(cluster, model, backup):
    backup.begin([model.member])
    model.put("kept", "v")
    model.put_all({f"/deleted/{number}": "v" for number in range(30)})  # the recorder compares only its last puts
    backup.wait_for(model.delete("/deleted/"))
    backup.stop()
    model.compact(model.revision)
    backup.launch()
    backup.wait_for_log("recording changes")
    backup.wait_for(model.write(1))
    assert backup.intervals() == [[(1, model.revision)]]


@pytest.mark.parametrize("cluster", [pytest.param("quorate", marks=night), "etcd"], indirect=True)
@pytest.mark.parametrize("change", ["same_revision", "raised_revision", *(
    pytest.param(each, marks=night) for each in ("lower_revision", "higher_revision", "emptied"))])
def test_a_restored_cluster_begins_a_new_history(cluster, model, backup, restores, change):
    backup.begin([model.member])
    saved = model.write(10)
    backup.wait_for(saved)
    file, restored = restores.file(*([] if change == "raised_revision" else ["--keep-revision"]))
    for number in range(5):
        last = model.put("key", f"old {number}")
    backup.wait_for(last)
    assert backup.metric(NEW_HISTORY) == 0
    old_states = model.states
    backup.pause()  # so the recorder does not see the cluster with its lower revision
    replace_data(model.member, None if change == "emptied" else file)
    model.return_to(1 if change == "emptied" else saved)
    if change == "raised_revision":
        model.states[restored["raised_revision"]], model.revision = model.state, restored["raised_revision"]
    for number in range({"same_revision": 5, "higher_revision": 8}.get(change, 2)):
        model.put("key", f"new {number}")
    backup.resume()
    backup.wait_for(model.revision, histories=2)
    first = model.revision
    backup.wait_for(model.put("key", "newest"), histories=2)
    if change == "raised_revision" and model.member.is_etcd:  # only the snapshot has shown the restore
        first = restored["raised_revision"]
    assert backup.intervals() == [[(1, last)], [(first, model.revision)]]
    noticed = backup.metric(NEW_HISTORY)
    assert noticed > 0
    backup.kill()
    backup.launch()
    backup.wait_for(model.put("key", "after a restart"), histories=2)
    assert backup.metric(NEW_HISTORY) == pytest.approx(noticed, abs=1)
    newest = restores.check(model.states)
    assert newest["revision"] == model.revision and newest["raised_revision"] > max(last, model.revision) + 10**9
    oldest = restores.check(old_states, f"--history={backup.histories()[0]['history']}")
    assert oldest["revision"] == last and oldest["raised_revision"] == newest["raised_revision"]
    if change == "same_revision":
        assert "--history" in restores.error(f"--at={last}")
    backup.do("verify")


@with_etcd_at_night
def test_verify_notices_a_stopped_recorder_and_a_cluster_with_other_contents(cluster, model, backup):
    backup.begin([model.member])
    model.put("differs", "one")
    backup.wait_for(model.put("equal", "v"))
    backup.do("verify")
    backup.stop()
    backup.check_files()
    replace_data(model.member)
    model.member.put("differs", "two")
    model.member.put("equal", "v")
    assert "differs" in backup.error_of("verify")
    model.member.kill()
    backup.error_of("verify", "--command-timeout=1s")  # the named cluster does not answer


# ---- The folder


def test_retention_keeps_what_its_time_needs_and_the_last_state_of_each_history(model, backup, restores):
    backup.begin([model.member], SHORT_FILES, "--snapshot-interval=1s", "--retention=2s")
    backup.wait_for(model.write(10))
    old_states, last = model.states, model.revision
    replace_data(model.member)
    model = Model(model.member, seed=2)
    backup.wait_for(1, histories=2)
    begun, contents = backup.histories()[1]["intervals"][0]["from"], {}

    def has_deleted_files():
        backup.wait_for(model.write(3), histories=2)
        for file in backup.files("*.zst"):
            with contextlib.suppress(FileNotFoundError):
                assert contents.setdefault(file, file.read_bytes()) == file.read_bytes(), f"{file} has changed"
                assert file.stat().st_mode & 0o777 == 0o600
        oldest = backup.histories()[1]["intervals"][0]["from"]
        assert oldest == begun or seconds_of(oldest) <= time.time() - 2
        return oldest != begun and any(file.name.startswith("changes") and not file.exists() for file in contents
                                       if file.parent == max(backup.data.glob("history-*")))

    until(has_deleted_files)
    backup.stop()
    assert backup.data.stat().st_mode & 0o777 == 0o700
    (first, newest), = backup.intervals()[1]
    old, new = (f"--history={each['history']}" for each in backup.histories())
    for revision in first, newest:
        assert restores.check(model.states, new, f"--at={revision}")["revision"] == revision
    assert restores.check(old_states, old)["revision"] == last
    backup.check_files()


@pytest.fixture
def disk(backup):
    """A file system of 50 MB in memory, as the folder of the backup."""
    backup.data.mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=50m,mode=0700", "quorate-test", backup.data).returncode != 0:
        pytest.skip("mount is not permitted; run pytest with `unshare --map-root-user --mount`")
    yield backup.data
    backup.kill()
    output_of("umount", backup.data)


@with_etcd_at_night
def test_a_full_disk_stops_the_backup_and_loses_nothing(cluster, model, backup, restores, disk):
    backup.begin([model.member], SHORT_FILES, "--snapshot-interval=1s", "--retention=1s")
    recorded = model.write(20)
    backup.wait_for(recorded)

    def has_stopped():
        with (disk / "ballast").open("ab", buffering=0) as ballast, contextlib.suppress(OSError):
            while True:  # the recorder frees space when it deletes files
                ballast.write(bytes(1 << 20))
        model.put("large", os.urandom(50_000).hex())
        return backup.metric(LAG) > 3 and re.search("space|full", backup.log())

    until(has_stopped)
    backup.kill()
    assert recorded <= restores.check(model.states)["revision"]
    backup.launch()
    until(lambda: re.search("space|full", backup.log()))
    (disk / "ballast").unlink()
    backup.wait_for(model.write(5))
    until(lambda: backup.metric(LAG) < 2 and not backup.metric("quorate_backup_snapshot_failing"))
    assert backup.metric(GAP) == backup.metric(NEW_HISTORY) == 0
    backup.do("verify")
    backup.stop()
    restores.check_at(model, model.revision)


def test_the_recorder_opens_no_finished_file_again_but_notices_a_deleted_snapshot(model, backup):
    backup.begin([model.member], SHORT_FILES)
    until(lambda: model.write(1) and len(backup.files("changes-*.zst")) >= 2)
    old = backup.files("changes-*.zst")[0]
    with attached([*strace("openat", "error=EIO"), f"-P{old}"], [backup]):
        until(lambda: model.write(1) and len(backup.files("changes-*.zst")) >= 6)
        snapshot, = backup.files("snapshot-*")
        assert "interrupted" not in backup.log()
    snapshot.unlink()
    until(lambda: backup.files("snapshot-*"))


def record_three_files(model, backup):
    """Returns the finished files of changes, each with its first and its last revision."""
    backup.begin([model.member], SHORT_FILES)
    for _ in range(3):
        last = model.write(5)
        until(lambda: backup.files(f"changes-*-*{last}-*.zst") and not backup.files("*.open"))
    backup.stop()
    return [(file, *map(int, file.name.split("-")[1:3])) for file in backup.files("changes-*.zst")]


def test_a_partial_copy_restores_up_to_its_first_missing_file(model, backup, restores):
    (missing, first, _), (last_file, *_) = record_three_files(model, backup)[-2:]
    missing.unlink()
    assert backup.intervals() == [[(1, first - 1)]]
    assert first - 1 in numbers_in(restores.error(f"--at={model.revision}"))
    restores.check_at(model, first - 1)
    assert "missing" in backup.error_of("verify")
    last_file.unlink()
    assert restores.check(model.states)["revision"] == first - 1
    backup.files("snapshot-*")[0].unlink()
    assert "snapshot" in restores.error()


@night
def test_a_copy_that_rclone_makes_during_the_recording_can_be_restored(model, backup, other_host):
    command, = re.findall(r"`(rclone copy .*?)`", (ROOT / "docs/server/backup.md").read_text())
    copy = Recorder(backup.program, other_host.folder, "copy")
    backup.begin([model.member], SHORT_FILES, "--snapshot-interval=1s")
    for _ in range(10):
        last = model.write(20)
        output_of("sh", "-c", command.replace("remote:bucket", "copy"), cwd=other_host.folder)
        Restores(copy, other_host).check(model.states)
    until(lambda: backup.files(f"changes-*-*{last}-*.zst"))
    output_of("sh", "-c", command.replace("remote:bucket", "copy"), cwd=other_host.folder)
    assert copy.intervals() == [[(1, last)]]


def test_a_damaged_file_is_named_and_never_restored(model, backup, restores):
    changes, first, _ = record_three_files(model, backup)[-2]
    for file in changes, backup.files("snapshot-*")[0]:
        good = file.read_bytes()
        middle = len(good) // 2
        for bad in b"", good[:middle], good[:-1], good[:middle] + bytes([good[middle] ^ 1]) + good[middle + 1:]:
            file.write_bytes(bad)
            assert file.name in restores.error(f"--at={model.revision}")
            assert file.name in backup.error_of("verify")
        if file == changes:
            restores.check_at(model, first - 1)
        file.write_bytes(good)
    backup.check_files()


def test_the_recorder_continues_after_a_torn_write(model, backup, restores):
    backup.begin([model.member])
    for _ in range(2):
        backup.wait_for(model.write(5))
    backup.kill()
    file, = backup.files("*.open")
    os.truncate(file, file.stat().st_size - 30)
    restores.check(model.states)
    backup.launch()
    backup.wait_for(model.write(5))
    assert backup.intervals() == [[(1, model.revision)]]
    restores.check_at(model, model.revision)
    backup.do("verify")


# ---- Finding and undoing deletions


def values_of(state):
    return {key: entry.value for key, entry in state.items()}


@with_etcd_at_night
def test_undo_brings_back_the_values_of_its_moment_for_its_prefix_and_interval(cluster, model, backup):
    member = model.member
    model.put_all({f"/app/{number}": "in the snapshot" for number in range(30)})
    backup.begin([member])
    model.put_all({"/app/1": "changed", "/app/early": "v", "/other": "v", "/app/late": "v"})
    model.put("/app/leased", "v", alive := model.grant())
    model.put("/app/expired", "v", ended := model.grant())
    as_of = model.delete("/app/early")
    expected = values_of(model.state) | {"/app/3": "written again"}
    model.put_all({"/app/2": "spoiled", "/app/new": "v"})
    for prefix in "0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "e", "le", "new":
        model.delete(f"/app/{prefix}")
    model.revoke(ended)
    last = model.delete("/other")
    model.put("/app/3", "written again")
    backup.wait_for(model.delete("/app/late"))
    undo = "undo", "/app/", f"--as-of={as_of}", f"--to={last}"
    plan = run(*backup.words(*undo), input="").stdout
    assert len(re.findall("^  /app/", plan, re.M)) == 29
    assert "older value: 1\n" in plan and "not restored: 1\n" in plan
    for answer in "", "no\n":
        assert run(*backup.words(*undo), input=answer).returncode == 1
        assert state_of(member) == model.state
    del expected["/other"], expected["/app/late"]
    backup.do(*undo, input="yes\n")
    undone = state_of(member)
    assert values_of(undone) == {key: value for key, value in expected.items() if key not in ("/app/leased", "/app/expired")}
    backup.do(*undo, "--yes")
    assert state_of(member) == undone
    backup.do(*undo, "--yes", "--with-leases")
    assert values_of(state_of(member)) == expected
    assert {key: entry.lease for key, entry in state_of(member).items() if entry.lease} == {
        "/app/leased": alive, "/app/expired": ended}


def test_undo_keeps_a_key_that_is_written_after_its_plan(model, backup, folder):
    backup.begin([model.member])
    model.put_all({"/app/1": "old", "/app/2": "old"})
    backup.wait_for(model.delete("/app/"))
    words = backup.words("undo", "/app/", f"--as-of={model.revision - 1}")
    with (folder / "output").open("w") as output, background(*words, stdin=subprocess.PIPE, stdout=output, stderr=output) as undo:
        until(lambda: "yes" in (folder / "output").read_text())
        model.member.put("/app/1", "new")
        undo.communicate("yes\n")
    assert undo.returncode == 0 and values_of(state_of(model.member)) == {"/app/1": "new", "/app/2": "old"}


@night
def test_a_key_that_is_too_large_for_undo_does_not_hold_up_the_others(model, backup):
    backup.begin([model.member])
    model.put("/app/large", "v" * 500_000)
    model.put("/app/small", "v")
    backup.wait_for(model.delete("/app/"))
    model.member.stop()
    model.member.flags.append("--max-request-bytes=400000")
    model.member.start()
    assert "--max-request-bytes" in backup.error_of("undo", "/app/", f"--as-of={model.revision - 1}", "--yes")
    assert values_of(state_of(model.member)) == {"/app/small": "v"}


@night
def test_the_commands_warn_if_the_recorder_has_stopped(model, backup):
    backup.begin([model.member])
    backup.stop()
    until(lambda: "the recording ends" in run(*backup.words("deletions")).stderr)


def test_the_commands_warn_of_times_that_are_only_those_of_a_late_arrival(model, backup):
    backup.begin([model.member])
    backup.wait_for(model.put_all({f"/app/{number}": "v" for number in range(30)}))
    backup.stop()
    stopped = time.time()
    until(lambda: time.time() > stopped + 2.1)
    before = moment(time.time())
    deletion = model.delete("/app/")
    after = moment(time.time())
    backup.launch()
    backup.wait_for(deletion)
    for words in (("deletions",), ("changes", f"--from={deletion}"), ("changes", f"--from={before}", f"--to={after}"),
                  ("undo", "/app/", f"--as-of={before}"), ("undo", "/app/", f"--as-of={deletion - 1}", f"--to={after}")):
        assert "the recorder was behind" in run(*backup.words(*words), input="").stderr, words


def object_of(kind, is_marked=False, version="v1", spec=None, **metadata):
    """Returns an object as an API server with --storage-media-type=application/json stores it."""
    metadata |= {"deletionTimestamp": "2027-01-01T00:00:00Z"} if is_marked else {}
    return json.dumps({"kind": kind, "apiVersion": version, "metadata": metadata, "spec": spec}, separators=(",", ":"))


SHOP = [f"/k8s/{key}" for key in ("namespaces/shop", "services/specs/shop/web", "example.com/widgets/shop/a", "pods/shop/a")]
NOT_SHOP = [f"/k8s/{key}" for key in ("namespaces/shop2", "secrets/shop2/shop", "example.com/shop/a", "nodes/shop",
                                      "example.com/namespaces/shop", "example.com/shop/shop2/a")]


def create_shop(model):
    for key in SHOP + NOT_SHOP:
        model.put(key, object_of("Namespace" if key == SHOP[0] else "Other"))
    for key in reversed(SHOP):  # the order of the last changes differs from that of the creations
        model.put(key, model.state[key].value)


def in_order_of_creation(state, keys):
    return sorted(keys, key=lambda key: (state[key].create_revision, -keys.index(key))) == keys


def test_the_printed_command_brings_back_a_namespace_from_before_its_marking(model, backup):
    def printed_command(*flags):
        backup.wait_for(model.revision)
        command, = re.findall(r"quorate (backup undo .*)", backup.do("deletions"))
        return run(backup.program, *shlex.split(command), *backup.connection, "--yes", *flags)

    backup.begin([model.member])
    create_shop(model)
    expected = {key: model.state[key].value for key in SHOP}
    marking = model.put(SHOP[0], object_of("Namespace", is_marked=True))
    for key in *NOT_SHOP, *SHOP[1:]:
        model.delete(key)
    assert f"waiting for a finalizer:\n  {SHOP[0]}\n" in printed_command().stderr
    assert "still deleting the namespace shop" in printed_command("--ignore-pending-deletions").stderr
    assert state_of(model.member) == model.state
    model.delete_key(SHOP[0])
    backup.wait_for(model.revision)
    assert "marked 1 of these" in run(*backup.words("undo", "--namespace=shop", f"--as-of={marking}"), input="").stderr
    assert "no longer exists" in run(*backup.words("undo", "/k8s/pods/", f"--as-of={marking}"), input="").stderr
    assert "did not exist" in backup.error_of("undo", "--namespace=shoq", f"--as-of={marking}")
    done = printed_command()
    assert done.stderr == "" and re.search(f"Other namespaces are still missing.*\n  {NOT_SHOP[1]}, deleted at ", done.stdout)
    state = state_of(model.member)
    assert values_of(state) == expected and in_order_of_creation(state, SHOP)


@night
def test_undo_names_a_secret_that_was_replaced_or_is_deleted_again(model, backup, folder):
    backup.begin([model.member])
    create_shop(model)
    replaced, collected = "/k8s/secrets/shop/replaced", "/k8s/secrets/shop/collected"
    before = model.put_all({replaced: object_of("Secret", uid="old"), collected: object_of("Secret")})
    model.delete("/k8s/secrets/shop/")
    backup.wait_for(model.put(replaced, object_of("Secret")))
    words = backup.words("undo", "--namespace=shop", f"--as-of={before}", "--yes")
    with background(*words, stderr=subprocess.PIPE) as undo:
        until(lambda: model.member.call("kv/deleterange", key=encoded(collected)).get("deleted"))
        warnings, _, error = undo.communicate()[1].partition("Error: ")
    assert undo.returncode == 1 and replaced in warnings and replaced in error and collected in error


@with_both
def test_undo_takes_its_values_from_an_ordinary_snapshot(cluster, model, quorate, folder):
    def undo(*words, answer=""):
        return run(quorate, "backup", "undo", folder / "saved.db", f"--endpoints={model.member.client_url}", *words, input=answer)

    create_shop(model)
    saved = model.put(SHOP[-1], "k8s:enc:aescbc:v1:old:data")
    expected = values_of(model.state)
    model.member.etcdctl("snapshot", "save", folder / "saved.db")
    for key in *SHOP[1:], NOT_SHOP[1]:
        model.delete(key)
    asked = undo("/k8s/")
    assert asked.returncode == 1 and state_of(model.member) == model.state
    assert f"as of revision {saved}: 4\n" in asked.stdout and "on purpose" in asked.stderr
    assert "encrypted with aescbc:v1:old;" in asked.stderr and "another cluster" not in asked.stderr
    assert undo("--namespace=shop", answer="yes\n").returncode == 0
    del expected[NOT_SHOP[1]]
    assert values_of(state_of(model.member)) == expected
    assert "is a file" in undo("/k8s/", "--history=any").stderr

    replace_data(model.member)
    for key in NOT_SHOP * 4:
        model.member.put(key, "of another cluster")
    assert "another cluster" in undo("--namespace=shop").stderr


class Saved:
    """Runs commands with a snapshot of the model's member."""

    def __init__(self, model, quorate, folder):
        self.model, self.quorate, self.file = model, quorate, folder / "saved.db"

    def save(self):
        self.model.member.etcdctl("snapshot", "save", self.file)

    def run(self, verb, *words):
        connection = [f"--endpoints={self.model.member.client_url}"] if verb == "undo" else []
        return run(self.quorate, "backup", verb, self.file, *connection, *words, input="")

    def printed_words(self, *flags):
        """Returns the arguments of the last undo that `deletions` prints."""
        return shlex.split(re.findall(r"quorate backup undo \S+ (.*)", self.run("deletions", *flags).stdout)[-1])


@pytest.fixture
def saved(model, quorate, folder):
    return Saved(model, quorate, folder)


def delete_shop(model, keys=tuple(SHOP[1:])):
    marking = model.put(SHOP[0], object_of("Namespace", is_marked=True))
    for key in *keys, SHOP[0]:
        model.delete_key(key)
    return marking


@with_both
def test_a_snapshot_from_after_the_mistake_is_enough(cluster, model, saved):
    create_shop(model)
    model.compact(compacted := model.revision - 1)
    expected = values_of(model.state)
    marking = delete_shop(model)
    saved.save()
    found = saved.run("deletions")
    assert found.stdout.startswith(f"Revision {marking}: namespace shop was deleted") and "compacted" in found.stderr
    assert json.loads(saved.run("deletions", "-w=json").stdout)["from"] is None
    assert saved.run("changes", SHOP[1]).stdout.splitlines()[-1].split()[:3] == ["-", str(marking + 1), "DELETE"]
    for flag, error in ((f"--as-of={compacted - 1}", "was compacted"), ("--as-of=10m", "has no times"),
                        ("--as-of=999", "ends at revision"), ("--yes", "`quorate backup deletions` finds")):
        assert error in saved.run("undo", "--namespace=shop", flag).stderr
    done = saved.run("undo", *saved.printed_words(), "--yes")
    assert (done.returncode, done.stderr) == (0, "") and "1970" not in done.stdout
    assert values_of(state_of(model.member)) == expected


def test_the_commands_warn_if_a_compaction_has_removed_the_start_of_a_deletion(model, saved):
    model.put_all({f"/app/{number:02}": "v" for number in range(40)})
    deletions = [model.delete(f"/app/{number:02}") for number in range(40)]
    model.compact(deletions[9])
    saved.save()
    for done in saved.run("deletions"), saved.run("undo", *saved.printed_words()):
        assert f"may have begun before revision {deletions[9]}" in done.stderr


@with_etcd_at_night
def test_a_recorder_that_starts_after_the_mistake_uses_the_history_in_its_first_snapshot(cluster, model, backup, restores):
    create_shop(model)
    model.compact(first := model.revision - 1)
    expected = values_of(model.state)
    marking = delete_shop(model)
    backup.begin([model.member])
    backup.wait_for(model.revision)
    backup.wait_for(later := model.put("later", "v"))
    assert backup.intervals() == [[(first, later)]]
    restores.check_at(model, first, marking)
    times = {each["revision"]: each["time"] for each in map(json.loads, backup.do("changes", "--from=1h", "-w=json").splitlines())}
    assert times[marking] is None and times[later]
    command, = re.findall(r"^Revision .*?quorate (backup undo [^\n]*)", backup.do("deletions", "--from=1h"), re.S)
    done = run(backup.program, *shlex.split(command), *backup.connection, "--yes")
    assert done.stderr == "" and values_of(state_of(model.member)) == expected | {"later": "v"}


def left_out_by(done):
    return dict(re.findall(r"Left out: (\S+), because (.*)", done.stdout))


def test_undo_leaves_out_controlled_pods_and_retired_versions(model, saved):
    def definition(*versions):
        return object_of("CustomResourceDefinition", spec={"versions": [{"name": each} for each in versions]})

    def owned_by(uid, **owner):
        return {"ownerReferences": [{"uid": uid, **owner}]}

    widgets = "/k8s/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
    harmful = {"/k8s/pods/shop/controlled": object_of("Pod", uid="pod", **owned_by("set", controller=True)),
               "/k8s/persistentvolumeclaims/shop/ephemeral": object_of("PersistentVolumeClaim", **owned_by("pod")),
               "/k8s/example.com/widgets/shop/old": object_of("Widget", version="example.com/v1alpha1")}
    create_shop(model)
    model.put_all(harmful | {widgets: definition("v1alpha1", "v1"), "/k8s/pods/shop/bare": object_of("Pod", **owned_by("map")),
                             "/k8s/pods/shop/encrypted": "k8s:enc:aescbc:v1:key:data"})
    saved.save()
    for prefix in "/k8s/pods/", "/k8s/persistentvolumeclaims/", "/k8s/example.com/widgets/", widgets:
        model.delete(prefix)
    assert len(left_out_by(saved.run("undo", "/k8s/"))) == 2, "the restored definition has the version"
    model.put(widgets, definition("v1"))
    done = saved.run("undo", "--namespace=shop", "--yes")
    assert done.returncode == 0 and left_out_by(done).keys() == harmful.keys()
    assert "is missing version v1alpha1" in done.stderr and "second pod" in done.stderr
    assert {key for key in state_of(model.member) if "/pods/" in key or "/widgets/" in key} == {
        "/k8s/pods/shop/a", "/k8s/pods/shop/bare", "/k8s/pods/shop/encrypted", "/k8s/example.com/widgets/shop/a"}


def test_an_older_state_lacks_the_jobs_that_have_changed_and_warns_of_revoked_permissions(model, saved):
    jobs, revoked, kept = ["/k8s/cronjobs/shop/daily", "/k8s/jobs/shop/once"], "/k8s/roles/shop/revoked", "/k8s/roles/shop/kept"
    create_shop(model)
    older = model.put_all({key: object_of("Other") for key in (*jobs, revoked, kept)})
    model.delete(revoked)
    model.put("/k8s/configmaps/shop/new", object_of("Other"))
    model.put(jobs[1], object_of("Other", spec="completed"))
    delete_shop(model, [*SHOP[1:], *jobs, kept])
    saved.save()
    exact = saved.run("undo", *saved.printed_words())
    assert not left_out_by(exact) and "Warning" not in exact.stderr
    stale = saved.run("undo", "--namespace=shop", f"--as-of={older}")
    assert list(left_out_by(stale)) == jobs[1:] and re.search(f"become valid again.*\n  {revoked}", stale.stderr)
    assert "as of revision %d: 1\n" % older in saved.run("undo", "/k8s/cronjobs/", f"--as-of={older}").stdout


def test_undo_warns_of_permissions_whose_deletion_may_have_been_intended(model, saved):
    revoked, maps = "/k8s/roles/shop/revoked", [f"/k8s/configmaps/shop/{number:02}" for number in range(25)]
    create_shop(model)
    model.put_all({key: object_of("Other") for key in (revoked, *maps)})
    model.delete(revoked)
    mistake = model.delete("/k8s/configmaps/")
    saved.save()
    merged = saved.run("undo", *saved.printed_words())
    assert re.search(f"become valid again.*\n  {revoked}", merged.stderr) and "raise --as-of" in merged.stderr
    assert "Warning: the" not in saved.run("undo", "/k8s/", f"--as-of={mistake - 1}", f"--to={mistake}").stderr


def test_a_repeated_undo_warns_of_permissions_that_were_deleted_again(model, saved):
    role = "/k8s/roles/shop/admin"
    create_shop(model)
    model.put(role, object_of("Other"))
    delete_shop(model, [*SHOP[1:], role])
    saved.save()
    assert "become valid again" not in saved.run("undo", *saved.printed_words(), "--yes").stderr
    model.member.etcdctl("del", role)
    assert re.search(f"become valid again.*\n  {role}", saved.run("undo", *saved.printed_words()).stderr)


def test_the_keys_of_other_applications_are_not_taken_for_objects(model, saved):
    job = "/registry/jobs/shop/once"
    model.put_all({key: "text" for key in ("/namespaces/a", "/app/namespaces/a", "/app/jobs/a/b", "/app/secrets/a/b")})
    model.put_all({"/registry/namespaces/shop": object_of("Namespace"), job: object_of("Job")})
    saved.save()
    model.delete("/")
    model.put("/app/secrets/a/b", "new")
    done = saved.run("undo", "/", "--yes")
    assert done.returncode == 0 and left_out_by(done).keys() == {job, "/app/secrets/a/b"}


CLAIM, SECRET, VOLUME = "/k8s/persistentvolumeclaims/shop/data", "/k8s/secrets/shop/password", "/k8s/persistentvolumes/data"
MAPS = [f"/k8s/configmaps/shop/{number:02}" for number in range(25)]


def create_application(model):
    create_shop(model)
    model.put_all({CLAIM: object_of("Claim", spec={"volumeName": "data"}, uid="claim"), SECRET: object_of("Secret"),
                   VOLUME: object_of("Volume", spec={"persistentVolumeReclaimPolicy": "Delete"})}
                  | {key: object_of("ConfigMap") for key in MAPS})


def let_revisions_pass(model):
    for _ in range(210):
        model.put("/k8s/leases/kube-node-lease/node", object_of("Lease"))


def test_a_claim_comes_back_although_the_snapshot_has_only_its_marking(model, saved):
    create_application(model)
    model.put(CLAIM, object_of("Claim", is_marked=True))
    model.delete("/k8s/configmaps/")
    saved.save()
    words = *saved.printed_words(), "--yes"
    early = saved.run("undo", *words, "--ignore-pending-deletions")
    assert early.returncode == 1 and re.search(f"Kubernetes is deleting them.*\n  {CLAIM}", early.stderr)
    model.member.etcdctl("del", CLAIM)
    assert saved.run("undo", *words).returncode == 0 and "deletionTimestamp" not in state_of(model.member)[CLAIM].value


DATABASE = "/k8s/example.com/databases/shop2/orders"


@with_both
@pytest.mark.parametrize("is_in_snapshot", [True, False])
def test_undo_writes_nothing_while_an_object_of_any_namespace_waits_for_a_finalizer(cluster, model, saved, is_in_snapshot):
    create_application(model)
    for batch in range(21):  # the marked object isn't on the first page
        model.put_all({f"/k8s/a/{batch}-{number}": "v" for number in range(100)})
    model.put(DATABASE, object_of("Database"))
    as_of = model.delete("/k8s/configmaps/") - 1
    saved.save()
    model.put(DATABASE, object_of("Database", is_marked=True))
    if is_in_snapshot:
        saved.save()
    words = "undo", "--namespace=shop", f"--as-of={as_of}", "--yes"
    refused = saved.run(*words)
    assert refused.returncode == 1 and f"finalizer:\n  {DATABASE}\n" in refused.stderr and "Retain" in refused.stderr
    assert state_of(model.member) == model.state
    forced = saved.run(*words, "--ignore-pending-deletions")
    assert forced.returncode == 0 and DATABASE in forced.stderr and MAPS[0] in state_of(model.member)
    assert state_of(model.member)[DATABASE] == model.state[DATABASE], "the undo never overwrites a key"
    assert saved.run(*words).returncode == 1, "an empty plan is no success either"


def test_undo_is_also_blocked_by_an_object_that_was_marked_just_before_its_moment(model, saved):
    create_application(model)
    as_of = model.put(DATABASE, object_of("Database", is_marked=True))
    model.delete("/k8s/configmaps/")
    saved.save()
    refused = saved.run("undo", "--namespace=shop", f"--as-of={as_of}", "--yes")
    assert refused.returncode == 1 and DATABASE in refused.stderr and state_of(model.member) == model.state


def test_a_volume_with_the_policy_delete_comes_back_only_after_its_claim(model, saved):
    create_application(model)
    as_of = model.put(VOLUME, object_of("Volume", spec={
        "persistentVolumeReclaimPolicy": "Delete", "claimRef": {"namespace": "shop", "name": "data", "uid": "claim"}}))
    for key in CLAIM, VOLUME:
        model.delete_key(key)
    saved.save()
    words = "undo", VOLUME, f"--as-of={as_of}", "--yes"
    assert f"first restore its claim {CLAIM}" in saved.run(*words).stderr
    model.member.put(CLAIM, object_of("Claim", uid="another"))
    assert saved.run(*words).returncode == 1 and VOLUME not in state_of(model.member)
    model.member.etcdctl("del", CLAIM)
    assert "their volumes are gone" in saved.run("undo", "--namespace=shop", *words[2:]).stderr
    assert saved.run(*words).returncode == 0 and VOLUME in state_of(model.member)


def test_undo_names_a_secret_that_was_replaced_in_another_namespace(model, saved):
    create_application(model)
    model.delete("/k8s/configmaps/")
    saved.save()
    model.delete_key(NOT_SHOP[1])
    model.put(NOT_SHOP[1], object_of("Other", uid="new"))
    assert f"{NOT_SHOP[1]} was replaced" in saved.run("undo", *saved.printed_words(), "--yes").stderr


def test_undo_notices_a_deletion_that_begins_while_it_waits_for_the_answer(model, saved):
    create_application(model)
    model.delete("/k8s/configmaps/")
    saved.save()
    with background(saved.quorate, "backup", "undo", saved.file, f"--endpoints={model.member.client_url}", *saved.printed_words(),
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as undo:
        assert any("Keys to restore" in line for line in undo.stdout)
        model.put(DATABASE, object_of("Database", is_marked=True))
        assert DATABASE in undo.communicate("yes\n")[1]
    assert undo.returncode == 1 and state_of(model.member) == model.state


def test_routine_earlier_encrypted_and_foreign_deletions_dont_block_an_undo(model, saved):
    stuck, encrypted = "/k8s/persistentvolumeclaims/shop2/stuck", "/k8s/secrets/shop2/encrypted"
    create_application(model)
    model.put_all({stuck: object_of("Claim", is_marked=True), "/other/namespaces/a": object_of("Namespace"), "/app/key": "v"})
    model.compact(model.revision)
    as_of = model.delete("/k8s/configmaps/") - 1
    model.delete("/app/")
    model.put_all({key: object_of("Other", is_marked=True, uid="changed") for key in (
        "/k8s/pods/shop2/a", "/k8s/jobs/shop2/a", "/k8s/volumeattachments/a", "/other/example.com/databases/a/b")}
        | {encrypted: "k8s:enc:aescbc:v1:key:data", DATABASE: object_of("Database", spec={"deletionTimestamp": "embedded"})})
    saved.save()
    done = saved.run("undo", "--namespace=shop", f"--as-of={as_of}", "--yes")
    assert done.returncode == 0 and re.search(f"can't check whether .* \\(1, such as {encrypted}\\)", done.stderr)
    model.member.put(DATABASE, object_of("Database", is_marked=True))
    model.member.etcdctl("del", SECRET)
    outside = saved.run("undo", "/app/", f"--as-of={as_of}", "--yes")
    assert outside.returncode == 0 and "/k8s/" not in outside.stdout + outside.stderr


def test_attachments_and_addresses_are_no_part_of_a_deletion_and_dont_come_back(model, saved):
    transient = ["/k8s/volumeattachments/csi-1", "/k8s/ipaddresses/10.0.0.1"]
    create_application(model)
    model.put_all({key: object_of("Other") for key in transient})
    as_of = model.delete("/k8s/configmaps/") - 1
    for key in transient:
        model.delete_key(key)
    saved.save()
    assert "--cluster-scoped" not in saved.run("deletions").stdout
    assert list(left_out_by(saved.run("undo", "/k8s/", f"--as-of={as_of}", "--yes"))) == sorted(transient)
    assert not set(transient) & set(state_of(model.member))


def test_undo_fails_if_the_mistake_has_reached_another_namespace_after_the_snapshot(model, saved):
    create_application(model)
    model.delete("/k8s/configmaps/")
    saved.save()
    model.delete_key(NOT_SHOP[1])
    done = saved.run("undo", *saved.printed_words(), "--yes")
    assert done.returncode == 1 and re.search(f"may still be in progress.*\n  {NOT_SHOP[1]}\n", done.stderr)
    assert MAPS[0] in state_of(model.member)


def test_later_deletions_return_except_for_credentials_that_the_mistake_does_not_own(model, saved):
    owned, binding, later = "/k8s/secrets/shop/owned", "/k8s/rolebindings/shop/admin", "/k8s/services/specs/shop/web"
    create_application(model)
    model.put_all({MAPS[0]: object_of("ConfigMap", uid="map"), binding: object_of("RoleBinding"),
                   owned: object_of("Secret", ownerReferences=[{"uid": "map"}])})
    model.delete("/k8s/configmaps/")
    let_revisions_pass(model)
    for key in owned, SECRET, binding, later:
        model.delete_key(key)
    saved.save()
    done = saved.run("undo", *saved.printed_words(), "--yes")
    assert done.returncode == 0 and left_out_by(done).keys() == {SECRET, binding}
    assert re.search(f"deleted after the mistake and are restored as well:\n  {later} .*\n  Left out", done.stdout)
    assert re.search(f"were not in the plan.*\n  {SECRET}, deleted at revision", done.stderr)
    assert {owned, SECRET, binding, later} & set(state_of(model.member)) == {owned, later}
    assert saved.run("undo", binding, *saved.printed_words()[1:], "--yes").returncode == 0 and binding in state_of(model.member)


def test_a_bystanders_later_revocations_and_rotations_are_no_part_of_the_mistake(model, saved):
    binding = "/k8s/rolebindings/shop/admin"
    create_application(model)
    as_of = model.put_all({binding: object_of("RoleBinding"), SECRET: object_of("Secret", uid="old")})
    for keys in [], [SHOP[3]], [SECRET, binding]:
        let_revisions_pass(model)
        for key in keys:
            model.delete_key(key)
    model.put(SECRET, object_of("Secret", uid="new"))
    saved.save()
    done = saved.run("undo", "--namespace=shop", f"--as-of={as_of}", "--yes")
    assert done.returncode == 0 and "replaced by another object" in done.stderr and binding not in state_of(model.member)


@pytest.mark.parametrize("source", ["snapshot", "folder"])
def test_undo_names_a_secret_that_was_lost_before_its_moment_and_a_volume_that_is_gone(model, saved, backup, source):
    backup.begin([model.member])
    create_application(model)
    lost_at = model.delete_key(SECRET)
    marking = delete_shop(model, [CLAIM, VOLUME])
    saved.save()
    backup.wait_for(model.revision)
    words = "undo", "--namespace=shop", f"--as-of={marking - 1}", "--yes"
    done = saved.run(*words) if source == "snapshot" else run(*backup.words(*words))
    warnings, _, error = done.stderr.partition("Error: ")
    assert f"{SECRET}, deleted at revision {lost_at}" in warnings
    assert done.returncode == 1 and f"{CLAIM} ({VOLUME})" in error
    assert VOLUME in left_out_by(saved.run("undo", "--cluster-scoped", f"--as-of={marking - 1}"))


def test_a_deleted_definition_comes_back_with_what_its_resources_owned(model, saved):
    widgets = "/k8s/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com"
    create_application(model)
    model.put(widgets, object_of("CustomResourceDefinition"))
    expected = values_of(model.state)
    model.put(widgets, object_of("CustomResourceDefinition", is_marked=True))
    for key in SHOP[2], widgets, SECRET:
        model.delete_key(key)
    saved.save()
    commands = json.loads(saved.run("deletions", "-w=json").stdout)["undo"]
    assert [shlex.split(each)[5] for each in commands] == ["--cluster-scoped", "--namespace"]
    for command in commands:
        assert saved.run("undo", *shlex.split(command)[4:], "--yes").returncode == 0
    assert values_of(state_of(model.member)) == expected


@pytest.mark.parametrize("key", ["/pub/namespaces/a\n  quorate backup undo x; touch forged\x1b[8m'$(touch forged)",
                                 "--yes", "a\0b"])
def test_a_stored_key_controls_neither_the_terminal_nor_the_printed_command(model, saved, folder, key):
    for _ in range(2):
        model.put(key, "k8s:enc:")
    model.member.call("kv/deleterange", key=encoded(key))
    saved.save()
    found = saved.run("deletions", "--at-least=1").stdout
    words, = re.findall("^  quorate backup undo (.*)", found, re.M)
    done = run("bash", "-c", f"{saved.quorate} backup undo --endpoints={model.member.client_url} {words}", input="", cwd=folder)
    assert "Keys to restore, as of revision" in done.stdout and "nothing was written" in done.stderr
    run("sh", "-c", f"true {words}", cwd=folder)
    assert len(words.split()) <= 8 and not re.search("[\0\x1b]", found + done.stdout + done.stderr)
    assert not (folder / "forged").exists()


def test_a_plan_counts_by_namespace(model, saved):
    create_shop(model)
    saved.save()
    for key in SHOP[1], SHOP[3], NOT_SHOP[1], NOT_SHOP[3]:
        model.delete(key)
    done = saved.run("undo", "/k8s/")
    assert re.search(r"By namespace:\n +2  shop\n +1  shop2\n", done.stdout) and "2 namespaces" in done.stderr


def test_undo_fails_only_for_claims_and_secrets_that_someone_else_has_created_anew(model, saved):
    claim, secret = "/k8s/persistentvolumeclaims/shop/", "/k8s/secrets/shop/"
    old = {claim + name: object_of("PersistentVolumeClaim", uid=name) for name in ("restored", "replaced")}
    old |= {secret + name: "k8s:enc:aescbc:v1:key:old" for name in ("restored", "replaced", "modified")}
    create_shop(model)
    model.put_all(old)
    saved.save()
    for prefix in claim, secret, SHOP[1]:
        model.delete(prefix)
    model.put_all(old | {claim + "replaced": object_of("PersistentVolumeClaim", uid="new"),
                         secret + "replaced": "k8s:enc:aescbc:v1:key:new"})
    model.put_all({claim + "restored": object_of("PersistentVolumeClaim", uid="restored", labels={"bound": "yes"}),
                   secret + "modified": "k8s:enc:aescbc:v1:key:new"})
    done = saved.run("undo", "--namespace=shop", "--yes")
    warnings, _, error = done.stderr.partition("Error: ")
    assert done.returncode == 1 and re.findall("/k8s/.*", error) == [claim + "replaced", secret + "replaced"]
    assert f"{secret}modified exists again" in warnings and "/restored" not in warnings and SHOP[1] in state_of(model.member)
    for key in claim + "replaced", secret + "replaced":
        model.member.put(key, old[key])
    assert saved.run("undo", "--namespace=shop", "--yes").returncode == 0


@with_both
def test_the_commands_name_the_flags_for_a_member_that_requires_certificates(cluster, quorate, folder):
    ca = Certificate(folder, "ca")
    member, = cluster.define("a", *ca.issue("member", hosts=LOCAL).flags(ca), "--client-cert-auth")
    address = member.client_url.removeprefix("http://")
    member.flags += [f"--listen-client-urls=https://{address}", f"--advertise-client-urls=https://{address}"]
    member.launch()
    (folder / "saved.db").touch()
    for words in ("backup", "undo", folder / "saved.db", "/"), ("ctl", "get", "key"):
        for flags in [f"--endpoints={address}"], [f"--endpoints=https://{address}", f"--cacert={ca.pem}"]:
            error = until(lambda: (text := run(quorate, *words, *flags, "--command-timeout=1s").stderr) and "refused" not in text
                          and text != "Error: context deadline exceeded\n" and text, "the member answers")
            assert all(each in error for each in ("https://", "--cacert", "--cert", "--key")), error


@night
def test_a_lease_that_is_granted_again_is_restored_with_its_new_ttl(model, backup, restores):
    backup.begin([model.member])
    lease = model.grant()
    backup.wait_for(model.put("session", "first", lease))
    model.revoke(lease)
    model.member.call("lease/grant", ID=lease, TTL=86400)
    backup.wait_for(model.put("session", "second", lease))
    with restores.member() as (member, _):
        assert int(member.call("lease/timetolive", ID=lease)["grantedTTL"]) == 86400


@night
def test_the_recorder_replaces_a_damaged_snapshot_at_its_start(model, backup, restores):
    backup.begin([model.member])
    backup.wait_for(model.write(5))
    backup.stop()
    damaged, = backup.files("snapshot-*")
    os.truncate(damaged, damaged.stat().st_size - 20)
    (backup.data / "history-20200101T000000.000Z").touch()
    backup.launch()
    until(lambda: len(backup.files("snapshot-*")) == 2)
    assert restores.check(model.states)["revision"] == model.revision


@night
def test_times_in_the_future_begin_a_new_history_and_are_ambiguous(model, backup, restores):
    backup.begin([model.member])
    backup.wait_for(model.write(5))
    backup.stop()
    last = backup.files("changes-*")[-1]
    last.rename(last.with_name(last.name.rpartition("-")[0] + "-29990101T000000.000Z.zst"))
    backup.launch()
    backup.wait_for(model.write(1), histories=2)
    assert "--history" in restores.error(f"--at={backup.histories()[1]['intervals'][0]['from']}")


@night
def test_a_revision_that_the_member_refuses_to_send_is_copied_from_a_snapshot(cluster, backup, restores):
    model = Model(cluster.start_single("--max-response-bytes=4200000", "--max-request-bytes=6000000"))
    backup.begin([model.member])
    backup.stop()
    model.put_all({f"/large/{number}": "v" * 1_000_000 for number in range(5)})
    backup.launch()
    backup.wait_for(model.revision)
    assert backup.intervals() == [[(1, 2)]]
    restores.check_at(model, 2)


def test_an_interrupted_undo_can_be_repeated(model, backup):
    backup.begin([model.member])
    for batch in range(16):
        model.put_all({f"/app/{batch:02}/{number:03}": str(number) for number in range(125)})
    expected = values_of(model.state)
    backup.wait_for(model.delete("/app/"))
    undo = "undo", "/app/", f"--as-of={model.revision - 1}", "--yes"
    with model.member.watch("/app/", range_end=encoded("/app0")) as messages, background(*backup.words(*undo)):
        next(messages)
    backup.do(*undo)
    undone = state_of(model.member)
    assert values_of(undone) == expected and {entry.version for entry in undone.values()} == {1}


def test_an_operator_finds_a_mass_deletion_and_its_undo_command(model, backup):
    backup.begin([model.member])
    model.put_all({f"/app/{number:02}": "v" for number in range(30)} | {"/other": "v"})
    changed = model.put("/app/00", "last value")
    expected = values_of(model.state)
    for number in range(30):  # Kubernetes deletes objects one by one
        model.delete(f"/app/{number:02}")
    backup.wait_for(model.revision)
    listed = backup.do("changes", "/app/0", f"--from={changed}", f"--to={changed + 2}", "-w=json").splitlines()
    assert [json.loads(line)["revision"] for line in listed] == [changed, changed + 1, changed + 2]
    assert "last value" in backup.do("changes", "/app/00", "--from=1h", "--values")
    assert "last value" not in backup.do("changes", "/app/00")
    assert "backup undo" not in backup.do("deletions", "--at-least=31") + backup.do("deletions", "/other")
    for command in re.findall(r"quorate (backup undo .*)", backup.do("deletions", "--at-least=1")):
        output_of(backup.program, *shlex.split(command), *backup.connection, "--yes")
    assert values_of(state_of(model.member)) == expected
