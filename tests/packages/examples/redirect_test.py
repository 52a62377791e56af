"""Tests the example `redirect`."""

import os
import socket
import unittest

from processes import ClusterTest


class RedirectTest(ClusterTest):
    BINARY = "redirect"
    GREETS = True

    def arguments(self, number):
        members = [f"{self.addresses[each]},{self.client_addresses[each]}" for each in self.addresses]
        return [os.path.join(self.folder, str(number)), self.addresses[number], *members]

    def call(self, number, amount):
        host, port = self.client_addresses[number].split(":")
        with socket.create_connection((host, port)) as connection, connection.makefile() as answers:
            connection.sendall(b"%d\n" % amount)
            return answers.readline().strip()

    def leader(self):
        """Waits until one member accepts a command, and all others redirect to it. Returns its number."""
        while True:
            answers = {number: self.call(number, 0) for number in self.nodes}
            for number, answer in answers.items():
                redirects = list(answers.values()).count(f"redirect {self.client_addresses[number]}")
                if answer.startswith("ok") and redirects == len(answers) - 1:
                    return number

    def test_followers_redirect_to_the_new_leader_after_kill_9(self):
        self.start_cluster()
        first = self.leader()
        self.assertEqual(self.call(first % 3 + 1, 100), f"redirect {self.client_addresses[first]}")
        self.assertEqual(self.call(first, 5), "ok 5")
        self.kill(first)
        self.assertEqual(self.call(self.leader(), 10), "ok 15")
        self.start(first)
        self.assertEqual(self.call(self.leader(), 1), "ok 16")


if __name__ == "__main__":
    unittest.main()
