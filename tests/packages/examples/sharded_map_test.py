"""Tests the example `sharded_map`, with 16 groups in three processes."""

import os
import unittest

from processes import BINARIES, Process, free_port, temporary_folder

SHARDS = 16


class ShardedMapTest(unittest.TestCase):
    def setUp(self):
        self._folder = temporary_folder("sharded-map")
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        self.nodes = [Process(os.path.join(BINARIES, "sharded_map"), os.path.join(self._folder.name, str(number)),
                              address, "--new", *addresses)
                      for number, address in enumerate(addresses, 1)]

    def tearDown(self):
        for node in self.nodes:
            node.kill()
        self._folder.cleanup()

    def ask_until_taken(self, line, nodes):
        """Sends a command to one node after the other, until one accepts it. A refused command has no effect."""
        while True:
            for node in nodes:
                answer = node.ask(line)
                if not answer.startswith("refused"):
                    return answer

    def test_keys_survive_the_loss_of_a_node_that_leads_some_shards(self):
        for number in range(40):
            self.assertEqual(self.ask_until_taken(f"put key{number} {number}", self.nodes), "ok")
        for node in self.nodes:
            self.assertEqual(self.ask_until_taken("get key7", [node]), "7")
        self.assertEqual(self.ask_until_taken("get stranger", self.nodes), "(none)")
        for node in self.nodes:
            self.assertRegex(node.ask("spread"), r"moved \d+")
        while sum(int(node.ask("leads")) for node in self.nodes) != SHARDS:
            pass
        self.nodes.pop(0).kill()
        for number in range(40):
            self.assertEqual(self.ask_until_taken(f"put key{number} again{number}", self.nodes), "ok")
            self.assertEqual(self.ask_until_taken(f"get key{number}", self.nodes), f"again{number}")


if __name__ == "__main__":
    unittest.main()
