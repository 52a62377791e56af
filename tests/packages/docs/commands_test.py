"""Runs every shell command in README.md and docs/. Each page has its own folder, in which its commands run one by one.

Ports are replaced by free ones. A command that runs for a long time is stopped after a second. It passes if it has not
failed until then. The commands in LONG take too long here. Except for the benchmark, CI or the nightly tests run them
(tests/steps).
"""

import os
import re
import signal
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import ROOT, background, free_port, free_ports, output_of, run, until
from harness.examples import BUILD
from harness.guide import PAGES
from harness.pages import blocks, pages

# docs_test.py runs the commands on these pages.
ELSEWHERE = ("docs/library/tutorial.md", "docs/library/c-abi.md")
# tests/server/guide_test.py runs the commands that need several hosts.
ELSEWHERE += tuple(f"docs/server/{page}.md" for page in (*PAGES, "back-up-etcd"))
LISTED = re.compile(r"(\./dev mutants|pytest)\b")
LONG = re.compile(r"\./dev (bench(?= compare| cloud)|fuzz|night|portable|test|transcripts)\b")
CLIENT = re.compile(r"^(etcdctl|quorate ctl|quorate top) ", re.M)
# When a server has printed one of these lines, it has created its directory and can be restarted.
BEGUN = re.compile(b"ready to serve client requests|cannot connect to")
# Files that the commands use, and that a reader would have.
FILES = {"random-7.transcript": "nodes 3\ncampaign 1\n", "Makefile": "deploy:\n\ttrue\n",
         "test.log": '{"raft":"start","time":0,"server":0,"role":"follower","currentTerm":0,"commitIndex":0}\n',
         **{f"{name}.trace": f'{{"at":0,"kind":"member","name":"{name}","node":{ord(name)}}}\n' for name in "abc"}}


class Reader:
    """Runs the commands of pages. Clients use the cluster, and a long command is stopped after `seconds`."""

    def __init__(self, cluster, seconds):
        self.home, self.seconds, self.ports = cluster.folder, seconds, {}
        for number, member in enumerate(cluster.members):
            self.ports |= {2379 + 100 * number: member.client_port, 2380 + 100 * number: member.peer_port}

    def run_page(self, page):
        """Runs the commands of a page. Returns a description of each one that failed."""
        folder = self.home / page.replace("/", "-")
        folder.mkdir()
        (folder / "build").symlink_to(BUILD)
        for name, text in FILES.items():
            (folder / name).write_text(text)
        environment = self.environment()
        failures = []
        for number, text in blocks(page, "sh"):
            if page == "README.md" and "build/bin/counter" in text:
                continue  # docs_test.py runs this block
            ports = dict(self.ports) if CLIENT.search(text) else {}
            text = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: str(ports.setdefault(int(found[0]), free_port())), text)
            for line in text.replace("\\\n", "").splitlines():
                failure = self.failure_of(line, folder, environment)
                failures += [f"{page}:{number}: {line}\n{failure}\n"] if failure else []
        return "".join(failures)

    def failure_of(self, line, folder, environment):
        """Runs a line. Returns the reason if it failed."""
        if line.startswith("make "):
            return None  # test_make
        if found := LONG.match(line):
            return None if (ROOT / "scripts/dev" / found[1]).exists() else "there is no such command"
        if LISTED.match(line):
            flag = "--collect-only" if line.startswith("pytest") else "--list"
            line, folder = re.sub(r" *(#|$)", rf" {flag} \1", line, count=1), ROOT
        # Skips the build, which ./dev does first.
        line = line.replace("./dev bench fleet", "build/quorate-lab bench fleet")
        # A client's command can fail in the first seconds after a server has started, so it is repeated.
        end = time.monotonic() + (10 if CLIENT.match(line) else 0)
        while (failure := self.run_line(line, folder, environment)) and time.monotonic() < end:
            time.sleep(0.5)
        return failure

    def run_line(self, line, folder, environment):
        """Runs a line until it ends, or for a limited time. Returns its exit code and its output if it failed."""
        with tempfile.TemporaryFile("w+", dir=self.home) as out:
            process = subprocess.Popen(["bash", "-o", "pipefail", "-c", line], cwd=folder, env=environment,
                                       stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)
            if "quorate serve" in line:
                until(lambda: process.poll() is not None or BEGUN.search(os.pread(out.fileno(), 1 << 20, 0)))
            try:
                ends = CLIENT.match(line) or LISTED.match(line)
                code = process.wait(None if ends else 1 if "serve" in line else self.seconds)
            except subprocess.TimeoutExpired:
                # After SIGKILL, a benchmark would leave its data directories behind.
                os.killpg(process.pid, signal.SIGTERM if " bench " in line else signal.SIGKILL)
                process.wait()
                return None
            out.seek(0)
            return f"ended with {code}\n{out.read()}" if code != 0 else None

    def environment(self):
        """Returns the variables of a new terminal. They also replace the default ports of a server by free ones."""
        client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        mine = {name: text for name, text in os.environ.items() if not name.startswith(("ETCD", "QUORATE_"))}
        return mine | {
            "PATH": f"{BUILD}:{mine['PATH']}", "HOME": str(self.home), "TMPDIR": str(self.home),
            "ETCDCTL_API": "3", "ETCDCTL_ENDPOINTS": f"127.0.0.1:{self.ports[2379]}",
            "QUORATE_LISTEN_CLIENT_URLS": client, "QUORATE_ADVERTISE_CLIENT_URLS": client,
            "QUORATE_LISTEN_PEER_URLS": peer, "QUORATE_INITIAL_ADVERTISE_PEER_URLS": peer}


def test_no_command_fails(cluster, etcd, prometheus, pytestconfig):
    # The nightly tests run each command for up to a minute, and one page at a time, so that benchmarks are not disturbed.
    seconds, at_once = (60, 1) if pytestconfig.option.night else (1, 4)
    cluster.start_new("abc")
    with ThreadPoolExecutor(at_once) as pool:
        failures = "".join(pool.map(Reader(cluster, seconds).run_page, [page for page in pages() if page not in ELSEWHERE]))
    assert not failures, failures


def test_the_demo_tells_its_story_on_one_screen():
    output = output_of("scripts/demo", "build/quorate-lab", cwd=ROOT)
    for part in ("simulated", "becomes the leader", "heartbeat", "crashes", "n1 has x=2, n2 has x=2, n3 has x=2",
                 "28 passed, 0 failed"):
        assert part in output
    assert len(output.splitlines()) < 24 and max(map(len, output.splitlines())) <= 80
    assert (ROOT / re.search(r"docs/\S+", output)[0]).exists()


def test_the_demo_and_the_counter_compile_nothing_of_the_server(folder):
    """Hides the server's libraries from CMake, and lists what it would compile."""
    hidden = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("RocksDB", "Protobuf", "absl", "nlohmann_json", "yaml-cpp")]
    output_of("cmake", "-G", "Ninja", "-S", ROOT, "-B", folder, "-DQUORATE_SERVER=OFF", *hidden, timeout=None)
    assert "runtime" not in output_of("ninja", "-C", folder, "-t", "commands", "quorate-lab")
    assert "server" not in output_of("ninja", "-C", BUILD, "-t", "commands", "quorate-lab", "example_counter")


def test_make_play_serves_the_playground():
    port = free_port()
    with background(ROOT / "lab/playground/serve.py", BUILD, str(port), env={"PATH": os.environ["PATH"]}):
        for path, file in ("", ROOT / "web/dist/playground.html"), ("playground.wasm", BUILD / "playground.wasm"):
            command = ["curl", "-sf", f"127.0.0.1:{port}/{path}"]
            until(lambda: subprocess.run(command, capture_output=True).stdout == file.read_bytes())
        assert "PORT=" in run(ROOT / "lab/playground/serve.py", BUILD, str(port)).stderr


def test_make():
    """Checks that the `make` commands on all pages exist, and that CI runs the scripts behind them."""
    typed = {line.split("#")[0].strip() for page in pages() for _, text in blocks(page, "sh") for line in text.splitlines()}
    done = {"make build": "scripts/dev/build", "make run": "scripts/run", "make test": "dev test",
            "make play": "serve.py", "make demo": "scripts/demo", "make counter": "example_counter"}
    assert {line for line in typed if line.startswith("make")} <= set(done)
    for line, by in done.items():
        assert by.removeprefix("scripts/") in output_of(*line.split(), "-n", cwd=ROOT).replace("dev build", "dev/build")
