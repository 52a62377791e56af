"""Tests the counters in C, C++ and Python that pass commands as bytes: three processes, which are killed and restarted."""

import os
import resource
import subprocess
import sys
import unittest

from processes import BINARIES, EXAMPLES, Process, free_port, temporary_folder


class CounterInCTest(unittest.TestCase):
    COMMAND = [os.path.join(BINARIES, "counter_c")]
    ENVIRONMENT = None

    def setUp(self):
        self._folder = temporary_folder("counter")
        self._addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        self.nodes = {}
        for number in (1, 2, 3):
            self.start(number, "--new")

    def tearDown(self):
        for node in self.nodes.values():
            node.kill()
        self._folder.cleanup()

    def start(self, number, *flags):
        folder = os.path.join(self._folder.name, str(number))
        node = Process(*self.COMMAND, folder, self._addresses[number - 1], *flags, *self._addresses, env=self.ENVIRONMENT)
        self.assertEqual(node.greeting, f"n{number} is ready")
        self.nodes[number] = node

    def kill(self, number):
        self.nodes.pop(number).kill()

    def add(self, amount):
        """Adds an amount once. Returns the sum, and the number of the leader. A refused command has no effect, so it is
        repeated on the next node."""
        while True:
            for number, node in self.nodes.items():
                answer = node.ask(f"add {amount}")
                if not answer.startswith("refused"):
                    return int(answer), number

    def get(self, number):
        """Returns the sum with a linearizable read. It is repeated while there is no leader."""
        while True:
            answer = self.nodes[number].ask("get")
            if not answer.startswith("refused"):
                return int(answer)

    def test_the_sum_survives_kill_9_of_one_node(self):
        total, leader = self.add(5)
        self.assertEqual(total, 5)
        follower = leader % 3 + 1
        self.kill(follower)
        self.assertEqual(self.add(10)[0], 15)
        self.start(follower)
        self.assertEqual(self.get(follower), 15)

        _, leader = self.add(0)
        self.kill(leader)
        self.assertEqual(self.add(100)[0], 115)
        self.start(leader)
        self.assertEqual([self.get(number) for number in (1, 2, 3)], [115] * 3)

    def test_too_few_descriptors_are_an_error(self):
        """Checks that the program ends with an error message, for each limit of file descriptors that is too low."""
        address = f"127.0.0.1:{free_port()}"
        command = [*self.COMMAND, os.path.join(self._folder.name, "few"), address, "--new", address]
        refused = 0
        for limit in range(8, 100):
            done = subprocess.run(command, input="", text=True, capture_output=True, check=False, timeout=60,
                                  env=self.ENVIRONMENT,
                                  preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit)))
            if done.returncode == 0:
                break
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertIn("Too many open files", done.stderr)
            refused += 1
        self.assertEqual(done.returncode, 0, "100 file descriptors are not enough")
        self.assertGreater(refused, 0)

    def test_the_sum_survives_kill_9_of_all_nodes(self):
        for amount in range(1, 21):
            total, _ = self.add(amount)
        for number in (1, 2, 3):
            self.kill(number)
        for number in (1, 2, 3):
            self.start(number)
        self.assertEqual(self.get(2), total)

    def test_force_new_cluster_continues_with_one_node(self):
        self.add(5)
        self.assertEqual(self.get(2), 5)
        for number in (1, 2, 3):
            self.kill(number)
        force = [os.path.join(BINARIES, "../quorate"), "log", "force-new-cluster", os.path.join(self._folder.name, "2")]
        self.assertNotEqual(subprocess.run(force, capture_output=True).returncode, 0)
        subprocess.run([*force, "--i-have-lost-the-majority"], check=True, capture_output=True)
        self.start(2)
        self.assertEqual(self.add(1), (6, 2))

    def test_a_leader_that_stops_can_return(self):
        _, leader = self.add(1)
        self.assertEqual(self.nodes.pop(leader).close(), 0)
        self.assertEqual(self.add(1)[0], 2)
        self.start(leader)
        self.assertEqual(self.get(leader), 2)
        self.assertIn("group 1", self.nodes[leader].ask("status"))


class CounterTest(CounterInCTest):
    COMMAND = [os.path.join(BINARIES, "counter_bytes")]


class CounterInPythonTest(CounterInCTest):
    COMMAND = [sys.executable, str(EXAMPLES / "counter_python/counter_python.py")]
    ENVIRONMENT = {**os.environ, "LD_LIBRARY_PATH": os.path.dirname(BINARIES)}

    def test_the_state_machine_conforms(self):
        """Runs the conformance suite, because the other tests take no snapshots."""
        script = """if True:
            import counter_python
            from counter_python import *
            quorate = counter_python.quorate = ctypes.CDLL("libquorate_conformance.so")
            texts = [ctypes.create_string_buffer(text) for text in (b"1", b"20", b"-3", b"400")]
            commands = (Command * 4)(*(Command(0, 0, ctypes.addressof(text), len(text.value)) for text in texts))
            call(quorate.quorate_check_machine, byref(COUNTER), commands, c_size_t(4), sys.argv[1].encode(), None, None)
        """
        subprocess.run([sys.executable, "-c", script, os.path.join(self._folder.name, "check")], check=True,
                       env={**self.ENVIRONMENT, "PYTHONPATH": str(EXAMPLES / "counter_python")})


if __name__ == "__main__":
    unittest.main()
