#!/usr/bin/env python3
"""Tests Patroni with `quorate serve`: two PostgreSQL servers, and the loss of Quorate's leader and of the primary.
Authentication is enabled, and Patroni's user may access only its own keys.

usage: patroni.py SERVER

Unpacks Debian's Patroni and PostgreSQL, which need the packages of `scripts/setup night`. Prints each check that fails,
and a last line `N passed, M failed`.
"""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from guide import Hosts, blocks
from serving import PATIENCE, Trial, free_ports, kill, members_of, until

FLAG = "--anonymous-member-list-and-keepalive"
UNPACK = pathlib.Path(__file__).resolve().parents[2] / "scripts/unpack"
# PostgreSQL refuses to run as root.
ACCOUNT = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.geteuid() == 0 else {}
CONFIGURATION = """
scope: trial
name: {name}
restapi: {{listen: "127.0.0.1:{rest}", connect_address: "127.0.0.1:{rest}"}}
{etcd3}
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 5
    postgresql: {{use_pg_rewind: true, parameters: {{wal_log_hints: "on"}}}}
  initdb: [{{encoding: UTF8}}, data-checksums]
  pg_hba: ["local all all trust", "host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"]
postgresql:
  listen: 127.0.0.1:{port}
  connect_address: 127.0.0.1:{port}
  data_dir: {folder}/{name}
  bin_dir: {bin}
  pgpass: {folder}/{name}.pass
  authentication:
    superuser: {{username: postgres, password: p}}
    replication: {{username: replicator, password: p}}
  parameters: {{unix_socket_directories: "{folder}"}}
"""


class Postgres:
    """A PostgreSQL server with its Patroni process."""

    def __init__(self, packages, folder, name, etcd3):
        self.packages, self.folder, self.name = packages, folder, name
        self.rest, self.port = free_ports(2)
        self.file = folder / f"{name}.yml"
        self.programs = packages / "usr/lib/postgresql/15/bin"
        self.file.write_text(CONFIGURATION.format(name=name, rest=self.rest, port=self.port, folder=folder,
                                                  etcd3=etcd3, bin=self.programs))
        self.process = None

    def start(self):
        with (self.folder / f"{self.name}.log").open("a") as log:
            self.process = subprocess.Popen(
                [self.packages / "usr/bin/patroni", self.file], stdout=log, stderr=log, start_new_session=True, cwd=self.folder,
                env=dict(os.environ, HOME=self.folder, PYTHONPATH=self.packages / "usr/lib/python3/dist-packages"), **ACCOUNT)

    def crash(self):
        """Kills Patroni and PostgreSQL, like the loss of a machine."""
        postmaster = self.folder / self.name / "postmaster.pid"
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        if postmaster.exists():
            try:
                os.kill(int(postmaster.read_text().splitlines()[0]), signal.SIGQUIT)
            except ProcessLookupError:
                pass

    def status(self):
        """Returns the status that Patroni reports, such as the role `primary` or `replica`."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.rest}/patroni", timeout=5) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            return json.load(error)
        except OSError:
            return {}

    def is_primary(self):
        status = self.status()
        return status.get("state") == "running" and status.get("role") in ("master", "primary")

    def follows(self):
        status = self.status()
        return status.get("state") in ("running", "streaming") and status.get("role") == "replica"

    def sql(self, text):
        done = subprocess.run([self.programs / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-Atc", text],
                              capture_output=True, text=True, timeout=PATIENCE, check=False)
        return done.stdout.strip()


def enable_authentication(trial):
    for command in ("user add root:p", "user add patroni:p", "role add patroni", "user grant-role patroni patroni",
                    "role grant-permission patroni --prefix readwrite /service/", "auth enable"):
        trial.ctl(*command.split())
    os.environ["ETCDCTL_USER"] = "root:p"


def follow_the_advice_of_the_log(trial, first):
    """Patroni lists the members before it logs in. The log must name the flag that permits this."""
    first.start()
    trial.check("the log names the flag", until(lambda: any(FLAG in member.log.read_text() for member in trial.members)))
    first.crash()
    for member in trial.members:
        member.end()
        member.command.append(FLAG)
        trial.check("a member restarts with the flag", until(member.start()))


def lose_the_leader(trial, first, second):
    """Kills Quorate's leader. The primary must stay the primary, because Patroni renews its key through the other members."""
    timeline = first.status().get("timeline")
    until(trial.leader).end(signal.SIGKILL)
    trial.check("the remaining members elect a leader", until(trial.leader))
    told = lambda: trial.ctl("get", "/service/trial/status", "--print-value-only", check=False)
    before = told()
    trial.check("the primary accepts writes", first.sql("insert into t values (2) returning n").startswith("2"))
    trial.check("Patroni updates the position in Quorate", until(lambda: told() not in ("", before)))
    trial.check("the primary is still the same", first.is_primary() and second.follows() and
                first.status().get("timeline") == timeline)


def lose_the_primary(trial, first, second):
    first.crash()
    trial.check("the replica becomes the primary when the key expires", until(second.is_primary))
    trial.check("the new primary has all rows", second.sql("select sum(n) from t") == "3")
    trial.check("the new primary accepts writes", second.sql("insert into t values (4) returning n").startswith("4"))
    first.start()
    trial.check("the former primary returns as a replica", until(first.follows))
    trial.check("the former primary gets the new row", until(lambda: first.sql("select sum(n) from t") == "7"))


def follow_the_guide(trial, packages, folder):
    """Starts Patroni with the cluster, the certificates and the settings of docs/server/patroni.md."""
    with Hosts(sys.argv[1], folder) as hosts:
        for page in ("three-hosts", "permissions", "patroni"):
            hosts.follow(page)
        hosts.run_block("workstation", "install -D -m 644 -t /etc/patroni certs/ca.pem certs/patroni.*")
        ((_, etcd3),) = blocks("docs/server/patroni.md", "yaml")
        postgres = Postgres(packages, folder / "postgres", "guide", hosts.localize("workstation", etcd3))
        try:
            postgres.start()
            trial.check("the server with the guide's settings becomes the primary", until(
                lambda: hosts.run("workstation", "quorate ctl get /service/trial/leader").stdout.endswith("\nguide\n")))
        finally:
            postgres.crash()


def main():
    folder = pathlib.Path(tempfile.mkdtemp())
    (folder / "postgres").mkdir()
    packages = folder / "packages"
    subprocess.run([UNPACK, "bookworm", packages, "patroni", "postgresql-15", "postgresql-client-15"], check=True)
    trial = Trial(members_of(sys.argv[1], folder, ("a", "b", "c")))
    hosts = [f"127.0.0.1:{member.client}" for member in trial.members]
    etcd3 = "etcd3: " + json.dumps({"hosts": hosts, "username": "patroni", "password": "p"})
    first, second = (Postgres(packages, folder / "postgres", name, etcd3) for name in ("first", "second"))
    folder.chmod(0o755)
    if ACCOUNT:
        shutil.chown(folder / "postgres", ACCOUNT["user"], ACCOUNT["group"])
    try:
        follow_the_guide(trial, packages, folder)
        trial.check("three members start", all([until(r) for r in [m.start() for m in trial.members]]))
        enable_authentication(trial)
        follow_the_advice_of_the_log(trial, first)
        first.start()
        trial.check("the first server becomes the primary", until(first.is_primary))
        second.start()
        trial.check("the second server becomes a replica", until(second.follows))
        first.sql("create table t (n int)")
        first.sql("insert into t values (1)")
        lose_the_leader(trial, first, second)
        lose_the_primary(trial, first, second)
    finally:
        for each in (second, first):
            each.crash()
        kill(trial.members)
        if trial.failed:
            print("the logs are in " + str(folder))
        else:
            shutil.rmtree(folder, ignore_errors=True)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main())
