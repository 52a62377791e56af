"""Tests the example `shards`."""

import shutil

import pytest

from harness.examples import BINARIES, Example, Process
from harness.processes import run
from lib.ports import free_port


@pytest.fixture
def example(folder):
    with Example("shards", folder) as example:
        yield example


def create(example, shard, backup=""):
    for number in (1, 2, 3):
        assert example.nodes[number].ask(f"create {shard} {backup}") == "ok"


def assert_value(example, shard, expected):
    assert [example.ask(number, f"get {shard} key") for number in example.nodes] == [expected] * len(example.nodes)


def test_the_state_machine_conforms_also_with_crashes(folder):
    done = run(BINARIES / "shards_test", folder, timeout=None)
    assert (done.returncode, done.stderr) == (0, ""), done.stderr


def test_each_command_takes_effect_once_after_kill_9(example, folder):
    example.start_cluster()
    values = {1: "", 10: ""}  # the name of one shard is a prefix of the other
    for shard in values:
        create(example, shard)
    for victim in (1, 2, 3):
        for shard in values:
            assert_value(example, shard, values[shard])
            values[shard] += f"{shard}.{victim},"
            assert example.ask(victim, f"append {shard} key {shard}.{victim},") == str(len(values[shard]))
        example.restart(victim)
    assert example.ask(2, f"backup 1 {folder / 'backup'}") == "ok"
    example.kill(1, 2, 3)
    shutil.rmtree(folder / "2/rocksdb")  # so that this member restores its snapshot
    example.start(1, 2, 3)
    for shard, value in values.items():
        assert_value(example, shard, value)


def test_a_shard_is_imported_backed_up_restored_and_moved(example, folder):
    (folder / "old").mkdir()
    (folder / "old/values").write_text("key old\n")
    example.start_cluster()
    create(example, 1, folder / "old")
    assert example.ask(1, "append 1 key +new") == "7"
    assert example.ask(2, f"backup 1 {folder / 'backup'}") == "ok"
    assert (folder / "backup/values").read_text() == "key old+new\n"
    assert example.ask(3, "append 1 key +later") == "13"
    create(example, 2, folder / "backup")
    assert_value(example, 2, "old+new")

    address = f"127.0.0.1:{free_port()}"
    members = list(example.addresses.values())
    example.nodes[4] = Process(BINARIES / "shards", folder / "4", address, "--join", "4", *members, greets=False)
    assert example.nodes[4].ask("join 1") == "ok"
    assert "still a member" in example.nodes[1].ask("drop 1")
    while all(example.nodes[number].ask(f"move 1 1 4 {address}") != "ok" for number in (1, 2, 3)):
        pass
    assert example.ask(1, "drop 1") == "ok"
    assert example.ask(4, "get 1 key") == "old+new+later"
    assert example.ask(1, "get 2 key") == "old+new"

    # The node can join the shard again only because `drop` has deleted the data durably.
    assert example.nodes[1].ask("join 1") == "ok"
    example.restart(1)
    while all(example.nodes[number].ask(f"move 1 4 1 {members[0]}") != "ok" for number in (2, 3, 4)):
        pass
    assert example.ask(1, "get 1 key") == "old+new+later"
