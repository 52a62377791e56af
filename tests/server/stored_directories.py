#!/usr/bin/env python3
"""Checks that the server continues with the data directory of each released version.

usage: stored_directories.py SERVER [VERSION]

With VERSION, the script first saves a directory of SERVER as stored/VERSION.tar.xz. The archive also contains what
this version has answered to some requests. The last line is `N passed, M failed`.
"""

import contextlib
import json
import pathlib
import shutil
import sys
import tarfile
import tempfile

from serving import Trial, kill, members_of, until

STORED = pathlib.Path(__file__).with_name("stored")
ROOT = "--user=root:secret"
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
              "auth enable", f"{ROOT} auth disable", "auth enable"]


@contextlib.contextmanager
def running(trial, server, folder):
    """Runs one member, and ends it with kill -9, so that its newest writes are only in the Raft log."""
    trial.members = members_of(server, folder, ["member"])
    try:
        assert until(trial.members[0].start()), trial.members[0].log.read_text()
        yield
    finally:
        kill(trial.members)


def answer_to(trial, command):
    answer = json.loads(trial.ctl(ROOT, "-w=json", *command.split()))
    answer.get("header", answer).pop("raft_term")  # each start begins a new term
    for member in answer.get("members", []):
        del member["clientURLs"]  # each start has another port
    return answer


def write(trial, commands):
    lease = trial.ctl("lease", "grant", "100000").split()[1]
    for command in commands:
        words, _, stdin = command.format(lease=lease).partition("\n")
        assert trial.ctl(*words.split(), stdin=stdin), command


def save(trial, server, folder, path):
    with running(trial, server, folder):
        write(trial, IN_THE_SNAPSHOT)
        assert trial.ctl("defrag")  # writes the tables of the store, and takes a snapshot
        write(trial, IN_THE_LOG)
        (folder / "answers.json").write_text(json.dumps({command: answer_to(trial, command) for command in READS}))
    with tarfile.open(path, "x:xz") as archive:
        for name in "member", "answers.json":
            archive.add(folder / name, name)


def check(trial, server, folder, path, without):
    with tarfile.open(path) as archive:
        archive.extractall(folder)
    name = path.name
    if without:
        shutil.rmtree(folder / "member" / without)
        name += f" without {without}"
    with running(trial, server, folder):
        for command, expected in json.loads((folder / "answers.json").read_text()).items():
            answer = answer_to(trial, command)
            trial.check(f"{name}: {command}", answer == expected, f" returns {answer} instead of {expected}")
        trial.check(f"{name}: a user logs in", trial.ctl("--user=ann:password", "get", "/a") == "/a\nnew")
        trial.check(f"{name}: authentication is enabled", trial.ctl("get", "/a", check=False) == "")
        trial.check(f"{name}: the history is compacted", trial.ctl(ROOT, "get", "/a", "--rev=2", check=False) == "")
        trial.check(f"{name}: a put succeeds", trial.ctl(ROOT, "put", "/b", "x") == "OK")


def check_all_parts(trial, server, path):
    # The store and the snapshot can replace each other, which would hide that one of them is unreadable.
    for without in None, "store", "node/snapshots/1":
        with tempfile.TemporaryDirectory() as folder:
            check(trial, server, pathlib.Path(folder), path, without)


def main(server, version=None):
    trial = Trial([])
    if version:
        with tempfile.TemporaryDirectory() as folder:
            save(trial, server, pathlib.Path(folder), STORED / f"{version}.tar.xz")
    trial.check("the directory of the first release exists", (STORED / "0.1.0.tar.xz").exists())
    for path in sorted(STORED.glob("*.tar.xz")):
        check_all_parts(trial, server, path)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
