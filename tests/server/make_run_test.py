"""Tests scripts/run, the script behind `make run`: it starts three servers, and leaves no file and no process behind."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import urllib.error
import urllib.request

import pytest

from harness import ROOT, TIMEOUT, background, free_ports, output_of, run, until

SCRIPT = ROOT / "scripts" / "run"


@pytest.fixture
def port():
    """A port N such that N to N + 21 are free. The script uses six of them."""
    while True:
        ports = free_ports(22)
        if ports[-1] == ports[0] + 21:
            return ports[0]


def used_ports(first):
    def is_used(port):
        with socket.socket() as attempt:
            return attempt.connect_ex(("127.0.0.1", port)) == 0

    return [first + more for more in (0, 1, 10, 11, 20, 21) if is_used(first + more)]


@contextlib.contextmanager
def serving(quorate, port, output):
    """Runs the script with its files beside the file `output`. Yields the process when the servers have started."""
    with output.open("w") as file, background(SCRIPT, "--port", port, quorate, stdout=file, stderr=file, stdin=subprocess.DEVNULL,
                                              env=dict(os.environ, TMPDIR=output.parent)) as script:
        until(lambda: "To stop: Ctrl-C" in output.read_text() or script.poll() is not None)
        assert script.poll() is None, output.read_text()
        yield script


@pytest.mark.parametrize("how", ["SIGTERM", "SIGINT"])
def test_the_cluster_serves_until_a_signal_and_leaves_nothing(quorate, folder, port, how):
    output = folder / "output"
    with serving(quorate, port, output) as script:
        etcdctl = "etcdctl", "--endpoints", re.search(r"ETCDCTL_ENDPOINTS=(\S+)", output.read_text())[1]
        output_of(*etcdctl, "put", "greeting", "hello")
        assert output_of(*etcdctl, "get", "greeting", "--print-value-only") == "hello"
        script.send_signal(signal.Signals[how])
        assert script.wait(TIMEOUT) == 0
    assert "The cluster has stopped" in output.read_text()
    until(lambda: os.listdir(folder) == ["output"] and not used_ports(port))


def test_the_printed_commands_kill_and_restart_the_leader(quorate, folder, port):
    output = folder / "output"
    with serving(quorate, port, output):
        console, victim = re.search(r"(http://\S+)/console.*kill -9 (\d+)", output.read_text(), re.S).groups()

        def leader():
            with urllib.request.urlopen(f"{console}/v3/maintenance/status", b"{}", TIMEOUT) as response:
                return json.load(response).get("leader")

        first = leader()
        os.kill(int(victim), signal.SIGKILL)
        until(lambda: leader() not in (first, None))
        for url in console, f"{console}/console/":
            with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": "text/html"})) as page:
                assert page.url == f"{console}/console"
        with pytest.raises(urllib.error.HTTPError, match="404"):
            urllib.request.urlopen(console)
        until(lambda: "To restart" in output.read_text())
        os.kill(int(re.search(r"kill -USR1 (\d+)", output.read_text())[1]), signal.SIGUSR1)
        endpoints = re.search(r"ETCDCTL_ENDPOINTS=(\S+)", output.read_text())[1]
        until(lambda: run("etcdctl", "--endpoints", endpoints, "endpoint", "health").returncode == 0)


def test_the_program_follows_the_habits_of_other_programs(quorate):
    assert re.fullmatch(r"quorate \d+\.\d+\.\d+", output_of(quorate, "--version"))
    assert "Subcommands:\n  serve " in output_of(quorate, "help")
    for words in ["serve"], ["backup", "undo"], ["ctl", "put"], ["cert", "create"]:
        assert output_of(quorate, "help", *words) == output_of(quorate, *words, "--help")
    assert output_of(quorate, "ctl", "help", "put") == output_of(quorate, "ctl", "put", "--help")
    assert len(re.findall(r"^[A-Z].*:\n  --", output_of(quorate, "help", "serve"), re.M)) == 10


def test_the_servers_end_when_the_script_is_killed(quorate, folder, port):
    with serving(quorate, port, folder / "output") as script:
        script.kill()
    until(lambda: not used_ports(port))


def test_try_ends_by_itself(quorate, folder, port):
    output_of(SCRIPT, "--port", port, "--try", quorate, env={"TMPDIR": folder})
    assert not os.listdir(folder) and not used_ports(port)


def test_the_error_names_the_port_that_is_in_use(quorate, port):
    with socket.create_server(("127.0.0.1", port + 11)):
        done = run(SCRIPT, "--port", port, quorate)
    assert done.returncode == 1 and f"port {port + 11} on 127.0.0.1 is in use" in done.stderr


def test_make_run_calls_the_script():
    assert "scripts/run --port 4000 build/quorate" in output_of("make", "-n", "run", "PORT=4000", cwd=ROOT)
