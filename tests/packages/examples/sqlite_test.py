"""Tests the example `sqlite`."""

import glob
import os
import unittest

from processes import EXAMPLES, ClusterTest


class SqliteTest(ClusterTest):
    BINARY = "sqlite"

    def rows(self, query):
        """Returns the result of a query, which must be the same at all members."""
        answers = {self.ask(number, query) for number in self.nodes}
        self.assertEqual(len(answers), 1, answers)
        return answers.pop()

    def test_it_has_at_most_250_lines(self):
        self.assertLessEqual(len((EXAMPLES / "sqlite/sqlite.cc").read_text().splitlines()), 250)

    def test_the_state_machine_conforms(self):
        self.assert_conforms()

    def test_all_members_have_the_same_times_and_random_numbers_after_kill_9(self):
        insert = "INSERT INTO t (time, number, blob) VALUES (strftime('%Y-%m-%d %H:%M:%f'), random(), hex(randomblob(8)))"
        self.start_cluster()
        self.assertEqual(self.ask(1, "CREATE TABLE t (time, number, blob, created DEFAULT CURRENT_TIMESTAMP)"), "ok")
        for victim in (1, 2, 3):
            self.rows("SELECT * FROM t")
            self.kill(victim)
            survivor = victim % 3 + 1
            self.ask(survivor, "SELECT 1")  # waits for a leader, because a command to a dead leader has an unknown fate
            self.assertEqual(self.ask(survivor, insert), "ok")
            self.start(victim)
        self.assertEqual(self.ask(1, ".snapshot"), "ok")
        self.assertEqual(self.ask(1, insert), "ok")
        before = self.rows("SELECT * FROM t")

        self.kill(1, 2, 3)
        for file in glob.glob(os.path.join(self.folder, "1/database.sqlite*")):
            os.remove(file)  # so that this member restores its snapshot, and executes the last command again
        self.start(1, 2, 3)
        self.assertEqual(self.rows("SELECT * FROM t"), before)
        self.assertEqual(self.rows("SELECT count(*), count(DISTINCT number), count(DISTINCT blob) FROM t"), "4|4|4")
        self.assertEqual(self.rows("SELECT min(created) > '2020' FROM t"), "1")

    def test_invalid_sql_changes_nothing(self):
        self.start_cluster()
        self.assertEqual(self.ask(1, "CREATE TABLE t (id UNIQUE); INSERT INTO t VALUES (1) RETURNING id"), "1")
        for sql, error in (("INSERT INTO t VALUES (2); nonsense", "syntax error"),
                           ("INSERT OR ROLLBACK INTO t VALUES (2), (1)", "UNIQUE"),
                           ("INSERT INTO t VALUES (2); COMMIT", "not authorized"),
                           ("INSERT INTO t VALUES (total_changes())", "not authorized"),
                           ("CREATE TEMP TABLE lost (id)", "not authorized"),
                           ("DROP TABLE quorate", "not authorized"),
                           ("SELECT 1; DELETE FROM t", "readonly")):
            self.assertIn(error, self.nodes[1].ask(sql))
        self.assertEqual(self.rows("SELECT * FROM t"), "1")


if __name__ == "__main__":
    unittest.main()
