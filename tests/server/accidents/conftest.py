"""Collects the rows of all accidents, also from the processes of xdist, and writes the table."""

from comparison import page
from harness import ROOT
from stories import ACCIDENTS


def pytest_terminal_summary(terminalreporter, config):
    """Writes build/accidents.md. With --record, a complete run also replaces the page of the guide."""
    rows = [value for outcome in ("passed", "failed") for report in terminalreporter.getreports(outcome)
            for name, value in report.user_properties if name == "row"]
    paths = [ROOT / "build/accidents.md"] if rows and not hasattr(config, "workerinput") else []
    if config.option.record and len(rows) == 2 * len(ACCIDENTS):
        paths.append(ROOT / "docs/server/accidents.md")
    for path in paths:
        path.write_text(page(rows))
        terminalreporter.write_line(f"The table of accidents is in {path}")
