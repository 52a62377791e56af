#!/usr/bin/env python3
"""Moves random histories from etcd to Quorate and back, with the real tools and servers. Also interrupts restores.

usage: unshare --map-root-user --mount snapshots.py SERVER FIRST..LAST [etcd-only]

The range contains the seeds. The programs of etcd come from PATH. `etcd-only` omits the interrupted restores, which need
`unshare`. Prints each check that fails, and a last line `N passed, M failed`.
"""

import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from serving import PATIENCE, Trial, ask, encoded, kill, members_of, page, until

ETCDUTL = "etcdutl" if shutil.which("etcdutl") else "etcdctl"  # etcd 3.4 has no etcdutl
ALL_KEYS = {"key": encoded("\0"), "range_end": encoded("\0")}
ROOT = "--user=root:secret"
trial = Trial([])


def run(*command):
    return subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=PATIENCE, check=False)


def call(member, path, **body):
    """Returns the answer with the revision instead of the header. Requires: the request succeeds."""
    status, answer = ask(member.client, "/v3/" + path, body)
    assert status == 200, f"{member.name}: {path}: {answer}"
    return {"revision": int(answer.pop("header").get("revision", 0)), **answer}


@contextlib.contextmanager
def scratch_folder():
    with tempfile.TemporaryDirectory() as name:
        try:
            yield pathlib.Path(name)
        finally:
            kill(trial.members)


def new_member(program, folder, name):
    member, = members_of(program, folder, [name])
    member.command += ["--bcrypt-cost", "4"]
    trial.members.append(member)
    return member


def start(member):
    assert until(member.start()), member.log.read_text()
    assert until(lambda: is_healthy(member)), member.log.read_text()
    return member


def is_healthy(member):
    try:
        return page(member.client, "/health")
    except OSError:
        return False


def restore_command(member, file):
    tool = ETCDUTL if member.command[0] == "etcd" else member.command[0]
    return [tool, "snapshot", "restore", file, "--name", member.name, "--data-dir", member.log.with_suffix(""),
            "--initial-cluster", member.cluster, "--initial-advertise-peer-urls", f"http://127.0.0.1:{member.peer}"]


def restored(program, name, file, *flags):
    member = new_member(program, file.parent, name)
    done = run(*restore_command(member, file), *flags)
    assert done.returncode == 0, done.stderr
    return start(member)


def save(server, member, *flags):
    """Saves a snapshot. etcd's `snapshot status` also checks its tree, and that every page is used once."""
    file = member.log.with_suffix(".snap")
    file.unlink(missing_ok=True)
    trial.ctl(*flags, "snapshot", "save", str(file), at=member)
    for form in ("simple", "json", "table", "fields"):
        ours, theirs = (run(tool, "snapshot", "status", file, "-w", form) for tool in (server, ETCDUTL))
        same = ours.stdout == theirs.stdout
        if form == "table":  # its borders and alignment differ between Debian's builds of etcdutl
            same = re.findall(r"[\w.]+", ours.stdout) == re.findall(r"[\w.]+", theirs.stdout)
        trial.check(f"both tools print the same status of {file.name}", theirs.returncode == 0 and same, f": {ours} {theirs}")
    return file


class History:
    """Sends the same random requests to several servers, and compares their contents."""

    def __init__(self, seed, member):
        self.seed, self.random, self.members = seed, random.Random(seed), [member]
        self.leases, self.compacted = [], 0

    def send(self, path, **body):
        for member in self.members:
            call(member, path, **body)

    def revision(self):
        return call(self.members[0], "kv/range", key=encoded("k"))["revision"]

    def put(self, number):
        size = self.random.choices([0, 10, 300, 2100, 4040, 70000], [5, 30, 30, 20, 14, 1])[0]
        return {"key": encoded(f"k{number:03}"), "value": base64.b64encode(self.random.randbytes(size)).decode(),
                "lease": self.random.choice([0, 0, *self.leases])}

    def write(self, count):
        for kind in self.random.choices(["put", "txn", "delete", "grant", "revoke"], [8, 6, 4, 2, 1], k=count):
            first = self.random.randrange(900)
            if kind == "put":
                self.send("kv/put", **self.put(first))
            elif kind == "txn":
                self.send("kv/txn", success=[{"request_put": self.put(each)} for each in self.random.sample(range(900), 40)])
            elif kind == "delete":
                self.send("kv/deleterange", key=encoded(f"k{first:03}"), range_end=encoded(f"k{first + 30:03}"))
            elif kind == "grant":
                self.leases.append(self.random.randrange(1, 2**63 - 1))
                self.send("lease/grant", ID=self.leases[-1], TTL=5000 + first)
            elif self.leases:
                self.send("lease/revoke", ID=self.leases.pop(0))

    def compact(self, revision):
        self.compacted = revision
        self.send("kv/compaction", revision=revision, physical=True)

    def write_and_compact(self):
        self.write(60)
        if self.seed % 4 != 0:
            self.compact(self.random.randrange(self.compacted + 1, self.revision()))

    def events(self, member):
        events, last = [], self.revision()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", member.client, timeout=PATIENCE)) as connection:
            request = {**ALL_KEYS, "start_revision": self.compacted + 1, "prev_kv": True}
            connection.request("POST", "/v3/watch", json.dumps({"create_request": request}))
            stream = connection.getresponse()
            while not events or int(events[-1]["kv"]["mod_revision"]) < last:
                events += json.loads(stream.readline())["result"].get("events", [])
        return events

    def content(self, member, revisions):
        found = {"events": self.events(member)}
        for revision in revisions:
            found[f"keys at {revision}"] = call(member, "kv/range", **ALL_KEYS, revision=revision)
            answer = json.loads(trial.ctl("endpoint", "hashkv", f"--rev={revision}", "-w", "json", at=member))[0]["HashKV"]
            found[f"HashKV at {revision}"] = answer["hash"], answer["compact_revision"]
        leases = [call(member, "lease/timetolive", **each, keys=True) for each in call(member, "lease/leases").get("leases", [])]
        found["leases"] = {each["ID"]: (each["grantedTTL"], sorted(each.get("keys", []))) for each in leases}
        found["users"] = {name: call(member, "auth/user/get", name=name) for name in call(member, "auth/user/list")["users"]}
        found["roles"] = call(member, "auth/role/list"), call(member, "auth/role/get", role="reader")
        return found

    def compare(self, when):
        # etcd answers HashKV for the compacted revision itself from a cache.
        revisions = [0, self.random.randint(self.compacted + 1, self.revision())]
        expected, *others = [self.content(member, revisions) for member in self.members]
        for member, found in zip(self.members[1:], others):
            trial.check(f"seed {self.seed}: {member.name} has the same content {when}", found == expected,
                        f"; these differ: {[name for name in expected if expected[name] != found[name]]}")


def add_users(member):
    for command in ("role add root", "role add reader", "role grant-permission reader read k1 k5",
                    "role grant-permission reader write x --from-key", "user add root:secret", "user add ann:hers",
                    "user add bob --no-password", "user grant-role root root", "user grant-role ann reader"):
        trial.ctl(*command.split(), at=member)


def moved(server, source, program, name):
    """Returns a copy of `source`, which was made while authentication was enabled."""
    trial.ctl("auth", "enable", at=source)
    copy = restored(program, name, save(server, source, ROOT))
    reads = [bool(trial.ctl("get", key, "-w", "json", *user, at=copy, check=False)) for key, *user in (
        ("k2", "--user=ann:hers"), ("k6", "--user=ann:hers"), ("k2", "--user=ann:wrong"), ("k2",))]
    trial.check(f"{name} checks passwords and permissions", reads == [True, False, False, False], f": {reads}")
    for member in (source, copy):
        trial.ctl(ROOT, "auth", "disable", at=member)
    return copy


def try_bump(server, history):
    """Lets both tools raise the revision, and moves each result to the other program."""
    file = save(server, history.members[1])
    history.compacted = history.revision() + 1000
    theirs, ours = (restored(program, name, file, "--bump-revision=1000", "--mark-compacted")
                    for program, name in (("etcd", "bumped-etcd"), (server, "bumped-quorate")))
    history.members = [theirs, ours, restored(server, "bump-imported", save(server, theirs)),
                       restored("etcd", "bump-exported", save(server, ours))]
    history.write(20)
    history.compare("after --bump-revision")


def try_history(server, folder, seed):
    etcd = start(new_member("etcd", folder, "original"))
    add_users(etcd)
    history = History(seed, etcd)
    for program, name in ((server, "imported"), ("etcd", "returned")):
        history.write_and_compact()
        history.members.append(moved(server, history.members[-1], program, name))
        history.compare("after a move")
    history.write_and_compact()
    history.send("kv/put", **history.put(0))
    history.send("kv/deleterange", **ALL_KEYS)
    history.compare("without keys")
    save(server, history.members[2])

    # This compaction empties the tree that Quorate wrote. An old etcd then has no record of its current revision.
    history.compact(history.revision())
    history.members[2].end()
    shutil.copy(folder / "returned/member/snap/db", folder)
    history.members[1:] = [restored(server, "from-db", folder / "db", "--skip-hash-check")]
    file = save(server, history.members[1])
    trial.check("etcdutl finds the revision of a store without keys",
                json.loads(run(ETCDUTL, "snapshot", "status", file, "-w", "json").stdout)["revision"] == history.compacted)
    history.members.append(restored("etcd", "from-empty", file))
    history.write(20)
    history.compare("after a move without keys")
    if ETCDUTL == "etcdutl":
        try_bump(server, history)


def has_the_key(member):
    found = trial.ctl("get", "last", "--print-value-only", at=start(member)) == "write"
    member.end()
    return found


def try_kills(server, folder, file):
    """Kills a restore at each of its calls of fsync. Each restore finds the leftovers of the one before."""
    member = new_member(server, folder, "killed")
    marked = 0
    for count in itertools.count(1):
        done = run("strace", "-e", "trace=fsync", "-e", f"inject=fsync:signal=KILL:when={count}", *restore_command(member, file))
        assert done.returncode == -signal.SIGKILL, done.stderr
        if (folder / "killed/restoring").exists():
            marked += 1
            trial.check("a server refuses an interrupted restore", "has not finished" in run(*member.command).stderr)
        elif list(folder.glob("killed/*")):
            break
    trial.check("a restore is complete when its mark is gone", marked > 5 and has_the_key(member))


def try_full_disk(server, folder, file):
    member = new_member(server, folder, "mounted")
    disk = folder / "mounted"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4k,mode=0700", "quorate", disk], check=True)
    try:
        for next_size in ("200k", "20m", "500m"):
            done = run(*restore_command(member, file))
            trial.check("a restore reports a full disk, and leaves nothing",
                        done.returncode == 1 and "the disk is full" in done.stderr and not os.listdir(disk), f": {done}")
            subprocess.run(["mount", "--options-mode=ignore", "-o", f"remount,size={next_size}", disk], check=True)
        trial.check("the restore succeeds when there is room", run(*restore_command(member, file)).returncode == 0 and has_the_key(member))
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def try_directories(server, folder):
    source = start(new_member(server, folder, "source"))
    etcd = restored("etcd", "new", save(server, source))
    trial.check("etcd restores a new store", call(etcd, "kv/put", key=encoded("k"))["revision"] == 2)
    History(1, source).write(30)
    trial.ctl("put", "last", "write", at=source)
    file = save(server, source)
    before = file.read_bytes()
    try_kills(server, folder, file)
    try_full_disk(server, folder, file)
    apart = new_member(server, folder, "apart")
    apart.command.append(f"--wal-dir={folder}/log")
    run(*restore_command(apart, file), apart.command[-1], "--initial-memory-map-size=1", "--timeout=1s")
    trial.check("a restore supports --wal-dir", has_the_key(apart))
    trial.check("the snapshot is unchanged", file.read_bytes() == before)


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    server = sys.argv[1]
    first, last = map(int, sys.argv[2].split(".."))
    for seed in range(first, last + 1):
        with scratch_folder() as folder:
            try_history(server, folder, seed)
    if sys.argv[3:] != ["etcd-only"]:
        with scratch_folder() as folder:
            try_directories(server, folder)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
