"""Tests the dashboard, the alerts and the scrape configurations in packaging/, and their documentation."""

import contextlib
import json
import math
import re
import shutil
import urllib.error
import urllib.parse
import urllib.request

import pytest
import yaml

import metrics_reference
from harness import ROOT, TIMEOUT, background, encoded, free_port, output_of, run, until

CONFIGS = ROOT / "packaging/prometheus"
RULES_FILE = CONFIGS / "quorate-alerts.yml"
CASES_FILE = ROOT / "tests/server/alerts_test.yml"
RULES = {rule["alert"]: rule for group in yaml.safe_load(RULES_FILE.read_text())["groups"] for rule in group["rules"]}
DASHBOARD = json.loads((ROOT / "packaging/grafana/quorate.json").read_text())
TARGETS = [target for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]

# Parts of PromQL. A name is a metric unless it is a function or a keyword.
GROUPING = re.compile(r"\b(?:by|without|on|ignoring|group_left|group_right)\s*\(([^)]*)\)")
SELECTOR = re.compile(r"\b(?!(?:and|or|unless|bool|offset)\b)([A-Za-z_]\w*)\b(?!\s*\()(\{[^}]*\})?")
MATCHER = re.compile(r'(\w+)\s*(?:=|!=|=~|!~)\s*"([^"]*)"')


def expand(query):
    """Replaces the variables of the dashboard, as Grafana does."""
    return query.replace("$job", "quorate").replace("$instance", ".+").replace("$__rate_interval", "1m")


class Prometheus:
    """A client of a running Prometheus."""

    def __init__(self, port):
        self.port = port

    def query(self, query):
        """Returns the labels of each result that is a number. Returns no results while Prometheus starts."""
        try:
            url = f"http://127.0.0.1:{self.port}/api/v1/query?" + urllib.parse.urlencode({"query": query})
            with urllib.request.urlopen(url, timeout=TIMEOUT) as response:
                answer = json.load(response)
        except urllib.error.HTTPError as error:
            assert error.code == 503, f"{query}: {error.read().decode()}"
            return []
        except OSError:
            return []
        return [each["metric"] for each in answer["data"]["result"] if math.isfinite(float(each["value"][1]))]

    def unknown_parts(self, query, labels=()):
        """Returns a selector for each metric, label or label value in a query that the targets do not have.

        The result of the whole query cannot show this, because an alert returns nothing in a healthy cluster.
        Each metric must also have the given labels, and those by which the query groups or joins.
        """
        self.query(query)  # fails if the query is invalid
        labels = [*labels, *re.findall(r"\w+", " ".join(GROUPING.findall(query)))]
        parts = set()
        for metric, matchers in SELECTOR.findall(GROUPING.sub("", query)):
            parts.add(metric + matchers)
            parts.update(f'{metric}{{{label}!=""}}' for label in labels)
            for label, values in MATCHER.findall(matchers):
                parts.update(f'{metric}{{{label}!="", {label}=~"{value}"}}' for value in values.split("|"))
        return [part for part in sorted(parts) if not self.query(f"count(last_over_time({part}[1h]))")]


def test_the_alerts_pass_their_promtool_tests(prometheus):
    output_of("promtool", "test", "rules", CASES_FILE)


def test_each_alert_has_a_case_that_fires_and_one_that_does_not():
    tested = {(check["alertname"], bool(check["exp_alerts"]))
              for case in yaml.safe_load(CASES_FILE.read_text())["tests"] for check in case["alert_rule_test"]}
    assert tested == {(name, fires) for name in RULES for fires in (True, False)}


def test_each_alert_has_a_section_in_the_guide():
    guide = (ROOT / "docs/server/monitoring.md").read_text()
    sections = dict(re.findall(r"^### (Quorate\w+)\n(.*?)(?=^#|\Z)", guide, re.M | re.S))
    assert list(sections) == list(RULES)
    for name, rule in RULES.items():
        assert rule["annotations"]["runbook"] == f"docs/server/monitoring.md#{name.lower()}"
        meaning, *remedy = sections[name].strip().split("\n\n")
        assert meaning.startswith(f"**{rule['labels']['severity'].capitalize()}:**") and remedy, name


def test_the_reference_of_the_metrics_is_current(quorate):
    assert metrics_reference.REFERENCE.read_text() == metrics_reference.generate(quorate), \
        "run tests/server/metrics_reference.py"


class Recorder:
    """`quorate backup run`, whose metrics Prometheus scrapes."""

    def __init__(self, quorate, cluster):
        self.quorate, self.cluster, self.address = quorate, cluster, f"127.0.0.1:{free_port()}"

    def running(self):
        """Records the running members during a `with` statement."""
        return background(self.quorate, "backup", "run", self.cluster.folder / "backup", f"--listen-metrics={self.address}",
                          f"--endpoints={self.cluster.endpoints}")


@pytest.fixture
def recorder(quorate, cluster):
    return Recorder(quorate, cluster)


@pytest.fixture
def start(quorate, prometheus, cluster, folder, recorder):
    """A function that starts three members, and Prometheus with a configuration of packaging/. It returns the client."""
    def start(config_name, *flags, job="quorate"):
        certs, client = folder / "certs", Prometheus(free_port())
        output_of(quorate, "cert", "create", "member", "--host", "127.0.0.1", "--dir", certs)
        output_of(quorate, "cert", "create", "prometheus", "--dir", certs)
        for member in cluster.define("abc", f"--cert-file={certs}/member.pem", f"--key-file={certs}/member.key",
                                     f"--trusted-ca-file={certs}/ca.pem", "--quota-backend-bytes=1000000", *flags):
            member.flags.append(f"--listen-client-urls={member.client_url},https://127.0.0.1:{member.client_port}")
        config = yaml.safe_load((CONFIGS / config_name).read_text())
        config["global"]["scrape_interval"] = "1s"
        scrape, backup = config["scrape_configs"]
        backup["static_configs"][0]["targets"] = [recorder.address]
        assert scrape["job_name"] == "quorate"
        scrape["job_name"] = job
        scrape["static_configs"][0]["targets"] = [f"127.0.0.1:{each.client_port}" for each in cluster.members]
        (folder / "prometheus.yml").write_text(json.dumps(config))
        shutil.copy(RULES_FILE, folder)
        output_of("promtool", "check", "config", folder / "prometheus.yml")
        processes.enter_context(background("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus",
                                           f"--web.listen-address=127.0.0.1:{client.port}", cwd=folder))
        cluster.start()
        until(lambda: client.query("sum(etcd_server_has_leader) == 3"))
        return client

    with contextlib.ExitStack() as processes:
        yield start


def assert_becomes_empty(find_problems):
    try:
        until(lambda: not find_problems())
    except AssertionError:
        assert find_problems() == []  # shows the problems
        raise


def test_all_queries_of_etcds_usual_dashboard_and_alerts_return_values(cluster, start):
    client = start("prometheus.yml", "--metrics=extensive", job="etcd")

    def unanswered():
        for member in cluster.members:
            member.try_put("k", "v")
        return [query for query in (ROOT / "tests/server/queries.txt").read_text().splitlines() if not client.query(query)]

    assert_becomes_empty(unanswered)
    done = run("promtool", "check", "metrics", input=cluster.members[0].page("/metrics"))
    assert (done.returncode, done.stdout + done.stderr) == (0, "")


def send_requests(member):
    """Sends each type of request that the queries select, and an invalid request."""
    for method in "put", "range", "deleterange":
        member.try_call(f"kv/{method}", key=encoded("k"))
    member.try_call("kv/txn")
    member.try_put("", "a key is required")


def empty_panels(client, member):
    """Returns the queries of the dashboard that have no result with the labels of their legend."""
    send_requests(member)
    empty = []
    for target in TARGETS:
        legend = set(re.findall(r"{{(\w+)}}", target.get("legendFormat", "")))
        if not any(legend <= set(labels) for labels in client.query(expand(target["expr"]))):
            empty.append(target["expr"])
    return empty


def unknown_parts(client):
    queries = [(expand(target["expr"]), []) for target in TARGETS]
    queries += [(rule["expr"], re.findall(r"\$labels\.(\w+)", rule["annotations"]["summary"])) for rule in RULES.values()]
    for variable in DASHBOARD["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            queries.append((expand(selector), [label]))
    return [part for query, labels in queries for part in client.unknown_parts(query, labels)]


def test_all_queries_fit_the_metrics_of_real_members_and_their_recorder(cluster, start, recorder):
    client = start("prometheus.yml")
    with recorder.running():
        assert_becomes_empty(lambda: empty_panels(client, cluster.members[0]))
        assert_becomes_empty(lambda: unknown_parts(client))
    for mistake in ("missing > 0", "up unless missing", 'up{missing!="a"}', 'up{missing=~".*"}', "sum by (missing) (up)",
                    "up / on (missing, instance) up", 'grpc_server_handled_total{grpc_code=~"OK|Missing"}'):
        assert client.unknown_parts(mistake), f"the check overlooks the mistake in {mistake}"


def assert_detected(client, cause, *alerts):
    """Checks that the conditions of the alerts are false, and become true while `cause` is called repeatedly."""
    def active():
        return [name for name in alerts if client.query(RULES[name]["expr"])]

    def undetected():
        cause()
        return sorted(set(alerts) - set(active()))

    assert_becomes_empty(active)
    assert_becomes_empty(undetected)


def test_the_alerts_detect_real_failures_with_tls(cluster, start):
    client = start("prometheus-tls.yml")
    a, b, c = cluster.members

    def raise_corruption_alarm():
        a.try_call("maintenance/alarm", action="ACTIVATE", alarm="CORRUPT", memberID=1)
        a.try_get("k")
        with pytest.raises(urllib.error.HTTPError):
            a.page("/health")

    assert_detected(client, lambda: a.try_put("k", "v" * 40_000),
                    "QuorateQuotaLow", "QuorateQuotaExhausted", "QuorateNoSpace", "QuorateRequestsFailing")
    assert_detected(client, raise_corruption_alarm, "QuorateCorruption", "QuorateHealthChecksFailing")
    assert_detected(client, c.kill, "QuorateMemberDown", "QuoratePeerDisconnected")
    assert_detected(client, b.kill, "QuorateMajorityDown", "QuorateNoLeader")


def test_the_alerts_detect_a_stopped_recorder_a_gap_and_a_replaced_cluster(cluster, start, recorder):
    client = start("prometheus.yml")
    a = cluster.members[0]

    def wait_for_recording():
        revision = a.put("k", "v")["header"]["revision"]
        until(lambda: client.query(f"quorate_backup_revision == {revision}"), "the recorder has the revision")

    def backup_alerts():
        return [name for name, rule in RULES.items() if name.startswith("QuorateBackup") and client.query(rule["expr"])]

    with recorder.running():
        wait_for_recording()
        assert_becomes_empty(backup_alerts)
    until(lambda: backup_alerts() == ["QuorateBackupDown"])
    for _ in range(3):
        revision = a.put("k", "v")["header"]["revision"]
    a.call("kv/compaction", revision=revision)
    for member in cluster.members:
        member.get("k")  # the member has then applied the compaction
    with recorder.running():
        until(lambda: "QuorateBackupGap" in backup_alerts())
        wait_for_recording()
        assert "QuorateBackupNewHistory" not in backup_alerts()
        cluster.kill()
        for member in cluster.members:
            shutil.rmtree(member.data)
        cluster.start()
        until(lambda: "QuorateBackupNewHistory" in backup_alerts())
