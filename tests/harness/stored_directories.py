"""Writes each kind of folder that the server's program leaves on a disk, and checks that a program can use it.

A function write_KIND fills the folder of a Cluster, and returns what check_KIND must find there. The checks run with
the archives of all earlier releases, so they may rely only on what these archives contain.
"""

import contextlib
import hashlib
import json
import shutil
import tarfile
import tempfile

from .backup import Model, Recorder, state_of
from .cluster import Cluster
from .migration import Migration
from .processes import output_of, until

# Members call the peers that their directories name. No other test listens at this address.
HOST = "127.0.0.101"
FORCE = "--force-new-cluster"
AS_ROOT = "--user=root:secret"
READS = ["get / --prefix", "get / --prefix --rev=4", "lease list", "user list", "user get ann", "role list",
         "role get reader", "member list", "get large/old --rev=8", "get large/ --prefix"]
# The first line is a command, and further lines are its input.
IN_THE_SNAPSHOT = ["put /a compacted", "put /a old", "put /deleted x", "del /deleted", "put /a new",
                   "put /leased x --lease={lease}", "put large/old\n{large}", "put large/old\n{large}{large}",
                   "put large/deleted\n{large}", "put large/huge\n{huge}", "compact 2", "user add root:secret",
                   "role add root", "user grant-role root root", "user add ann:old", "role add reader",
                   "role grant-permission reader read /a", "user grant-role ann reader"]
IN_THE_LOG = ["put /in-the-log x", "put /range/1 x", "put /range/2 x", "del /range/ --prefix", "compact 3",
              "put large/in-the-log\n{large}", "del large/deleted",
              'txn\nvalue("/a") = "new"\nmod("/a") > "5"\n\nput /true x\nget /a\n\nput /wrong x\n\n',
              'txn\nversion("/a") = "1"\n\nput /wrong x\n\nput /false x\ndel /in-the-log\n\n',
              "put /revoked x --lease={lease}", "lease revoke {lease}", "lease grant 200000",
              "user passwd ann --interactive=false\npassword\n", "user add bob:x", "user add eve:x", "user delete eve",
              "role add writer", "user grant-role ann writer", "user grant-role ann root", "user revoke-role ann root",
              "role add unused", "role delete unused", "role grant-permission reader write /b /c",
              "role grant-permission reader write /d", "role revoke-permission reader /d",
              "auth enable", f"{AS_ROOT} auth disable", "auth enable"]


def compressible(size):
    return ("a large value, " * size)[:size]


def digest(value):
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()


# ---- The data directory of a member


def answer_to(member, command):
    answer = json.loads(member.etcdctl(AS_ROOT, "-w=json", *command.split()))
    answer.get("header", answer).pop("raft_term")  # each start begins a new term
    for each in answer.get("members", []):
        del each["clientURLs"]  # each start has another port
    for each in answer.get("kvs", []):
        if len(each["value"]) > 1000:
            each["value"] = digest(each["value"])
    return answer


def send(member, commands):
    lease = member.etcdctl("lease", "grant", "100000").split()[1]
    for command in commands:
        words, _, stdin = command.format(lease=lease, large=compressible(1 << 16), huge=compressible(1 << 20)).partition("\n")
        member.etcdctl(*words.split(), input=stdin)


def write_member(cluster):
    member, = cluster.start_new(["member"])
    send(member, IN_THE_SNAPSHOT)
    member.etcdctl("defrag")  # writes the tables of the store, and takes a snapshot
    send(member, IN_THE_LOG)
    return {each: answer_to(member, each) for each in READS}


def check_member(unpacked):
    # The store and the snapshot can replace each other, which would hide that one of them is unreadable.
    for without in None, "member/store", "member/node/snapshots/1":
        with unpacked() as (cluster, answers):
            print(f"deleted: {without}")
            if without:
                shutil.rmtree(cluster.folder / "member" / without)
            member, = cluster.start_new(["member"])
            for command, expected in answers.items():
                assert answer_to(member, command) == expected, command
            assert member.etcdctl("--user=ann:password", "get", "/a") == "/a\nnew"
            assert "user name is empty" in member.try_etcdctl("get", "/a").stderr
            assert "has been compacted" in member.try_etcdctl(AS_ROOT, "get", "/a", "--rev=2").stderr
            member.etcdctl(AS_ROOT, "put", "/b", "x")


# ---- The files with which members remember repairs, removals and a forced recovery


def write_repairs(cluster):
    a, b, c = cluster.start_new("abc", "--self-heal", host=HOST)
    a.put("key", "value")

    c.kill()
    old_volume = c.data.rename(cluster.folder / "removed")
    c.start()  # replaces its old id
    cluster.move_leader(c)  # so c is a voter
    c.kill()
    new_volume, c.data = c.data, old_volume
    c.run_until_exit()
    c.data = new_volume

    cluster.stop()
    for manifest in b.data.glob("member/store/state-*/MANIFEST-*"):
        manifest.unlink()
    b.launch()
    b.wait_for_log("moved the store aside")
    b.stop()

    c.flags.append(FORCE)
    c.start()
    a.run_until_exit()


def check_repairs(unpacked):
    with unpacked() as (cluster, _):
        excluded, repairing, forced, removed = cluster.define("abc", host=HOST) + cluster.define("c", host=HOST)
        removed.data = cluster.folder / "removed"
        for member, error in ((excluded, "was forced to continue without it"), (removed, "permanently removed")):
            assert not member.try_start() and error in member.log()
        repairing.launch()
        repairing.wait_for_log("cannot publish this member yet")
        assert repairing.metric("quorate_store_under_repair") == 1
        repairing.stop()
        forced.flags.append(FORCE)
        forced.start()
        assert f"{FORCE} is ignored" in forced.log()
        assert forced.get("key") == "value"
        assert forced.metric('quorate_repairs_total{kind="replaced"}') == 1


# ---- A directory that `quorate migrate` has converted, with its journal and the old files of etcd


def write_migration(cluster):
    migration = Migration(cluster)
    member, = cluster.define("a", host=HOST)
    migration.start("etcd")
    member.put("key", "value")
    cluster.stop()
    migration.export(migration.prepare("quorate"))
    migration.convert()
    migration.file.unlink()


def check_migration(unpacked):
    with unpacked() as (cluster, _):
        migration = Migration(cluster)
        member, = cluster.define("a", host=HOST)
        migration.step("undo", member)
        migration.start("etcd")
        assert member.get("key") == "value"
    with unpacked() as (cluster, _):
        member, = cluster.start_new("a", host=HOST)
        member.put("later", "value")
        cluster.stop()
        Migration(cluster).move("etcd")
        assert member.get("key") == member.get("later") == "value"


# ---- The folder of `quorate backup`, with a snapshot, finished files of changes, and an open one


def write_backup(cluster):
    member = cluster.start_single()
    model, backup = Model(member), Recorder(cluster.program, cluster.folder)
    cluster.members.append(backup)
    model.put("/in-the-snapshot", "x", model.grant())
    backup.begin([member], "--file-interval=100ms")
    lease = model.grant()
    model.put_all({"/leased": "x", "/empty": "", "/large": compressible(1 << 16)}, lease)
    model.put_all({"/range/1": "x", "/range/2": "x"})
    backup.wait_for(model.delete("/range/"))
    until(lambda: backup.files(f"changes-*-*{model.revision}-*.zst"), "the file is finished")
    backup.stop()
    backup.flags = []
    backup.launch()
    model.put("/in-the-open-file", "x")
    backup.wait_for(model.revoke(lease))
    backup.kill()
    assert backup.files("*.open")
    shutil.rmtree(member.data)
    return {"histories": backup.histories(), "states": {each: digest(model.states[each]) for each in (2, 4, model.revision)}}


def check_backup(unpacked):
    with unpacked() as (cluster, expected):
        backup = Recorder(cluster.program, cluster.folder)
        for found, stored in zip(backup.histories(), expected["histories"], strict=True):
            assert {field: found[field] for field in stored} == stored
        for revision, state in expected["states"].items():
            member, = cluster.define([revision], "--heartbeat-interval=20", "--election-timeout=100")
            backup.do("restore", cluster.folder / f"{revision}.db", f"--at={revision}")
            output_of(*member.restore_command(cluster.folder / f"{revision}.db"))
            member.start()
            assert digest(state_of(member)) == state, revision


# ---- The archives

KINDS = {"member": (write_member, check_member), "repairs": (write_repairs, check_repairs),
         "migration": (write_migration, check_migration), "backup": (write_backup, check_backup)}


def save(server, kind, path):
    """Writes a new archive. The processes are killed, so that their newest writes are only in the Raft logs."""
    with tempfile.TemporaryDirectory() as folder, Cluster(server, folder) as cluster:
        (cluster.folder / "expected.json").write_text(json.dumps(KINDS[kind][0](cluster)))
        cluster.kill()
        for unneeded in [*cluster.folder.glob("*.log"), *cluster.folder.glob("*/member/node/log/spare-*")]:
            unneeded.unlink()
        with tarfile.open(path, "x:xz") as archive:
            for each in sorted(cluster.folder.iterdir()):
                archive.add(each, each.name)


def check(server, kind, path):
    @contextlib.contextmanager
    def unpacked():
        """Yields a Cluster without members in a new copy of the archive, and what the writing function has returned."""
        with tempfile.TemporaryDirectory() as folder, Cluster(server, folder) as cluster:
            with tarfile.open(path) as archive:
                archive.extractall(folder)
            yield cluster, json.loads((cluster.folder / "expected.json").read_text())

    print(path)
    KINDS[kind][1](unpacked)
