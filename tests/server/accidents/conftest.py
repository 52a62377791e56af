"""Collects the rows of all accidents, also from the processes of xdist, and writes the table."""

from comparison import page
from harness import ROOT
from stories import ACCIDENTS


def pytest_terminal_summary(terminalreporter, config):
    """Writes build/accidents.md. With --record, a complete run also replaces the guide's page and the README."""
    rows = [value for outcome in ("passed", "failed") for report in terminalreporter.getreports(outcome)
            for name, value in report.user_properties if name == "row"]
    pages = {"build/accidents.md": "page.md.in"} if rows and not hasattr(config, "workerinput") else {}
    if config.option.record and len(rows) == 2 * len(ACCIDENTS):
        pages |= {"docs/server/accidents.md": "page.md.in", "tests/server/accidents/README.md": "README.md.in"}
    for path, template in pages.items():
        (ROOT / path).write_text(page(rows, template))
        terminalreporter.write_line(f"Wrote {path}")
