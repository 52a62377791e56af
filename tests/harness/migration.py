"""Moves a cluster between etcd and Quorate, as docs/server/migrate.md describes it."""

from .processes import in_parallel, output_of, run

ANOTHER_IS_AHEAD = 3  # an exit code of `quorate migrate export`
LONGEST_STEP = 3600  # seconds


class Migration:
    """Runs the steps for all members of a Cluster, which keep their flags. A server is "etcd" or "quorate"."""

    def __init__(self, cluster):
        self.cluster, self.file = cluster, cluster.folder / "move.db"
        self.programs = {"etcd": "etcd", "quorate": cluster.program}

    def start(self, server, *members):
        for member in members or self.cluster.members:
            member.program = self.programs[server]
        self.cluster.start(*members)

    def command(self, step, member, *words):
        return [self.programs["quorate"], "migrate", step, "--data-dir", member.data, *words]

    def step(self, step, member, *words):
        """Returns the output of a step that must succeed."""
        return output_of(*self.command(step, member, *words), timeout=LONGEST_STEP)

    def try_step(self, step, member, *words):
        return run(*self.command(step, member, *words), timeout=LONGEST_STEP)

    def prepare(self, to, *flags):
        """Returns the states."""
        return in_parallel(lambda member: self.step("prepare", member, "--to", to, *flags), self.cluster.members)

    def export(self, states):
        attempts = (self.try_step("export", member, self.file, *states) for member in self.cluster.members)
        done = next(done for done in attempts if done.returncode != ANOTHER_IS_AHEAD)
        assert done.returncode == 0, done.stdout + done.stderr

    def convert(self):
        """Returns the output of one member."""
        return in_parallel(lambda member: self.step("convert", member, self.file), self.cluster.members)[0]

    def move(self, to, *prepare_flags):
        """Converts the stopped members and starts them. Returns the output of `convert`."""
        self.export(self.prepare(to, *prepare_flags))
        output = self.convert()
        self.start(to)
        return output
