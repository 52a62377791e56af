"""Tests the example `rocksdb`."""

import os
import shutil
import unittest

from processes import ClusterTest


class RocksDbTest(ClusterTest):
    BINARY = "rocksdb"

    def assert_value(self, expected):
        self.assertEqual([self.ask(number, "get key") for number in self.nodes], [expected] * len(self.nodes))

    def test_the_state_machine_conforms(self):
        self.assert_conforms()

    def test_each_command_takes_effect_once_after_kill_9(self):
        """A snapshot flushes RocksDB. So kill -9 keeps the commands before it, and loses the one after it."""
        self.start_cluster()
        value = ""
        for victim in (1, 2, 3):
            self.assertEqual(self.ask(victim, f"append key {victim}"), str(len(value) + 1))
            self.assertEqual(self.ask(victim, "snapshot"), "ok")
            self.assertEqual(self.ask(victim, "append key ,"), str(len(value) + 2))
            value += f"{victim},"
            self.restart(victim)
            self.assert_value(value)

        self.kill(1, 2, 3)
        shutil.rmtree(os.path.join(self.folder, "2/rocksdb"))  # so that this member restores its snapshot
        self.start(1, 2, 3)
        self.assert_value(value)
        self.restart(2)
        self.assert_value(value)


if __name__ == "__main__":
    unittest.main()
