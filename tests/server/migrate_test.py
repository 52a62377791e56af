#!/usr/bin/env python3
"""Tests `quorate migrate` with the etcd in PATH.

usage: migrate.py SERVER [Moves | AsRoot | Faults | CLASS.TEST ...]
"""

import contextlib
import hashlib
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import unittest

from moving import ANOTHER_IS_AHEAD, Cluster, data_of, directory_flags, flag, output_of, run
from serving import PATIENCE, ask, encoded, members_of, put, until

FAST = ["--heartbeat-interval=50", "--election-timeout=500"]
DIRECTIONS = (("etcd", "quorate"), ("quorate", "etcd"))


def digests(folder, *parts):
    return {path.relative_to(folder): hashlib.sha1(path.read_bytes()).digest()
            for part in parts for path in (folder / part).rglob("*") if path.is_file()}


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def new_cluster(self, names, *flags):
        self.cluster = Cluster(SERVER, self.folder, names, FAST + list(flags))
        self.addCleanup(self.cluster.close)
        return self.cluster

    def ctl(self, *words, at=None):
        return output_of(self.cluster.ctl(*words, at=at))

    def keys(self, at=None):
        return set(self.ctl("get", "", "--prefix", "--keys-only", at=at).split())

    def refused(self, done, words):
        self.assertGreater(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn(words, done.stdout + done.stderr)

    def cannot_start(self, program, member, words=""):
        self.refused(subprocess.run(self.cluster.command(program, member), capture_output=True, text=True,
                                    timeout=PATIENCE, check=False), words)

    def restore(self, file, member, tool=None):
        shutil.rmtree(data_of(member))
        output_of(run(tool or RESTORER, "snapshot", "restore", file, "--name", member.name, *directory_flags(member),
                      "--initial-cluster", member.cluster,
                      "--initial-advertise-peer-urls", flag(member, "--initial-advertise-peer-urls")))


class Moves(Case):
    def leader_last(self):
        def leads(member):
            status = ask(member.client, "/v3/maintenance/status", {})[1]
            return status.get("leader") == status["header"]["member_id"]
        return sorted(self.cluster.members, key=leads)

    @contextlib.contextmanager
    def load(self, member, prefix, acknowledged):
        """Writes until the member ends. Yields a function that waits for more writes."""
        def write(writer):
            with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
                for i in itertools.count():
                    if put(member.client, key := f"{prefix}/{writer}/{i}", "v")[0] == 200:
                        acknowledged.add(key)

        def wait():
            goal = len(acknowledged) + 50
            self.assertTrue(until(lambda: len(acknowledged) > goal))

        writers = [threading.Thread(target=write, args=[i], daemon=True) for i in range(3)]
        for writer in writers:
            writer.start()
        yield wait
        for writer in writers:
            writer.join()

    def test_no_write_is_lost_if_a_follower_stops_early_under_load(self):
        cluster, acknowledged = self.new_cluster("abc"), set()
        cluster.start("etcd")
        for number, (old, new) in enumerate(DIRECTIONS, 1):
            early, late, leader = self.leader_last()
            with self.load(leader, old, acknowledged) as wait:
                wait()
                early.end()
                wait()
                self.refused(cluster.migrate("prepare", late, "--to", new), "is in use")
                for member in (late, leader):
                    member.end(signal.SIGTERM if old == "etcd" else signal.SIGKILL)
            parts = ["member"] if old == "etcd" else ["node", "store"]
            before = digests(data_of(leader), *parts)
            self.cannot_start(new, leader, f"migrate prepare --data-dir {data_of(leader)}`" if old == "etcd" else "")
            states = dict(zip(cluster.members, cluster.prepare(new)))
            for program in (old, new):
                self.cannot_start(program, early)
            self.assertEqual(cluster.migrate("export", early, cluster.file, *states.values()).returncode, ANOTHER_IS_AHEAD)
            self.refused(cluster.migrate("export", late, cluster.file, states[early], states[late]),
                         f"the state of '{leader.name}'")
            output_of(cluster.export(states.values()))
            revision, expected = re.search(r"revision (\d+), hash (\d+)", cluster.convert()).groups()
            self.cannot_start(old, leader)
            cluster.start(new)
            for member in cluster.members:
                self.assertEqual(acknowledged - self.keys(member), set())
                self.assertIn(expected, self.ctl("endpoint", "hashkv", "--rev", revision, at=member))
            self.ctl("put", new, "v")
            acknowledged.add(new)
            early.end()
            self.cannot_start(old, early)
            self.refused(cluster.migrate("undo", early), "has already run")
            cluster.start(new, [early])
            self.assertEqual(digests(data_of(leader) / f"before-migration-{number}", *parts), before)

    def test_history_leases_and_users_move_with_a_wal_dir_and_peer_tls(self):
        cluster = self.new_cluster("a", "--wal-dir", str(self.folder / "wal"), "--peer-auto-tls", "--bcrypt-cost=4")
        member, = cluster.members
        member.command = [word.replace(f"http://127.0.0.1:{member.peer}", f"https://127.0.0.1:{member.peer}")
                          for word in member.command]
        cluster.start("etcd")
        self.assertIn(f"--wal-dir {self.folder / 'wal'}", output_of(cluster.migrate("check", member)))
        lease = self.ctl("lease", "grant", "900").split()[1]
        cluster.user = ["--user=root:secret"]
        # etcd 3.4 does not store its index for the last two commands.
        for line in ("user add root:secret", "role add root", "user grant-role root root", "role add r",
                     "role grant-permission r read k", "put k 1", "put k 2", f"put k 3 --lease={lease}",
                     "compact 3", "auth enable", "del nothing", "lease grant 900"):
            self.ctl(*line.split())

        def content():
            reads = ("get k --rev=3", "user get root", "role get r", "lease list", "member list")
            return ([sorted(self.ctl(*line.split()).splitlines()) for line in reads],
                    json.loads(self.ctl("get", "k", "-w", "json"))["kvs"],
                    ask(member.client, "/v3/kv/range", {"key": encoded("k")})[0])

        before = content()
        for _, new in DIRECTIONS:
            cluster.stop()
            self.refused(cluster.migrate("prepare", member, "--to", new), "--wal-dir")
            self.assertEqual("--quota-backend-bytes" in cluster.move(new), new == "etcd")
            self.assertEqual(content(), before)

    def add_learner(self, program, name):
        learner, = members_of("etcd", self.folder, name)
        added = self.ctl("member", "add", name, "--learner", f"--peer-urls=http://127.0.0.1:{learner.peer}")
        learner.command += [*FAST, "--initial-cluster-state=existing", "--strict-reconfig-check=false",
                            "--initial-cluster", re.search('ETCD_INITIAL_CLUSTER="(.*)"', added)[1]]
        self.cluster.members.append(learner)
        self.cluster.start(program, [learner])
        return added.split()[1]

    def promote(self, learner):
        self.assertTrue(until(lambda: self.cluster.ctl("member", "promote", learner).returncode == 0))

    def test_a_cluster_that_grew_as_with_kubeadm_keeps_its_members(self):
        cluster = self.new_cluster("a", "--strict-reconfig-check=false", "--snapshot-count=5")
        cluster.start("etcd")
        self.promote(self.add_learner("etcd", "b"))
        dead = self.ctl("member", "add", "dead", "--learner", "--peer-urls=http://127.0.0.1:1").split()[1]
        self.ctl("member", "remove", dead)
        learner = self.add_learner("etcd", "c")
        self.ctl("put", "k", "v")
        before = self.ctl("member", "list")
        for _, new in DIRECTIONS:
            cluster.stop()
            cluster.move(new)
            self.assertEqual(self.keys(), {"k"})
            self.assertEqual(self.ctl("member", "list"), before)
        self.promote(learner)
        self.promote(self.add_learner("etcd", "d"))
        self.assertTrue(until(lambda: cluster.ctl("get", "k", at=cluster.members[-1]).stdout == "k\nv\n"))

    def test_a_database_that_lags_behind_the_log_is_refused(self):
        cluster = self.new_cluster("a")
        member, = cluster.members
        cluster.start("etcd")
        cluster.stop()
        database = data_of(member) / "member/snap/db"
        stale = database.read_bytes()
        cluster.start("etcd")
        self.ctl("put", "only-in-the-log", "v")
        cluster.stop(signal.SIGKILL)
        database.write_bytes(stale)
        self.refused(cluster.export(cluster.prepare("quorate")), "lags behind the log")
        output_of(cluster.migrate("undo", member))
        cluster.start("etcd")
        cluster.stop()
        cluster.move("quorate")
        self.assertEqual(self.keys(), {"only-in-the-log"})

    def test_the_file_and_the_members_of_an_earlier_attempt_are_refused(self):
        cluster = self.new_cluster("abc")
        a, b, c = cluster.members
        cluster.start("etcd")
        cluster.stop()
        first = cluster.prepare("quorate")
        output_of(cluster.export(first))
        cluster.convert()
        for member in (a, b):
            output_of(cluster.migrate("undo", member))
        cluster.start("etcd", [a, b])
        self.ctl("put", "later", "v")
        cluster.stop()
        second = [output_of(cluster.migrate("prepare", member)) for member in (a, b)]
        self.refused(cluster.migrate("convert", a, cluster.file), "has run since")
        output_of(cluster.export(second + first[2:]))
        self.refused(cluster.migrate("convert", c, cluster.file), "converted with another file")
        for member in (a, b):
            output_of(cluster.migrate("convert", member, cluster.file))
        cluster.start("quorate", [a, b])
        self.cannot_start("quorate", c, "holds a member of cluster")
        self.assertEqual(self.keys(), {"later"})

    def test_serve_imports_only_a_fresh_restore(self):
        cluster = self.new_cluster("abc")
        a, b, c = cluster.members
        cluster.start("etcd")
        for name in ("first", "second"):
            self.ctl("put", name, "v")
            self.ctl("snapshot", "save", self.folder / name)
        cluster.stop(signal.SIGKILL)
        for member, name in ((a, "second"), (b, "second"), (c, "first")):
            self.restore(self.folder / name, member)
        cluster.start("quorate", [a, b])
        self.cannot_start("quorate", c, "holds a member of cluster")
        self.restore(self.folder / "second", c)
        cluster.start("quorate", [c])
        self.assertEqual(self.keys(c), {"first", "second"})
        cluster.stop(signal.SIGKILL)
        self.cannot_start("etcd", a)
        shutil.copytree(data_of(a) / "before-migration-1", data_of(a), dirs_exist_ok=True)
        self.cannot_start("quorate", a, "data of both")
        for member in (a, b):
            self.restore(self.folder / "second", member)
        cluster.start("etcd", [a, b])
        cluster.stop(signal.SIGKILL)
        self.cannot_start("quorate", a, "quorate migrate prepare")

    def test_etcd_does_not_start_empty_on_a_new_member_or_a_fresh_restore_of_quorate(self):
        cluster = self.new_cluster("a")
        member, = cluster.members
        cluster.start("quorate")
        self.ctl("put", "k", "v")
        self.ctl("snapshot", "save", self.folder / "backup")
        cluster.stop()
        self.cannot_start("etcd", member)
        self.restore(self.folder / "backup", member, SERVER)
        self.cannot_start("etcd", member)
        cluster.start("quorate")
        self.assertEqual(self.keys(), {"k"})

    def test_v2_keys_and_damaged_files_are_refused(self):
        if "--enable-v2" not in (usage := run("etcd", "--help")).stdout + usage.stderr:
            self.skipTest("this etcd has no v2 API")
        cluster = self.new_cluster("a", "--enable-v2")
        member, = cluster.members
        cluster.start("etcd")
        output_of(run("curl", "--noproxy", "*", "-fXPUT", f"http://127.0.0.1:{member.client}/v2/keys/k", "-dvalue=v"))
        self.refused(cluster.migrate("check", member), "--enable-v2")
        self.ctl("snapshot", "save", cluster.file)
        cluster.stop()
        self.refused(cluster.migrate("prepare", member), "keys of etcd's v2 API")
        state = output_of(cluster.migrate("prepare", member, "--discard-v2-data"))
        self.refused(cluster.migrate("convert", member, cluster.file), "quorate migrate export")
        output_of(cluster.export([state]))
        whole = cluster.file.read_bytes()
        output_of(run(RESTORER, "snapshot", "restore", cluster.file, "--data-dir", self.folder / "restored"))
        for damaged in (whole[:-4096], whole[:9000] + b"damage" + whole[9006:]):
            cluster.file.write_bytes(damaged)
            self.refused(cluster.migrate("convert", member, cluster.file), str(cluster.file))
        self.cannot_start("quorate", member, "is unfinished")


@unittest.skipUnless(os.geteuid() == 0, "needs root")
class AsRoot(Case):
    """The server's account, 1234, tries to make root delete a file in the folder `private`."""

    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.folder.chmod(0o755)

    def prepare(self, script, **variables):
        """Changes a directory with a hostile journal by a shell script, and runs `migrate prepare` on it."""
        subprocess.run(["sh", "-ec", f"""
            rm -rf home private
            mkdir -p home/data private/before-migration-1
            touch private/before-migration-1/file
            chmod -R 770 private
            chgrp -R 4321 private
            echo 'phase: MOVING_OLD from: QUORATE old_folder: "before-migration-1" wal_dir: "{self.folder}/private"' >home/data/migration
            {script}"""], cwd=self.folder, check=True)
        return subprocess.run([SERVER, "migrate", "prepare", "--data-dir", self.folder / "home/data"], env=variables,
                              extra_groups=[4321], capture_output=True, text=True, check=False)

    def file_exists(self):
        return (self.folder / "private/before-migration-1/file").exists()

    def test_the_servers_account_gains_no_rights(self):
        for script, error in (
                ("chown -R 1234:1234 home/data", "Permission denied"),
                ("mkdir home/data/member; chown -R 1234:1234 home/data", "Permission denied"),
                ("ln -s ../../private home/data/member; chown -R 1234 home/data", "user 1234 can change"),
                ("chown 1234 home/data/migration", "user 1234 can change"),
                ("chown 1234 home", "user 1234 can change"),
                ("mkdir home/own; mv home/data home/own; ln -s own/data home; chown 1234 home/own", "user 1234 can change"),
                ("chown -R 99 private home/data; chown 1234 home", "user 1234 can change"),
                ("chgrp 1234 home/data; chmod g+w home/data", "other users can change"),
                ("chmod 1777 home/data", "other users can change"),
                ("sed -i 's|before-migration-1.*|../../private\"|' home/data/migration", "is not a journal")):
            with self.subTest(script):
                done = self.prepare(script)
                self.assertTrue(self.file_exists())
                self.refused(done, error)

    def test_a_journal_is_obeyed_if_only_trusted_users_can_write_it(self):
        for script in ("mv home/data home/disk; ln -s disk home/data", "chown 1000 home home/data; mkdir home/data/member",
                       "mkdir home/data/member; chown -R 1234:1234 private home/data; chown 0 home/data; chmod g+w home/data"):
            with self.subTest(script):
                self.refused(self.prepare(script, SUDO_UID="1000"), "contains no data of etcd")
                self.assertFalse(self.file_exists())

    def test_root_creates_files_for_the_owner_of_the_data(self):
        cluster = self.new_cluster("a")
        data = data_of(cluster.members[0])
        cluster.start("quorate")
        cluster.stop()
        output_of(run("chown", "-R", "1234:5678", data))
        for new in ("etcd", "quorate"):
            output_of(cluster.export(cluster.prepare(new)))
            cluster.convert()
            self.assertEqual({(path.stat().st_uid, path.stat().st_gid) for path in data.rglob("*")}, {(1234, 5678)})


class Faults(Case):
    """strace kills each command before each of its renames, and lets its writes fail as on a full disk."""

    FAULTS = ("/^rename:signal=KILL:when={}", "/^pwrite:error=ENOSPC:when={}+")

    def setUp(self):
        super().setUp()
        self.member, = self.new_cluster("a", "--heartbeat-interval=10", "--election-timeout=100").members
        self.data = data_of(self.member)
        self.cluster.start("etcd")
        self.ctl("put", "k", "v")
        self.ctl("snapshot", "save", self.folder / "backup")
        self.cluster.stop()

    def copy(self, source, target):
        shutil.rmtree(target, ignore_errors=True)
        output_of(run("cp", "-a", "--sparse=always", source, target))

    def programs_that_start(self):
        """Tries both programs with a copy of the directory. A program that starts must have the key."""
        started, member = [], self.member
        self.data.rename(self.folder / "original")
        for program in ("etcd", "quorate"):
            self.copy(self.folder / "original", self.data)
            member.command = self.cluster.command(program, member)
            ready = member.start()
            self.assertTrue(until(lambda: ready() or member.process.poll() is not None))
            if ready():
                self.assertEqual(self.keys(), {"k"})
                started.append(program)
            member.end(signal.SIGKILL)
        shutil.rmtree(self.data)
        (self.folder / "original").rename(self.data)
        return started

    def interruptions(self, command):
        """Yields after each interrupted run. Each run begins with the same directory, and the last one is complete."""
        self.copy(self.data, self.folder / "saved")
        trace = self.folder / "trace"
        # The writes that fill a new log with zeros are many, and all alike.
        for fault, numbers in zip(self.FAULTS, (itertools.count(1), (i + 2**i for i in itertools.count()))):
            for number in numbers:
                self.copy(self.folder / "saved", self.data)
                done = run("strace", "-o", trace, "-e", "inject=" + fault.format(number), *command)
                if not re.search("INJECTED|killed by SIGKILL", trace.read_text()):
                    self.assertGreater(number, 1, done.stderr)
                    break
                if "ENOSPC" in fault:
                    self.refused(done, "No space left")
                yield

    def try_step(self, step, *words, result):
        command = [SERVER, "migrate", step, "--data-dir", self.data, *words]
        for _ in self.interruptions(command):
            self.assertLessEqual(len(self.programs_that_start()), 1)
            output_of(run(*command))
            self.assertEqual(self.programs_that_start(), result)

    def test_each_step_can_be_repeated(self):
        cluster = self.cluster
        for old, new in DIRECTIONS:
            self.try_step("prepare", "--to", new, result=[])
            self.try_step("export", cluster.file, *cluster.prepare(new), result=[])
            self.try_step("convert", cluster.file, result=[new])
            self.try_step("undo", result=[old])
            cluster.move(new)
            cluster.stop()

    def test_serve_continues_an_interrupted_import(self):
        self.restore(self.folder / "backup", self.member)
        # The missing certificate ends the server after the import.
        for _ in self.interruptions([*self.cluster.command("quorate", self.member), "--cert-file=missing"]):
            self.assertIn("quorate", self.programs_that_start())


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    SERVER = os.path.abspath(sys.argv.pop(1))
    RESTORER = "etcdctl" if "Version: 3.4" in output_of(run("etcd", "--version")) else "etcdutl"
    unittest.main()
