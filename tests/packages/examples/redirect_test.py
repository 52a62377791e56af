"""Tests the example `redirect`."""

import socket

import pytest

from harness.examples import Example


class Redirect(Example):
    def arguments(self, number, flags):
        members = [f"{self.addresses[each]},{self.client_addresses[each]}" for each in self.addresses]
        return [self.folder / str(number), self.addresses[number], *members, *flags]


@pytest.fixture
def example(folder):
    with Redirect("redirect", folder, greets=True) as example:
        yield example


def call(example, number, amount):
    host, port = example.client_addresses[number].split(":")
    with socket.create_connection((host, port)) as connection, connection.makefile() as answers:
        connection.sendall(b"%d\n" % amount)
        return answers.readline().strip()


def leader(example):
    """Waits until one member accepts a command, and all others redirect to it. Returns its number."""
    while True:
        answers = {number: call(example, number, 0) for number in example.nodes}
        for number, answer in answers.items():
            redirects = list(answers.values()).count(f"redirect {example.client_addresses[number]}")
            if answer.startswith("ok") and redirects == len(answers) - 1:
                return number


def test_followers_redirect_to_the_new_leader_after_kill_9(example):
    example.start_cluster()
    first = leader(example)
    assert call(example, first % 3 + 1, 100) == f"redirect {example.client_addresses[first]}"
    assert call(example, first, 5) == "ok 5"
    example.kill(first)
    assert call(example, leader(example), 10) == "ok 15"
    example.start(first)
    assert call(example, leader(example), 1) == "ok 16"
