"""Tests the counters in C, C++ and Python that pass commands as bytes: three processes, which are killed and restarted."""

import os
import resource
import subprocess
import sys

import pytest

from harness import free_port, output_of, run
from harness.examples import BUILD, EXAMPLES, Example

WITH_LIBRARY = {**os.environ, "LD_LIBRARY_PATH": str(BUILD)}


class Counter(Example):
    def start(self, *numbers, flags=()):
        super().start(*numbers, flags=flags)
        for number in numbers:
            assert self.nodes[number].greeting == f"n{number} is ready"

    def add(self, amount):
        """Adds an amount once. Returns the sum, and the number of the leader."""
        total, leader = self.ask_any(f"add {amount}")
        return int(total), leader

    def get(self, number):
        """Returns the sum with a linearizable read."""
        return int(self.ask(number, "get"))


@pytest.fixture(params=["counter_c", "counter_bytes", "counter_python"])
def example(request, folder):
    with Counter(request.param, folder, greets=True) as example:
        if request.param == "counter_python":
            example.program = [sys.executable, EXAMPLES / "counter_python/counter_python.py"]
            example.environment = WITH_LIBRARY
        example.start_cluster()
        yield example


def test_the_sum_survives_kill_9_of_one_node(example):
    total, leader = example.add(5)
    assert total == 5
    follower = leader % 3 + 1
    example.kill(follower)
    assert example.add(10)[0] == 15
    example.start(follower)
    assert example.get(follower) == 15

    _, leader = example.add(0)
    example.kill(leader)
    assert example.add(100)[0] == 115
    example.start(leader)
    assert [example.get(number) for number in (1, 2, 3)] == [115] * 3


def test_too_few_descriptors_are_an_error(example, folder):
    """Checks that the program ends with an error message, for each limit of file descriptors that is too low."""
    address = f"127.0.0.1:{free_port()}"
    command = [*example.program, folder / "few", address, "--new", address]
    refused = 0
    for limit in range(8, 100):
        done = run(*command, env=example.environment,
                   preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit)))
        if done.returncode == 0:
            break
        assert done.returncode == 1, done.stderr
        assert "Too many open files" in done.stderr
        refused += 1
    assert done.returncode == 0, "100 file descriptors are not enough"
    assert refused > 0


def test_the_sum_survives_kill_9_of_all_nodes(example):
    for amount in range(1, 21):
        total, _ = example.add(amount)
    example.restart(1, 2, 3)
    assert example.get(2) == total


def test_force_new_cluster_continues_with_one_node(example, folder, quorate):
    example.add(5)
    assert example.get(2) == 5
    example.kill(1, 2, 3)
    force = [quorate, "log", "force-new-cluster", folder / "2"]
    assert run(*force).returncode != 0
    output_of(*force, "--i-have-lost-the-majority")
    example.start(2)
    assert example.add(1) == (6, 2)


def test_a_leader_that_stops_can_return(example):
    _, leader = example.add(1)
    assert example.nodes.pop(leader).close() == 0
    assert example.add(1)[0] == 2
    example.start(leader)
    assert example.get(leader) == 2
    assert "group 1" in example.nodes[leader].ask("status")


def test_the_state_machine_in_python_conforms(folder):
    """Runs the conformance suite, because the other tests take no snapshots."""
    script = """if True:
        import counter_python
        from counter_python import *
        quorate = counter_python.quorate = ctypes.CDLL("libquorate_conformance.so")
        texts = [ctypes.create_string_buffer(text) for text in (b"1", b"20", b"-3", b"400")]
        commands = (Command * 4)(*(Command(0, 0, ctypes.addressof(text), len(text.value)) for text in texts))
        call(quorate.quorate_check_machine, byref(COUNTER), commands, c_size_t(4), sys.argv[1].encode(), None, None)
    """
    subprocess.run([sys.executable, "-c", script, folder / "check"], check=True,
                   env={**WITH_LIBRARY, "PYTHONPATH": str(EXAMPLES / "counter_python")})
