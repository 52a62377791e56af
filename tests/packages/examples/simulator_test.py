"""Runs the examples that use quorate::testing. docs_test.py runs the one of the tutorial."""

import gzip
import json
import re
from base64 import b64decode
from pathlib import Path

from harness import run
from harness.examples import BINARIES, EXAMPLES


def run_example(folder, name):
    """Runs an example in an empty folder, and returns its reports."""
    done = run(BINARIES / name, cwd=folder, timeout=None)
    assert done.returncode == 0, done.stderr
    return done.stderr


def test_the_job_queue_passes_silently(folder):
    assert run_example(folder, "job_queue_test") == ""
    assert list(folder.iterdir()) == []


def test_each_mistake_has_its_report_and_a_timeline(folder):
    reports = run_example(folder, "five_mistakes_test")
    beginnings = re.findall(r"`([^`]*) \.\.\.` \|", (EXAMPLES.parent / "docs/library/testing.md").read_text())
    assert [text in reports for text in beginnings[:5]] == [True] * 5, reports
    paths = re.findall(r"The timeline is in (.*)", reports)
    assert len(paths) == 6
    for path in paths:
        run = json.loads(Path(path).read_text().rpartition('id="run">')[2].removesuffix("</script>\n"))
        assert gzip.decompress(b64decode(run["traces"][0] + "=="))
        assert any(re.fullmatch(r"(Hold|Buy)\{\d.*\}", text) for text in run["texts"]), path
