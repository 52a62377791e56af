"""Runs the examples that use quorate::testing. docs_test.py runs the one of the tutorial."""

import gzip
import json
import re
import subprocess
import tempfile
import unittest
from base64 import b64decode
from pathlib import Path

from processes import BINARIES, EXAMPLES


class SimulatorTest(unittest.TestCase):
    def run_example(self, name):
        """Runs an example in an empty folder, and returns its reports."""
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quorate-simulator-")))
        done = subprocess.run(Path(BINARIES, name).resolve(), cwd=self.folder, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def test_the_job_queue_passes_silently(self):
        self.assertEqual(self.run_example("job_queue_test"), "")
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_each_mistake_has_its_report_and_a_timeline(self):
        reports = self.run_example("five_mistakes_test")
        beginnings = re.findall(r"`([^`]*) \.\.\.` \|", (EXAMPLES.parent / "docs/library/testing.md").read_text())
        self.assertEqual([text in reports for text in beginnings[:5]], [True] * 5, reports)
        paths = re.findall(r"The timeline is in (.*)", reports)
        self.assertEqual(len(paths), 6)
        for path in paths:
            run = json.loads(Path(path).read_text().rpartition('id="run">')[2].removesuffix("</script>\n"))
            self.assertTrue(gzip.decompress(b64decode(run["traces"][0] + "==")))
            self.assertTrue(any(re.fullmatch(r"(Hold|Buy)\{\d.*\}", text) for text in run["texts"]), path)


if __name__ == "__main__":
    unittest.main()
