"""Checks the Debian packages in dist/ with lintian, and uses them in a fresh Debian 12 under systemd. This needs root."""

import json
import re
import shutil

import pytest

from debian_host import DebianHost
from harness import ROOT, output_of, until

pytestmark = pytest.mark.night
host = DebianHost()
run = host.run
INSTALL = "apt-get install -y /dist/quorate_*.deb"
GET = "quorate ctl get --print-value-only key"
BACKUPS = "/var/backups/quorate"


@pytest.fixture(scope="module")
def booted():
    with host:
        host.boot(ROOT / "dist")
        yield


@pytest.fixture
def debian(booted):
    """Removes the packages and all data from `host` after the test."""
    yield
    run("""apt-get purge -y '?installed ?name(quorate)'
           systemctl stop etcd
           rm -rf /var/{lib,backups}/quorate /etc/quorate /etc/systemd/system/quorate*.d /var/lib/etcd
           install -d -m 700 -o etcd -g etcd /var/lib/etcd
           systemctl reset-failed""")


@pytest.fixture
def member(debian):
    """Installs and starts the server on a host without etcd's data."""
    run("systemctl stop etcd; rm -r /var/lib/etcd")
    follow_guide("Start a new member")


def show(unit, name):
    return run(f"systemctl show --value --property {name} {unit}")


def follow_guide(heading):
    """Runs the commands of a section of the guide."""
    section = (ROOT / "docs/server/debian.md").read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    run("cd /dist\n" + re.sub(r"(?m)^# ", "", section.split("```console")[1].split("```")[0]))


def convert(directory, direction=""):
    """Converts the data directory of a cluster's only member."""
    run(f"""cd $(mktemp -d)
            state=$(quorate migrate prepare {direction} --data-dir {directory})
            quorate migrate export --data-dir {directory} move.db $state
            quorate migrate convert --data-dir {directory} move.db""")


def assert_start_fails(unit, message):
    # A filter for the unit could miss its last lines, which journald may read after the process has ended.
    new_lines = "journalctl --sync; journalctl --output cat --cursor-file /run/test.cursor"
    run(f"{new_lines}; systemctl reset-failed; ! systemctl start {unit}")
    assert message in run(new_lines)


def put_and_wait_for_backup(value, flags=""):
    revision = json.loads(run(f"quorate ctl put key {value} -w json {flags}"))["header"]["revision"]

    def is_recorded():
        histories = json.loads(run(f"quorate backup list {BACKUPS} -w json || echo []"))
        return any(interval["last_revision"] >= revision for each in histories for interval in each["intervals"])
    until(is_recorded)


def test_installation_leaves_etcd_alone_and_no_empty_store_replaces_it(debian):
    run("systemctl start etcd; etcdctl put key value")
    etcd = show("etcd", "MainPID")
    run(INSTALL)
    assert show("etcd", "MainPID") == etcd
    assert run(GET) == "value"
    assert "/etcd" not in run("dpkg --listfiles quorate")
    for unit in ("quorate.service", "quorate-backup.service"):
        assert (show(unit, "ActiveState"), show(unit, "UnitFileState")) == ("inactive", "disabled")
    run("systemctl stop etcd")
    assert_start_fails("quorate", "does not start with an empty store")
    assert show("quorate", "ActiveState") == "failed"
    assert run("ls -A /var/lib/quorate") == ""
    run("sed -i 's/^#ETCD_DATA_DIR/ETCD_DATA_DIR/' /etc/default/quorate; systemctl start quorate")


def test_the_guide_leads_from_etcd_to_quorate_and_back(request, debian):
    request.addfinalizer(lambda: host.write("/etc/default/etcd", ""))
    host.write("/etc/default/etcd", "ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:2381\n")
    run(f"systemctl start etcd; etcdctl put key old; {INSTALL}; systemctl stop etcd")
    convert("/var/lib/etcd/default")
    follow_guide("Replace Debian's etcd")
    assert run(GET) == "old"
    assert run("find /var/lib/etcd -type f") == "", "purging etcd-server would delete these files"
    run("curl -f 127.0.0.1:2381/health; etcdctl put key new; systemctl stop quorate")
    run("! systemctl start etcd")
    convert("/var/lib/quorate/default", "--to etcd")
    follow_guide("Return to Debian's etcd")
    assert run(GET) == "new"
    run("systemctl stop etcd; ! systemctl start quorate")


def test_upgrade_removal_and_purge_keep_the_data(member):
    server = show("quorate", "MainPID")
    follow_guide("Back up continuously")
    put_and_wait_for_backup("value")
    run("""echo ETCD_LOG_LEVEL=warn >>/etc/default/quorate
           dpkg-deb --raw-extract /dist/quorate_*.deb /tmp/next
           sed -i 's/^Version: .*/&+1/' /tmp/next/DEBIAN/control
           dpkg-deb -Znone --build /tmp/next
           apt-get install -y /tmp/next.deb
           grep ^ETCD_LOG_LEVEL=warn /etc/default/quorate""")
    assert (show("quorate", "MainPID"), show("quorate", "UnitFileState")) == (server, "enabled")
    assert run(f"systemctl restart quorate; {GET}") == "value"
    run("apt-get remove -y quorate; test -e /etc/default/quorate")
    for unit in ("quorate.service", "quorate-backup.service"):
        assert show(unit, "ActiveState") == "inactive"
    run(f"apt-get purge -y quorate; ls {BACKUPS}/history-*/snapshot-*")
    assert run("find /etc /usr -name '*quorate*'") == ""
    run(f"{INSTALL}; systemctl start quorate")
    assert run(GET) == "value"


def test_the_server_is_confined_and_restarts_after_a_crash(member):
    assert run("systemd-analyze verify /lib/systemd/system/quorate* 2>&1") == ""
    run("systemd-analyze security --threshold=25 quorate.service quorate-backup.service")
    server = show("quorate", "MainPID")
    assert re.search(rf"(?s)Uid:\t{run('id -u quorate')}\t.*CapBnd:\t0+\n.*NoNewPrivs:\t1", run(f"cat /proc/{server}/status"))
    assert run("stat -c '%U %a' /var/lib/quorate /etc/default/quorate-backup") == "quorate 700\nroot 600"
    assert "process_start_time_seconds" in run("curl -f localhost:2379/metrics")
    run("cd /usr/share/quorate; ls grafana/quorate.json prometheus/quorate-alerts.yml")
    run(f"kill -9 {server}")
    until(lambda: show("quorate", "NRestarts") == "1" and show("quorate", "SubState") == "running")
    assert run(GET) == "value"


def test_the_manuals_and_the_settings_match_the_program(debian):
    run(INSTALL)
    for name in re.findall(r"^  ([a-z]+)  ", run("quorate --help"), re.M):
        words = set(re.findall(r"[\w-]+", run(f"quorate {name} --help")))
        assert words <= set(re.findall(r"[\w-]+", run(f"MANWIDTH=999 man quorate-{name}")))
    assert "--peer-urls" in run("man quorate-ctl")
    flags = run("quorate serve --help").split()
    for name in re.findall(r"^#ETCD_(\w+)", run("cat /etc/default/quorate"), re.M):
        assert "--" + name.lower().replace("_", "-") in flags
    for typed, expected in {"sn": "snapshot", "serve --data": "--data-dir", "snapshot restore x --bump": "--bump-revision",
                            "ctl -w json member pro": "promote", "ctl member add --endp": "--endpoints"}.items():
        count, last = len(typed.split()), typed.split()[-1]
        assert expected == run(f""". /usr/share/bash-completion/completions/quorate
            COMP_WORDS=(quorate {typed}) COMP_CWORD={count}; _quorate quorate {last}; echo "${{COMPREPLY[@]}}" """)
        assert expected in run(f"""zsh -c 'autoload _quorate; compadd() {{ echo $@; }}
            words=(quorate {typed}) CURRENT={count + 1} PREFIX={last}; _quorate'""").split()


def test_the_recorder_is_confined_and_its_backup_can_be_restored_after_a_crash(member):
    follow_guide("Back up continuously")
    put_and_wait_for_backup("before")
    recorder = show("quorate-backup", "MainPID")
    assert re.search(rf"(?s)Uid:\t{run('id -u quorate-backup')}\t.*CapBnd:\t0+\n", run(f"cat /proc/{recorder}/status"))
    assert run(f"stat -c '%U %a' {BACKUPS}") == "quorate-backup 700"
    run(f"kill -9 {recorder}")
    put_and_wait_for_backup("after")
    run("systemctl stop quorate-backup quorate")
    assert (show("quorate-backup", "NRestarts"), show("quorate-backup", "Result")) == ("1", "success")
    run(f"""rm -r /var/lib/quorate/default; cd $(mktemp -d)
            quorate backup restore {BACKUPS} latest.db
            quorate snapshot restore latest.db --name $HOSTNAME --data-dir /var/lib/quorate/default
            chown -R quorate: /var/lib/quorate; systemctl start quorate""")
    assert run(GET) == "after"


def test_the_examples_for_tls_and_a_password_work(member):
    run(r"""quorate ctl user add root:secret; quorate ctl user grant-role root root; quorate ctl auth enable
            quorate cert create a --host 127.0.0.1 --dir /etc/quorate; quorate cert create backup --dir /etc/quorate
            chown -R quorate: /etc/quorate; chown quorate-backup /etc/quorate/backup.key
            sed -Ei 's/^#(ETCD_(CERT|KEY|TRUSTED|CLIENT|\w+_CLIENT_URLS))/\1/; s/10.0.0.1/127.0.0.2/' /etc/default/quorate
            systemctl restart quorate
            sed -Ei 's/^#(\w)/\1/; s/10\.0\.0\./127.0.0./g' /etc/default/quorate-backup""")
    follow_guide("Back up continuously")
    put_and_wait_for_backup("new", "--endpoints https://127.0.0.1:2379 --user root:secret --cacert /etc/quorate/ca.pem "
                                   "--cert /etc/quorate/backup.pem --key /etc/quorate/backup.key")
    assert "quorate_backup_lag_seconds" in run("curl -f 127.0.0.1:2382/metrics")


def test_the_lab_simulates_and_serves_the_playground(request, debian):
    run("apt-get install -y /dist/quorate-lab_*.deb; quorate-lab sim --seed 4; man quorate-lab-play")
    run("systemd-run --unit play --uid nobody quorate-lab play --no-browser")
    request.addfinalizer(lambda: run("systemctl stop play"))
    assert "playground.wasm" in run("curl -f --retry 6 --retry-connrefused 127.0.0.1:8379")
    run("curl -f 127.0.0.1:8379/playground.wasm | cmp - /usr/share/quorate/playground.wasm")


# This test comes last, because the others must run without the toolchain's libstdc++.
def test_programs_compile_with_the_library(debian):
    shutil.copytree(ROOT / "tests/packages", host.root / "src")
    run("apt-get install -y /dist/libquorate*.deb")
    assert "applied hello" in run("cd /src; gcc consumer.c $(pkg-config --cflags --libs quorate); ./a.out")
    private = re.search(r"`(/usr/lib/\S+/libstdc.*?)`", (ROOT / "docs/server/debian.md").read_text())[1]
    host.write("/src/old.cc", "#include <iostream>\nauto& greeted = std::cout << 2011;\n")
    assert "applied hello" in run(f"""cd /src; gcc -c consumer.c
        g++ -std=c++11 old.cc consumer.o $(pkg-config --libs quorate) {private}; ./a.out""")
    host.install_toolchain()
    # With this PATH, CMake finds the package through the link /lib.
    run("cd /src; PATH=/usr/local/bin:/bin cmake -S find_package -B build -DKIND=static; cmake --build build")
    assert "hello with" in run("/src/build/consumer /src/data 127.0.0.1:7000")
    assert "simulated hello" in run("/src/build/consumer_test /src/scratch")
    run("cd /src; g++ -std=c++23 consumer_test.cc $(pkg-config --cflags --libs quorate-testing); ./a.out scratch")


def test_lintian_reports_no_error_or_warning():
    packages = list(ROOT.glob("dist/*.deb"))
    assert len(packages) == 4
    output_of("lintian", "--fail-on", "error,warning", *packages, timeout=None)
