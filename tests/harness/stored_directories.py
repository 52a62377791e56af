"""Saves a data directory in an archive, with the answers to some requests, and checks that a server can use it."""

import json
import shutil
import tarfile
import tempfile

from .cluster import Cluster
from .processes import ROOT

STORED = ROOT / "tests/server/stored"
AS_ROOT = "--user=root:secret"
READS = ["get / --prefix", "get / --prefix --rev=4", "lease list", "user list", "user get ann", "role list",
         "role get reader", "member list"]
IN_THE_SNAPSHOT = ["put /a compacted", "put /a old", "put /deleted x", "del /deleted", "put /a new",
                   "put /leased x --lease={lease}", "compact 2", "user add root:secret", "role add root",
                   "user grant-role root root", "user add ann:old", "role add reader",
                   "role grant-permission reader read /a", "user grant-role ann reader"]
# The first line is a command, and further lines are its input.
IN_THE_LOG = ["put /in-the-log x", "put /range/1 x", "put /range/2 x", "del /range/ --prefix", "compact 3",
              'txn\nvalue("/a") = "new"\nmod("/a") > "5"\n\nput /true x\nget /a\n\nput /wrong x\n\n',
              'txn\nversion("/a") = "1"\n\nput /wrong x\n\nput /false x\ndel /in-the-log\n\n',
              "put /revoked x --lease={lease}", "lease revoke {lease}", "lease grant 200000",
              "user passwd ann --interactive=false\npassword\n", "user add bob:x", "user add eve:x", "user delete eve",
              "role add writer", "user grant-role ann writer", "user grant-role ann root", "user revoke-role ann root",
              "role add unused", "role delete unused", "role grant-permission reader write /b /c",
              "role grant-permission reader write /d", "role revoke-permission reader /d",
              "auth enable", f"{AS_ROOT} auth disable", "auth enable"]


def answer_to(member, command):
    answer = json.loads(member.etcdctl(AS_ROOT, "-w=json", *command.split()))
    answer.get("header", answer).pop("raft_term")  # each start begins a new term
    for each in answer.get("members", []):
        del each["clientURLs"]  # each start has another port
    return answer


def write(member, commands):
    lease = member.etcdctl("lease", "grant", "100000").split()[1]
    for command in commands:
        words, _, stdin = command.format(lease=lease).partition("\n")
        member.etcdctl(*words.split(), input=stdin)


def save(server, path):
    with tempfile.TemporaryDirectory() as folder, Cluster(server, folder) as cluster:
        member, = cluster.start_new(["member"])
        write(member, IN_THE_SNAPSHOT)
        member.etcdctl("defrag")  # writes the tables of the store, and takes a snapshot
        write(member, IN_THE_LOG)
        (cluster.folder / "answers.json").write_text(json.dumps({each: answer_to(member, each) for each in READS}))
        member.kill()  # so that the newest writes are only in the Raft log
        with tarfile.open(path, "x:xz") as archive:
            for name in "member", "answers.json":
                archive.add(cluster.folder / name, name)


def check(server, path):
    # The store and the snapshot can replace each other, which would hide that one of them is unreadable.
    for without in None, "member/store", "member/node/snapshots/1":
        with tempfile.TemporaryDirectory() as folder, Cluster(server, folder) as cluster, tarfile.open(path) as archive:
            archive.extractall(folder)
            print(f"{path.name}, deleted: {without}")
            if without:
                shutil.rmtree(cluster.folder / "member" / without)
            member, = cluster.start_new(["member"])
            for command, expected in json.loads((cluster.folder / "answers.json").read_text()).items():
                assert answer_to(member, command) == expected, command
            assert member.etcdctl("--user=ann:password", "get", "/a") == "/a\nnew"
            assert "user name is empty" in member.try_etcdctl("get", "/a").stderr
            assert "has been compacted" in member.try_etcdctl(AS_ROOT, "get", "/a", "--rev=2").stderr
            member.etcdctl(AS_ROOT, "put", "/b", "x")
