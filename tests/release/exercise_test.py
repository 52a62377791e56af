"""Leads the cluster of three Kubernetes hosts through its whole life: etcd, migration, snapshot, loss of a member, rolling
restart, a mistaken deletion, loss of all members, and back to etcd. `quorate backup` records all of it. The commands come from
the archive in dist/, and the members run in its image.

The API servers and the writers never stop. No acknowledged write and no watch event may be lost, except that the restore
returns to the last recorded revision.
"""

import json
import re
import shlex
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from containers import Image, release_file
from harness import TIMEOUT
from harness.backup import Recorder
from harness.kubeadm import OBJECTS, Client, Host, Load, change_of, control_plane, execute, wait_until, watch


def disable_most_caches(host):
    """Lets the members themselves serve the watches at all hosts except the first.

    When its member has no leader, the cache of an API server starts again from a list, and skips events, also with etcd.
    """
    if host.number > 0:
        host.api_server.set_flag("--watch-cache", "false")
    host.api_server.set_flag("--etcd-compaction-interval", "0")  # the checks read old revisions


class History:
    """The changes after a revision, as the watches see them."""

    def __init__(self, hosts, pool, revision):
        self.hosts, self.revision = hosts, revision
        self.initial = hosts[0].objects(revision)
        self.watches = [pool.submit(watch, host, revision) for host in hosts[1:]]

    def check(self, load, when):
        """Ends the watches, and compares them with the acknowledged writes, the members and the cache."""
        acknowledged = {change for change in load.acknowledged if change[0] > self.revision}
        last = change_of(wait_until("the last write succeeds", lambda: Client(self.hosts[0]).write("last", when)))
        changes, other = (each.result(4 * TIMEOUT) for each in self.watches)
        print(f"== {when}: {len(acknowledged)} acknowledged writes, {len(changes)} events")
        missing = {*acknowledged, last} - set(changes)
        assert not missing, f"expected that the watches have seen each acknowledged write {when}"
        assert changes == other == sorted(set(changes)), (
            f"expected that the watches have seen each change once and in order {when}")
        expected = self.initial | {name: revision for revision, name, _ in changes}
        for host in self.hosts:
            assert host.objects(last[0]) == expected, f"expected that {host.name} has the last change of each object {when}"
        cached = wait_until("the cache has the last write",
                            lambda: Client(self.hosts[0]).call("GET", f"{OBJECTS}?resourceVersion={last[0]}"))
        in_cache = {name: revision for revision, name, _ in map(change_of, cached["items"])}
        assert in_cache == self.hosts[0].objects(cached["metadata"]["resourceVersion"]), when


class Operator:
    """Performs the procedures of the guide. A backup runs for the time of a `with` statement."""

    def __init__(self, hosts, load):
        self.hosts, self.load = hosts, load
        self.folder = hosts[0].folder.parent
        self.image = Image("exercise")
        execute("tar", "--no-same-owner", "--strip-components=1", "-xf", release_file("quorate-*-linux-amd64.tar.gz"),
                cwd=self.folder)
        self.quorate, self.backup = self.folder / "quorate", self.folder / "backup.db"
        self.cluster = ",".join(f"{host.name}={host.peer_url}" for host in hosts)
        self.recorder = Recorder(self.quorate, self.folder)
        self.recorder.connection = hosts[0].client_flags()[2:]

    def __enter__(self):
        self.recorder.begin(self.hosts)
        return self

    def __exit__(self, *_):
        self.recorder.kill()

    def settle(self, step):
        """Waits until all hosts work again, and the writers have made progress."""
        for host in self.hosts:
            host.member.wait_for_start()
            host.api_server.wait_for_start()
        self.load.wait_for(100)
        print(f"== {time.strftime('%T')} done: {step}", flush=True)

    def leader(self):
        return wait_until("a member leads", lambda: next(filter(Host.leads, self.hosts), None))

    def hashes(self, revision):
        return {host.read("endpoint", "hashkv", f"--rev={revision}")[0]["HashKV"]["hash"] for host in self.hosts}

    def migrate(self, target):
        """Moves to "quorate" or to "etcd". The first host stops early, so that it lacks acknowledged writes."""
        def command(verb, host, *words):
            return execute(self.quorate, "migrate", verb, "--data-dir", host.data, *words)

        direction = ["--to", "etcd"] if target == "etcd" else []
        revision = self.load.acknowledged[-1][0]
        for host in self.hosts:
            (host.folder / f"check-to-{target}.log").write_text(command("check", host, *direction))
            host.objects(revision)  # waits until the member has this revision
        before = self.hashes(revision)
        self.hosts[0].member.stop()
        self.load.wait_for(50)
        for host in self.hosts[1:]:
            host.member.stop()
        states = {host: re.search(rf"^{host.name}:\d+:\S+$", command("prepare", host, *direction), re.M)[0]
                  for host in self.hosts}
        file = self.folder / f"to-{target}.db"
        command("export", max(states, key=lambda host: int(states[host].split(":")[1])), file, *states.values())
        for host in self.hosts:
            command("convert", host, file)
            host.member.start()
            assert host.member.process.wait(TIMEOUT) != 0, (
                f"expected that the old program fails on {host.name} after the move to {target}")
        for host in self.hosts:
            if target == "etcd":
                host.member.program = ["etcd"]
            else:
                self.image.use_in(host.member)
            host.member.start()
        self.settle(f"move to {target}")
        assert len(before) == 1 and self.hashes(revision) == before, f"expected that the move to {target} keeps the hash"

    def save_snapshot(self):
        """Saves a snapshot with etcd's tools."""
        acknowledged = self.load.acknowledged[-1][0]
        self.hosts[0].objects(acknowledged)  # waits until the member has this revision
        execute("etcdctl", *self.hosts[0].client_flags(), "snapshot", "save", self.backup)
        revision = json.loads(execute("etcdutl", "snapshot", "status", self.backup, "-w", "json"))["revision"]
        # The backup contains the earlier writes.
        assert revision >= acknowledged
        self.settle("snapshot")

    def lose_leader(self):
        lost = self.leader()
        survivor = self.hosts[lost.number - 1]
        member_id = lost.read("member", "list")["header"]["member_id"]
        lost.member.kill()
        shutil.rmtree(lost.data)
        lost.data.mkdir()
        self.load.wait_for(100)
        wait_until("the lost member is removed", lambda: survivor.etcdctl("member", "remove", f"{member_id:x}"))
        lost.member.set_flag("--initial-cluster", self.cluster)
        lost.member.set_flag("--initial-cluster-state", "existing")
        lost.join(survivor)
        self.settle(f"replacement of {lost.name}")

    def restart_each(self):
        for host in self.hosts:
            assert host.member.stop() == 0, f"expected that SIGTERM ends {host.name} with exit code 0"
            host.member.start()
            self.settle(f"restart of {host.name}")

    def undo_deletion(self):
        """Deletes all objects of a kind in a namespace, and runs the command that `quorate backup deletions` suggests."""
        def listed(host):
            return {item["metadata"]["uid"]: item["data"] for item in Client(host).call("GET", path)["items"]}

        client, path = Client(self.hosts[0]), "/api/v1/namespaces/shop/configmaps"
        assert client.call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        for number in range(50):
            assert client.call("POST", path, {"metadata": {"name": f"item-{number}"}, "data": {"value": str(number)}})
        before = listed(self.hosts[0])
        assert client.call("DELETE", path) and not listed(self.hosts[0])
        self.recorder.wait_for(self.hosts[0].read("get", "any")["header"]["revision"], histories=2)
        for command in re.findall(r"quorate (backup undo .*)", self.recorder.do("deletions", "/registry/configmaps/shop/")):
            execute(self.quorate, *shlex.split(command), *self.recorder.connection, "--yes")
        for host in self.hosts:
            assert listed(host) == before and len(before) == 50, f"expected that the objects are back at {host.name}"
        assert client.call("DELETE", f"{path}/item-0"), "expected that the API server can change an object that is back"
        self.settle("undo of a deletion")

    def lose_all_members(self):
        """Destroys the members while they serve writes, and restores the recorder's folder. Returns the raised revision."""
        seen = self.load.acknowledged[-1][0]
        saved = self.hosts[0].objects(seen)
        self.recorder.wait_for(seen, histories=2)
        self.recorder.do("verify")
        for host in self.hosts:
            host.member.kill()
            shutil.rmtree(host.data)
        file = self.folder / "restored.db"
        restored = json.loads(self.recorder.do("restore", file, "-w=json"))
        expected = saved | {name: revision for revision, name, _ in sorted(self.load.acknowledged)
                            if seen < revision <= restored["revision"]}
        for host in self.hosts:
            execute(self.quorate, "snapshot", "restore", file, "--data-dir", host.data, "--name", host.name,
                    "--initial-cluster", self.cluster, "--initial-advertise-peer-urls", host.peer_url)
            host.member.start()
        self.settle("restore")
        for host in self.hosts:
            found = host.objects(restored["raised_revision"])
            # The backup can also have writes whose answers were lost with the members.
            assert all(revision <= found[name] <= restored["revision"] for name, revision in expected.items()), (
                f"expected that {host.name} has each write up to the restored revision")
        self.recorder.wait_for(restored["raised_revision"], histories=3)
        event = Client(self.hosts[1]).call("GET", f"{OBJECTS}?watch=true&timeoutSeconds=30&resourceVersion={seen}")
        # A watch from before the restore is told to list again.
        assert event["object"].get("code") == 410
        return restored["raised_revision"]


@pytest.mark.night
def test_no_procedure_of_the_guide_loses_a_write_or_an_event():
    with ThreadPoolExecutor() as pool, control_plane("exercise", "etcd", disable_most_caches) as hosts:
        history = History(hosts, pool, change_of(Client(hosts[0]).write("first", ""))[0])
        with Load(hosts, writes_per_second=30) as load, Operator(hosts, load) as operator:
            operator.settle("start with etcd")
            operator.migrate("quorate")
            operator.save_snapshot()
            operator.lose_leader()
            operator.restart_each()
            operator.undo_deletion()
            history.check(load, "before the restore")
            # The migration has begun the second history.
            assert [len(each) for each in operator.recorder.intervals()] == [1, 1], "expected that the backup has no gap"
            history = History(hosts, pool, operator.lose_all_members())
            operator.migrate("etcd")
            history.check(load, "after the return to etcd")
            operator.recorder.do("verify")
