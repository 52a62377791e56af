"""Tests the example `sqlite`."""

import pytest

from harness.examples import Example


@pytest.fixture
def example(folder):
    with Example("sqlite", folder) as example:
        yield example


def rows(example, query):
    """Returns the result of a query, which must be the same at all members."""
    answers = {example.ask(number, query) for number in example.nodes}
    assert len(answers) == 1, answers
    return answers.pop()


def test_the_state_machine_conforms(example):
    example.assert_conforms()


def test_all_members_have_the_same_times_and_random_numbers_after_kill_9(example, folder):
    insert = "INSERT INTO t (time, number, blob) VALUES (strftime('%Y-%m-%d %H:%M:%f'), random(), hex(randomblob(8)))"
    example.start_cluster()
    assert example.ask(1, "CREATE TABLE t (time, number, blob, created DEFAULT CURRENT_TIMESTAMP)") == "ok"
    for victim in (1, 2, 3):
        rows(example, "SELECT * FROM t")
        example.kill(victim)
        survivor = victim % 3 + 1
        example.ask(survivor, "SELECT 1")  # waits for a leader, because a command to a dead leader has an unknown outcome
        assert example.ask(survivor, insert) == "ok"
        example.start(victim)
    assert example.ask(1, ".snapshot") == "ok"
    assert example.ask(1, insert) == "ok"
    before = rows(example, "SELECT * FROM t")

    example.kill(1, 2, 3)
    for file in folder.glob("1/database.sqlite*"):
        file.unlink()  # so that this member restores its snapshot, and executes the last command again
    example.start(1, 2, 3)
    assert rows(example, "SELECT * FROM t") == before
    assert rows(example, "SELECT count(*), count(DISTINCT number), count(DISTINCT blob) FROM t") == "4|4|4"
    assert rows(example, "SELECT min(created) > '2020' FROM t") == "1"


def test_invalid_sql_changes_nothing(example):
    example.start_cluster()
    assert example.ask(1, "CREATE TABLE t (id UNIQUE); INSERT INTO t VALUES (1) RETURNING id") == "1"
    for sql, error in (("INSERT INTO t VALUES (2); nonsense", "syntax error"),
                       ("INSERT OR ROLLBACK INTO t VALUES (2), (1)", "UNIQUE"),
                       ("INSERT INTO t VALUES (2); COMMIT", "not authorized"),
                       ("INSERT INTO t VALUES (total_changes())", "not authorized"),
                       ("CREATE TEMP TABLE lost (id)", "not authorized"),
                       ("DROP TABLE quorate", "not authorized"),
                       ("SELECT 1; DELETE FROM t", "readonly")):
        assert error in example.nodes[1].ask(sql)
    assert rows(example, "SELECT * FROM t") == "1"
