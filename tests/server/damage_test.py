"""Tests members whose log or store is damaged, outdated, or different from those of the others."""

import contextlib
import errno
import os
import re
import shutil
import urllib.request

import pytest

from harness import TIMEOUT, encoded, output_of, until
from harness.disks import attached, tables_of, unreadable
from lib.rot import change_a_byte


def test_a_member_serves_watches_and_leases_after_the_repair_of_its_log(cluster):
    one, _, repaired = cluster.start_new("abc")
    one.call("lease/grant", TTL=60, ID=7)
    mark = "marked" * 50
    for value in (mark, *"0123456789"):  # damage at the end of the log could also be a torn write
        one.put("k", value)
    assert repaired.get("k")
    repaired.kill()
    assert change_a_byte(repaired.data, mark.encode())
    repaired.start()
    assert "the log is repaired" in repaired.log()

    with repaired.watch("k") as messages:
        one.put("k", "news")
        assert next(messages)["result"]["events"][0]["kv"]["value"] == encoded("news")
    cluster.move_leader(repaired)
    assert repaired.call("lease/keepalive", ID=7)["result"]["TTL"] == "60"


def is_listening(member):
    with contextlib.suppress(OSError):
        return member.page("/livez") == "ok"


def test_the_log_of_a_member_with_an_older_copy_of_its_directory_contains_only_the_cause(cluster, folder):
    one, _, old = cluster.start_new("abc")
    old.stop()
    shutil.copytree(old.data, folder / "copy")
    old.start()
    one.put("k", "v")
    assert old.get("k")
    old.kill()
    shutil.rmtree(old.data)
    (folder / "copy").rename(old.data)
    old.launch()
    old.wait_for_log("its directory is an older copy")
    until(lambda: is_listening(old))
    assert old.try_put("k", "w")[0] != 200
    # Each attempt to publish the member begins with a read. When the second read fails, the first attempt has ended.
    failed_reads = "etcd_server_read_indexes_failed_total"
    before = old.metric(failed_reads)
    until(lambda: old.metric(failed_reads) >= before + 2)
    old.stop()
    assert "cannot publish" not in old.log()


def test_a_member_whose_writes_the_cluster_has_lost_stops_serving(cluster, folder):
    def write(member, value):
        """Returns the term after the write."""
        until(lambda: member.try_put("k", value)[0] == 200)
        return int(member.status()["raftTerm"])

    keeper, old, absent = cluster.start_new("abc")
    absent.stop()
    old.stop()
    shutil.copytree(old.data, folder / "copy")
    old.start()
    term = max(write(keeper, "lost") for _ in range(50))
    watch = urllib.request.urlopen(f"{keeper.client_url}/v3/watch", b'{"create_request":{"key":"aw=="}}', TIMEOUT)
    keeper.pause()
    old.kill()
    shutil.rmtree(old.data)
    (folder / "copy").rename(old.data)
    cluster.start(old, absent)
    while write(absent, "new") <= term:  # the two members have also forgotten the latest terms
        old.kill()
        absent.kill()
        cluster.start(old, absent)
    keeper.resume()
    keeper.wait_for_log("have committed different entries")
    for serializable in (False, True):
        assert keeper.try_get("k", serializable=serializable)[0] == 503
    assert b"server stopped" in watch.read()
    assert keeper.try_put("k", "v")[0] == 503
    for path in ("/health", "/health?serializable=true", "/readyz"):
        with pytest.raises(OSError, match="503"):
            keeper.page(path)
    assert keeper.page("/livez") == "ok"
    until(lambda: keeper.metric("etcd_server_has_leader") == 0)
    write(absent, "newer")


def test_a_member_with_other_keys_is_outvoted_before_it_serves_and_keeps_its_store(quorate, cluster, folder):
    def write_and_stop(members, value):
        """Returns the position in the log up to which the last member has written its store."""
        cluster.start(*members)
        members[0].put("k", value)
        for member in members:
            assert member.get("k")
            member.call("maintenance/defragment")  # writes the key to a file
        members[-1].wait_for_log("a snapshot was taken")
        cluster.kill()  # a transfer of the leadership would add entries
        return re.findall(r'a snapshot was taken","snapshot":"(.*?)"', members[-1].log())[-1]

    # c needs a store with the same position in the log, but another value. The position depends on the first election,
    # so the cluster is created again until a position repeats.
    a, b, c = members = cluster.define("abc")
    stores = {}
    while (position := write_and_stop(members, f"value {len(stores)}")) not in stores:
        stores[position] = (c.data / "member/store").rename(folder / f"store-{len(stores)}")
        for name in "abc":
            shutil.rmtree(folder / name)
    shutil.rmtree(c.data / "member/store")
    stores[position].rename(c.data / "member/store")
    assert c.run_until_exit() == 1 and "different origins" in c.log()
    (c.data / "member/store/origin").unlink()
    for member in members:
        member.flags.append("--experimental-initial-corrupt-check")

    cluster.start(a, b)
    c.start()
    assert_is_repaired(c, "differs from those of a majority", f"value {len(stores)}")
    assert c.log().count("ready to serve client requests") == 1

    # The old store can be read while the member runs.
    kept, = c.data.glob("member/store.quarantined-*")
    assert c.metric(f'quorate_quarantined_stores{{directory="{kept}"}}') == 1
    output_of(quorate, "snapshot", "extract", kept, folder / "kept.snap")
    restored, = cluster.define("r")
    output_of(*restored.restore_command(folder / "kept.snap"))
    restored.start()
    assert restored.get("k") == f"value {list(stores).index(position)}"
    shutil.rmtree(kept)
    until(lambda: 'quorate_quarantined_stores{directory="none"} 0' in c.page("/metrics"))


def assert_is_repaired(member, why, value):
    member.wait_for_log("the store is repaired")
    assert why in member.log()
    assert member.get("k") == value
    assert member.metric('quorate_repairs_total{kind="store"}') == 1
    until(lambda: member.metric("quorate_store_under_repair") == 0)
    assert not (member.data / "member/store.damaged").exists()


def put_into_a_table(*members):
    """Puts the key k, lets these members write it to a file, and returns the value."""
    mark = "abcdefghijklmnopqrstuvwxyz"  # a text that compression does not change
    members[0].put("k", mark)
    for member in members:
        assert member.get("k")
        member.call("maintenance/defragment")
        member.wait_for_log("a snapshot was taken")
    return mark


def try_to_compare(member):
    """Sends a transaction for which the applier of each member must read the value of k."""
    compare = {"key": encoded("k"), "target": "VALUE", "value": encoded("v")}
    return member.try_call("kv/txn", compare=[compare], success=[{"request_delete_range": {"key": encoded("k")}}])


def damage_a_value(member):
    """Puts the key k, damages its table, and returns the value."""
    mark = put_into_a_table(member)
    assert change_a_byte(member.data / "member/store", mark.encode())
    return mark


@pytest.mark.parametrize("finder", ["reader", "applier"])
def test_a_member_with_a_damaged_table_fetches_a_new_store(quorate, cluster, finder):
    a, b, _ = cluster.start_new("abc")
    identity = a.status()["header"]["member_id"]
    value = damage_a_value(a)
    if finder == "reader":
        assert a.try_get("k")[0] == 503
    else:
        try_to_compare(b)
    assert_is_repaired(a, "the store is damaged", value)
    assert a.status()["header"]["member_id"] == identity
    assert "a began to replace its store" in output_of(quorate, "top", "--once", f"--endpoints={a.client_url}")
    assert a.stop() == 0


def test_one_healthy_member_repairs_two_damaged_ones(cluster):
    a, b, _ = cluster.start_new("abc")
    value = put_into_a_table(a, b)
    for member in (a, b):
        assert change_a_byte(member.data / "member/store", value.encode())
    for member in (a, b):
        assert member.try_get("k")[0] == 503
    for member in (a, b):
        assert_is_repaired(member, "the store is damaged", value)


@pytest.mark.parametrize("names", ["a", "abc"])
def test_members_rebuild_stores_that_they_cannot_open_from_their_own_snapshots(cluster, names):
    members = cluster.start_new(names)
    put_into_a_table(*members)
    members[0].put("k", "only in the log")
    cluster.kill()
    for member in members:
        for manifest in member.data.glob("member/store/state-*/MANIFEST-*"):
            manifest.unlink()
    cluster.start()
    for member in members:
        assert_is_repaired(member, "MANIFEST", "only in the log")


def test_a_member_leaves_a_damaged_store_in_its_place_until_another_member_has_a_good_one(cluster):
    a, b, _ = cluster.start_new("abc")
    value = put_into_a_table(a)
    assert b.get("k")  # so b has all entries of the snapshot
    cluster.stop()
    for manifest in a.data.glob("member/**/MANIFEST-*"):
        manifest.unlink()
    tables = tables_of(a)
    assert a.run_until_exit() == 1
    assert "no other member reports an intact store" in a.log()
    assert tables_of(a) == tables
    b.launch()  # a and b are a majority only if a has kept its vote
    b.wait_for_log("cannot connect to")
    a.start()
    assert_is_repaired(a, "MANIFEST", value)


def test_a_read_error_on_all_members_fails_only_these_reads(cluster):
    members = cluster.start_new("abc")
    value = put_into_a_table(*members)
    with attached(unreadable(tables_of(*members)), members):
        for member in members:
            assert member.try_get("k")[0] == 503
            member.wait_for_log("the disk of the store reports an error")
            member.put("other", "v")
            assert member.page("/readyz") == "ok"
    for member in members:
        member.wait_for_log("the store is readable again")
        assert member.get("k") == value
        assert member.metric('quorate_repairs_total{kind="store"}') == 0


def test_a_read_error_in_all_appliers_ends_the_members_and_a_restart_is_enough(cluster):
    members = cluster.start_new("abc")
    value = put_into_a_table(*members)
    with attached(unreadable(tables_of(*members)), members):
        try_to_compare(cluster.leader())
        # The last member may not learn of the commit before the others have ended, and then reads nothing.
        until(lambda: [member.process.poll() for member in members].count(1) >= 2)
    for member in members:
        member.kill()
    cluster.start()
    for member in members:
        assert member.get("k") == value
        assert member.metric('quorate_repairs_total{kind="store"}') == 0


@pytest.mark.parametrize(("pattern", "error"), [
    ("state-*/*.sst", "EIO"), ("state-*/*.sst", "EUCLEAN"), ("state-*/MANIFEST-*", "EIO"), ("state-*/CURRENT", "EIO"),
    ("state-*", "EIO"), ("live", "EIO")])
def test_a_file_that_stays_unreadable_for_a_minute_leads_to_a_repair(cluster, pattern, error):
    a, _, _ = cluster.start_new("abc")
    value = put_into_a_table(a)
    a.stop()
    files = list((a.data / "member/store").glob(pattern))
    a.prefix = [*unreadable(files, error), "-D"]
    for _ in range(2):
        assert a.run_until_exit() == 1
        assert os.strerror(getattr(errno, error)) in a.log() and "store aside" not in a.log()

    fault = a.data / "member/node/store-fault"
    date, rest = fault.read_text().split(" ", 1)
    fault.write_text(f"{int(date) - 60} {rest}")
    a.launch()
    a.wait_for_log("moved the store aside")
    a.kill()  # the new store has files with the same names, which strace would fail, too
    a.prefix = []
    a.start()
    assert a.get("k") == value


def test_a_member_repairs_a_store_whose_files_are_all_zeroed(cluster):
    a, _, _ = cluster.start_new("abc")
    a.put("k", "v")
    a.kill()
    for path in a.data.glob("member/store/**/*"):
        if path.is_file():
            path.write_bytes(bytes(min(path.stat().st_size, 8192)))
    a.start()
    assert a.get("k") == "v"


def test_a_member_that_has_only_its_wal_dir_left_gets_a_new_store(cluster, folder):
    a, _, _ = cluster.define("abc")
    a.flags.append(f"--wal-dir={folder}/wal")
    cluster.start()
    a.put("k", "v")
    a.kill()
    shutil.rmtree(a.data)
    a.start()
    assert a.get("k") == "v"


def test_the_only_member_does_not_touch_a_store_that_it_cannot_rebuild(cluster):
    member = cluster.start_single()
    put_into_a_table(member)
    member.stop()
    next(member.data.glob("member/node/snapshots/**/CURRENT")).write_text("damaged")
    (member.data / "member/store/live").write_text("damaged")
    assert member.run_until_exit() == 1
    assert "all its files are kept" in member.log()
    assert tables_of(member)


def test_the_only_member_serves_what_it_can_read(cluster):
    member = cluster.start_single()
    damage_a_value(member)
    assert member.try_get("k")[0] == 503
    until(lambda: member.metric("quorate_store_damaged") == 1)
    with pytest.raises(OSError, match="503"):
        member.page("/health")
    assert member.page("/readyz") == "ok"
    with member.watch("k", start_revision=1) as messages:
        assert "store has failed" in next(messages)["result"]["cancel_reason"]
    assert member.try_call("maintenance/snapshot")[0] == 500  # etcdctl would repeat 503 forever
    assert member.try_call("kv/put", key=encoded("k"), prev_kv=True)[0] == 503
    member.put("k", "new")
    assert member.get("k") == "new"


def test_a_member_with_a_corrupt_store_ends(cluster):
    member = cluster.start_single()
    damage_a_value(member)
    with member.watch("k") as messages:
        assert try_to_compare(member)[0] == 503
        assert "error" in next(messages)
    assert member.wait_for_exit() == 1
    assert "The store is damaged, and all its files are kept" in member.log()
