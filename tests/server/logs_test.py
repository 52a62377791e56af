"""Tests the log of `quorate serve`: its events, terminals, rotation, and outputs that block or fail."""

import gzip
import json
import os
import pty
import re
import signal
import socket
import subprocess

from harness import TIMEOUT, encoded, run, until
from harness.http2 import DATA, END_HEADERS, HEADERS, PREFACE, frame, grpc_head

READY = "ready to serve client requests"
# A busy test machine can cause these warnings.
SLOW = ("apply request took too long", "slow fdatasync", "delay exceeds half the election timeout")


def events(path, message=None):
    """Returns the complete lines of a JSON log, or only those with this message."""
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [event for event in map(json.loads, lines) if message in (None, event["msg"])]


def wait_for(member, message):
    """Returns the member's last event with this message."""
    return until(lambda: events(member.log_file, message), f"{member.name} logs '{message}'")[-1]


def assert_no_warning(member):
    warnings = [each for each in events(member.log_file) if each["level"] in ("warn", "error")]
    assert [each for each in warnings if not each["msg"].startswith(SLOW)] == []


def test_one_member_starts_and_stops_without_a_warning(cluster):
    member = cluster.start_single()
    assert member.stop() == 0
    assert_no_warning(member)
    assert events(member.log_file)[-1]["msg"] == "stopped"


def test_three_members_warn_only_when_they_lose_a_peer(cluster):
    a, b, c = members = cluster.define("abc", "--log-level=debug")
    for member, message in ((a, "cannot publish this member yet"), (b, READY), (c, READY)):
        member.launch()
        wait_for(member, message)
    for member in members:
        wait_for(member, READY)
        assert_no_warning(member)
    leader = {"a": a, "b": b}[events(a.log_file, "a leader is known")[0]["leader-name"]]
    assert "yes" in [each["granted"] for each in events(leader.log_file, "received a vote")]
    until(lambda: "c" in [each["peer-name"] for each in events(a.log_file, "a peer is connected")])
    c.kill()
    lost = ("warn", "c", wait_for(c, "starting")["local-member-id"])
    until(lambda: lost in [(each["level"], each["peer-name"], each["peer"])
                           for each in events(a.log_file, "a peer cannot be reached")])


def test_rotation_leaves_the_log_of_another_member_alone(cluster, folder):
    other = folder / "x.1.log"
    other.write_text("kept")
    cluster.start_single(f"--log-outputs=stderr,{folder}/x.log", "--enable-log-rotation").stop()
    assert other.read_text() == "kept"


def test_a_fifo_without_a_reader_does_not_block_the_start(cluster, folder):
    os.mkfifo(folder / "fifo")
    assert cluster.start_single(f"--log-outputs=stderr,{folder}/fifo").stop() == 0


def test_a_failed_start_with_a_full_log_disk_is_not_silent(quorate):
    done = run(quorate, "serve", "--log-outputs=/dev/full", "--initial-cluster=wrong")
    assert done.returncode == 1
    assert "--log-outputs stderr" in done.stderr


def test_the_configuration_has_no_secrets(cluster):
    member = cluster.start_single("--initial-cluster-token=planted", "--discovery-password=planted", "--max-txn-ops=77")
    assert wait_for(member, "configuration")["max-txn-ops"] == "77"
    assert "planted" not in member.log()


def test_failed_calls_are_logged_after_sigusr1(cluster):
    member = cluster.start_single()
    member.try_call("lease/revoke", ID=1)
    member.process.send_signal(signal.SIGUSR1)
    wait_for(member, "log level changed")
    member.try_call("auth/authenticate", password=["planted"])
    member.try_get("k", revision=99)
    member.stop()
    assert "future revision" in wait_for(member, "a call has failed")["error"]
    assert not re.search("LeaseRevoke|planted", member.log())


def test_alarms_and_compactions_are_logged(cluster):
    member = cluster.start_single("--quota-backend-bytes=1000")
    member.put("k", "v")
    member.call("kv/compaction", revision=2)
    assert wait_for(member, "compacted the store")["revision"] == 2
    member.try_put("k", "v" * 2000)
    alarm = wait_for(member, "an alarm is active")
    assert (alarm["level"], alarm["alarm"], alarm["member-name"]) == ("warn", "NOSPACE", "a")
    member.call("maintenance/alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=str(int(alarm["member"], 16)))
    wait_for(member, "an alarm was disarmed")


def test_both_sides_log_the_transfer_of_a_snapshot(cluster):
    a = cluster.start_single("--election-timeout=1000", "--log-level=debug", "--memory-budget=256MiB")
    for _ in range(160):  # more than the log keeps with this budget
        a.put("k", "v" * 1_000_000)
    wait_for(a, "a snapshot was taken")
    b = cluster.define_joining("b", "--initial-cluster-token=another")
    a.call("cluster/member/add", peerURLs=[b.peer_url], isLearner=True)
    b.launch()
    for message in ("a peer has rejected an append", "sending a snapshot", "sent a snapshot"):
        assert wait_for(a, message)["peer"] == wait_for(b, "starting")["local-member-id"]
    for message in ("receiving a snapshot", "received a snapshot"):
        assert wait_for(b, message)["peer-name"] == "a"
    wait_for(b, "installed a snapshot")


def test_a_watch_stream_without_a_login_gets_few_audit_records(cluster):
    member = cluster.start_single("--audit-keys=/", "--bcrypt-cost=4")
    member.call("auth/user/add", name="root", password="p")
    member.call("auth/user/grant", user="root", role="root")
    member.call("auth/enable")
    headers = grpc_head("Watch/Watch", (":authority", "localhost"))
    watch = b"\0\0\0\0\x05\x0a\x03\x0a\x01/"
    with socket.create_connection(("127.0.0.1", member.client_port), TIMEOUT) as client:
        client.sendall(PREFACE + frame(HEADERS, END_HEADERS, 1, headers) + frame(DATA, 0, 1, watch * 50))
        answers = b""
        while answers.count(b"etcdserver: ") < 50 and (more := client.recv(65536)):
            answers += more
    member.stop()
    requests = [each["request"] for each in events(member.log_file, "audit") if each["method"] == "Watch/Watch"]
    assert requests == ['create_request { key: "/" }'] * 3 + ["47 more requests without a login"]


def start_with_stdout(cluster, stdout, *flags):
    member, = cluster.define("a", f"--log-outputs={cluster.folder}/a.log", *flags)
    member.launch(stdout=stdout, stderr=None, env=dict(os.environ, NO_COLOR="1"))
    wait_for(member, READY)
    return member


def audit_a_megabyte(member):
    compare = {"key": encoded("/" + "k" * 10_000)}
    member.call("kv/txn", compare=[compare] * 100)


def test_an_unread_pipe_blocks_neither_the_member_nor_its_exit(cluster, folder):
    member = start_with_stdout(cluster, subprocess.PIPE, f"--log-outputs=stdout,{folder}/a.log", "--audit-keys=/")
    for _ in range(3):
        audit_a_megabyte(member)
    assert "ok" in member.page("/livez")
    assert member.stop() == 0
    wait_for(member, "stopped")


def test_the_audit_log_and_a_metric_count_each_dropped_record(cluster):
    member = start_with_stdout(cluster, subprocess.PIPE, "--audit-log=stdout", "--audit-keys=/")
    for _ in range(40):
        audit_a_megabyte(member)
    assert wait_for(member, "cannot write to a log output; dropping lines")["output"] == "stdout"
    dropped = member.metric("quorate_audit_dropped_records_total")
    assert member.metric("quorate_log_dropped_lines_total") == 0
    written = 0
    while (event := json.loads(member.process.stdout.readline()))["msg"] != "audit records were dropped":
        written += event["msg"] == "audit"
    assert (event["count"], written + dropped) == (dropped, 40)


def test_a_closed_pipe_and_a_full_disk_do_not_end_the_member(cluster, folder):
    member = start_with_stdout(cluster, subprocess.PIPE, "--audit-log=stdout", "--audit-keys=/",
                               f"--log-outputs=/dev/full,{folder}/a.log")
    member.process.stdout.close()
    member.put("/k", "v")
    for reason in ("Broken pipe", "No space left"):
        member.wait_for_log(reason)
    assert member.metric("quorate_log_dropped_lines_total") > 0
    assert member.stop() == 0


def test_a_fatal_error_is_written_before_the_exit(cluster):
    member, = cluster.define("a", "--data-dir=/dev/null/data")
    assert member.run_until_exit() == 1
    assert "/dev/null" in events(member.log_file)[-1]["error"]


def test_a_terminal_gets_text_while_a_file_gets_json(cluster, folder):
    screen, terminal = pty.openpty()
    start_with_stdout(cluster, terminal, f"--log-outputs=stdout,{folder}/a.log")
    os.close(terminal)
    with open(screen) as lines:
        assert re.search(r"^\S+ info  a leader is known leader=a\([0-9a-f]+\) term=\d+$",
                         next(line for line in lines if "a leader is known" in line))


def test_files_are_rotated_and_compressed(cluster, folder):
    member = cluster.start_single(f"--audit-log={folder}/audit.log", "--audit-keys=/", "--enable-log-rotation",
                                  '--log-rotation-config-json={"maxsize": 1, "maxbackups": 2, "compress": true}')
    for _ in range(5):
        audit_a_megabyte(member)
    assert member.stop() == 0
    backups = [json.loads(gzip.decompress(path.read_bytes())) for path in folder.glob("audit-*")]
    assert [each["method"] for each in backups] == ["KV/Txn"] * 2
    assert [each["msg"] for each in events(folder / "audit.log")] == ["audit", "audit log closed"]
