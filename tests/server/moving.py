"""Moves a cluster on this machine between etcd and Quorate, as docs/server/migrate.md describes it."""

import concurrent.futures
import os
import pathlib
import signal
import subprocess

from serving import kill, members_of, until

ANOTHER_IS_AHEAD = 3  # an exit code of `quorate migrate export`


def run(*words):
    return subprocess.run([str(word) for word in words], capture_output=True, text=True, check=False,
                          env=dict(os.environ, ETCDCTL_API="3"))


def output_of(done):
    assert done.returncode == 0, f"{done.args}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


def in_parallel(function, members):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(pool.map(function, members))


def flag(member, name):
    return member.command[member.command.index(name) + 1] if name in member.command else None


def data_of(member):
    return pathlib.Path(flag(member, "--data-dir"))


def directory_flags(member):
    wal = flag(member, "--wal-dir")
    return ["--data-dir", data_of(member)] + (["--wal-dir", wal] if wal else [])


class Cluster:
    """Members that keep their flags when the program changes. A program is "etcd" or "quorate"."""

    def __init__(self, server, folder, names, flags=()):
        self.server, self.file = server, folder / "move.db"
        self.user = []  # flags of etcdctl
        self.members = members_of("etcd", folder, names)
        for member in self.members:
            member.command += flags

    def close(self):
        kill(self.members)

    def command(self, program, member):
        head = ["etcd"] if program == "etcd" else [self.server, "serve"]
        return head + member.command[member.command.index("--name"):]

    def start(self, program, members=None):
        members = members or self.members
        for member in members:
            member.command = self.command(program, member)
        for member, ready in [(member, member.start()) for member in members]:
            until(lambda: ready() or member.process.poll() is not None)
            assert ready(), member.log.read_text()[-3000:]
        for member in members:
            assert until(lambda: self.ctl("endpoint", "status", at=member).returncode == 0)

    def stop(self, how=signal.SIGTERM):
        for member in self.members:
            member.end(how)

    def ctl(self, *words, at=None):
        return run("etcdctl", "--command-timeout=600s", f"--endpoints=127.0.0.1:{(at or self.members[0]).client}",
                   *self.user, *words)

    def migrate(self, step, member, *words):
        return run(self.server, "migrate", step, "--data-dir", data_of(member), *words)

    def prepare(self, to):
        """Returns the states."""
        return in_parallel(
            lambda member: output_of(run(self.server, "migrate", "prepare", "--to", to, *directory_flags(member))),
            self.members)

    def export(self, states):
        attempts = (self.migrate("export", member, self.file, *states) for member in self.members)
        return next(done for done in attempts if done.returncode != ANOTHER_IS_AHEAD)

    def convert(self):
        """Returns the output of one member."""
        return in_parallel(lambda member: output_of(self.migrate("convert", member, self.file)), self.members)[0]

    def move(self, to):
        """Converts the stopped members and starts them. Returns the output of `convert`."""
        output_of(self.export(self.prepare(to)))
        output = self.convert()
        self.start(to)
        return output
