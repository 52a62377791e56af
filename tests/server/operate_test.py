#!/usr/bin/env python3
"""Tests what an operator uses of `quorate serve`: metrics (with the queries of etcd's usual dashboard and alerts in
queries.txt), the configuration file, the log, the notification of systemd, and the limits that flags set.

usage: operate.py SERVER

Ends with a last line `N passed, M failed`.
"""

import concurrent.futures
import contextlib
import http.client
import json
import math
import os
import pathlib
import re
import resource
import secrets
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.error
import urllib.parse
import urllib.request

from serving import PATIENCE, Member, ask, change_a_byte, encoded, free_ports, members_of, page, put, until

SERVER = sys.argv.pop(1)
QUERIES = (pathlib.Path(__file__).parent / "queries.txt").read_text().splitlines()


def metric(port, name):
    """Returns the value of a metric without labels."""
    return next(float(line.split()[1]) for line in page(port, "/metrics").splitlines()
                if line.startswith(name + " "))


# A minimal HTTP/2 client, which can send too many requests.
DATA, HEADERS, RESET, SETTINGS, GOAWAY = 0, 1, 3, 4, 7
A_RANGE = b"\x83\x86\x04\x16/etcdserverpb.KV/Range\x0f\x10\x10application/grpc"


def frame(kind, stream, payload):
    ends_headers = 4 if kind == HEADERS else 0
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, ends_headers, stream) + payload


def frames(connection):
    with connection.makefile("rb") as stream:
        while head := stream.read(9):
            yield head[3], stream.read(int.from_bytes(head[:3], "big"))


def heard(client):
    """Returns whether the server answers. Otherwise, it has closed the connection."""
    try:
        return client.recv(4096) != b""
    except ConnectionError:
        return False


class Folder(unittest.TestCase):
    """A test with a temporary directory. Its processes end with the test."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def run_until_end(self, process):
        def end():
            process.kill()
            process.wait()
        self.addCleanup(end)
        return process

    def member(self, name, client, peer, cluster, *flags):
        member = Member(SERVER, self.folder, name, client, peer, cluster)
        member.command += flags
        ready = member.start()
        self.run_until_end(member.process)
        return member, ready

    def alone(self, *flags):
        client, peer = free_ports(2)
        member, ready = self.member("a", client, peer, f"a=http://127.0.0.1:{peer}", "--heartbeat-interval", "20",
                                    "--election-timeout", "100", *flags)  # short, because there are no other members
        self.assertTrue(until(ready), member.log.read_text())
        return member

    def start_prometheus(self, settings, port):
        config = self.folder / "prometheus.yml"
        config.write_text(json.dumps(settings))
        log = (self.folder / "prometheus.log").open("w")
        self.addCleanup(log.close)
        self.run_until_end(subprocess.Popen(
            ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={self.folder}/prometheus",
             f"--web.listen-address=127.0.0.1:{port}"], stdout=log, stderr=log))


class Metrics(Folder):
    def test_all_queries_of_the_usual_dashboard_and_alerts_return_values(self):
        ports = free_ports(7)
        cluster = ",".join(f"{name}=http://127.0.0.1:{peer}" for name, peer in zip("abc", ports[3:6]))
        started = [self.member(name, ports[i], ports[3 + i], cluster, "--metrics", "extensive") for i, name in enumerate("abc")]
        self.assertTrue(all(until(ready) for _, ready in started))
        self.scrape(ports[:3], ports[6])
        load = threading.Event()
        loader = threading.Thread(target=self.load, args=(ports[:3], load))
        loader.start()
        try:
            empty = until(lambda: not (left := self.unanswered(ports[6])) or None)
            self.assertTrue(empty, f"these queries return nothing: {self.unanswered(ports[6])}")
        finally:
            load.set()
            loader.join()
        checked = subprocess.run(["promtool", "check", "metrics"], input=page(ports[0], "/metrics"), text=True,
                                 capture_output=True, timeout=PATIENCE, check=False)
        self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""))

    def scrape(self, members, port):
        targets = [f"127.0.0.1:{member}" for member in members]
        self.start_prometheus({
            "global": {"scrape_interval": "500ms", "scrape_timeout": "500ms"},
            "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": targets}]}]}, port)

    @staticmethod
    def load(members, ended):
        while not ended.wait(0.02):
            for member in members:
                put(member, "k", "v")

    @staticmethod
    def unanswered(port):
        """Returns the queries that return no number."""
        def answers(query):
            try:
                found = json.loads(page(port, "/api/v1/query?" + urllib.parse.urlencode({"query": query})))
            except OSError:
                return False
            return any(not math.isnan(float(each["value"][1])) for each in found["data"]["result"])
        return [query for query in QUERIES if not answers(query)]

    def test_deleted_keys_are_not_counted(self):
        port = self.alone().client
        for key in "ab":
            self.assertEqual(put(port, key, "v")[0], 200)
        self.assertEqual(ask(port, "/v3/kv/deleterange", {"key": encoded("a")})[0], 200)
        self.assertEqual(metric(port, "etcd_debugging_mvcc_keys_total"), 1)


class Operating(Folder):
    def test_with_a_configuration_file_other_flags_are_ignored(self):
        client, peer = free_ports(2)
        config = self.folder / "etcd.yml"
        config.write_text(f"""
name: configured
data-dir: {self.folder}/data
listen-client-urls: http://127.0.0.1:{client}
advertise-client-urls: http://127.0.0.1:{client}
listen-peer-urls: http://127.0.0.1:{peer}
initial-advertise-peer-urls: http://127.0.0.1:{peer}
initial-cluster: configured=http://127.0.0.1:{peer}
log-outputs: [stderr, {self.folder}/log]
client-transport-security:
  cert-file:
  client-cert-auth: false
""")
        log = self.folder / "log"
        self.run_until_end(subprocess.Popen([SERVER, "serve", "--config-file", str(config), "--name", "flag"],
                                            stderr=subprocess.DEVNULL))
        self.assertTrue(until(lambda: log.exists() and "ready to serve" in log.read_text()))
        self.assertIn("ignored: --name", log.read_text())
        members = ask(client, "/v3/cluster/member/list", {})[1]["members"]
        self.assertEqual([each["name"] for each in members], ["configured"])

    def test_a_directory_of_another_cluster_is_refused(self):
        member = self.alone("--data-dir", str(self.folder / "not" / "there"), "--initial-cluster-token", "A",
                            "--enable-grpc-gateway=false")
        connection = http.client.HTTPConnection("127.0.0.1", member.client, timeout=PATIENCE)
        connection.request("POST", "/v3/kv/range", "{}")
        self.assertEqual(connection.getresponse().status, 404, "the gateway is disabled")
        connection.close()
        self.assertEqual(member.end(), 0)
        member.command += ["--initial-cluster-token", "B"]
        member.start()
        self.run_until_end(member.process)
        self.assertEqual(member.process.wait(timeout=PATIENCE), 1)
        self.assertIn("holds a member of the cluster 'A', and not of 'B'", member.log.read_text())

    def test_a_directory_of_another_cluster_is_refused_when_all_members_start_together(self):
        ports = free_ports(6)
        cluster = ",".join(f"{name}=http://127.0.0.1:{port}" for name, port in zip("abc", ports[3:]))
        former = [self.member(*each, cluster) for each in zip("abc", ports, ports[3:])]
        for member, ready in former:
            self.assertTrue(until(ready), member.log.read_text())
        for member, _ in former:
            self.run_until_end(member.process).kill()
            member.process.wait()
        kept = former[0][0]
        kept.start()
        self.run_until_end(kept.process)
        self.assertTrue(until(lambda: kept.log.read_text().count('"starting"') == 2))  # no other member runs yet
        # Paused, because the others would refuse to create a new cluster if they could reach this member.
        kept.process.send_signal(signal.SIGSTOP)
        beginning = [self.member(*each, cluster, "--data-dir", str(self.folder / f"new-{each[0]}"), "--initial-cluster-token", "new")
                     for each in list(zip("abc", ports, ports[3:]))[1:]]
        for member, ready in beginning:
            self.assertTrue(until(ready), member.log.read_text())
        kept.process.send_signal(signal.SIGCONT)
        self.assertEqual(kept.process.wait(timeout=PATIENCE), 1)
        self.assertIn("holds a member of cluster", kept.log.read_text())

    def test_the_log_can_be_in_another_directory_which_is_then_required(self):
        member = self.alone("--wal-dir", str(self.folder / "another" / "disk"))
        put(member.client, "k", "v")
        for _ in range(70):  # 70 MB; there must be no snapshot, which would copy the store to the other disk
            put(member.client, "large", "v" * 1_000_000)
        ask(member.client, "/v3/maintenance/defragment", {})
        self.assertEqual(list((self.folder / "another" / "disk" / "node" / "snapshots").iterdir()), [])
        self.assertEqual(member.end(signal.SIGKILL), -signal.SIGKILL)
        there = member.command[-2:]
        del member.command[-2:]
        member.start()
        self.run_until_end(member.process)
        self.assertEqual(member.process.wait(timeout=PATIENCE), 1)
        self.assertIn("give the --wal-dir that this member began with", member.log.read_text())
        member.command += there
        ready = member.start()
        self.run_until_end(member.process)
        self.assertTrue(until(ready))
        self.assertEqual(ask(member.client, "/v3/kv/range", {"key": encoded("k")})[1]["count"], "1")

    def test_invalid_flags_are_refused_before_anything_is_written(self):
        urls = {"client": "http://127.0.0.1:1", "peer": "http://127.0.0.1:2"}
        (self.folder / "etcd" / "member" / "wal").mkdir(parents=True)
        (self.folder / "etcd" / "member" / "snap").mkdir()
        (self.folder / "etcd" / "member" / "snap" / "db").touch()
        for flags, words in [
                (["--advertise-client-urls", "node1"], "--advertise-client-urls: 'node1' is not a URL"),
                (["--advertise-client-urls", "http://node1:1/x"], "the port is not a number"),
                (["--listen-client-urls", "http://node1.invalid:1"], "cannot listen at node1.invalid:1"),
                (["--initial-cluster", f"b={urls['peer']}"], "--name: 'a' is not in --initial-cluster"),
                (["--initial-cluster", "a=http://127.0.0.1:3"], "other peer URLs for 'a'"),
                (["--listen-client-urls", urls["peer"]], "127.0.0.1:2 is in --listen-peer-urls as well"),
                (["--listen-client-http-urls", urls["client"]], "http-urls: 127.0.0.1:1 is in --listen-client-urls as well"),
                (["--data-dir", str(self.folder / "etcd")], "is a data directory of etcd"),
                (["--data-dir", str(self.folder / "etcd" / "member")], "is a data directory of etcd")]:
            done = subprocess.run(
                [SERVER, "serve", "--name", "a", "--data-dir", str(self.folder / "data"),
                 "--listen-client-urls", urls["client"], "--advertise-client-urls", urls["client"],
                 "--listen-peer-urls", urls["peer"], "--initial-advertise-peer-urls", urls["peer"], *flags],
                capture_output=True, text=True, timeout=PATIENCE, check=False)
            self.assertEqual(done.returncode, 1, flags)
            self.assertIn(words, done.stderr)
            self.assertFalse((self.folder / "data").exists(), flags)

    def test_listen_client_http_urls_separates_http_from_grpc(self):
        port, = free_ports(1)
        member = self.alone("--listen-client-http-urls", f"http://127.0.0.1:{port}")
        self.assertEqual(put(port, "k", "v")[0], 200)
        self.assertIn("true", page(port, "/health"))
        for path in "/health", "/v3/kv/range":
            with self.assertRaisesRegex(urllib.error.HTTPError, "404"):
                page(member.client, path)
        for at, output in (member.client, "k\nv\n"), (port, ""):
            done = subprocess.run(["etcdctl", "--endpoints", f"127.0.0.1:{at}", "get", "k"],
                                  capture_output=True, text=True, timeout=PATIENCE, check=False)
            self.assertEqual(done.stdout, output)

    def test_max_learners_limits_the_number_of_learners(self):
        member = self.alone("--max-learners", "2")
        answers = [ask(member.client, "/v3/cluster/member/add", {"peerURLs": [f"http://127.0.0.1:{port}"], "isLearner": True})
                   for port in free_ports(3)]
        self.assertEqual([status for status, _ in answers[:2]], [200, 200])
        self.assertIn("too many learner members", answers[2][1]["message"])

    def test_systemd_is_notified_and_sigusr1_enables_debug_messages(self):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            path = str(self.folder / "notify")
            manager.bind(path)
            manager.settimeout(PATIENCE)
            os.environ["NOTIFY_SOCKET"] = path
            self.addCleanup(os.environ.pop, "NOTIFY_SOCKET")
            member = self.alone("--log-format", "text")
            self.assertEqual(manager.recv(100), b"READY=1")
            member.process.send_signal(signal.SIGUSR1)
            self.assertTrue(until(lambda: "log-level=debug" in member.log.read_text()))
            self.assertEqual(member.end(), 0)
            self.assertEqual(manager.recv(100), b"STOPPING=1")

    def test_the_quota_follows_the_disk_after_a_restart_without_the_flag(self):
        member = self.alone("--quota-backend-bytes", "20000")
        self.assertEqual(metric(member.client, "etcd_server_quota_backend_bytes"), 20000)
        self.assertEqual(member.end(), 0)
        del member.command[-2:]
        ready = member.start()
        self.run_until_end(member.process)
        self.assertTrue(until(ready))
        self.assertTrue(until(lambda: metric(member.client, "etcd_server_quota_backend_bytes") > 20000))

    def test_the_directory_of_another_member_is_refused(self):
        ports = free_ports(4)
        cluster = f"a=http://127.0.0.1:{ports[2]},b=http://127.0.0.1:{ports[3]}"
        members = [self.member(name, client, peer, cluster) for name, client, peer in zip("ab", ports, ports[2:])]
        for member, ready in members:
            self.assertTrue(until(ready), member.log.read_text())
        (one, _), (other, _) = members
        one.end()
        other.end()
        place = one.command.index("--data-dir") + 1
        one.command[place] = other.command[place]
        one.start()
        self.run_until_end(one.process)
        self.assertEqual(one.process.wait(timeout=PATIENCE), 1)
        self.assertIn("give 'a' its own directory", one.log.read_text())

    def test_a_restarted_member_never_returns_an_older_state(self):
        member = self.alone()
        put(member.client, "k", "v")

        def served():
            try:
                return ask(member.client, "/v3/kv/range", {"key": encoded("k"), "serializable": True})
            except OSError:
                return None

        for how in (signal.SIGTERM, signal.SIGKILL) * 3:
            member.end(how)
            member.start()
            self.run_until_end(member.process)
            status, found = until(served)
            self.assertEqual((status, found.get("count")), (200, "1"))

    def test_a_member_without_a_majority_answers_serializable_reads(self):
        members = members_of(SERVER, self.folder, "abc")
        for member, ready in [(member, member.start()) for member in members]:
            self.run_until_end(member.process)
            self.assertTrue(until(ready), member.log.read_text())
        self.assertEqual(put(members[0].client, "k", "v")[0], 200)
        self.assertEqual(ask(members[2].client, "/v3/kv/range", {"key": encoded("k")})[0], 200)
        for member in members[:2]:
            member.end(signal.SIGKILL)
        status, found = ask(members[2].client, "/v3/kv/range", {"key": encoded("k"), "serializable": True})
        self.assertEqual((status, found.get("count")), (200, "1"))

    def test_a_member_serves_watches_and_leases_after_the_repair_of_its_log(self):
        members = members_of(SERVER, self.folder, "abc")
        for member, ready in [(member, member.start()) for member in members]:
            self.run_until_end(member.process)
            self.assertTrue(until(ready), member.log.read_text())
        one, _, mended = members
        self.assertEqual(ask(one.client, "/v3/lease/grant", {"TTL": 60, "ID": 7})[0], 200)
        mark = "marked" * 50
        for value in (mark, *"0123456789"):  # damage at the end of the log could also be a torn write
            self.assertEqual(put(one.client, "k", value)[0], 200)
        self.assertEqual(ask(mended.client, "/v3/kv/range", {"key": encoded("k")})[0], 200)
        mended.end(signal.SIGKILL)
        self.assertTrue(change_a_byte(self.folder / "c", mark.encode()))
        ready = mended.start()
        self.run_until_end(mended.process)
        self.assertTrue(until(ready), mended.log.read_text())
        self.assertIn("the log is repaired", mended.log.read_text())

        connection = http.client.HTTPConnection("127.0.0.1", mended.client, timeout=PATIENCE)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encoded("k")}}))
        watch = connection.getresponse()
        self.assertTrue(json.loads(watch.readline())["result"]["created"])
        put(one.client, "k", "news")
        self.assertEqual(json.loads(watch.readline())["result"]["events"][0]["kv"]["value"], encoded("news"))
        connection.close()

        def leads():
            status = ask(mended.client, "/v3/maintenance/status", {})[1]
            if status["leader"] != status["header"]["member_id"]:
                for member in members[:2]:
                    ask(member.client, "/v3/maintenance/transfer-leadership", {"targetID": status["header"]["member_id"]})
            return status["leader"] == status["header"]["member_id"]
        self.assertTrue(until(leads))
        self.assertEqual(ask(mended.client, "/v3/lease/keepalive", {"ID": 7})[1]["result"]["TTL"], "60")

    def test_the_log_of_a_member_with_an_older_copy_of_its_directory_contains_only_the_cause(self):
        members = members_of(SERVER, self.folder, "abc")
        for member, ready in [(member, member.start()) for member in members]:
            self.run_until_end(member.process)
            self.assertTrue(until(ready), member.log.read_text())
        one, _, old = members
        old.end()
        shutil.copytree(self.folder / "c", self.folder / "copy")
        ready = old.start()
        self.run_until_end(old.process)
        self.assertTrue(until(ready), old.log.read_text())
        self.assertEqual(put(one.client, "k", "v")[0], 200)
        self.assertEqual(ask(old.client, "/v3/kv/range", {"key": encoded("k")})[0], 200)
        old.end(signal.SIGKILL)
        shutil.rmtree(self.folder / "c")
        (self.folder / "copy").rename(self.folder / "c")
        old.log.unlink()
        old.start()
        self.run_until_end(old.process)
        self.assertTrue(until(lambda: "its directory is an older copy" in old.log.read_text()), old.log.read_text())
        self.assertNotEqual(put(old.client, "k", "w")[0], 200)
        # Each attempt to publish the member begins with a read. When the second read fails, the first attempt has ended.
        failed_reads = "etcd_server_read_indexes_failed_total"
        before = metric(old.client, failed_reads)
        self.assertTrue(until(lambda: metric(old.client, failed_reads) >= before + 2))
        old.end()
        self.assertNotIn("cannot publish", old.log.read_text())

    def test_a_member_whose_writes_the_cluster_has_lost_stops_serving(self):
        def start(*members):
            for member, ready in [(member, member.start()) for member in members]:
                self.run_until_end(member.process)
                self.assertTrue(until(ready), member.log.read_text())

        def write(member, value):
            """Returns the term after the write."""
            self.assertTrue(until(lambda: put(member.client, "k", value)[0] == 200))
            return int(ask(member.client, "/v3/maintenance/status", {})[1]["raftTerm"])

        keeper, old, absent = members_of(SERVER, self.folder, "abc")
        start(keeper, old, absent)
        absent.end()
        old.end()
        shutil.copytree(self.folder / "b", self.folder / "copy")
        start(old)
        term = max(write(keeper, "lost") for _ in range(50))
        watch = self.enterContext(urllib.request.urlopen(f"http://127.0.0.1:{keeper.client}/v3/watch",
                                                         b'{"create_request":{"key":"aw=="}}', PATIENCE))
        keeper.process.send_signal(signal.SIGSTOP)
        self.addCleanup(keeper.process.send_signal, signal.SIGCONT)
        old.end(signal.SIGKILL)
        shutil.rmtree(self.folder / "b")
        (self.folder / "copy").rename(self.folder / "b")
        start(old, absent)
        while write(absent, "new") <= term:  # the two members have also forgotten the latest terms
            old.end(signal.SIGKILL)
            absent.end(signal.SIGKILL)
            start(old, absent)
        keeper.process.send_signal(signal.SIGCONT)
        self.assertTrue(until(lambda: "have committed different entries" in keeper.log.read_text()), keeper.log.read_text())
        for serializable in (False, True):
            self.assertEqual(ask(keeper.client, "/v3/kv/range", {"key": encoded("k"), "serializable": serializable})[0], 503)
        self.assertIn(b"server stopped", watch.read())
        self.assertEqual(put(keeper.client, "k", "v")[0], 503)
        for path in ("/health", "/health?serializable=true", "/readyz"):
            self.assertRaisesRegex(OSError, "503", page, keeper.client, path)
        self.assertEqual(page(keeper.client, "/livez"), "ok")
        self.assertTrue(until(lambda: metric(keeper.client, "etcd_server_has_leader") == 0))
        write(absent, "newer")

    def test_a_member_with_other_keys_does_not_start_and_the_others_do(self):
        def start(*members):
            for member, ready in [(member, member.start()) for member in members]:
                self.run_until_end(member.process)
                self.assertTrue(until(ready), member.log.read_text())

        def write_and_stop(members, value):
            """Returns the position in the log up to which the last member has written its store."""
            start(*members)
            self.assertEqual(put(members[0].client, "k", value)[0], 200)
            for member in members:
                self.assertEqual(ask(member.client, "/v3/kv/range", {"key": encoded("k")})[0], 200)
                self.assertEqual(ask(member.client, "/v3/maintenance/defragment", {})[0], 200)  # writes the key to a file
            self.assertTrue(until(lambda: "a snapshot was taken" in members[-1].log.read_text().split('"starting"')[-1]))
            for member in members:
                member.end(signal.SIGKILL)  # a transfer of the leadership would add entries
            return re.findall(r'a snapshot was taken","snapshot":"(.*?)"', members[-1].log.read_text())[-1]

        # c needs a store with the same position in the log, but another value. The position depends on the first election,
        # so the cluster is created again until a position repeats.
        a, b, c = members = members_of(SERVER, self.folder, "abc")
        stores = {}
        while (position := write_and_stop(members, f"value {len(stores)}")) not in stores:
            stores[position] = (self.folder / "c" / "store").rename(self.folder / f"store-{len(stores)}")
            for name in "abc":
                shutil.rmtree(self.folder / name)
        shutil.rmtree(self.folder / "c" / "store")
        stores[position].rename(self.folder / "c" / "store")
        for member in members:
            member.command.append("--experimental-initial-corrupt-check")
        start(a, b)
        is_ready = c.start()
        self.run_until_end(c.process)
        self.assertTrue(until(lambda: is_ready() or c.process.poll() is not None))
        self.assertEqual(c.process.poll(), 1, c.log.read_text())
        self.assertIn("found data inconsistency with peers", c.log.read_text())

        # If c starts alone, it repeats the comparison later. b starts without the flag, because it would otherwise exit, too.
        for member in members:
            member.end(signal.SIGKILL)
        c.log.unlink()
        c.start()
        self.run_until_end(c.process)
        self.assertTrue(until(lambda: "try again when it knows a leader" in c.log.read_text()), c.log.read_text())
        b.command.pop()
        b.start()
        self.run_until_end(b.process)
        self.assertEqual(c.process.wait(timeout=PATIENCE), 1)
        self.assertIn("found data inconsistency with peers", c.log.read_text())

        # Without the flag, c stops as soon as a majority contradicts it.
        c.command.pop()
        start(a)
        self.assert_stops_until_it_is_rebuilt(c, "it differs from the stores of a majority", f"value {len(stores)}")

    def assert_stops_until_it_is_rebuilt(self, member, why, value):
        for _ in range(2):
            member.log.unlink()
            ready = member.start()
            self.run_until_end(member.process)
            self.assertEqual(member.process.wait(timeout=PATIENCE), 1)
            self.assertIn(why, member.log.read_text())
        self.assertFalse(ready())
        for folder in re.search(r"Move the folders (\S+) and (\S+) away", member.log.read_text()).groups():
            shutil.rmtree(folder)
        ready = member.start()
        self.run_until_end(member.process)
        self.assertTrue(until(ready), member.log.read_text())
        self.assertEqual(ask(member.client, "/v3/kv/range", {"key": encoded("k")})[1]["kvs"][0]["value"], encoded(value))

    def damage_a_value(self, member):
        """Puts the key k, damages its table, and returns the value."""
        mark = "abcdefghijklmnopqrstuvwxyz"  # a text that compression does not change
        self.assertEqual(put(member.client, "k", mark)[0], 200)
        self.assertEqual(ask(member.client, "/v3/maintenance/defragment", {})[0], 200)  # writes the key to a file
        self.assertTrue(change_a_byte(self.folder / member.name / "store", mark.encode()))
        return mark

    def test_a_member_with_a_damaged_table_stops_and_the_others_continue(self):
        a, b, _ = members = members_of(SERVER, self.folder, "abc")
        for member, ready in [(member, member.start()) for member in members]:
            self.run_until_end(member.process)
            self.assertTrue(until(ready), member.log.read_text())
        value = self.damage_a_value(a)
        self.assertEqual(ask(a.client, "/v3/kv/range", {"key": encoded("k")})[0], 503)
        self.assertEqual(a.process.wait(timeout=PATIENCE), 1)
        self.assertEqual(put(b.client, "other", "v")[0], 200)
        self.assert_stops_until_it_is_rebuilt(a, "one of its tables is damaged", value)

    def test_the_only_member_serves_what_it_can_read(self):
        member = self.alone()
        self.damage_a_value(member)
        self.assertEqual(ask(member.client, "/v3/kv/range", {"key": encoded("k")})[0], 503)
        self.assertRaisesRegex(OSError, "503", page, member.client, "/health")
        self.assertEqual(metric(member.client, "quorate_store_damaged"), 1)
        self.assertEqual(page(member.client, "/readyz"), "ok")
        with urllib.request.urlopen(f"http://127.0.0.1:{member.client}/v3/watch",
                                    b'{"create_request":{"key":"aw==","start_revision":1}}', PATIENCE) as watch:
            self.assertTrue(json.loads(watch.readline())["result"]["created"])
            self.assertIn("store has failed", json.loads(watch.readline())["result"]["cancel_reason"])
        self.assertEqual(ask(member.client, "/v3/maintenance/snapshot", {})[0], 500)  # etcdctl would repeat 503 forever
        self.assertEqual(ask(member.client, "/v3/kv/put", {"key": encoded("k"), "prev_kv": True})[0], 503)
        self.assertEqual(put(member.client, "k", "new")[0], 200)
        self.assertEqual(ask(member.client, "/v3/kv/range", {"key": encoded("k")})[0], 200)

    def test_a_member_with_a_corrupt_store_ends(self):
        member = self.alone()
        self.damage_a_value(member)
        watch = http.client.HTTPConnection("127.0.0.1", member.client, timeout=PATIENCE)
        watch.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encoded("k")}}))
        stream = watch.getresponse()
        self.assertTrue(json.loads(stream.readline())["result"]["created"])
        compare = {"key": encoded("k"), "target": "VALUE", "value": encoded("v")}
        erase = {"request_delete_range": {"key": encoded("k")}}
        status, _ = ask(member.client, "/v3/kv/txn", {"compare": [compare], "success": [erase]})
        self.assertEqual(status, 503)
        self.assertIn("error", json.loads(stream.readline()))
        watch.close()
        self.assertEqual(member.process.wait(timeout=PATIENCE), 1)
        self.assertIn("no longer takes part in its cluster", member.log.read_text())

    def test_entries_that_are_only_on_disk_survive_a_restart(self):
        value = "x" * 300_000
        member = self.alone()
        for number in range(10):
            self.assertEqual(put(member.client, f"k{number}", value)[0], 200)
        for how in (signal.SIGTERM, signal.SIGKILL):
            member.end(how)
            ready = member.start()
            self.run_until_end(member.process)
            self.assertTrue(until(ready), member.log.read_text()[-2000:])
            status, found = ask(member.client, "/v3/kv/range", {"key": encoded("k"), "range_end": encoded("l")})
            self.assertEqual((status, found["count"]), (200, "10"))

    def test_a_streamed_range_may_exceed_the_limits_for_unread_responses(self):
        member = self.alone("--max-waiting-bytes", "3000000", "--max-client-waiting-bytes", "4000000")
        for number in range(10):
            put(member.client, f"k{number}", "v" * 1_000_000)
        printed = subprocess.check_output([SERVER, "ctl", f"--endpoints=127.0.0.1:{member.client}", "get", "k", "--prefix",
                                           "--stream", f"--command-timeout={PATIENCE}s"], text=True)
        self.assertTrue(printed == "".join(f"k{number}\n{'v' * 1_000_000}\n" for number in range(10)))
        self.assertRegex(page(member.client, "/metrics"), 'grpc_server_msg_sent_total{grpc_method="RangeStream".* 5\n')

    def test_the_durations_of_requests_are_measured_by_type_and_result(self):
        member = self.alone()
        for key in ("a", "b", ""):
            put(member.client, key, "value")
        name = "etcd_server_request_duration_seconds_count"
        self.assertEqual(metric(member.client, name + '{success="true",type="Put"}'), 2)
        self.assertEqual(metric(member.client, name + '{success="false",type="Put"}'), 1)

    def test_the_peer_port_shows_the_version_and_the_members(self):
        member = self.alone()
        for port in (member.client, member.peer):
            self.assertEqual(json.loads(page(port, "/version")),
                             {"etcdserver": "3.7.1", "etcdcluster": "3.7.0", "storage": "3.7.0"})
        listed, = ask(member.client, "/v3/cluster/member/list", {})[1]["members"]
        listed["id"] = int(listed.pop("ID"))
        self.assertEqual(json.loads(page(member.peer, "/members")), [listed])

    def test_ctl_logs_in_if_the_status_needs_a_login(self):
        member = self.alone("--bcrypt-cost", "4")
        for command in ("user add root:p", "auth enable", "--user root:p endpoint status"):
            printed = subprocess.check_output([SERVER, "ctl", f"--endpoints=127.0.0.1:{member.client}", *command.split()])
        self.assertIn(b"3.7.1", printed)

    def test_slow_requests_are_logged_and_counted(self):
        member = self.alone("--experimental-warning-apply-duration", "1us")
        put(member.client, "slow-key", "value")
        self.assertTrue(until(lambda: "slow-key" in member.log.read_text()))
        lines = [json.loads(line) for line in member.log.read_text().splitlines() if "too long" in line]
        self.assertTrue(any('put:<key:"slow-key" value_size:5 >' in line["request"] for line in lines), lines)
        self.assertGreater(metric(member.client, "etcd_server_slow_apply_total"), 0)
        self.assertTrue(until(lambda: metric(member.client, "quorate_apply_duration_seconds_count") > 0))
        self.assertEqual(ask(member.client, "/v3/maintenance/hash", {})[0], 200)
        self.assertEqual(metric(member.client, "quorate_hash_duration_seconds_count"), 1)


class FullDisks(Folder):
    """A member on a small disk. It has no quota, which would refuse writes before the disk is full (disk_space.py)."""

    def small_disk(self, folder, size):
        folder.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size},mode=0700", "quorate-test", folder], capture_output=True,
                          check=False).returncode:
            self.skipTest("mount is not permitted")
        self.addCleanup(subprocess.run, ["umount", folder], check=True)

    @staticmethod
    def put_large_value(member):
        return put(member.client, "large", secrets.token_urlsafe(750_000))  # the store cannot compress it

    def member_with_spare_segments(self, first_disk_size="5g"):
        self.small_disk(self.folder / "a", first_disk_size)  # on a smaller disk, the log uses smaller segments
        member = self.alone("--quota-backend-bytes=-1")
        subprocess.run(["mount", "-o", "remount,size=220m", self.folder / "a"], check=True)
        self.assertTrue(until(lambda: list((self.folder / "a" / "node" / "log").glob("spare-*"))))
        return member

    def fill_disk(self):
        with (self.folder / "a" / "ballast").open("wb") as ballast:
            room = os.statvfs(self.folder / "a")
            os.posix_fallocate(ballast.fileno(), 0, room.f_bavail * room.f_bsize)

    def test_unused_files_of_the_log_make_room_for_a_start(self):
        self.assert_restarts_on_a_full_disk(self.member_with_spare_segments())

    def test_unused_files_of_the_log_make_room_for_a_start_on_a_small_disk(self):
        self.assert_restarts_on_a_full_disk(self.member_with_spare_segments("220m"))

    def assert_restarts_on_a_full_disk(self, member):
        self.assertEqual(put(member.client, "k", "v")[0], 200)
        member.end(signal.SIGKILL)
        self.fill_disk()
        ready = member.start()
        self.run_until_end(member.process)
        self.assertTrue(until(ready), member.log.read_text()[-2000:])
        self.assertEqual(put(member.client, "k", "w")[0], 200)

    def test_unused_files_of_the_log_make_room_for_the_store(self):
        member = self.member_with_spare_segments()
        self.fill_disk()
        self.assertTrue(until(lambda: self.put_large_value(member) and "the disk of the store is full" in member.log.read_text()))
        self.assertTrue(until(lambda: "the disk of the store has room again" in member.log.read_text()))
        self.assertEqual(put(member.client, "k", "v")[0], 200)

    def test_a_member_names_its_full_disk_as_the_cause(self):
        self.small_disk(self.folder / "a", "10m")
        member = self.alone("--quota-backend-bytes=-1", "--wal-dir", str(self.folder / "log"))
        # When a lease expires on the full disk, the member commits a command that it cannot apply.
        for seconds in range(2, 120, 2):
            ask(member.client, "/v3/lease/grant", {"TTL": seconds})
        for _ in range(15):
            self.assertEqual(self.put_large_value(member)[0], 200)
        # These commands fill the log, but no write buffer. So the applier itself flushes the store, and has to wait.
        unused_put = {"failure": [{"request_put": {"key": encoded("k"), "value": encoded("v" * 1_000_000)}}]}
        self.assertTrue(until(lambda: ask(member.client, "/v3/kv/txn", unused_put)[0] != 200))
        self.assertEqual(put(member.client, "k", "v"), (503, {
            "error": "the disk of this member is full", "code": 14, "message": "the disk of this member is full"}))
        for _ in range(2):  # a member suspects its disk after about 7 s, and each read times out after 6 s
            self.assertTrue(until(lambda: ask(member.client, "/v3/kv/range", {"key": encoded("k")})[0] == 503))
        self.assertNotIn("has applied nothing for a while", member.log.read_text())
        subprocess.run(["mount", "-o", "remount,size=200m", self.folder / "a"], check=True)
        self.assertTrue(until(lambda: put(member.client, "k", "v")[0] == 200))


class Bounds(Folder):
    def test_requests_beyond_a_limit_are_refused(self):
        member = self.alone("--max-request-bytes", "1000", "--max-txn-ops", "2", "--max-watches", "2",
                            "--header-timeout", "300ms", "--idle-timeout", "300ms", "--max-connections", "3")
        port = member.client
        self.assertEqual(put(port, "k", "v")[0], 200)
        self.assertIn("request is too large", put(port, "k", "v" * 2000)[1]["error"])
        one = {"request_put": {"key": encoded("a")}}
        self.assertIn("too many operations", ask(port, "/v3/kv/txn", {"success": [one, one, one]})[1]["error"])
        self.assertIn("too many watches", self.third_watch(port))
        self.assertEqual(self.read_end(port, b""), b"", "a connection without a request is closed")
        self.assertEqual(self.read_end(port, b"GET /vers"), b"", "a connection with an incomplete request is closed")
        self.assertIn(b"etcdserver", self.read_end(port, b"GET /version HTTP/1.1\r\nhost: a\r\n\r\n"))
        self.count_connections(port)

    def test_without_free_file_descriptors_new_connections_are_closed(self):
        member = self.alone()
        held = len(os.listdir(f"/proc/{member.process.pid}/fd"))
        before = resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE, (held + 3, before[1]))
        answers = []
        clients = [socket.create_connection(("127.0.0.1", member.client), timeout=PATIENCE) for _ in range(12)]
        for client in clients:
            with contextlib.suppress(ConnectionError):
                client.sendall(b"GET /version HTTP/1.1\r\nhost: a\r\n\r\n")
            answers.append(heard(client))
        self.assertIn(True, answers, "some clients get an answer")
        self.assertGreater(answers.count(False), 1, "the other connections are closed")
        for client in clients:
            client.close()

    def test_a_member_reconnects_when_it_has_file_descriptors_again(self):
        left, lost = members_of(SERVER, self.folder, "ab")
        ready = [member.start() for member in (left, lost)]
        for member in (left, lost):
            self.run_until_end(member.process)
        self.assertTrue(all(until(each) for each in ready), left.log.read_text())
        lost.end(signal.SIGKILL)
        before = resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE, (0, before[1]))
        told = until(lambda: "Too many open files" in left.log.read_text())
        self.assertTrue(told, left.log.read_text()[-2000:])
        resource.prlimit(left.process.pid, resource.RLIMIT_NOFILE, before)
        lost.start()
        self.run_until_end(lost.process)
        self.assertTrue(until(lambda: put(left.client, "k", "v")[0] == 200), left.log.read_text()[-2000:])

    def test_http2_streams_and_resets_are_limited(self):
        member = self.alone("--max-concurrent-streams", "7", "--max-stream-resets", "1")
        with socket.create_connection(("127.0.0.1", member.client), timeout=PATIENCE) as connection:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, b""))
            heard = frames(connection)
            settings = dict(struct.iter_unpack(">HI", next(heard)[1]))
            self.assertEqual(settings[3], 7, "the server announces the maximum number of streams")
            for stream in range(1, 99, 2):
                connection.sendall(frame(HEADERS, stream, A_RANGE) + frame(RESET, stream, struct.pack(">I", 8)))
            last_words = next(payload for kind, payload in heard if kind == GOAWAY)
            self.assertEqual(last_words[4:8], struct.pack(">I", 0xb), "the error code is ENHANCE_YOUR_CALM")

    @staticmethod
    def third_watch(port):
        wish = json.dumps({"create_request": {"key": encoded("w")}})
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)
        connection.request("POST", "/v3/watch", wish * 3)
        answer = connection.getresponse()
        refused = None
        while refused is None:
            refused = json.loads(answer.readline())["result"].get("cancel_reason")
        connection.close()
        return refused

    @staticmethod
    def read_end(port, said):
        """Sends some bytes. Returns everything that the server sends until it closes the connection."""
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
            connection.sendall(said)
            heard = b""
            while more := connection.recv(4096):
                heard += more
            return heard

    def count_connections(self, port):
        def refused():
            held = [socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) for _ in range(4)]
            held[3].settimeout(0.1)  # less than --header-timeout, after which the other connections are also closed
            try:
                return held[3].recv(1) == b""
            except TimeoutError:
                return False
            finally:
                for each in held:
                    each.close()
        self.assertTrue(until(refused), "the fourth connection is closed immediately")


def run_tests():
    result = unittest.main(exit=False, verbosity=1).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - len(result.skipped) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    run_tests()
