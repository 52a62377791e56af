"""Tests Patroni with `quorate serve`: two PostgreSQL servers, and the loss of Quorate's leader and of the primary.
Authentication is enabled, and Patroni's user may access only its own keys.

Debian's Patroni and PostgreSQL need the packages of `scripts/setup night`.
"""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from harness import ROOT, free_ports, output_of, run, until
from harness.guide import Hosts
from harness.pages import blocks

pytestmark = pytest.mark.night
FLAG = "--anonymous-member-list-and-keepalive"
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
        return run(self.programs / "psql", "-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-Atc", text).stdout.strip()


@pytest.fixture(scope="module")
def packages():
    """The folder of Debian's Patroni and PostgreSQL, which each user can read."""
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        packages = Path(name, "packages")
        output_of(ROOT / "scripts/unpack", "bookworm", packages, "patroni", "postgresql-15", "postgresql-client-15", timeout=None)
        yield packages


@pytest.fixture
def new_postgres(packages, folder):
    """A function that returns a Postgres with a name and with Patroni's settings for etcd."""
    home, servers = folder / "postgres", []
    home.mkdir()
    folder.chmod(0o755)
    if ACCOUNT:
        shutil.chown(home, ACCOUNT["user"], ACCOUNT["group"])

    def create(name, etcd3):
        servers.append(Postgres(packages, home, name, etcd3))
        return servers[-1]

    yield create
    for server in reversed(servers):
        server.crash()
    until(lambda: not any(home.glob("*/postmaster.pid")), "PostgreSQL has ended")
    for log in home.glob("*.log"):
        print(f"==> {log.name}\n{log.read_text()[-3000:]}")


def enable_authentication(cluster):
    for command in ("user add root:p", "user add patroni:p", "role add patroni", "user grant-role patroni patroni",
                    "role grant-permission patroni --prefix readwrite /service/", "auth enable"):
        cluster.etcdctl(*command.split())


def follow_the_advice_of_the_log(cluster, first):
    """Patroni lists the members before it logs in. The log must name the flag that permits this."""
    first.start()
    until(lambda: any(FLAG in member.log() for member in cluster.members), "the log names the flag")
    first.crash()
    for member in cluster.members:
        member.stop()
        member.flags.append(FLAG)
        member.start()


def lose_the_leader(cluster, first, second):
    """Kills Quorate's leader. The primary must stay the primary, because Patroni renews its key through the other members."""
    def leaders():  # unlike Cluster.leader(), this needs no login
        return [member for member in cluster.running() if member.metric("etcd_server_is_leader")]

    def position():
        return cluster.try_etcdctl("--user=root:p", "get", "/service/trial/status", "--print-value-only").stdout

    timeline = first.status().get("timeline")
    until(leaders)[0].kill()
    until(leaders, "the remaining members elect a leader")
    before = position()
    assert first.sql("insert into t values (2) returning n").startswith("2")
    until(lambda: position() not in ("", before), "Patroni updates the position in Quorate")
    assert first.is_primary() and second.follows()
    assert first.status().get("timeline") == timeline


def lose_the_primary(first, second):
    first.crash()
    until(second.is_primary, "the replica becomes the primary when the key expires")
    # The new primary has all rows.
    assert second.sql("select sum(n) from t") == "3"
    # The new primary accepts writes.
    assert second.sql("insert into t values (4) returning n").startswith("4")
    first.start()
    until(first.follows, "the former primary returns as a replica")
    until(lambda: first.sql("select sum(n) from t") == "7", "the former primary gets the new row")


def test_a_server_with_the_settings_of_the_guide_becomes_the_primary(quorate, folder, new_postgres):
    """Starts Patroni with the cluster, the certificates and the settings of docs/server/patroni.md."""
    with Hosts(quorate, folder) as hosts:
        for page in ("three-hosts", "permissions", "patroni"):
            hosts.follow(page)
        hosts.run_block("workstation", "install -D -m 644 -t /etc/patroni certs/ca.pem certs/patroni.*")
        ((_, etcd3),) = blocks("docs/server/patroni.md", "yaml")
        new_postgres("guide", hosts.localize("workstation", etcd3)).start()
        until(lambda: hosts.run("workstation", "quorate ctl get /service/trial/leader").stdout.endswith("\nguide\n"))


def test_patroni_survives_the_loss_of_the_leader_and_of_the_primary(cluster, etcd, new_postgres):
    hosts = [f"{member.host}:{member.client_port}" for member in cluster.start_new("abc")]
    etcd3 = "etcd3: " + json.dumps({"hosts": hosts, "username": "patroni", "password": "p"})
    first, second = new_postgres("first", etcd3), new_postgres("second", etcd3)
    enable_authentication(cluster)
    follow_the_advice_of_the_log(cluster, first)
    first.start()
    until(first.is_primary)
    second.start()
    until(second.follows)
    first.sql("create table t (n int)")
    first.sql("insert into t values (1)")
    lose_the_leader(cluster, first, second)
    lose_the_primary(first, second)
