"""Tests what an operator uses of `quorate serve`: flags, the configuration file, restarts, metrics and systemd."""

import json
import re
import shutil
import signal
import socket

import pytest

from harness import TIMEOUT, encoded, free_port, free_ports, output_of, run, until
from harness.probes import fetch


def test_with_a_configuration_file_other_flags_are_ignored(cluster, folder):
    member, = cluster.define(["flag"], "--config-file", folder / "etcd.yml")
    (folder / "etcd.yml").write_text(f"""
name: configured
data-dir: {folder}/data
listen-client-urls: {member.client_url}
advertise-client-urls: {member.client_url}
listen-peer-urls: {member.peer_url}
initial-advertise-peer-urls: {member.peer_url}
initial-cluster: configured={member.peer_url}
log-outputs: [stderr, {folder}/log]
client-transport-security:
  cert-file:
  client-cert-auth: false
""")
    member.start()
    until(lambda: "ready to serve" in (folder / "log").read_text())
    assert re.search("ignored: .*--name", (folder / "log").read_text())
    members = member.call("cluster/member/list")["members"]
    assert [each["name"] for each in members] == ["configured"]


def test_a_directory_of_another_cluster_is_refused(cluster, folder):
    member = cluster.start_single("--data-dir", folder / "not" / "there", "--initial-cluster-token", "A",
                                  "--enable-grpc-gateway=false")
    with member.post("kv/range", "{}") as response:
        assert response.status == 404, "the gateway is disabled"
    assert member.stop() == 0
    member.flags += ["--initial-cluster-token", "B"]
    assert member.run_until_exit() == 1
    assert "holds a member of the cluster 'A', and not of 'B'" in member.log()


def test_a_directory_of_another_cluster_is_refused_when_all_members_start_together(cluster):
    kept, *others = cluster.start_new("abc")
    cluster.kill()
    kept.launch()
    kept.wait_for_log('"starting"')  # no other member runs yet
    # Paused, because the others would refuse to create a new cluster if they could reach this member.
    kept.pause()
    for member in others:
        shutil.rmtree(member.data)
        member.flags.append("--initial-cluster-token=new")
    cluster.start(*others)
    kept.resume()
    assert kept.wait_for_exit() == 1
    assert "holds a member of cluster" in kept.log()


def test_the_log_can_be_in_another_directory_which_is_then_required(cluster, folder):
    member = cluster.start_single("--wal-dir", folder / "another" / "disk")
    member.put("k", "v")
    for _ in range(70):  # 70 MB; there must be no snapshot, which would copy the store to the other disk
        member.put("large", "v" * 1_000_000)
    member.call("maintenance/defragment")
    assert list((folder / "another" / "disk" / "node" / "snapshots").iterdir()) == []
    assert member.stop(signal.SIGKILL) == -signal.SIGKILL
    there = member.flags[-2:]
    del member.flags[-2:]
    assert member.run_until_exit() == 1
    assert "pass the member's original --wal-dir" in member.log()
    member.flags += there
    member.start()
    assert member.get("k") == "v"


def test_invalid_flags_are_refused_before_anything_is_written(quorate, folder):
    urls = {"client": "http://127.0.0.1:1", "peer": "http://127.0.0.1:2"}
    (folder / "etcd" / "member" / "wal").mkdir(parents=True)
    (folder / "etcd" / "member" / "snap").mkdir()
    (folder / "etcd" / "member" / "snap" / "db").touch()
    for flags, words in [
            (["--advertise-client-urls", "node1"], "--advertise-client-urls: 'node1' is not a URL"),
            (["--advertise-client-urls", "http://node1:1/x"], "the port is not a number"),
            (["--listen-client-urls", "http://node1.invalid:1"], "cannot listen at node1.invalid:1"),
            (["--initial-cluster", f"b={urls['peer']}"], "--name: 'a' is not in --initial-cluster"),
            (["--initial-cluster", "a=http://127.0.0.1:3"], "different peer URLs for 'a'"),
            (["--listen-client-urls", urls["peer"]], "127.0.0.1:2 is in --listen-peer-urls as well"),
            (["--listen-client-http-urls", urls["client"]], "http-urls: 127.0.0.1:1 is in --listen-client-urls as well"),
            (["--data-dir", folder / "etcd"], "is a data directory of etcd"),
            (["--data-dir", folder / "etcd" / "member"], "is a data directory of etcd")]:
        done = run(quorate, "serve", "--name", "a", "--data-dir", folder / "data",
                   "--listen-client-urls", urls["client"], "--advertise-client-urls", urls["client"],
                   "--listen-peer-urls", urls["peer"], "--initial-advertise-peer-urls", urls["peer"], *flags)
        assert done.returncode == 1, flags
        assert words in done.stderr
        assert not (folder / "data").exists(), flags


def test_listen_client_http_urls_separates_http_from_grpc(cluster):
    port = free_port()
    member = cluster.start_single("--listen-client-http-urls", f"http://127.0.0.1:{port}")
    assert fetch(port, None, "/v3/kv/put", json.dumps({"key": encoded("k"), "value": encoded("v")}))[0] == 200
    assert "true" in member.page("/health", port)
    for path in "/health", "/v3/kv/range":
        assert fetch(member.client_port, None, path)[0] == 404
    assert member.etcdctl("get", "k") == "k\nv"
    assert run("etcdctl", f"--endpoints=127.0.0.1:{port}", "get", "k").stdout == ""


def test_max_learners_limits_the_number_of_learners(cluster):
    member = cluster.start_single("--max-learners", "2")
    answers = [member.try_call("cluster/member/add", peerURLs=[f"http://127.0.0.1:{port}"], isLearner=True)
               for port in free_ports(3)]
    assert [status for status, _ in answers[:2]] == [200, 200]
    assert "too many learner members" in answers[2][1]["message"]


def test_systemd_is_notified_and_sigusr1_enables_debug_messages(cluster, folder, monkeypatch):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        path = str(folder / "notify")
        manager.bind(path)
        manager.settimeout(TIMEOUT)
        monkeypatch.setenv("NOTIFY_SOCKET", path)
        member = cluster.start_single("--log-format", "text")
        assert manager.recv(100) == b"READY=1"
        member.process.send_signal(signal.SIGUSR1)
        member.wait_for_log("log-level=debug")
        assert member.stop() == 0
        assert manager.recv(100) == b"STOPPING=1"


def test_the_quota_follows_the_disk_after_a_restart_without_the_flag(cluster):
    member = cluster.start_single("--quota-backend-bytes", "20000")
    assert member.metric("etcd_server_quota_backend_bytes") == 20000
    assert member.stop() == 0
    del member.flags[-2:]
    member.start()
    until(lambda: member.metric("etcd_server_quota_backend_bytes") > 20000)


def test_the_directory_of_another_member_is_refused(cluster):
    one, other = cluster.start_new("ab")
    cluster.stop()
    one.data = other.data
    assert one.run_until_exit() == 1
    assert "give 'a' its own directory" in one.log()


def test_the_folder_member_is_refused_as_a_data_directory(cluster):
    member = cluster.start_single()
    member.stop()
    member.data /= "member"
    assert not member.try_start() and "pass its parent" in member.log()


def test_a_restarted_member_never_returns_an_older_state(cluster):
    member = cluster.start_single()
    member.put("k", "v")

    def served():
        try:
            return member.try_get("k", serializable=True)
        except OSError:
            return None

    for how in (signal.SIGTERM, signal.SIGKILL) * 3:
        member.stop(how)
        member.launch()
        status, found = until(served)
        assert (status, found.get("count")) == (200, "1")


def test_a_member_without_a_majority_answers_serializable_reads(cluster):
    a, b, c = cluster.start_new("abc")
    a.put("k", "v")
    assert c.get("k") == "v"
    a.kill()
    b.kill()
    assert c.get("k", serializable=True) == "v"


def test_entries_that_are_only_on_disk_survive_a_restart(cluster):
    value = "x" * 300_000
    member = cluster.start_single()
    for number in range(10):
        member.put(f"k{number}", value)
    for how in (signal.SIGTERM, signal.SIGKILL):
        member.stop(how)
        member.start()
        status, found = member.try_get("k", range_end=encoded("l"))
        assert (status, found["count"]) == (200, "10")


def test_a_streamed_range_may_exceed_the_limits_for_unread_responses(quorate, cluster):
    member = cluster.start_single("--memory-budget=128MiB")  # permits 8 MiB of unread responses
    for number in range(10):
        member.put(f"k{number}", "v" * 1_000_000)
    printed = output_of(quorate, "ctl", f"--endpoints={member.client_url}", "get", "k", "--prefix", "--stream",
                        f"--command-timeout={TIMEOUT}s")
    assert printed.split("\n") == [line for number in range(10) for line in (f"k{number}", "v" * 1_000_000)]
    assert re.search('grpc_server_msg_sent_total{grpc_method="RangeStream".* 10\n', member.page("/metrics"))


def test_deleted_keys_are_not_counted(cluster):
    member = cluster.start_single()
    for key in "ab":
        member.put(key, "v")
    member.call("kv/deleterange", key=encoded("a"))
    assert member.metric("etcd_debugging_mvcc_keys_total") == 1


def test_the_durations_of_requests_are_measured_by_type_and_result(cluster):
    member = cluster.start_single()
    for key in ("a", "b", ""):
        member.try_put(key, "value")
    name = "etcd_server_request_duration_seconds_count"
    assert member.metric(name + '{success="true",type="Put"}') == 2
    assert member.metric(name + '{success="false",type="Put"}') == 1


def test_all_interfaces_include_ipv6(cluster, folder):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    member, = cluster.define("a", f"--audit-log={folder}/audit")
    ports = {"client": member.client_port, "peer": member.peer_port, "metrics": free_port()}
    member.flags += [f"--listen-{name}-urls=http://0.0.0.0:{port}" for name, port in ports.items()]
    member.start()
    for port in ports.values():
        for host in "127.0.0.1", "::1":
            socket.create_connection((host, port), TIMEOUT).close()
    member.call("auth/role/add", name="r")
    until(lambda: '"remote-addr":"127.0.0.1:' in (folder / "audit").read_text(), "an IPv4 client has its usual address")


def test_the_peer_port_shows_the_version_and_the_members(cluster):
    member = cluster.start_single()
    for port in (member.client_port, member.peer_port):
        assert json.loads(member.page("/version", port)) == {"etcdserver": "3.7.1", "etcdcluster": "3.7.0", "storage": "3.7.0"}
    listed, = member.call("cluster/member/list")["members"]
    listed["id"] = int(listed.pop("ID"))
    assert json.loads(member.page("/members", member.peer_port)) == [listed]


def test_ctl_logs_in_if_the_status_needs_a_login(quorate, cluster):
    member = cluster.start_single("--bcrypt-cost", "4")
    for command in ("user add root:p", "auth enable", "--user root:p endpoint status"):
        printed = output_of(quorate, "ctl", f"--endpoints={member.client_url}", *command.split())
    assert "3.7.1" in printed


def test_with_a_root_password_the_port_opens_only_when_a_login_is_required(cluster, folder):
    (folder / "password").write_text("first-secret\n")
    first, second = cluster.define("ab", f"--root-password-file={folder}/password", "--bcrypt-cost=4")
    first.launch()
    first.wait_for_log("cannot publish this member yet")
    with socket.socket() as client:
        assert client.connect_ex((first.host, first.client_port)) != 0
    second.start()
    first.wait_until_ready()
    for member in (first, second):
        assert "user name is empty" in member.try_put("key", "value")[1]["message"]
        member.etcdctl("--user=root:first-secret", "put", "key", "value")
        assert "first-secret" not in member.log()


def test_a_root_without_a_password_gets_one_before_authentication_is_enabled(cluster, folder):
    member = cluster.start_single("--bcrypt-cost=4")
    member.call("auth/user/add", name="root", options={"no_password": True})
    member.stop()
    (folder / "password").write_text("secret")
    member.flags.append(f"--root-password-file={folder}/password")
    member.start()
    member.etcdctl("--user=root:secret", "put", "key", "value")


def test_a_start_changes_the_root_password_only_if_its_file_has_changed(cluster, folder):
    def restart_with(password):
        member.stop()
        (folder / "password").write_text(password)
        member.start()
        return member.call("auth/status")["authRevision"]

    member = cluster.start_single("--bcrypt-cost=4")
    member.flags.append(f"--root-password-file={folder}/password")
    assert restart_with("old") == restart_with("old")
    restart_with("new")
    assert [member.try_call("auth/authenticate", name="root", password=each)[0] for each in ("old", "new")] == [400, 200]
    member.stop()
    (folder / "password").write_text("\n")
    assert member.run_until_exit() == 1
    assert "password is empty" in member.log()


def test_slow_requests_are_logged_and_counted(cluster):
    member = cluster.start_single("--experimental-warning-apply-duration", "1us")
    member.put("slow-key", "value")
    member.wait_for_log("slow-key")
    lines = [json.loads(line) for line in member.log().splitlines() if "too long" in line]
    assert any('put:<key:"slow-key" value_size:5 >' in line["request"] for line in lines), lines
    assert member.metric("etcd_server_slow_apply_total") > 0
    until(lambda: member.metric("quorate_apply_duration_seconds_count") > 0)
    member.call("maintenance/hash")
    assert member.metric("quorate_hash_duration_seconds_count") == 1
