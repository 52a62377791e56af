"""Tests the example `job_queue`: three members, and producers and workers in other processes."""

import os
import subprocess
import unittest

from processes import BINARIES, EXAMPLES, ClusterTest, Process

JOBS_PER_ROUND = 100  # of each producer


class JobQueueTest(ClusterTest):
    BINARY = "job_queue"

    def arguments(self, number):
        return ["serve", *super().arguments(number), "--clients", self.client_addresses[number]]

    def client(self, *command):
        client = Process(os.path.join(BINARIES, command[0]), *command[1:], *self.client_addresses.values(), greets=False)
        self.addCleanup(client.kill)
        return client

    def start_workers(self, count):
        """Starts workers, and returns one pipe with the jobs that they have done."""
        output, shared = os.pipe()
        for _ in range(count):
            worker = subprocess.Popen([os.path.join(BINARIES, "job_queue"), "work", *self.client_addresses.values()],
                                      stdout=shared)
            self.addCleanup(worker.wait)
            self.addCleanup(worker.kill)
        os.close(shared)
        return self.enterContext(open(output))

    def test_it_has_at_most_100_lines(self):
        text = "".join((EXAMPLES / "job_queue" / name).read_text() for name in ("job_queue.cc", "queue.h"))
        self.assertLessEqual(len(text.splitlines()), 100)

    def test_the_state_machine_conforms(self):
        self.assert_conforms()

    def test_no_job_is_lost_or_doubled_when_each_member_is_killed(self):
        self.start_cluster()
        producers = [self.client("job_queue", "enqueue") for _ in range(4)]
        output = self.start_workers(4)
        for victims in ([1], [2], [3], [1, 2, 3]):
            jobs = [f"job {count} while killing {victims}" for count in range(len(producers) * JOBS_PER_ROUND)]
            for count, job in enumerate(jobs):
                producers[count % len(producers)].send(job)
            done = [output.readline().strip() for _ in range(len(jobs) // 10)]
            self.restart(*victims)
            done += [output.readline().strip() for _ in range(len(jobs) - len(done))]
            self.assertCountEqual(done, jobs)
        self.assertEqual([producer.close() for producer in producers], [0] * len(producers))
        # A doubled job of the last round would be in front of this one.
        self.client("job_queue", "enqueue").send("last")
        self.assertEqual(output.readline(), "last\n")

    def test_a_job_goes_back_to_the_queue_if_its_worker_is_late(self):
        self.start_cluster()
        producer = self.client("job_queue", "enqueue")
        producer.send("slow job")
        self.assertEqual(producer.close(), 0)
        late_worker = self.client("job_queue_check")
        self.assertEqual(late_worker.hear(), "slow job")
        self.restart(1, 2, 3)  # the timer must survive this
        self.assertEqual(self.start_workers(1).readline(), "slow job\n")
        self.assertEqual(late_worker.ask(""), "late")


if __name__ == "__main__":
    unittest.main()
