#!/usr/bin/env python3
"""Tests the dashboard, the alerts and the scrape configurations in packaging/, and their documentation.

usage: monitoring.py SERVER

Ends with a last line `N passed, M failed`.
"""

import json
import math
import pathlib
import re
import shutil
import subprocess
import unittest
import urllib.error
import urllib.parse

import yaml

import metrics_reference
from operate import SERVER, Folder, run_tests
from serving import PATIENCE, ask, encoded, free_ports, members_of, page, put, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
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


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


class Prometheus:
    """A client of a running Prometheus."""

    def __init__(self, port):
        self.port = port

    def query(self, query):
        """Returns the labels of each result that is a number. Returns no results while Prometheus starts."""
        try:
            answer = json.loads(page(self.port, "/api/v1/query?" + urllib.parse.urlencode({"query": query})))
        except urllib.error.HTTPError as error:
            assert error.code == 503, f"{query}: {error.read().decode()}"
            return []
        except OSError:
            return []
        return [each["metric"] for each in answer["data"]["result"] if math.isfinite(float(each["value"][1]))]

    def unknown_parts(self, query, labels=()):
        """Returns a selector for each metric, label or label value in a query that the members do not have.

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


class Files(unittest.TestCase):
    maxDiff = None

    def test_the_alerts_pass_their_promtool_tests(self):
        run("promtool", "test", "rules", CASES_FILE)

    def test_each_alert_has_a_case_that_fires_and_one_that_does_not(self):
        tested = {(check["alertname"], bool(check["exp_alerts"]))
                  for case in yaml.safe_load(CASES_FILE.read_text())["tests"] for check in case["alert_rule_test"]}
        self.assertEqual(tested, {(name, fires) for name in RULES for fires in (True, False)})

    def test_each_alert_has_a_section_in_the_guide(self):
        guide = (ROOT / "docs/server/monitoring.md").read_text()
        sections = dict(re.findall(r"^### (Quorate\w+)\n(.*?)(?=^#)", guide, re.M | re.S))
        self.assertEqual(list(sections), list(RULES))
        for name, rule in RULES.items():
            self.assertEqual(rule["annotations"]["runbook"], f"docs/server/monitoring.md#{name.lower()}")
            for part in f"**Severity:** {rule['labels']['severity']}", "**Meaning:**", "**Impact:**", "**What to do:**":
                self.assertIn(part, sections[name], name)

    def test_the_reference_of_the_metrics_is_current(self):
        self.assertEqual(metrics_reference.REFERENCE.read_text(), metrics_reference.generate(SERVER),
                         f"run tests/server/metrics_reference.py {SERVER}")


class Cluster(Folder):
    """Three members, and a Prometheus that scrapes them."""

    maxDiff = None

    def start(self, config_name):
        """Starts the members, and Prometheus with a configuration of packaging/. Waits until all are scraped."""
        certs = self.folder / "certs"
        run(SERVER, "cert", "create", "member", "--host", "127.0.0.1", "--dir", certs)
        run(SERVER, "cert", "create", "prometheus", "--dir", certs)
        self.members = members_of(SERVER, self.folder, "abc")
        ready = []
        for member in self.members:
            member.command += ["--listen-client-urls", f"http://127.0.0.1:{member.client},https://127.0.0.1:{member.client}",
                               "--cert-file", certs / "member.pem", "--key-file", certs / "member.key",
                               "--trusted-ca-file", certs / "ca.pem", "--quota-backend-bytes", "1000000"]
            ready.append(member.start())
            self.run_until_end(member.process)
        config = yaml.safe_load((CONFIGS / config_name).read_text())
        config["global"]["scrape_interval"] = "1s"
        config["scrape_configs"][0]["static_configs"][0]["targets"] = [f"127.0.0.1:{each.client}" for each in self.members]
        shutil.copy(RULES_FILE, self.folder)
        self.prometheus = Prometheus(*free_ports(1))
        self.start_prometheus(config, self.prometheus.port)
        run("promtool", "check", "config", self.folder / "prometheus.yml")
        self.assertTrue(all(until(each) for each in ready), self.members[0].log.read_text())
        self.assertTrue(until(lambda: self.prometheus.query("sum(etcd_server_has_leader) == 3")),
                        (self.folder / "prometheus.log").read_text())

    def assert_becomes_empty(self, find_problems):
        if not until(lambda: not find_problems()):
            self.assertEqual(find_problems(), [])

    def send_requests(self):
        """Sends each type of request that the queries select, and an invalid request."""
        port = self.members[0].client
        for method in "put", "range", "deleterange":
            ask(port, f"/v3/kv/{method}", {"key": encoded("k")})
        ask(port, "/v3/kv/txn", {})
        put(port, "", "a key is required")

    def empty_panels(self):
        """Returns the queries of the dashboard that have no result with the labels of their legend."""
        self.send_requests()
        empty = []
        for target in TARGETS:
            legend = set(re.findall(r"{{(\w+)}}", target.get("legendFormat", "")))
            if not any(legend <= set(labels) for labels in self.prometheus.query(expand(target["expr"]))):
                empty.append(target["expr"])
        return empty

    def unknown_parts(self):
        queries = [(expand(target["expr"]), []) for target in TARGETS]
        queries += [(rule["expr"], re.findall(r"\$labels\.(\w+)", rule["annotations"]["summary"])) for rule in RULES.values()]
        for variable in DASHBOARD["templating"]["list"]:
            if variable["type"] == "query":
                selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
                queries.append((expand(selector), [label]))
        return [part for query, labels in queries for part in self.prometheus.unknown_parts(query, labels)]

    def test_all_queries_fit_the_metrics_of_real_members(self):
        self.start("prometheus.yml")
        self.assert_becomes_empty(self.empty_panels)
        self.assert_becomes_empty(self.unknown_parts)
        for mistake in ("missing > 0", "up unless missing", 'up{missing!="a"}', 'up{missing=~".*"}', "sum by (missing) (up)",
                        "up / on (missing, instance) up", 'grpc_server_handled_total{grpc_code=~"OK|Missing"}'):
            self.assertTrue(self.prometheus.unknown_parts(mistake), f"the check overlooks the mistake in {mistake}")

    def assert_detected(self, cause, *alerts):
        """Checks that the conditions of the alerts are false, and become true while `cause` is called repeatedly."""
        def active():
            return [name for name in alerts if self.prometheus.query(RULES[name]["expr"])]

        def undetected():
            cause()
            return sorted(set(alerts) - set(active()))

        self.assert_becomes_empty(active)
        self.assert_becomes_empty(undetected)

    def test_the_alerts_detect_real_failures_with_tls(self):
        self.start("prometheus-tls.yml")
        a, b, c = self.members

        def raise_corruption_alarm():
            ask(a.client, "/v3/maintenance/alarm", {"action": "ACTIVATE", "alarm": "CORRUPT", "memberID": 1})
            ask(a.client, "/v3/kv/range", {"key": encoded("k")})
            self.assertRaises(urllib.error.HTTPError, page, a.client, "/health")

        self.assert_detected(lambda: put(a.client, "k", "v" * 40_000),
                             "QuorateQuotaLow", "QuorateQuotaExhausted", "QuorateNoSpace", "QuorateRequestsFailing")
        self.assert_detected(raise_corruption_alarm, "QuorateCorruption", "QuorateHealthChecksFailing")
        self.assert_detected(c.process.kill, "QuorateMemberDown", "QuoratePeerDisconnected")
        self.assert_detected(b.process.kill, "QuorateMajorityDown", "QuorateNoLeader")


if __name__ == "__main__":
    run_tests()
