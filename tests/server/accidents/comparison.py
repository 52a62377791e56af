"""Turns the outcomes of the accidents into docs/server/accidents.md and the README in this directory."""

import datetime
import inspect
import math
import os
import textwrap
from pathlib import Path

from observer import TTL
from stories import ACCIDENTS

# Smaller differences in time and in the number of false health checks arise by chance.
NOISE = 2


def lease_rank(row):
    return 2 if not row["lease_survived"] else row["renewal_gap"] >= TTL


# For each measure: its value in a row, where less is better, and the difference that still counts as equal.
MEASURES = {
    "lost writes": (lambda row: row["lost_writes"] > 0, 0),
    "wrong results": (lambda row: row["wrong_answers"] > 0, 0),
    "time without writes": (lambda row: math.inf if row["outage_needs_person"] else row["outage"], NOISE),
    "lease": (lease_rank, 0),
    "health checks": (lambda row: max(*row["false_passes"].values(), *row["false_alarms"].values()), NOISE),
    "commands": (lambda row: len(row["commands"]), 0),
}


def advantages(row, other):
    """Returns the measures in which a row is better than the other one."""
    return [name for name, (value, noise) in MEASURES.items() if value(row) + noise < value(other)]


def cells(row):
    """Returns the text of each measure."""
    lost = str(row["lost_writes"]) + (", and those after the backup" if row["unavoidable_losses"] else "")
    outage = "until the repair" if row["outage_needs_person"] else f"{row['outage']:.1f} s"
    outage += {0: "", 1: ", 1 election"}.get(row["elections"], f", {row['elections']} elections")
    checks = [f"`{page}` {verb} {count}×" for verb, counts in (("passes", row["false_passes"]), ("fails", row["false_alarms"]))
              for page, count in counts.items() if count]
    texts = (lost, row["wrong_answers"], outage, ("kept", "not renewed", "ended")[lease_rank(row)],
             ", ".join(checks) or "none", len(row["commands"]))
    return dict(zip(MEASURES, texts))


def table_lines(accident, rows):
    for server, row in rows.items():
        better = [name for other in rows.values() for name in advantages(row, other)]
        title = accident.title if server == next(iter(rows)) else ""
        server += " with `--self-heal`" if accident.self_heal and server == "Quorate" else ""
        texts = (f"**{text}**" if name in better else str(text) for name, text in cells(row).items())
        yield "| " + " | ".join((title, server, *texts)) + " |"


def item(text):
    return textwrap.fill(text, 100, initial_indent="- ", subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)


def description(accident, rows):
    text = f"**{accident.title}.** " + " ".join(inspect.getdoc(accident.story).split())
    if accident.source:
        text += f" See [{accident.source}](https://github.com/{accident.source.replace('#', '/issues/')})."
    remedies = {server: ", ".join(row["commands"]) for server, row in rows.items() if row["commands"]}
    if len(remedies) == 2 and len(set(remedies.values())) == 1:
        remedies = {"both": remedies["etcd"]}
    return item(text + "".join(f" Commands for {server}: {commands}." for server, commands in remedies.items()))


def page(rows, template):
    results = [(accident, {server: row for server in ("Quorate", "etcd") for row in rows
                           if (row["accident"], row["server"]) == (name, server)}) for name, accident in ACCIDENTS.items()]
    results = [(accident, both) for accident, both in results if both]
    worse = {accident.title: advantages(both["etcd"], both["Quorate"]) for accident, both in results if len(both) == 2}
    return Path(__file__).with_name(template).read_text().format(
        date=datetime.date.today(), cores=os.cpu_count(), etcd=rows[0]["etcd_version"],
        etcd_is_better="\n".join(item(f"{title}: {', '.join(measures)}.") for title, measures in worse.items() if measures)
        or "In this run, etcd wasn't better by any measure in any scenario.",
        table="\n".join(line for each in results for line in table_lines(*each)),
        descriptions="\n".join(description(*each) for each in results))
