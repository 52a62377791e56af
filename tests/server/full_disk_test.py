"""Tests a member on a small disk. If it is alone, it has no quota, which would refuse writes before the disk is full."""

import contextlib
import os
import secrets
import urllib.error

import pytest

from harness import encoded, output_of, run, until


@pytest.fixture
def disk(cluster, folder):
    """A file system of 5 GiB in memory, as the data directory of the member `a`."""
    (folder / "a").mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=5g,mode=0700", "quorate-test", folder / "a").returncode != 0:
        pytest.skip("mount is not permitted; run pytest with `unshare --map-root-user --mount`")
    yield folder / "a"
    cluster.kill()
    output_of("umount", folder / "a")


def resize(disk, size):
    output_of("mount", "--options-mode=ignore", "-o", f"remount,size={size}", disk)


def put_large_value(member):
    return member.try_put("large", secrets.token_urlsafe(750_000))  # the store cannot compress it


def start_with_spare_segments(cluster, disk):
    member = cluster.start_single("--quota-backend-bytes=-1")
    resize(disk, "220m")
    until(lambda: list(disk.glob("member/node/log/spare-*")))
    return member


def healthy_pages(member, *paths):
    passed = []
    for path in paths:
        with contextlib.suppress(urllib.error.HTTPError):
            member.page(path)
            passed.append(path)
    return passed


def fill(disk, name="ballast"):
    with (disk / name).open("wb") as ballast:
        room = os.statvfs(disk)
        os.posix_fallocate(ballast.fileno(), 0, room.f_bavail * room.f_bsize)


@pytest.mark.parametrize("first_size", ["5g", "220m"])  # on a smaller disk, the log uses smaller segments
def test_unused_files_of_the_log_make_room_for_a_start(cluster, disk, first_size):
    resize(disk, first_size)
    member = start_with_spare_segments(cluster, disk)
    member.put("k", "v")
    member.kill()
    fill(disk)
    member.start()
    member.put("k", "w")


def test_unused_files_of_the_log_make_room_for_the_store(cluster, disk):
    member = start_with_spare_segments(cluster, disk)
    fill(disk)
    until(lambda: put_large_value(member) and "store disk is full" in member.log())
    member.wait_for_log("store disk has free space again")
    member.put("k", "v")


def test_a_member_names_its_full_disk_as_the_cause(cluster, folder, disk):
    resize(disk, "10m")
    member = cluster.start_single("--quota-backend-bytes=-1", "--wal-dir", folder / "log")
    # When a lease expires on the full disk, the member commits a command that it cannot apply.
    for seconds in range(2, 120, 2):
        member.call("lease/grant", TTL=seconds)
    for _ in range(15):
        assert put_large_value(member)[0] == 200
    # These commands fill the log, but no write buffer. So the applier itself flushes the store, and has to wait.
    unused_put = {"failure": [{"request_put": {"key": encoded("k"), "value": encoded("v" * 1_000_000)}}]}
    until(lambda: member.try_call("kv/txn", **unused_put)[0] != 200)
    error = "the disk of this member is full"
    assert member.try_put("k", "v") == (503, {"error": error, "code": 14, "message": error})
    for _ in range(2):  # a member suspects its disk after about 7 s, and each read times out after 6 s
        until(lambda: member.try_get("k")[0] == 503)
    assert "has applied nothing for a while" not in member.log()
    resize(disk, "200m")
    until(lambda: member.try_put("k", "v")[0] == 200)


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_full_disk_pauses_only_its_member(cluster, disk, role):
    resize(disk, "60m")
    full, healthy, _ = cluster.start_new("abc")
    cluster.move_leader(full if role == "leader" else healthy)
    fill(disk)
    full.wait_for_log("disk space is low")

    def has_paused():
        answer = put_large_value(healthy)  # can fail while the leader changes
        assert "space exceeded" not in str(answer)
        if not full.metric("quorate_store_disk_full") + full.metric("quorate_wal_disk_full"):
            with contextlib.suppress(OSError):  # the member frees its spare files, which can be enough to continue
                fill(disk, f"ballast-{secrets.token_hex()}")
            return False
        return answer[0] == 200 and not healthy_pages(full, "/health", "/readyz")

    until(has_paused)
    until(lambda: healthy.try_put("k", "v")[0] == 200)
    assert healthy_pages(healthy, "/health", "/readyz") == ["/health", "/readyz"]
    assert full.page("/livez") == "ok"
    resize(disk, "1g")
    until(lambda: full.try_get("k")[0] == 200 and healthy_pages(full, "/health"))
    assert full.get("k") == "v"
    assert "an alarm is active" not in healthy.log()


def test_a_restore_reports_a_full_disk_and_leaves_nothing(cluster, folder, disk):
    source, = cluster.start_new(["source"])
    put_large_value(source)
    source.put("last", "write")
    source.etcdctl("snapshot", "save", folder / "snapshot")
    member, = cluster.define("a")
    for size in "4k", "200k", "20m":
        resize(disk, size)
        done = run(*member.restore_command(folder / "snapshot"))
        assert done.returncode == 1 and "the disk is full" in done.stderr
        assert not os.listdir(disk)
    resize(disk, "500m")
    output_of(*member.restore_command(folder / "snapshot"))
    member.start()
    assert member.get("last") == "write"


def test_a_snapshot_is_extracted_from_a_read_only_disk_but_not_onto_a_full_one(quorate, cluster, folder, disk):
    member = cluster.start_single()
    put_large_value(member)
    member.call("maintenance/defragment")  # writes the key to a table
    put_large_value(member)
    member.kill()
    output_of("mount", "--options-mode=ignore", "-o", "remount,ro", disk)
    (small := folder / "small").mkdir()
    output_of("mount", "-t", "tmpfs", "-o", "size=4k", "quorate-test", small)
    try:
        for size in "4k", "40k", "1m":  # too small for the copy of the store, for its first writes, and for the snapshot
            resize(small, size)
            done = run(quorate, "snapshot", "extract", disk, small / "saved.snap")
            assert done.returncode == 1 and "the disk is full; free up" in done.stderr, (size, done.stderr)
            assert not list(small.iterdir())
        resize(small, "4m")
        assert "revision 3 with 1 key" in output_of(quorate, "snapshot", "extract", disk, small / "saved.snap")
    finally:
        output_of("umount", small)
