#!/usr/bin/env python3
"""Tests snapshots: etcdctl saves one, and it is restored as a cluster of three members. Also tests locks and elections with
the JSON gateway.

usage: restore.py SERVER

Prints each check that fails, and a last line `N passed, M failed`.
"""

import base64
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.error
import urllib.request

from serving import PATIENCE, Trial, encoded, kill, members_of, until


def ask(member, path, body):
    """Sends a request to the JSON gateway. Returns the answer, which can be an error."""
    request = urllib.request.Request(f"http://127.0.0.1:{member.client}/v3/{path}",
                                     data=json.dumps(body).encode(), method="POST")
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            return json.loads(answer.read())
    except urllib.error.HTTPError as error:
        return json.loads(error.read())


def try_rows(trial):
    """Tests locks and elections."""
    member = trial.members[0]
    leases = [ask(member, "lease/grant", {"TTL": 300})["ID"] for _ in range(2)]
    first = ask(member, "lock/lock", {"name": encoded("L"), "lease": leases[0]})
    trial.check("the key of a lock consists of its name and its lease",
                base64.b64decode(first["key"]).decode() == f"L/{int(leases[0]):x}")
    answers = []
    second = threading.Thread(
        target=lambda: answers.append(ask(member, "lock/lock", {"name": encoded("L"), "lease": leases[1]})))
    second.start()
    there = lambda: trial.ctl("get", f"L/{int(leases[1]):x}", "--keys-only", at=member)
    trial.check("a second client waits for the lock", until(there) and not answers)
    ask(member, "lock/unlock", {"key": first["key"]})
    second.join(PATIENCE)
    trial.check("the second client gets the lock", bool(answers) and "key" in answers[0])
    trial.check("an election without a leader returns an error",
                ask(member, "election/leader", {"name": encoded("E")}).get("message") == "election: no leader")
    won = ask(member, "election/campaign", {"name": encoded("E"), "lease": leases[0], "value": encoded("a")})
    trial.check("etcdctl returns the leader's value", "a" in trial.ctl("get", "--prefix", "E/", at=member).split())
    ask(member, "election/proclaim", {"leader": won["leader"], "value": encoded("b")})
    trial.check("a leader can change its value",
                ask(member, "election/leader", {"name": encoded("E")})["kv"]["value"] == encoded("b"))
    ask(member, "election/resign", {"leader": won["leader"]})
    trial.check("a former leader cannot change its value",
                ask(member, "election/proclaim", {"leader": won["leader"], "value": encoded("c")})
                .get("message") == "election: not leader")


def try_downgrade(trial):
    member = trial.members[0]
    trial.check("a downgrade by one version is valid",
                ask(member, "maintenance/downgrade", {"action": "VALIDATE", "version": "3.6.0"})
                .get("version") == "3.7.0")
    trial.check("cancelling fails without a downgrade",
                ask(member, "maintenance/downgrade", {"action": "CANCEL"})
                .get("message") == "etcdserver: no inflight downgrade job")


def quorate(server, *words):
    return subprocess.run([server, "snapshot", *words], capture_output=True, text=True,
                          timeout=PATIENCE, check=False)


def save(trial, server, file):
    for i in range(300):
        ask(trial.members[0], "kv/put", {"key": encoded(f"k{i % 100}"), "value": encoded("v" * 500 + str(i))})
    trial.ctl("snapshot", "save", str(file))
    trial.check("etcdctl saves a snapshot", file.exists() and file.stat().st_size % 512 == 32)
    status = quorate(server, "status", str(file), "-w", "json")
    trial.check("`quorate snapshot status` reads the snapshot", status.returncode == 0 and json.loads(status.stdout)["revision"] > 300)
    cut = file.with_suffix(".cut")
    cut.write_bytes(file.read_bytes()[:-1000])
    altered = file.with_suffix(".altered")
    altered.write_bytes(file.read_bytes().replace(b"v0", b"w0", 1))
    for damaged, word in ((cut, "cut short"), (altered, "altered")):
        folder = file.parent / "nothing"
        refused = quorate(server, "restore", str(damaged), "--data-dir", str(folder))
        trial.check(f"a file that is {word} is refused",
                    refused.returncode == 1 and word in refused.stderr and not folder.exists())


def identity(trial):
    return json.loads(trial.ctl("endpoint", "status", "-w", "json"))[0]["Status"]["header"]["cluster_id"]


def restored(server, folder, file):
    members = members_of(server, folder, ("a", "b", "c"))
    for member in members:
        done = quorate(server, "restore", str(file), "--name", member.name, "--data-dir",
                       str(folder / member.name), "--initial-cluster", member.cluster,
                       "--initial-advertise-peer-urls", f"http://127.0.0.1:{member.peer}")
        if done.returncode != 0:
            print(done.stderr)
    return Trial(members)


def try_restored(trial, folder):
    trial.check("three restored members start", all([until(r) for r in [m.start() for m in trial.members]]))
    value = trial.ctl("get", "k99", "--print-value-only")
    trial.check("the restored cluster returns a key", value == "v" * 500 + "299")
    trial.check("the restored cluster has all keys", len(trial.ctl("get", "--prefix", "k", "--keys-only").split()) == 100)
    trial.check("the restored cluster has old revisions",
                trial.ctl("get", "k99", "--rev", "200", "--print-value-only").startswith("v"))
    trial.check("the restored cluster has three members", trial.ctl("member", "list").count("started") == 3)
    trial.check("the restored cluster accepts a put", trial.ctl("put", "new", "1") == "OK")
    trial.check("the restored members have the same hash", until(lambda: len(trial.hashes()) == 1))
    last = trial.members[2]
    last.end()
    shutil.rmtree(folder / "c" / "store")
    trial.check("a member that has lost its store starts from the snapshot in its log", until(last.start()))
    trial.check("it has all keys", trial.ctl("get", "new", "--print-value-only", at=last) == "1" and
                trial.ctl("get", "k99", "--print-value-only", at=last) == value)


def main():
    server = sys.argv[1]
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "restored").mkdir()
        file = folder / "saved.snap"
        first = Trial(members_of(server, folder, ("s",)))
        second = Trial([])
        try:
            first.check("a member starts", until(first.members[0].start()))
            try_rows(first)
            try_downgrade(first)
            save(first, server, file)
            old = identity(first)
            second = restored(server, folder / "restored", file)
            try_restored(second, folder / "restored")
            second.check("the restored cluster has a new id", identity(second) != old)
            first.check("the first member stops without an error", first.members[0].end() == 0)
        finally:
            kill(first.members + second.members)
    passed, failed = first.passed + second.passed, first.failed + second.failed
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
