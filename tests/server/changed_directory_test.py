"""Tests a member whose directories are mounted over, moved or deleted while it runs."""

import contextlib
import hashlib
import secrets
import shutil

import pytest

from harness import output_of, run, until

HAS_CHANGED = "is no longer the directory that this process has opened"


@pytest.fixture
def mount(cluster):
    """Runs `mount` with the arguments, the last of which is the mount point."""
    with contextlib.ExitStack() as cleanup:
        def mount(*arguments):
            if run("mount", *arguments).returncode != 0:
                pytest.skip("mount is not permitted; run pytest with `unshare --map-root-user --mount`")
            cleanup.callback(output_of, "umount", arguments[-1])

        yield mount
        cluster.kill()


def checksums(folder):
    return {path: path.is_file() and hashlib.sha256(path.read_bytes()).digest() for path in folder.rglob("*")}


def write_files(member):
    """Makes the member create and delete tables, and fills a part of a segment."""
    member.put("large", secrets.token_urlsafe(750_000))
    member.call("maintenance/defragment")


def assert_ends_with(member, error):
    assert member.wait_for_exit() == 1
    assert error in member.log().splitlines()[-1]
    assert "/proc/" not in member.log().replace("/proc/meminfo", "")


@pytest.mark.parametrize("node", ["member/node", "wal/node"])
def test_a_volume_that_is_mounted_late_keeps_its_data(cluster, folder, mount, node):
    disk, hidden, volume = folder / "a", folder / "hidden", folder / "volume"
    for each in disk, hidden, volume:
        each.mkdir()
    mount("-t", "tmpfs", "-o", "size=100m", "quorate-test", disk)  # on a small disk, the segments are small
    member = cluster.start_single("--quota-backend-bytes=-1", *([f"--wal-dir={disk}/wal"] if node == "wal/node" else []))
    member.put("k", "real")
    write_files(member)
    member.stop()
    for each in disk.iterdir():
        shutil.move(each, volume)
    before = checksums(volume)

    member.prefix = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]  # so that permissions apply to the member
    member.start()
    mount("--bind", disk, hidden)
    # The member cannot notice the volume while it may not enter it. So it has time to write all kinds of files.
    volume.chmod(0)
    mount("--bind", volume, disk)
    segments = set((hidden / node).glob("log/0*"))

    def has_written_all_kinds_of_files():
        write_files(member)
        has_snapshot = node == "wal/node" or list((hidden / node).glob("snapshots/*/[1-9]*"))
        return has_snapshot and len(set((hidden / node).glob("log/0*")) - segments) >= 2

    until(has_written_all_kinds_of_files)
    assert "Permission denied" not in member.log()
    volume.chmod(0o700)
    with contextlib.suppress(OSError, AssertionError):
        write_files(member)
    assert_ends_with(member, f"{disk}/member {HAS_CHANGED}")
    assert checksums(volume) == before
    member.start()
    assert member.get("k") == "real"


@pytest.mark.parametrize("path", ["a", "a/member", "a/member/store", "wal"])
def test_a_member_ends_if_a_folder_is_swapped(cluster, folder, path):
    member = cluster.start_single(f"--wal-dir={folder}/wal")
    member.put("k", "v")
    member.pause()
    swapped = folder / path
    original = swapped.rename(folder / "original")
    shutil.copytree(original, swapped)
    before = checksums(swapped)
    member.resume()
    with contextlib.suppress(OSError, AssertionError):
        write_files(member)
    assert_ends_with(member, HAS_CHANGED)
    assert checksums(swapped) == before
    shutil.rmtree(swapped)
    original.rename(swapped)
    member.start()
    assert member.get("k") == "v"


def test_a_member_ends_if_its_data_is_deleted(cluster):
    member = cluster.start_single()
    member.pause()
    shutil.rmtree(member.data)
    member.resume()
    assert_ends_with(member, f"{member.data}/member {HAS_CHANGED}")
    assert not member.data.exists()


def test_a_member_ends_if_its_symbolic_link_changes(cluster, folder):
    for name in "first", "second":
        (folder / name).mkdir()
    (folder / "a").symlink_to("first")
    member = cluster.start_single()
    member.put("k", "v")
    output_of("ln", "-sfn", "second", folder / "a")
    assert_ends_with(member, f"{member.data}/member {HAS_CHANGED}")
    assert not list((folder / "second").iterdir())


def test_an_empty_member_that_waits_ends_if_its_volume_is_mounted(cluster, folder, mount):
    _, _, c = cluster.start_new("abc", "--self-heal")
    old_id = cluster.id_of(c)
    cluster.stop()
    volume = c.data.rename(folder / "volume")
    before = checksums(volume)
    c.launch()
    c.wait_for_log("data directory is empty")
    mount("--bind", volume, c.data)
    assert_ends_with(c, f"{c.data}/member has appeared")
    assert checksums(volume) == before
    cluster.start()
    assert cluster.id_of(c) == old_id
