#!/usr/bin/env python3
"""Sends the requests in the table (README.md) to a real cluster, and compares the answers.

usage: run.py SERVER            compares the answers of `quorate serve` with the table
       run.py SERVER --live     compares them with the answers of the etcd in PATH instead
       run.py etcd --rewrite    writes the answers of etcd into the table

Prints each difference, and a last line `N passed, M failed`.
"""

import argparse
import pathlib
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
import gaps  # noqa: E402
import table  # noqa: E402
from definitions import methods  # noqa: E402
from stage import LEADERLESS, REFUSED, SERVED, Stage, at_once  # noqa: E402


def served(stage, rows):
    """Sends the requests to a healthy cluster, one after the other, because some depend on the requests before."""
    stage.begin()
    stage.add_learner()
    ask_in_turn(stage, rows, SERVED)
    stage.enable_auth()
    ask_in_turn(stage, rows, REFUSED)


def ask_in_turn(stage, rows, situations):
    for row in rows:
        for situation in situations:
            if stage.is_to_answer(row, situation):
                row.found[situation] = stage.answer(row, situation)


def leaderless(stage, rows):
    """Sends all requests to a member without a leader, at the same time, because most of them wait for their timeout."""
    stage.begin()
    stage.lose_majority()
    wanted = [(row, situation) for row in rows for situation in LEADERLESS
              if stage.is_to_answer(row, situation)]
    found = at_once([lambda row=row, situation=situation: stage.answer(row, situation)
                     for row, situation in wanted])
    for (row, situation), answer in zip(wanted, found):
        row.found[situation] = answer


def ask_all(server, rows, called):
    with tempfile.TemporaryDirectory() as name:
        stages = [Stage(server, pathlib.Path(name, part), called) for part in ("served", "leaderless")]
        other = threading.Thread(target=leaderless, args=(stages[1], rows), daemon=True)
        try:
            other.start()
            served(stages[0], rows)
            other.join()
        finally:
            for stage in stages:
                stage.end()


def compare(rows, differences):
    """Returns the number of correct answers, and a description of each wrong one."""
    well, wrong = 0, []
    for row in rows:
        for situation, wanted in row.expected.items():
            found = row.found.get(situation, table.NOT_ASKED)
            if found == wanted or differences.allow(row, situation, found):
                well += 1
            else:
                wrong.append(f"{row.head}\n  {situation}\n  - {wanted}\n  + {found}")
    return well, wrong


def expect_answers_of(etcd, rows, called):
    """Replaces the expected answers by those of this etcd."""
    for row in rows:
        row.lasting = {situation for situation, answer in row.expected.items() if answer == table.WAITS}
    ask_all(etcd, rows, called)
    for row in rows:
        row.expected.update(row.found)
        row.found.clear()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("server")
    parser.add_argument("--rewrite", action="store_true")
    parser.add_argument("--live", action="store_true")
    arguments = parser.parse_args()
    parts_by_file = {file: table.read(file) for file in table.files()}
    rows = [part for parts in parts_by_file.values() for part in parts if isinstance(part, table.Row)]
    # etcd has no service Console. web/tests/console.js and access.py test it.
    called = {name: method for name, method in methods().items() if not name.startswith("Console.")}
    if arguments.rewrite:
        expect_answers_of(arguments.server, rows, called)
        for file, parts in parts_by_file.items():
            table.write(file, parts)
        return 0
    if arguments.live:
        expect_answers_of("etcd", rows, called)
    differences = table.Differences()
    for row in rows:
        row.lasting = {situation for situation in row.expected if differences.lasts(row, situation)}
    ask_all(arguments.server, rows, called)
    well, wrong = compare(rows, differences)
    if not arguments.live:
        wrong += [f"`differences` has a line without a difference; delete it: {line}" for line in differences.unused()]
    wrong += [*gaps.of_methods(rows, called), *gaps.of_errors(rows, called)]
    for each in wrong:
        print(each)
    print(f"{well} passed, {len(wrong)} failed")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
