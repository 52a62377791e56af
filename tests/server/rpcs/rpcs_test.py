"""Sends the requests in the table (README.md) to a real cluster, and compares the answers."""

import contextlib
import tempfile

import pytest

from harness import Cluster, in_parallel
from harness.methods import methods

from . import gaps, table
from .stage import LEADERLESS, REFUSED, SERVED, Stage

# etcd has no service Console. web/tests/console.js and access_test.py test it.
METHODS = {name: method for name, method in methods().items() if not name.startswith("Console.")}


def served(stage, rows):
    """Sends the requests to a healthy cluster, one after the other, because some depend on the requests before."""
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
    stage.lose_majority()
    wanted = [(row, situation) for row in rows for situation in LEADERLESS
              if stage.is_to_answer(row, situation)]
    found = in_parallel(lambda cell: stage.answer(*cell), wanted)
    for (row, situation), answer in zip(wanted, found):
        row.found[situation] = answer


def ask_all(server, rows):
    def in_own_cluster(ask):
        with tempfile.TemporaryDirectory() as folder, Cluster(server, folder) as cluster:
            with contextlib.closing(Stage(cluster, METHODS)) as stage:
                ask(stage, rows)

    in_parallel(in_own_cluster, [served, leaderless])


def problems_of(server, rows, differences):
    """Yields the wrong answers of the server, and the gaps of the table."""
    for row in rows:
        row.lasting = {situation for situation in row.expected if differences.lasts(row, situation)}
    ask_all(server, rows)
    for row in rows:
        for situation, wanted in row.expected.items():
            found = row.found.get(situation, table.NOT_ASKED)
            if found != wanted and not differences.allow(row, situation, found):
                yield f"{row.head}\n  {situation}\n  - {wanted}\n  + {found}"
    yield from gaps.of_methods(rows, METHODS)
    yield from gaps.of_errors(rows, METHODS)


def expect_answers_of(etcd, rows):
    """Replaces the expected answers by those of this etcd."""
    for row in rows:
        row.lasting = {situation for situation, answer in row.expected.items() if answer == table.WAITS}
    ask_all(etcd, rows)
    for row in rows:
        row.expected.update(row.found)
        row.found.clear()


def rows_of(files):
    return [part for parts in files for part in parts if isinstance(part, table.Row)]


def test_the_answers_are_those_in_the_table(quorate, etcd, pytestconfig):
    files = {file: table.read(file) for file in table.files()}
    rows, differences = rows_of(files.values()), table.Differences()
    if pytestconfig.option.record:
        expect_answers_of(etcd, rows)
        for file, parts in files.items():
            table.write(file, parts)
    problems = list(problems_of(quorate, rows, differences))
    problems += [f"`differences` has a line without a difference; delete it: {line}" for line in differences.unused()]
    assert not problems, "\n".join(problems)


@pytest.mark.night
def test_the_answers_are_those_of_a_live_etcd(quorate, etcd):
    rows = rows_of(map(table.read, table.files()))
    expect_answers_of(etcd, rows)
    problems = list(problems_of(quorate, rows, table.Differences()))
    assert not problems, "\n".join(problems)
