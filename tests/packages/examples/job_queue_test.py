"""Tests the example `job_queue`: three members, and producers and workers in other processes."""

import contextlib
import os

import pytest

from harness import background
from harness.examples import BINARIES, Example, Process

JOBS_PER_ROUND = 100  # of each producer


class JobQueue(Example):
    def __init__(self, folder, cleanup):
        super().__init__("job_queue", folder)
        self.cleanup = cleanup

    def arguments(self, number, flags):
        return ["serve", *super().arguments(number, flags), "--clients", self.client_addresses[number]]

    def client(self, program, *words):
        client = Process(BINARIES / program, *words, *self.client_addresses.values(), greets=False)
        self.cleanup.callback(client.kill)
        return client

    def start_workers(self, count):
        """Starts workers, and returns one pipe with the jobs that they have done."""
        output, shared = os.pipe()
        for _ in range(count):
            self.cleanup.enter_context(background(*self.program, "work", *self.client_addresses.values(), stdout=shared))
        os.close(shared)
        return self.cleanup.enter_context(open(output))


@pytest.fixture
def example(folder):
    with contextlib.ExitStack() as cleanup, JobQueue(folder, cleanup) as example:
        yield example


def test_the_state_machine_conforms(example):
    example.assert_conforms()


def test_no_job_is_lost_or_doubled_when_each_member_is_killed(example):
    example.start_cluster()
    producers = [example.client("job_queue", "enqueue") for _ in range(4)]
    output = example.start_workers(4)
    for victims in ([1], [2], [3], [1, 2, 3]):
        jobs = [f"job {count} while killing {victims}" for count in range(len(producers) * JOBS_PER_ROUND)]
        for count, job in enumerate(jobs):
            producers[count % len(producers)].send(job)
        done = [output.readline().strip() for _ in range(len(jobs) // 10)]
        example.restart(*victims)
        done += [output.readline().strip() for _ in range(len(jobs) - len(done))]
        assert sorted(done) == sorted(jobs)
    assert [producer.close() for producer in producers] == [0] * len(producers)
    # A doubled job of the last round would be in front of this one.
    example.client("job_queue", "enqueue").send("last")
    assert output.readline() == "last\n"


def test_a_job_goes_back_to_the_queue_if_its_worker_is_late(example):
    example.start_cluster()
    producer = example.client("job_queue", "enqueue")
    producer.send("slow job")
    assert producer.close() == 0
    late_worker = example.client("job_queue_check")
    assert late_worker.hear() == "slow job"
    example.restart(1, 2, 3)  # the timer must survive this
    assert example.start_workers(1).readline() == "slow job\n"
    assert late_worker.ask("") == "late"
