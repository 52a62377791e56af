"""Finds the code blocks in README.md and docs/, for the tests that run them."""

import re

from .processes import ROOT

BLOCK = re.compile(r"(?:^<!-- file: (?P<file>[^\n]*) -->\n)?^```(?P<language>[a-z]*)\n(?P<text>.*?)^```$", re.M | re.S)


def blocks(page, *languages):
    """Returns (line, text) of all blocks in these languages, except those that quote a file of the repository."""
    text = (ROOT / page).read_text()
    found = [block for block in BLOCK.finditer(text) if block["language"] in languages and not block["file"]]
    return [(text.count("\n", 0, block.start("text")) + 1, block["text"]) for block in found]


def pages():
    return ["README.md", "README.zh-CN.md", *(str(page.relative_to(ROOT)) for page in sorted(ROOT.glob("docs/**/*.md")))]
