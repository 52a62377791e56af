"""Tests the example `counter`, which has a typed state machine."""

import pytest

from harness import output_of
from harness.examples import Example

BURST = 100


@pytest.fixture
def example(folder):
    with Example("counter", folder) as example:
        yield example


def test_no_addition_is_lost_or_doubled_when_each_member_is_killed(example):
    """Adds 1 at the two members that survive. The killed member is the leader at least once, because a leader leads
    until it is killed."""
    example.start_cluster()
    totals, unknown = [], 0
    for victim in (1, 2, 3):
        example.ask(victim, "0")
        survivors = [node for number, node in example.nodes.items() if number != victim]
        for node in survivors:
            node.send(" ".join(["1"] * BURST))
        for count in range(BURST):
            if count == 10:
                example.kill(victim)
            for answer in (node.hear() for node in survivors):
                totals += [int(answer)] if answer.isdigit() else []
                unknown += answer.startswith("unknown")
        example.start(victim)
    example.restart(1, 2, 3)
    (total,) = {int(example.ask(number, "0")) for number in (1, 2, 3)}
    assert len(totals) > 3 * BURST
    assert len(set(totals)) == len(totals), "two additions had the same result, so one was lost"
    assert total >= max(totals)
    assert total <= len(totals) + unknown, "an addition was doubled"


def test_the_sum_survives_kill_9_with_tls(example, folder, quorate):
    certificates = folder / "certificates"
    for number in (1, 2, 3):
        output_of(quorate, "cert", "create", f"n{number}", "--host", "127.0.0.1", "--dir", certificates)
        example.start(number, flags=["--new", "--tls", certificates, f"n{number}"])
    assert [example.ask(number, "5") for number in (1, 2, 3)] == ["5", "10", "15"]
    example.kill(1, 2, 3)
    for number in (2, 3):
        example.start(number, flags=["--tls", certificates, f"n{number}"])
    assert example.ask(2, "1") == "16"
