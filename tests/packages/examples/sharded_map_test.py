"""Tests the example `sharded_map`, with 16 groups in three processes."""

import re

import pytest

from harness.examples import Example

SHARDS = 16


@pytest.fixture
def example(folder):
    with Example("sharded_map", folder, greets=True) as example:
        yield example


def test_keys_survive_the_loss_of_a_node_that_leads_some_shards(example):
    example.start_cluster()
    for number in range(40):
        assert example.ask_any(f"put key{number} {number}")[0] == "ok"
    for number in example.nodes:
        assert example.ask(number, "get key7") == "7"
    assert example.ask_any("get stranger")[0] == "(none)"
    for node in example.nodes.values():
        assert re.search(r"moved \d+", node.ask("spread"))
    while sum(int(node.ask("leads")) for node in example.nodes.values()) != SHARDS:
        pass
    example.kill(1)
    for number in range(40):
        assert example.ask_any(f"put key{number} again{number}")[0] == "ok"
        assert example.ask_any(f"get key{number}")[0] == f"again{number}"
