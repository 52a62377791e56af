"""Tests the example `rocksdb`."""

import shutil

import pytest

from harness.examples import Example


@pytest.fixture
def example(folder):
    with Example("rocksdb", folder) as example:
        yield example


def assert_value(example, expected):
    assert [example.ask(number, "get key") for number in example.nodes] == [expected] * len(example.nodes)


def test_the_state_machine_conforms(example):
    example.assert_conforms()


def test_each_command_takes_effect_once_after_kill_9(example, folder):
    """A snapshot flushes RocksDB. So kill -9 keeps the commands before it, and loses the one after it."""
    example.start_cluster()
    value = ""
    for victim in (1, 2, 3):
        assert example.ask(victim, f"append key {victim}") == str(len(value) + 1)
        assert example.ask(victim, "snapshot") == "ok"
        assert example.ask(victim, "append key ,") == str(len(value) + 2)
        value += f"{victim},"
        example.restart(victim)
        assert_value(example, value)

    example.kill(1, 2, 3)
    shutil.rmtree(folder / "2/rocksdb")  # so that this member restores its snapshot
    example.start(1, 2, 3)
    assert_value(example, value)
    example.restart(2)
    assert_value(example, value)
