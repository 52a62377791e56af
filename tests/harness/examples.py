"""Runs the examples, and other programs that use the library."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from lib.ports import free_port

from .processes import ROOT, output_of, run

EXAMPLES = ROOT / "examples"
BUILD = Path(os.environ.get("QUORATE_BUILD", ROOT / "build")).resolve()
BINARIES = BUILD / "bin"


def build_tool(*command, **options):
    """Runs a compiler or another slow program that must succeed, and returns its output."""
    return output_of(*command, timeout=None, **options)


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


class Example:
    """Three members of an example, which have the numbers 1, 2 and 3. A `with` statement kills them at its end."""

    def __init__(self, name, folder, greets=False):
        self.name, self.folder, self.greets = name, folder, greets
        self.program, self.environment = [BINARIES / name], None
        self.addresses = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
        self.client_addresses = {number: f"127.0.0.1:{free_port()}" for number in (1, 2, 3)}
        self.nodes = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill(*self.nodes)

    def arguments(self, number, flags):
        return [self.folder / str(number), self.addresses[number], *flags, *self.addresses.values()]

    def start(self, *numbers, flags=()):
        for number in numbers:
            self.nodes[number] = Process(*self.program, *self.arguments(number, flags), greets=self.greets, env=self.environment)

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

    def ask_any(self, line):
        """Sends a line to one member after the other, until one accepts it. Returns its answer and its number."""
        while True:
            for number, node in self.nodes.items():
                if not (answer := node.ask(line)).startswith("refused"):
                    return answer, number

    def assert_conforms(self):
        """Runs the conformance suite on the state machine of the example."""
        done = run(BINARIES / f"{self.name}_check", self.folder, timeout=None)
        assert (done.returncode, done.stderr) == (0, ""), done.stderr
