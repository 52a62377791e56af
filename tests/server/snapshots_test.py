"""Moves random histories from etcd to Quorate and back, with the real tools and servers."""

import base64
import json
import random
import re
import shutil

from harness import Cluster, encoded, output_of, run
from harness.cluster import etcdutl

ALL_KEYS = {"key": encoded("\0"), "range_end": encoded("\0")}
ROOT = "--user=root:secret"


def call(member, path, **body):
    """Returns the answer with the revision instead of the header. Requires: the request succeeds."""
    answer = member.call(path, **body)
    return {"revision": int(answer.pop("header").get("revision", 0)), **answer}


def new_member(cluster, program, name):
    member, = cluster.define([name], "--bcrypt-cost=4")
    member.program = program
    return member


def restored(cluster, program, name, file, *flags):
    member = new_member(cluster, program, name)
    output_of(*member.restore_command(file), *flags)
    member.start()
    return member


def save(server, member, *flags, is_bumped=False):
    """Saves a snapshot. etcd's `snapshot status` also checks its tree, and that every page is used once."""
    file = member.data.with_suffix(".snap")
    file.unlink(missing_ok=True)
    member.etcdctl(*flags, "snapshot", "save", file)
    # Before version 3.6, etcdutl counts records instead of keys.
    records = json.loads(output_of(etcdutl(), "snapshot", "status", file, "-w", "json"))["totalKey"]
    keys = json.loads(member.etcdctl(*flags, "get", "", "--prefix", "--limit=1", "-w=json")).get("count", 0)
    keys += is_bumped  # --bump-revision adds a record with an empty key, which etcdutl 3.7 counts, too
    before_count = r'totalKey":|"Keys" : |^\w+, \d+, |[|│] +\w+ [|│] +\d+ [|│] +'
    for form in ("simple", "json", "table", "fields"):
        ours, theirs = (run(tool, "snapshot", "status", file, "-w", form) for tool in (server, etcdutl()))
        assert theirs.returncode == 0, theirs.stderr
        theirs.stdout = re.sub(rf"({before_count}){records}\b", rf"\g<1>{keys}", theirs.stdout)
        if form == "table":  # its borders and alignment differ between Debian's builds of etcdutl
            assert re.findall(r"[\w.]+", ours.stdout) == re.findall(r"[\w.]+", theirs.stdout)
        else:
            assert ours.stdout == theirs.stdout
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
        with member.watch("\0", range_end=encoded("\0"), start_revision=self.compacted + 1, prev_kv=True) as messages:
            while not events or int(events[-1]["kv"]["mod_revision"]) < last:
                events += next(messages)["result"].get("events", [])
        return events

    def content(self, member, revisions):
        found = {"events": self.events(member)}
        for revision in revisions:
            found[f"keys at {revision}"] = call(member, "kv/range", **ALL_KEYS, revision=revision)
            answer = json.loads(member.etcdctl("endpoint", "hashkv", f"--rev={revision}", "-w", "json"))[0]["HashKV"]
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
            differing = [name for name in expected if expected[name] != found[name]]
            assert not differing, f"seed {self.seed}: {member.name} {when}"


def add_users(member):
    for command in ("role add root", "role add reader", "role grant-permission reader read k1 k5",
                    "role grant-permission reader write x --from-key", "user add root:secret", "user add ann:hers",
                    "user add bob --no-password", "user grant-role root root", "user grant-role ann reader"):
        member.etcdctl(*command.split())


def moved(cluster, source, program, name):
    """Returns a copy of `source`, which was made while authentication was enabled."""
    source.etcdctl("auth", "enable")
    copy = restored(cluster, program, name, save(cluster.program, source, ROOT))
    reads = [bool(copy.try_etcdctl("get", key, "-w", "json", *user).stdout) for key, *user in (
        ("k2", "--user=ann:hers"), ("k6", "--user=ann:hers"), ("k2", "--user=ann:wrong"), ("k2",))]
    assert reads == [True, False, False, False], f"{name} checks passwords and permissions"
    for member in (source, copy):
        member.etcdctl(ROOT, "auth", "disable")
    return copy


def check_bump(cluster, history):
    """Lets both tools raise the revision, and moves each result to the other program."""
    server = cluster.program
    file = save(server, history.members[1])
    history.compacted = history.revision() + 1000
    theirs, ours = (restored(cluster, program, name, file, "--bump-revision=1000", "--mark-compacted")
                    for program, name in (("etcd", "bumped-etcd"), (server, "bumped-quorate")))
    history.members = [theirs, ours, restored(cluster, server, "bump-imported", save(server, theirs, is_bumped=True)),
                       restored(cluster, "etcd", "bump-exported", save(server, ours, is_bumped=True))]
    history.write(20)
    history.compare("after --bump-revision")


def check_history(cluster, seed):
    server, folder = cluster.program, cluster.folder
    etcd = new_member(cluster, "etcd", "original")
    etcd.start()
    add_users(etcd)
    history = History(seed, etcd)
    for program, name in ((server, "imported"), ("etcd", "returned")):
        history.write_and_compact()
        history.members.append(moved(cluster, history.members[-1], program, name))
        history.compare("after a move")
    history.write_and_compact()
    history.send("kv/put", **history.put(0))
    history.send("kv/deleterange", **ALL_KEYS)
    history.compare("without keys")
    save(server, history.members[2])

    # This compaction empties the tree that Quorate wrote. An old etcd then has no record of its current revision.
    history.compact(history.revision())
    history.members[2].stop()
    shutil.copy(folder / "returned/member/snap/db", folder)
    history.members[1:] = [restored(cluster, server, "from-db", folder / "db", "--skip-hash-check")]
    file = save(server, history.members[1])
    # Etcdutl finds the revision of a store without keys.
    assert json.loads(run(etcdutl(), "snapshot", "status", file, "-w", "json").stdout)["revision"] == history.compacted
    history.members.append(restored(cluster, "etcd", "from-empty", file))
    history.write(20)
    history.compare("after a move without keys")
    if etcdutl() == "etcdutl":
        check_bump(cluster, history)


def test_a_random_history_moves_from_etcd_to_quorate_and_back(quorate, etcd, folder, seeds):
    for seed in seeds or [1]:
        print(f"seed {seed}")
        with Cluster(quorate, folder / str(seed)) as cluster:
            check_history(cluster, seed)
        shutil.rmtree(cluster.folder)


def test_etcd_restores_a_new_store(quorate, etcd, cluster):
    copy = restored(cluster, etcd, "copy", save(quorate, *cluster.start_new("a")))
    assert copy.put("k", "v")["header"]["revision"] == "2"
