"""Tests the example `counter`, which has a typed state machine."""

import os
import subprocess
import unittest

from processes import BINARIES, ClusterTest

BURST = 100


class TypedCounterTest(ClusterTest):
    BINARY = "counter"

    def test_no_addition_is_lost_or_doubled_when_each_member_is_killed(self):
        """Adds 1 at the two members that survive. The killed member is the leader at least once, because a leader leads
        until it is killed."""
        self.start_cluster()
        totals, unknown = [], 0
        for victim in (1, 2, 3):
            self.ask(victim, "0")
            survivors = [node for number, node in self.nodes.items() if number != victim]
            for node in survivors:
                node.send(" ".join(["1"] * BURST))
            for count in range(BURST):
                if count == 10:
                    self.kill(victim)
                for answer in (node.hear() for node in survivors):
                    totals += [int(answer)] if answer.isdigit() else []
                    unknown += answer.startswith("unknown")
            self.start(victim)
        self.restart(1, 2, 3)
        (total,) = {int(self.ask(number, "0")) for number in (1, 2, 3)}
        self.assertGreater(len(totals), 3 * BURST)
        self.assertEqual(len(set(totals)), len(totals), "two additions had the same result, so one was lost")
        self.assertGreaterEqual(total, max(totals))
        self.assertLessEqual(total, len(totals) + unknown, "an addition was doubled")

    def test_the_sum_survives_kill_9_with_tls(self):
        certificates = os.path.join(self.folder, "certificates")
        for number in (1, 2, 3):
            subprocess.run([os.path.join(BINARIES, "../quorate"), "cert", "create", f"n{number}", "--host", "127.0.0.1",
                            "--dir", certificates], check=True, capture_output=True)
            self.start(number, flags=["--new", "--tls", certificates, f"n{number}"])
        self.assertEqual([self.ask(number, "5") for number in (1, 2, 3)], ["5", "10", "15"])
        self.kill(1, 2, 3)
        for number in (2, 3):
            self.start(number, flags=["--tls", certificates, f"n{number}"])
        self.assertEqual(self.ask(2, "1"), "16")


if __name__ == "__main__":
    unittest.main()
