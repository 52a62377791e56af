#!/usr/bin/env python3
"""Checks that the server continues with the data directory of each released version.

usage: stored_directories.py SERVER [VERSION]

With VERSION, the script first saves a directory of SERVER as stored/VERSION.tar.xz. The archive also contains what
this version has answered to some requests. The last line is `N passed, M failed`.
"""

import contextlib
import json
import pathlib
import sys
import tarfile
import tempfile

from serving import Trial, kill, members_of, until

STORED = pathlib.Path(__file__).with_name("stored")
ROOT = "--user=root:secret"
READS = ["get / --prefix", "get / --prefix --rev=4", "lease list", "user get ann", "role get reader"]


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
    return answer


def save(trial, server, folder, version):
    with running(trial, server, folder):
        lease = trial.ctl("lease", "grant", "100000").split()[1]
        for command in ("put /a compacted", "put /a old", "put /deleted x", "del /deleted", "put /a new",
                        f"put /leased x --lease={lease}", "compact 3", "user add root:secret", "role add root",
                        "user grant-role root root", "user add ann:password", "role add reader",
                        "role grant-permission reader read /a", "user grant-role ann reader",
                        "defrag",  # writes the tables of the store, and takes a snapshot
                        "put /in-the-log x", "auth enable"):
            assert trial.ctl(*command.split()), command
        (folder / "answers.json").write_text(json.dumps({command: answer_to(trial, command) for command in READS}))
    with tarfile.open(STORED / f"{version}.tar.xz", "x:xz") as archive:
        for name in "member", "answers.json":
            archive.add(folder / name, name)


def check(trial, server, folder, path):
    with tarfile.open(path) as archive:
        archive.extractall(folder)
    with running(trial, server, folder):
        for command, expected in json.loads((folder / "answers.json").read_text()).items():
            answer = answer_to(trial, command)
            trial.check(f"{path.name}: {command}", answer == expected, f" returns {answer} instead of {expected}")
        trial.check(f"{path.name}: a user logs in", trial.ctl("--user=ann:password", "get", "/a") == "/a\nnew")
        trial.check(f"{path.name}: authentication is enabled", trial.ctl("get", "/a", check=False) == "")
        trial.check(f"{path.name}: the history is compacted", trial.ctl(ROOT, "get", "/a", "--rev=2", check=False) == "")
        trial.check(f"{path.name}: a put succeeds", trial.ctl(ROOT, "put", "/b", "x") == "OK")


def main(server, version=None):
    trial = Trial([])
    if version:
        with tempfile.TemporaryDirectory() as folder:
            save(trial, server, pathlib.Path(folder), version)
    trial.check("the directory of the first release exists", (STORED / "0.1.0.tar.xz").exists())
    for path in sorted(STORED.glob("*.tar.xz")):
        with tempfile.TemporaryDirectory() as folder:
            check(trial, server, pathlib.Path(folder), path)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
