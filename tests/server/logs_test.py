#!/usr/bin/env python3
"""Tests the log of `quorate serve`: its events, terminals, rotation, and outputs that block or fail.

usage: logs.py SERVER

Ends with a last line `N passed, M failed`.
"""

import gzip
import json
import os
import pty
import signal
import socket
import subprocess

from operate import DATA, HEADERS, SERVER, SETTINGS, Folder, ask, frame, metric, page, put, run_tests
from serving import PATIENCE, encoded, free_ports, members_of, until

READY = "ready to serve client requests"


def events(path, message=None):
    """Returns the complete lines of a JSON log, or only those with this message."""
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [event for event in map(json.loads, lines) if message in (None, event["msg"])]


class LogTest(Folder):
    def start(self, member, *flags):
        member.command += flags
        member.start()
        self.run_until_end(member.process)

    def wait_for(self, member, message):
        """Returns the member's last event with this message."""
        found = until(lambda: events(member.log, message))
        self.assertTrue(found, f"'{message}' is missing in:\n{member.log.read_text()[-5000:]}")
        return found[-1]


class Events(LogTest):
    # A busy test machine can cause these warnings.
    SLOW = ("apply request took too long", "slow fdatasync", "a delay is long for the election timeout")

    def assert_no_warning(self, member):
        self.assertEqual([each for each in events(member.log)
                          if each["level"] in ("warn", "error") and not each["msg"].startswith(self.SLOW)], [])

    def test_one_member_starts_and_stops_without_a_warning(self):
        member = self.alone()
        self.assertEqual(member.end(), 0)
        self.assert_no_warning(member)
        self.assertEqual(events(member.log)[-1]["msg"], "stopped")

    def test_three_members_warn_only_when_they_lose_a_peer(self):
        a, b, c = members = members_of(SERVER, self.folder, "abc")
        for member, message in ((a, "cannot publish this member yet"), (b, READY), (c, READY)):
            self.start(member, "--log-level=debug")
            self.wait_for(member, message)
        for member in members:
            self.wait_for(member, READY)
            self.assert_no_warning(member)
        leader = {"a": a, "b": b}[events(a.log, "a leader is known")[0]["leader-name"]]
        self.assertIn("yes", [each["granted"] for each in events(leader.log, "received a vote")])
        self.assertTrue(until(lambda: "c" in [each["peer-name"] for each in events(a.log, "a peer is connected")]))
        c.end(signal.SIGKILL)
        lost = ("warn", "c", self.wait_for(c, "starting")["local-member-id"])
        self.assertTrue(until(lambda: lost in [(each["level"], each["peer-name"], each["peer"])
                                               for each in events(a.log, "a peer cannot be reached")]))

    def test_rotation_leaves_the_log_of_another_member_alone(self):
        other = self.folder / "x.1.log"
        other.write_text("kept")
        self.alone(f"--log-outputs=stderr,{self.folder}/x.log", "--enable-log-rotation").end()
        self.assertEqual(other.read_text(), "kept")

    def test_a_fifo_without_a_reader_does_not_block_the_start(self):
        os.mkfifo(self.folder / "fifo")
        self.assertEqual(self.alone(f"--log-outputs=stderr,{self.folder}/fifo").end(), 0)

    def test_a_failed_start_with_a_full_log_disk_is_not_silent(self):
        done = subprocess.run([SERVER, "serve", "--log-outputs=/dev/full", "--initial-cluster=wrong"],
                              capture_output=True, text=True, timeout=PATIENCE)
        self.assertEqual(done.returncode, 1)
        self.assertIn("--log-outputs stderr", done.stderr)

    def test_the_configuration_has_no_secrets(self):
        member = self.alone("--initial-cluster-token=planted", "--discovery-password=planted", "--max-txn-ops=77")
        self.assertEqual(self.wait_for(member, "configuration")["max-txn-ops"], "77")
        self.assertNotIn("planted", member.log.read_text())

    def test_failed_calls_are_logged_after_sigusr1(self):
        member = self.alone()
        ask(member.client, "/v3/lease/revoke", {"ID": 1})
        member.process.send_signal(signal.SIGUSR1)
        self.wait_for(member, "the log's level was changed")
        ask(member.client, "/v3/auth/authenticate", {"password": ["planted"]})
        ask(member.client, "/v3/kv/range", {"key": encoded("k"), "revision": 99})
        member.end()
        self.assertIn("future revision", self.wait_for(member, "a call has failed")["error"])
        self.assertNotRegex(member.log.read_text(), "LeaseRevoke|planted")

    def test_alarms_and_compactions_are_logged(self):
        member = self.alone("--quota-backend-bytes=1000")
        put(member.client, "k", "v")
        ask(member.client, "/v3/kv/compaction", {"revision": 2})
        self.assertEqual(self.wait_for(member, "compacted the store")["revision"], 2)
        put(member.client, "k", "v" * 2000)
        alarm = self.wait_for(member, "an alarm is active")
        self.assertEqual((alarm["level"], alarm["alarm"], alarm["member-name"]), ("warn", "NOSPACE", "a"))
        ask(member.client, "/v3/maintenance/alarm",
            {"action": "DEACTIVATE", "alarm": "NOSPACE", "memberID": str(int(alarm["member"], 16))})
        self.wait_for(member, "an alarm was disarmed")

    def test_both_sides_log_the_transfer_of_a_snapshot(self):
        a = self.alone("--election-timeout=1000", "--log-level=debug")
        for _ in range(160):  # more than the leader keeps in its log for slow members
            put(a.client, "k", "v" * 1_000_000)
        self.wait_for(a, "a snapshot was taken")
        client, peer = free_ports(2)
        url = f"http://127.0.0.1:{peer}"
        ask(a.client, "/v3/cluster/member/add", {"peerURLs": [url], "isLearner": True})
        b, _ = self.member("b", client, peer, f"{a.cluster},b={url}", "--initial-cluster-state=existing",
                           "--initial-cluster-token=another")
        for message in ("a peer has rejected an append", "sending a snapshot", "sent a snapshot"):
            self.assertEqual(self.wait_for(a, message)["peer"], self.wait_for(b, "starting")["local-member-id"])
        for message in ("receiving a snapshot", "received a snapshot"):
            self.assertEqual(self.wait_for(b, message)["peer-name"], "a")
        self.wait_for(b, "installed a snapshot")

    def test_a_watch_stream_without_a_login_gets_few_audit_records(self):
        member = self.alone("--audit-keys=/", "--bcrypt-cost=4")
        ask(member.client, "/v3/auth/user/add", {"name": "root", "password": "p"})
        ask(member.client, "/v3/auth/user/grant", {"user": "root", "role": "root"})
        self.assertEqual(ask(member.client, "/v3/auth/enable", {})[0], 200)
        headers = b"\x83\x86\x04\x19/etcdserverpb.Watch/Watch\x01\x09localhost\x0f\x10\x10application/grpc"
        watch = b"\0\0\0\0\x05\x0a\x03\x0a\x01/"
        with socket.create_connection(("127.0.0.1", member.client), PATIENCE) as client:
            client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, b"") +
                           frame(HEADERS, 1, headers) + frame(DATA, 1, watch * 50))
            answers = b""
            while answers.count(b"etcdserver: ") < 50 and (more := client.recv(65536)):
                answers += more
        member.end()
        requests = [each["request"] for each in events(member.log, "audit") if each["method"] == "Watch/Watch"]
        self.assertEqual(requests, ['create_request { key: "/" }'] * 3 + ["47 more requests without a login"])


class Outputs(LogTest):
    def start_with_stdout(self, stdout, *flags):
        [member] = members_of(SERVER, self.folder, "a")
        command = [*member.command, f"--log-outputs={member.log}", *flags]
        member.process = self.run_until_end(subprocess.Popen(command, stdout=stdout, env=dict(os.environ, NO_COLOR="1")))
        if member.process.stdout:
            self.addCleanup(member.process.stdout.close)
        self.wait_for(member, READY)
        return member

    def audit_a_megabyte(self, member):
        compare = {"key": encoded("/" + "k" * 10_000)}
        self.assertEqual(ask(member.client, "/v3/kv/txn", {"compare": [compare] * 100})[0], 200)

    def test_an_unread_pipe_blocks_neither_the_member_nor_its_exit(self):
        member = self.start_with_stdout(subprocess.PIPE, f"--log-outputs=stdout,{self.folder}/a.log", "--audit-keys=/")
        for _ in range(3):
            self.audit_a_megabyte(member)
        self.assertIn("ok", page(member.client, "/livez"))
        self.assertEqual(member.end(), 0)
        self.wait_for(member, "stopped")

    def test_the_audit_log_and_a_metric_count_each_dropped_record(self):
        member = self.start_with_stdout(subprocess.PIPE, "--audit-log=stdout", "--audit-keys=/")
        for _ in range(40):
            self.audit_a_megabyte(member)
        self.assertEqual(self.wait_for(member, "cannot write to a log output, so lines are lost")["output"], "stdout")
        dropped = metric(member.client, "quorate_audit_dropped_records_total")
        self.assertEqual(metric(member.client, "quorate_log_dropped_lines_total"), 0)
        written = 0
        while (event := json.loads(member.process.stdout.readline()))["msg"] != "audit records were dropped":
            written += event["msg"] == "audit"
        self.assertEqual((event["count"], written + dropped), (dropped, 40))

    def test_a_closed_pipe_and_a_full_disk_do_not_end_the_member(self):
        member = self.start_with_stdout(subprocess.PIPE, "--audit-log=stdout", "--audit-keys=/",
                                        f"--log-outputs=/dev/full,{self.folder}/a.log")
        member.process.stdout.close()
        put(member.client, "/k", "v")
        for reason in ("Broken pipe", "No space left"):
            self.assertTrue(until(lambda: reason in member.log.read_text()), reason)
        self.assertGreater(metric(member.client, "quorate_log_dropped_lines_total"), 0)
        self.assertEqual(member.end(), 0)

    def test_a_fatal_error_is_written_before_the_exit(self):
        [member] = members_of(SERVER, self.folder, "a")
        self.start(member, "--data-dir=/dev/null/data")
        self.assertEqual(member.process.wait(PATIENCE), 1)
        self.assertIn("/dev/null", events(member.log)[-1]["error"])

    def test_a_terminal_gets_text_while_a_file_gets_json(self):
        screen, terminal = pty.openpty()
        self.start_with_stdout(terminal, f"--log-outputs=stdout,{self.folder}/a.log")
        os.close(terminal)
        with open(screen) as lines:
            self.assertRegex(next(line for line in lines if "a leader is known" in line),
                             r"^\S+ info  a leader is known leader=a\([0-9a-f]+\) term=\d+$")

    def test_files_are_rotated_and_compressed(self):
        member = self.alone(f"--audit-log={self.folder}/audit.log", "--audit-keys=/", "--enable-log-rotation",
                            '--log-rotation-config-json={"maxsize": 1, "maxbackups": 2, "compress": true}')
        for _ in range(5):
            self.audit_a_megabyte(member)
        self.assertEqual(member.end(), 0)
        backups = [json.loads(gzip.decompress(path.read_bytes())) for path in self.folder.glob("audit-*")]
        self.assertEqual([each["method"] for each in backups], ["KV/Txn"] * 2)
        self.assertEqual([each["msg"] for each in events(self.folder / "audit.log")], ["audit", "audit log closed"])


if __name__ == "__main__":
    run_tests()
