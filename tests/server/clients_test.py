#!/usr/bin/env python3
"""Tests three members of `quorate serve` with other clients: etcdctl, curl, h2load, python3-etcd3,
python3-etcd3gw, and the requests of Kubernetes' API server. --npm also downloads and tests npm's etcd3.

usage: clients.py SERVER [--npm]

Prints each check that fails, and a last line `N passed, M failed`.
"""

import os
import pathlib
import queue
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import etcd3

from foreign import Foreign
from kubernetes import try_kubernetes
from serving import PATIENCE, Trial, kill, members_of, until
from web import try_large_lists, try_web


def try_etcdctl(trial):
    a, b, c = trial.members
    trial.check("the member list has three started members",
                trial.ctl("member", "list").count("started") == 3)
    for member in trial.members:
        trial.check("a put works on member " + member.name, trial.ctl("put", "at/" + member.name, "v", at=member) == "OK")
    trial.check("every member returns the puts of the others",
                all(trial.ctl("get", "--prefix", "at/", "--keys-only", at=member).split() ==
                    ["at/a", "at/b", "at/c"] for member in trial.members))
    trial.check("a transaction succeeds", "SUCCESS" in subprocess.run(
        ["etcdctl", "--endpoints", f"127.0.0.1:{b.client}", "txn"],
        env=dict(os.environ, ETCDCTL_API="3"), text=True, capture_output=True, timeout=PATIENCE,
        check=False, input='version("at/a") = "1"\n\nput t 1\n\nput t 2\n\n').stdout)
    lease = trial.ctl("lease", "grant", "300", at=a).split()[1]
    trial.ctl("put", "--lease", lease, "leased", "v", at=c)
    trial.check("all members show the keys of a lease",
                all("attached keys([leased])" in trial.ctl("lease", "timetolive", lease, "--keys", at=member)
                    for member in trial.members))
    trial.check("a lease can be renewed through any member",
                all("TTL(300)" in trial.ctl("lease", "keep-alive", "--once", lease, at=member)
                    for member in trial.members))
    trial.ctl("lease", "revoke", lease, at=b)
    trial.check("revoking a lease deletes its key", trial.ctl("get", "leased", at=c) == "")
    trial.check("a lock can be acquired", trial.ctl("lock", "l", "echo", "held", at=b) == "held")
    short = trial.ctl("lease", "grant", "2", at=b).split()[1]
    trial.ctl("put", "--lease", short, "short", "v", at=a)
    trial.check("a lease that is not renewed expires",
                until(lambda: trial.ctl("get", "short", at=a) == ""))
    trial.check("all members have the same hash", until(lambda: len(trial.hashes()) == 1))


def try_election(trial):
    a, b, c = trial.members
    with trial.ctl_that_lasts("elect", "E", "first", at=a) as first:
        key = first.stdout.readline()
        trial.check("a candidate is elected", key.startswith("E/") and first.stdout.readline() == "first\n")
        with trial.ctl_that_lasts("elect", "--listen", "E", at=c) as observer, \
                trial.ctl_that_lasts("elect", "E", "second", at=b) as second:
            seen = [observer.stdout.readline() for _ in range(2)]
            trial.check("a second candidate waits", until(
                lambda: len(trial.ctl("get", "--prefix", "E/", "--keys-only", at=c).split()) == 2)
                and trial.ctl("get", "--prefix", "E/", "--sort-by=CREATE", "--limit=1", at=b) == key + "first")
            first.send_signal(signal.SIGINT)
            elected = [second.stdout.readline() for _ in range(2)]
            seen += [observer.stdout.readline() for _ in range(2)]
    trial.check("the second candidate is elected when the first one resigns", elected[1] == "second\n")
    trial.check("an observer sees both leaders", seen == [key, "first\n", *elected])


def try_mirror(trial):
    a, b, c = trial.members
    trial.ctl("put", "source/early", "1", at=a)
    trial.ctl("put", "source/gone", "1", at=a)
    with trial.ctl_that_lasts("make-mirror", "--prefix=source/", "--dest-prefix=mirror/",
                              f"127.0.0.1:{b.client}", at=a):
        trial.check("a mirror copies the existing keys", until(
            lambda: trial.ctl("get", "--prefix", "mirror/", at=c).split() == ["mirror/early", "1", "mirror/gone", "1"]))
        trial.ctl("put", "source/late", "2", at=c)
        trial.ctl("del", "source/gone", at=c)
        trial.check("a mirror copies later changes", until(
            lambda: trial.ctl("get", "--prefix", "mirror/", at=c).split() == ["mirror/early", "1", "mirror/late", "2"]))


def try_python(trial):
    a, b, c = trial.members
    clients = [etcd3.client(host="127.0.0.1", port=member.client, timeout=30) for member in (a, b, c)]
    events = queue.Queue()
    watch = clients[2].add_watch_callback("w", events.put)
    for i in range(20):
        clients[i % 2].put("w", str(i))
    seen = []
    end = time.monotonic() + PATIENCE
    while len(seen) < 20 and time.monotonic() < end:
        answer = events.get(timeout=PATIENCE)
        seen += [event.value.decode() for event in answer.events]
    trial.check("a watch sees every change once, in order", seen == [str(i) for i in range(20)])
    clients[2].cancel_watch(watch)
    trial.check("compare-and-swap succeeds only once", clients[0].replace("w", "19", "new") and
                not clients[1].replace("w", "19", "newer"))
    with clients[1].lock("mutex", ttl=30) as lock:
        trial.check("python3-etcd3 acquires a lock", lock.is_acquired())
    trial.check("python3-etcd3 deletes a prefix", clients[2].delete_prefix("at/").deleted == 3)
    for client in clients:
        client.close()


def try_datascale(trial):
    """Runs `etcdctl check datascale`. There is no test of `check perf`, because it always takes a minute."""
    member = trial.members[0]
    before = trial.status(member)["header"]["revision"]
    told = trial.ctl("check", "datascale", "--load=s", at=member)
    trial.check("a member needs little memory for 10,000 keys", "PASS: Approximate system memory used" in told)
    trial.check("each of these keys has its own revision",
                trial.status(member)["header"]["revision"] > before + 10_000)


def try_hand_over(trial):
    leader = until(trial.leader)
    target = next(member for member in trial.members if member is not leader)
    told = trial.ctl("move-leader", f"{trial.status(target)['header']['member_id']:x}")
    trial.check("etcdctl move-leader transfers the leadership",
                told.startswith("Leadership transferred") and until(lambda: trial.leader() is target))


def try_failures(trial):
    leader = until(trial.leader)
    began = time.monotonic()
    trial.check("SIGTERM stops the leader without an error", leader.end() == 0)
    trial.check("the leader stops within 10 seconds", time.monotonic() - began < 10)
    trial.check("the other members accept puts", trial.ctl("put", "after", "1") == "OK")
    trial.check("the former leader restarts", until(leader.start()))
    trial.check("it returns the put that it has missed", trial.ctl("get", "after", "--print-value-only", at=leader) == "1")
    leader = until(trial.leader)
    follower = next(member for member in trial.members if member is not leader)
    lease = trial.ctl("lease", "grant", "5").split()[1]
    leader.end(signal.SIGKILL)
    with ThreadPoolExecutor() as at_once:  # while there is no leader
        kept = at_once.submit(trial.ctl, "lease", "keep-alive", "--once", lease, at=follower)
        put = at_once.submit(trial.ctl, "put", "after", "2", at=follower)
    trial.check("a put waits for a new leader after kill -9", put.result() == "OK")
    trial.check("the new leader renews a lease", "keepalived" in kept.result())
    trial.check("the killed member restarts", until(leader.start()))
    trial.check("the killed member has the last put",
                trial.ctl("get", "after", "--print-value-only", at=leader) == "2")
    trial.check("all members have the same hash after the failures", until(lambda: len(trial.hashes()) == 1))


def main():
    server = sys.argv[1]
    with tempfile.TemporaryDirectory() as name:
        trial = Trial(members_of(server, pathlib.Path(name), ("a", "b", "c")))
        ready = [member.start() for member in trial.members]
        try:
            trial.check("three members start", all([until(each) for each in ready]))
            with Foreign(trial, with_npm="--npm" in sys.argv) as foreign:  # these clients wait most of the time, so they run concurrently
                try_etcdctl(trial)
                try_election(trial)
                try_mirror(trial)
                try_python(trial)
                try_web(trial, pathlib.Path(name))
                try_large_lists(trial, pathlib.Path(name))
                try_kubernetes(trial)
                foreign.finish()
            try_datascale(trial)
            try_hand_over(trial)
            try_failures(trial)
        finally:
            kill(trial.members)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
