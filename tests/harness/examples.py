"""Runs the examples as processes, for their tests."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
from lib.ports import free_port  # noqa: E402,F401

EXAMPLES = pathlib.Path(__file__).resolve().parents[3] / "examples"
BINARIES = os.path.join(os.environ.get("QUORATE_BUILD", "build"), "bin")


def temporary_folder(name):
    """Returns a TemporaryDirectory, in memory if there is room. Syncs to a disk would take most of the time of the tests,
    and make no difference for kill -9."""
    has_room = os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 512 << 20
    return tempfile.TemporaryDirectory(prefix=f"quorate-{name}-", dir="/dev/shm" if has_room else None)


class Process:
    """A process that answers each line of input with one line."""

    def __init__(self, *command, folder=None, greets=True, env=None):
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                         stderr=subprocess.PIPE, text=True, bufsize=1, cwd=folder, env=env)
        self.pid = self._process.pid
        self.greeting = self.hear() if greets else None

    def send(self, line):
        self._process.stdin.write(line + "\n")

    def ask(self, line):
        self.send(line)
        return self.hear()

    def hear(self):
        line = self._process.stdout.readline()
        if not line:
            raise AssertionError(f"{self._process.args} has ended: {self._process.stderr.read()}")
        return line.rstrip("\n")

    def kill(self):
        self._process.send_signal(signal.SIGKILL)
        self._end()

    def close(self):
        """Closes the input, after which the process stops. Returns its exit code."""
        self._process.stdin.close()
        return self._end()

    def _end(self):
        code = self._process.wait()
        for stream in (self._process.stdin, self._process.stdout, self._process.stderr):
            with contextlib.suppress(BrokenPipeError):  # the process has not read its last input
                stream.close()
        return code


class ClusterTest(unittest.TestCase):
    """A test with three members of the example BINARY, which have the numbers 1, 2 and 3."""

    BINARY = None
    GREETS = False

    def setUp(self):
        # The tests wait for conditions. The alarm only ends a test whose condition never comes true.
        signal.signal(signal.SIGALRM, lambda *_: self.fail("the test hangs"))
        signal.alarm(300)
        self.addCleanup(signal.alarm, 0)
        self.folder = self.enterContext(temporary_folder(self.BINARY))
        self.addresses = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
        self.client_addresses = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
        self.nodes = {}
        self.addCleanup(lambda: self.kill(*self.nodes))

    def arguments(self, number):
        """Returns the arguments of a member, except for the flags of start()."""
        return [os.path.join(self.folder, str(number)), self.addresses[number], *self.addresses.values()]

    def start(self, *numbers, flags=()):
        for number in numbers:
            self.nodes[number] = Process(os.path.join(BINARIES, self.BINARY), *self.arguments(number), *flags,
                                         greets=self.GREETS)

    def start_cluster(self):
        self.start(1, 2, 3, flags=["--new"])

    def kill(self, *numbers):
        for number in numbers:
            self.nodes.pop(number).kill()

    def restart(self, *numbers):
        self.kill(*numbers)
        self.start(*numbers)

    def ask(self, number, line):
        """Sends a line to a member, and repeats it while the member refuses it. A refused request has no effect."""
        while (answer := self.nodes[number].ask(line)).startswith("refused"):
            pass
        return answer

    def assert_conforms(self):
        """Runs the conformance suite on the state machine of the example."""
        done = subprocess.run([os.path.join(BINARIES, f"{self.BINARY}_check"), self.folder], capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
