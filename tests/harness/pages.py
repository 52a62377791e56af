"""Finds the code blocks in README.md and docs/, for the tests that run them."""

import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("QUORATE_BUILD", ROOT / "build")).resolve()
sys.path += [str(ROOT / "scripts"), str(ROOT / "tests/packages/examples"), str(ROOT / "tests/server")]

BLOCK = re.compile(r"(?:^<!-- file: (?P<file>[^\n]*) -->\n)?^```(?P<language>[a-z]*)\n(?P<text>.*?)^```$", re.M | re.S)


def blocks(page, *languages):
    """Returns (line, text) of all blocks in these languages, except those that quote a file of the repository."""
    text = (ROOT / page).read_text()
    found = [block for block in BLOCK.finditer(text) if block["language"] in languages and not block["file"]]
    return [(text.count("\n", 0, block.start("text")) + 1, block["text"]) for block in found]


def pages():
    return ["README.md", "README.zh-CN.md", *(str(page.relative_to(ROOT)) for page in sorted(ROOT.glob("docs/**/*.md")))]


def run(*command, **options):
    """Runs a command, and returns its output. Raises an error if the command fails."""
    done = subprocess.run(command, capture_output=True, text=True, stdin=subprocess.DEVNULL, **options)
    if done.returncode != 0:
        raise AssertionError(f"{shlex.join(map(str, command))}\nended with {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout
