"""Fills three members on small file systems, and recovers them with etcdctl alone.

The tests mount disks, so run them as root or with `unshare --map-root-user --mount`.
"""

import contextlib
import json
import os
import re
import secrets
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import output_of, until

pytestmark = pytest.mark.night
MIB = 1 << 20


@pytest.fixture(autouse=True)
def _members_on_small_disks(cluster, etcd):
    with contextlib.ExitStack() as cleanup:
        for member in cluster.define("abc"):
            member.data.mkdir()
            output_of("mount", "-t", "tmpfs", "-o", "size=200m,mode=0700", "quorate", member.data)
            cleanup.callback(output_of, "umount", "--lazy", member.data)
        cluster.start()
        yield
        print("free MiB:", free_mib(cluster))
        cluster.kill()


def free_mib(cluster):
    return [shutil.disk_usage(member.data).free // MIB for member in cluster.members]


def put(cluster, key, size=1):
    """Writes a value that the store cannot compress. Returns the error, or an empty text."""
    return cluster.members[0].try_etcdctl("put", key, input=secrets.token_urlsafe(size)[:size]).stderr


def fill(cluster):
    """Sends more data than a disk holds, and does not stop at the alarm. A third of the keys begin with /old/."""
    with ThreadPoolExecutor(8) as pool:
        errors = list(pool.map(lambda n: put(cluster, f"/{'new' if n % 3 else 'old'}/{n}", MIB), range(220)))
    assert errors.count("") > 60
    assert "database space exceeded" in errors[-1]
    assert "NOSPACE" in cluster.etcdctl("alarm", "list")


def wait_for_alarms(cluster, expected):
    def are_listed():
        done = cluster.try_etcdctl("alarm", "list")
        return done.returncode == 0 and done.stdout.strip() == expected

    until(are_listed, f"the alarms are '{expected}'")


def test_three_full_members_recover_without_defrag_and_disarm(cluster, quorate):
    fill(cluster)
    for member in cluster.members:
        member.wait_for_log("disk space is low")
    usage = output_of(quorate, "ctl", f"--endpoints={cluster.members[0].client_url}", "usage", "--depth=1")
    assert re.search(r'"/new/" .* MB .*\n.*"/old/" .* MB', usage)
    cluster.kill()
    cluster.start()
    for prefix in "/old/", "/new/":
        before = min(free_mib(cluster))
        answer = json.loads(cluster.etcdctl("del", "--prefix", prefix, "-w", "json"))
        cluster.etcdctl("compact", answer["header"]["revision"])
        until(lambda: min(free_mib(cluster)) >= before + 0.8 * answer["deleted"], "the space of the deleted keys is free")
        wait_for_alarms(cluster, "")
    assert put(cluster, "k", MIB) == ""
    cluster.wait_for_equal_hashes()
    for member in cluster.members:
        log = member.log_file.read_text()
        assert "is full" not in log
        assert "an alarm is active" not in log.partition("an alarm was disarmed")[2]


def test_the_alarm_needs_a_majority_of_full_disks_and_ends_with_room(cluster):
    healthy, *others = cluster.members
    assert put(cluster, "k") == ""
    for member in others:
        assert cluster.etcdctl("alarm", "list") == ""
        assert put(cluster, "k") == ""
        with (member.data / "ballast").open("wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(member.data).free - 20 * MIB)
        member.wait_for_log("disk space is low")
    healthy.wait_for_log("an alarm is active")
    assert "database space exceeded" in put(cluster, "k")
    (others[0].data / "ballast").unlink()
    wait_for_alarms(cluster, "")
    assert put(cluster, "k") == ""
