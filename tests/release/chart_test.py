"""Installs the chart with Helm under a real kubelet, and follows docs/server/helm.md while a client writes. The API
server enforces the Pod Security Standard `restricted`.

The tests use the chart and the image in dist/. To try a change without `make release`, name a build. They then use the
chart's sources, and an image with this program:

    scripts/with-kubernetes --node /usr/bin/python3 -m pytest tests/release/chart_test.py --night --quorate=build/quorate
"""

import base64
import contextlib
import http.client
import itertools
import json
import re
import shutil
import ssl
import threading
import time

import pytest
import yaml

from containers import release_file
from harness import ROOT, encoded
from harness.kubeadm import Client, execute, wait_until
from kubelet import (STATE, create, folder_of, import_archive, import_program, kubectl, kubernetes, poll, print_pods,
                     ready_addresses)

pytestmark = pytest.mark.night
# Each bad setting has a part of its error.
BAD_VALUES = {"replicas=0": "replicas", "replicas=three": "replicas", "replicaCount=3": "replicaCount",
              "storage.size=8m": "size", "storage.directory=..": "directory", "auth.password=secret": "password",
              "image.repository=": "Set image.repository", "extraArgs={--data-dir=/tmp}": "Remove --data-dir",
              "extraArgs={--force-new-cluster}": "Remove --force-new-cluster", "backup.retention=1w": "retention",
              "initialClusterState=old": "initialClusterState", "restore.enabled=true,restore.at=5": "Set storage.directory",
              "restore.enabled=true,storage.directory=new": "either restore.at or",
              "restore.enabled=true,storage.directory=new,restore.at=5,restore.snapshot=a.db": "either restore.at or",
              "restore.enabled=true,storage.directory=new,restore.at=10m": "a fixed point in time"}
REVISION_BUMP = 1_000_000_000


def get(words):
    return json.loads(kubectl(f"get {words} -o json"))


def delete(*names):
    """Deletes objects, and waits until they are gone. kubectl's own wait can hang if an object is created again."""
    def uids():
        return set(kubectl("get --ignore-not-found -o jsonpath={..metadata.uid}", *names).split())

    old = uids()
    kubectl("delete --wait=false", *names)
    poll(f"{names} are deleted", lambda: not old & uids())


def delete_all_pods():
    delete(*kubectl("get pods -o name").split())


def check_refusal(output, expected):
    assert expected in output and re.search("error|invalid", output, re.I), output


def save_secret(name):
    """Writes the files of a secret into a folder, and returns it."""
    folder = STATE / name
    folder.mkdir(exist_ok=True)
    for file, content in get(f"secret {name}")["data"].items():
        (folder / file).write_bytes(base64.b64decode(content))
    return folder


class Release:
    """An installation of the chart. Its name contains "quorate", so it is also the name of the StatefulSet."""

    def __init__(self, host, chart, name):
        self.host, self.chart, self.name = host, chart, name
        self.client_secret = self.password = None  # what a client needs

    def helm(self, verb, *settings, check=True):
        return execute("helm", *verb.split(), self.name, self.chart, "--set=image.repository=localhost/quorate",
                       "--set=resources.requests.cpu=10m", *(f"--set={each}" for each in settings), check=check)

    def upgrade(self, *settings, check=True):
        return self.helm("upgrade --reuse-values", *settings, check=check)

    def pods(self):
        """Returns the pods of the members."""
        return get(f"pods -l app.kubernetes.io/instance={self.name},app.kubernetes.io/name=quorate")["items"]

    def objects(self, *settings):
        """Returns the objects that the chart renders, by their kind and name."""
        rendered = yaml.safe_load_all(self.helm("template", *settings))
        return {(each["kind"], each["metadata"]["name"]): each for each in rendered if each}

    def containers(self):
        """Returns the id of the container of each pod, which changes with each restart."""
        return [pod["status"]["containerStatuses"][0]["containerID"] for pod in self.pods()]

    def etcdctl(self, number, words, check=True):
        return kubectl(f"exec {self.name}-{number} -- etcdctl --command-timeout=60s --dial-timeout=60s {words}", check=check)

    def put(self, key, value):
        """Writes a key, and returns the new revision."""
        return json.loads(self.etcdctl(0, f"put {key} {value} -w json"))["header"]["revision"]

    def values_of(self, key):
        """Returns the value of a key at each member."""
        return [self.etcdctl(number, f"get {key} --print-value-only").strip() for number in range(len(self.pods()))]

    def backup(self, command, words="", **how):
        return kubectl(f"exec -i {self.name}-backup-0 -- quorate backup {command} /backup/quorate {words}", **how)

    def wait_for_backup(self, revision):
        """Waits until the newest history of the backup has reached a revision, and returns all histories."""
        def histories():
            found = json.loads(text) if (text := self.backup("list", "-w json", check=False)).startswith("[") else []
            return found and any(each["last_revision"] >= revision for each in found[-1]["intervals"]) and found
        return poll(f"the backup has revision {revision}", histories)

    def restore(self, verb, *settings):
        """Turns the restore on as the guide does, and returns the output of Helm and of the Job."""
        output = self.helm(f"{verb} --wait --wait-for-jobs --timeout=4m", "restore.enabled=true", *settings, check=False)
        poll("the members are stopped", lambda: not self.pods())
        return output + kubectl("logs -l app.kubernetes.io/name=quorate-restore --all-containers --ignore-errors", check=False)

    def members(self):
        """Returns the id of each member by its name."""
        return {name: member for member, name in re.findall(r"(\w+), started, ([\w-]+),", self.etcdctl(0, "member list"))}

    def wait_for_rollout(self, count):
        def is_complete():
            found, pods = get(f"statefulset {self.name}"), self.pods()
            return (found["status"].get("observedGeneration") == found["metadata"]["generation"] and len(pods) == count and
                    all(pod["metadata"]["labels"]["controller-revision-hash"] == found["status"]["updateRevision"] and
                        "deletionTimestamp" not in pod["metadata"] and
                        any(each["ready"] for each in pod["status"].get("containerStatuses", [])) for pod in pods))
        poll(f"{count} pods of {self.name} are ready", is_complete)
        assert sorted(self.members()) == [f"{self.name}-{number}" for number in range(count)]

    def wait_for_log(self, number, text):
        poll(f"pod {number} logs '{text}'", lambda: text in kubectl(f"logs {self.name}-{number}", check=False))

    def change_members(self, words, success):
        """Repeats a change, because the leader refuses it until the members have been connected for five seconds."""
        poll(f"member {words}", lambda: success in self.etcdctl(0, f"member {words}", check=False))

    def delete_volumes(self, *numbers):
        delete(*(f"{kind}{self.name}-{number}" for number in numbers for kind in ("pvc/data-", "pod/")))

    def uninstall(self):
        execute("helm", "uninstall", "--ignore-not-found", self.name)
        poll("the pods are deleted", lambda: not get(f"pods -l app.kubernetes.io/instance={self.name}")["items"])

    def curl(self, port, secret, *flags, path="/version"):
        """Sends a request to the first pod, with the certificate in a secret, or with none."""
        files = secret and save_secret(secret)
        identity = ["--cert", files / "tls.crt", "--key", files / "tls.key"] if secret else []
        return execute("curl", "--silent", "--show-error", *identity, *flags, "--connect-to",
                       f"::{self.pods()[0]['status']['podIP']}:", f"https://{self.name}.default.svc:{port}{path}", check=False)


class Writer(threading.Thread):
    """Writes new keys to the addresses of the service for clients, for the time of a `with` statement."""

    def __init__(self, release):
        super().__init__()
        self.release, self.acknowledged, self.ended = release, [], threading.Event()
        self.headers, self.context = {}, None
        self.checked = 0  # the number of the last write that check() has seen
        if release.client_secret:
            files = save_secret(release.client_secret)
            self.context = ssl.create_default_context(cafile=files / "ca.crt")
            self.context.load_cert_chain(files / "tls.crt", files / "tls.key")
            self.context.check_hostname = False

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.join()

    def post(self, address, path, **request):
        connection = (http.client.HTTPSConnection(address, 2379, context=self.context, timeout=2) if self.context else
                      http.client.HTTPConnection(address, 2379, timeout=2))
        with contextlib.closing(connection):
            connection.request("POST", f"/v3/{path}", json.dumps(request), self.headers)
            return json.load(connection.getresponse())

    def run(self):
        api = Client(self.release.host)
        for number in itertools.count():
            if self.ended.wait(0.1):
                return
            if not (addresses := ready_addresses(api, self.release.name)):
                continue
            address, key = addresses[number % len(addresses)]["ip"], f"written/{number}"
            with contextlib.suppress(OSError, http.client.HTTPException):
                if "header" in self.post(address, "kv/put", key=encoded(key)):
                    self.acknowledged.append((key, time.monotonic()))
                elif self.release.password:
                    self.headers = {}
                    login = self.post(address, "auth/authenticate", name="root", password=self.release.password)
                    self.headers = {"Authorization": login.get("token", "")}

    def check(self, after, count):
        """Waits for `count` ready pods and further writes. Then checks that each member has all acknowledged writes."""
        self.release.wait_for_rollout(count)
        goal = len(self.acknowledged) + 10
        wait_until(f"writes succeed after {after}", lambda: len(self.acknowledged) >= goal)
        keys, times = zip(*self.acknowledged)
        for number in range(count):
            assert set(keys) <= set(self.release.etcdctl(number, "get --prefix written/ --keys-only").split()), after
        recent = times[self.checked:]
        self.checked = len(times) - 1
        print(f"{after}: {len(keys)} writes are kept; longest pause {max(b - a for a, b in itertools.pairwise(recent)):.1f} s")


@pytest.fixture(scope="module")
def host():
    """A Kubernetes cluster with one node, which all tests share."""
    with kubernetes("chart") as host:
        kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted")
        yield host


@pytest.fixture(scope="module")
def chart(host, request):
    """The path of the chart. The node has the image that the chart names."""
    if not any(word.startswith("--quorate") for word in request.config.invocation_params.args):
        import_archive(release_file("quorate-*-oci.tar"))
        return release_file("quorate-*.tgz")
    sources = ROOT / "packaging/helm/quorate"
    version = yaml.safe_load((sources / "Chart.yaml").read_text())["appVersion"]
    import_program(f"localhost/quorate:{version}", request.getfixturevalue("quorate"), ["quorate", "etcdctl"])
    return sources


@pytest.fixture
def release(host, chart):
    """The release `quorate`, which is not installed yet."""
    release = Release(host, chart, "quorate")
    yield release
    print_pods()  # pytest shows this output after a failure
    release.uninstall()
    kubectl("delete pods,pvc,secrets --all")


def test_the_chart_is_valid_and_refuses_bad_values(release):
    execute("helm", "lint", "--strict", release.chart, "--set=image.repository=quorate")
    for setting, expected in BAD_VALUES.items():
        check_refusal(release.helm("install", setting, check=False), expected)
    check_refusal(Release(release.host, release.chart, "x" * 45).helm("install", check=False), "52 characters")
    check_refusal(Release(release.host, release.chart, "x" * 38).helm("install", "backup.enabled=true", check=False), "45 char")


def test_the_network_policy_and_the_service_monitor_select_the_members(release):
    """The node has no program that acts on these objects, so this test only reads them."""
    settings = "networkPolicy.enabled=true", "serviceMonitor.enabled=true", "networkPolicy.metrics=null"
    objects = release.objects(*settings)
    policy, monitor, service = (objects[key] for key in (
        ("NetworkPolicy", "quorate"), ("ServiceMonitor", "quorate"), ("Service", "quorate-peers")))
    kubectl("create --dry-run=server -f -", input=json.dumps(policy))
    members = {"matchLabels": objects["StatefulSet", "quorate"]["spec"]["template"]["metadata"]["labels"]}
    sources = {port: [source for rule in policy["spec"]["ingress"] if {"port": port} in rule["ports"] for source in rule["from"]]
               for port in (2379, 2380, 2381)}
    assert policy["spec"]["podSelector"] == members
    assert sources == {2379: [{"podSelector": members}, {"podSelector": {}}], 2380: [{"podSelector": members}], 2381: []}
    assert monitor["spec"]["selector"]["matchLabels"] == service["metadata"]["labels"]
    assert monitor["spec"]["endpoints"][0]["port"] in [port["name"] for port in service["spec"]["ports"]]


def test_the_recorder_reaches_the_members_and_is_not_taken_for_one(release):
    objects = release.objects("backup.enabled=true", "networkPolicy.enabled=true", "networkPolicy.clients=null",
                              "serviceMonitor.enabled=true")
    members, recorder = ({"matchLabels": objects["StatefulSet", name]["spec"]["template"]["metadata"]["labels"]}
                         for name in ("quorate", "quorate-backup"))
    assert not members["matchLabels"].items() <= recorder["matchLabels"].items()
    admitted = objects["NetworkPolicy", "quorate"]["spec"]["ingress"]
    assert {"ports": [{"port": 2379}], "from": [{"podSelector": recorder}]} in admitted
    policy, monitor, service = (objects[kind, "quorate-backup"] for kind in ("NetworkPolicy", "ServiceMonitor", "Service"))
    kubectl("create --dry-run=server -f -", input=json.dumps(policy))
    assert policy["spec"]["podSelector"] == recorder
    assert {"ports": [{"port": 2379}], "to": [{"podSelector": members}]} in policy["spec"]["egress"]
    assert monitor["spec"]["selector"]["matchLabels"] == service["metadata"]["labels"]
    assert service["spec"]["selector"] == recorder["matchLabels"]
    assert monitor["spec"]["endpoints"][0]["relabelings"][0]["replacement"] == "backup-quorate/default/quorate"


def test_a_release_either_restores_or_runs_pods_whichever_tool_renders_it(release):
    settings = "backup.enabled=true", "storage.directory=new", "restore.at=1000000007"
    restoring, running = (release.objects(*settings, f"restore.enabled={each}") for each in ("true", "false"))
    for objects, replicas in (restoring, [0, 0]), (running, [3, 1]):
        assert [objects["StatefulSet", name]["spec"]["replicas"] for name in ("quorate", "quorate-backup")] == replicas
        assert "helm.sh/hook" not in json.dumps(list(objects.values()))
    assert sorted(kind for kind, _ in restoring.keys() - running.keys()) == ["Job", "PersistentVolumeClaim"]
    assert "--at=1000000007" in json.dumps(list(restoring.values()))
    assert '"restore"' not in json.dumps(list(running.values()))


def test_the_memory_request_is_the_budget_unless_there_is_a_limit(release):
    for setting, is_passed in (("replicas=3", True), ("resources.limits.memory=1Gi", False),
                               ("resources.requests.memory=null", False)):
        assert ("QUORATE_MEMORY_BUDGET" in release.helm("template", setting)) == is_passed


def check_disruption_budget():
    def evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return kubectl(f"create --raw /api/v1/namespaces/default/pods/{name}/eviction -f -",
                       input=json.dumps(eviction), check=False)

    poll("a member is evicted", lambda: "Success" in evict("quorate-1"))
    check_refusal(evict("quorate-2"), "disruption budget")


def test_the_default_cluster_needs_no_command_after_accidents(release):
    release.helm("install")
    with Writer(release) as writer:
        writer.check("the installation", 3)
        assert re.search(f"memory budget set.*{512 << 20}", kubectl("logs quorate-0"))
        # Only members can use the peer port.
        assert "etcdserver" in release.curl(2380, "quorate-peer-tls", "--insecure")
        assert "etcdserver" not in release.curl(2380, None, "--insecure")

        before = release.members()
        release.delete_volumes(0)
        writer.check("the loss of a volume", 3)
        assert [name for name, member in release.members().items() if member != before[name]] == ["quorate-0"]

        delete_all_pods()
        writer.check("the deletion of all pods", 3)

        check_disruption_budget()
        writer.check("an eviction", 3)

        # Without `lookup`, as under Argo CD, the members get a new CA in the middle of an update.
        secret = get("secret quorate-peer-tls")["data"]
        kubectl("apply --server-side --field-manager=helm -f -", input=release.helm("template", "podAnnotations.changed=yes"))
        writer.check("an update through `helm template`", 3)
        assert get("secret quorate-peer-tls")["data"] != secret

        release.uninstall()
        check_refusal(release.helm("install", "replicas=1", check=False), "Set replicas=3")
        release.helm("install")
        writer.check("a new installation on the old volumes", 3)


def set_force_new_cluster(value):
    kubectl("patch configmap quorate -p", json.dumps({"data": {"ETCD_FORCE_NEW_CLUSTER": value}}))


def test_one_volume_is_enough_for_a_recovery_and_no_second_cluster_is_founded(release):
    release.helm("install")
    release.wait_for_rollout(3)
    containers = release.containers()
    release.upgrade("initialClusterState=existing")
    release.wait_for_rollout(3)
    assert release.containers() == containers
    release.put("key", "kept")

    # Two members with empty volumes wait, and the third stays alive.
    release.delete_volumes(1, 2)
    for number in (1, 2):
        release.wait_for_log(number, "waiting to join or bootstrap")
    poll("no pod is ready", lambda: not ready_addresses(Client(release.host), "quorate"))
    assert "kept" in release.etcdctl(0, "get key --consistency=s")

    set_force_new_cluster("true")
    delete("pod/quorate-0")
    poll("the forced member is ready", lambda: ready_addresses(Client(release.host), "quorate"))
    set_force_new_cluster(None)
    release.wait_for_rollout(3)
    delete("pod/quorate-0")
    release.wait_for_rollout(3)
    assert release.values_of("key") == ["kept"] * 3

    kubectl("scale statefulset quorate --replicas=0")
    delete(*(f"pvc/data-quorate-{number}" for number in range(3)))
    kubectl("scale statefulset quorate --replicas=3")
    for number in range(3):
        release.wait_for_log(number, "doesn't bootstrap one")


def check_that_shrinking_is_refused(release):
    """Requires: the release has five members, and its first revision had one."""
    before = release.containers()
    check_refusal(release.upgrade("replicas=3", check=False), "The cluster has 5 members")
    check_refusal(kubectl("apply --server-side --field-manager=helm --dry-run=server -f -",
                          input=release.helm("template", "replicas=3"), check=False), "Remove the members first")
    for count in (3, 6):
        check_refusal(kubectl(f"scale statefulset quorate --replicas={count}", check=False), "Change the value `replicas`")
    check_refusal(execute("helm", "rollback", "quorate", "1", check=False), "Remove the members first")
    assert get("configmap quorate")["data"]["ETCD_INITIAL_CLUSTER"].count("=") == 5
    release.upgrade("replicas=5")
    assert release.containers() == before


def test_more_replicas_add_members_and_fewer_are_refused_until_members_are_removed(release):
    """Begins with one member, because the new pods could be the majority of a second cluster."""
    release.helm("install", "replicas=1")
    with Writer(release) as writer:
        writer.check("the installation", 1)
        first, = release.containers()
        release.upgrade("replicas=5")
        writer.check("growing to five members", 5)
        check_that_shrinking_is_refused(release)

        for name in ("quorate-4", "quorate-3"):
            release.change_members(f"remove {release.members()[name]}", "removed from cluster")
        kubectl("annotate statefulset,configmap quorate quorate/members-")
        release.upgrade("replicas=3")
        kubectl("delete pvc data-quorate-3 data-quorate-4")
        writer.check("shrinking to three members", 3)
        check_refusal(release.upgrade("replicas=2", check=False), "The cluster has 3 members")

        release.upgrade("replicas=4", "initialClusterState=existing")
        release.wait_for_log(3, "member add")
        release.change_members("add quorate-3 --peer-urls https://quorate-3.quorate-peers.default.svc:2380", "added to cluster")
        writer.check("growing again", 4)
        # Resizing restarts no other member.
        assert release.containers()[0] == first

        kubectl("scale statefulset quorate --replicas=0")
        poll("the pods are deleted", lambda: not release.pods())
        kubectl("scale statefulset quorate --replicas=4")
        writer.check("a stop of all pods", 4)


def set_password(release, password):
    release.password = password
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "quorate-root"}, "stringData": {"password": password}}
    kubectl("apply -f -", input=json.dumps(secret))


def test_a_cluster_with_tls_and_a_password_survives_an_update_and_a_lost_volume(release):
    set_password(release, "first")
    release.helm("install", "tls.enabled=true", "auth.secretName=quorate-root", "networkPolicy.enabled=true")
    release.client_secret = "quorate-client-tls"
    trust = "--cacert", save_secret("quorate-client-tls") / "ca.crt"
    with Writer(release) as writer:
        writer.check("the installation", 3)
        release.etcdctl(0, "endpoint status --cluster")
        assert "etcdserver" in release.curl(2379, "quorate-client-tls", *trust)
        assert "etcdserver" not in release.curl(2379, None, *trust)
        assert "etcdserver" not in release.curl(2380, "quorate-client-tls", "--insecure")
        assert "user name is empty" in release.curl(2379, "quorate-client-tls", *trust, "--data", '{"key":"YQ=="}',
                                                    path="/v3/kv/range")

        secrets, containers = [each["data"] for each in get("secrets -l app.kubernetes.io/name")["items"]], release.containers()
        set_password(release, "second")
        release.upgrade("extraVolumes[0].name=extra", "extraVolumes[0].emptyDir.medium=Memory",
                        "extraVolumeMounts[0].name=extra", "extraVolumeMounts[0].mountPath=/extra",
                        "extraArgs={--audit-log=/extra/audit.log}")
        writer.check("an update with a new password", 3)
        assert not set(containers) & set(release.containers())
        assert len(secrets) == 3 and secrets == [each["data"] for each in get("secrets -l app.kubernetes.io/name")["items"]]

        release.delete_volumes(2)
        writer.check("the loss of a volume", 3)


def check_undo(release):
    before = release.put("/app/key", "kept")
    release.etcdctl(0, "del --prefix /app/")
    release.wait_for_backup(release.put("other", "value"))
    release.backup("undo", f"/app/ --as-of {before}", input="yes\n")
    assert release.values_of("/app/key") == ["kept"] * 3


def test_the_backup_undoes_a_deletion_and_is_restored_only_once(release):
    set_password(release, "first")
    release.helm("install", "backup.enabled=true", "tls.enabled=true", "auth.secretName=quorate-root")
    release.wait_for_rollout(3)
    release.wait_for_backup(1)
    check_undo(release)
    saved = release.put("key", "saved")
    last = release.put("key", "changed")
    release.wait_for_backup(last)
    release.backup("verify")
    assert "quorate_backup_lag_seconds" in execute("curl", f"{get('pod quorate-backup-0')['status']['podIP']}:2381/metrics")

    # A rollback gives up a restore that has failed.
    output = release.restore("upgrade --reuse-values", "restore.at=2001-01-01T00:00:00Z", "storage.directory=restored-1")
    assert "UPGRADE FAILED" in output and "2001-01-01" in output, output
    execute("helm", "rollback", "quorate", "1")
    release.wait_for_rollout(3)
    assert release.values_of("key") == ["changed"] * 3

    set_password(release, "second")
    output = release.restore("upgrade --reuse-values", f"restore.at={saved}", "storage.directory=restored-1")
    assert "restored revision" in output, output
    check_refusal(release.upgrade("restore.enabled=false", "storage.directory=quorate", check=False),
                  "Set storage.directory=restored-1")
    release.upgrade("restore.enabled=false")
    release.wait_for_rollout(3)
    # The cluster has the data of the backup, and the password of the secret.
    assert release.values_of("key") == ["saved"] * 3
    revision = release.put("key", "later")
    assert revision > last + REVISION_BUMP
    assert "compacted" in release.etcdctl(0, f"get key --rev={saved}", check=False)
    assert len(release.wait_for_backup(revision)) == 2
    check_refusal(release.upgrade("restore.enabled=true", check=False), "Set storage.directory to a new name")

    release.delete_volumes(0)
    release.wait_for_rollout(3)
    delete_all_pods()
    release.wait_for_rollout(3)
    assert release.values_of("key") == ["later"] * 3

    # Only the backup remains.
    release.uninstall()
    kubectl("delete pvc -l app.kubernetes.io/name=quorate")
    output = release.restore("install", f"restore.at={revision}", "storage.directory=restored-2", "auth.secretName=quorate-root")
    assert "restored revision" in output, output
    release.upgrade("restore.enabled=false")
    release.wait_for_rollout(3)
    assert release.values_of("key") == ["later"] * 3


def test_a_snapshot_fills_a_new_release_and_a_failed_restore_founds_no_empty_cluster(release):
    release.helm("install", "replicas=1")
    release.wait_for_rollout(1)
    saved = release.put("key", "saved")
    release.etcdctl(0, "snapshot save /data/saved.db")
    create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "files"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    shutil.move(folder_of("data-quorate-0") / "saved.db", folder_of("files"))
    release.uninstall()
    kubectl("delete pvc data-quorate-0")

    output = release.restore("install", "restore.claim=files", "restore.snapshot=missing.db", "storage.directory=restored-1")
    assert "INSTALLATION FAILED" in output and "/backup/missing.db" in output, output
    release.upgrade("restore.enabled=false")
    for number in range(3):
        release.wait_for_log(number, "doesn't bootstrap one")

    output = release.restore("upgrade --reuse-values", "restore.snapshot=saved.db", "storage.directory=restored-2")
    assert "restored revision" in output, output
    release.upgrade("restore.enabled=false")
    release.wait_for_rollout(3)
    assert release.values_of("key") == ["saved"] * 3
    assert release.put("key", "later") > saved + REVISION_BUMP


def test_with_one_own_ca_a_client_cannot_act_as_a_member(release, quorate):
    certs = STATE / "certs"
    execute(quorate, "cert", "create", f"--dir={certs}", "members", "--host=*.quorate-peers.default.svc",
            "--host=quorate.default.svc")
    execute(quorate, "cert", "create", f"--dir={certs}", "app")
    for name in ("members", "app"):
        kubectl(f"create secret generic {name} --from-file=tls.crt={name}.pem --from-file=tls.key={name}.key "
                "--from-file=ca.crt=ca.pem", cwd=certs)
    release.helm("install", "tls.peerSecretName=members")
    release.wait_for_rollout(3)
    release.upgrade("tls.secretName=members")  # TLS for clients can be turned on later
    release.wait_for_rollout(3)
    assert not get("secrets -l app.kubernetes.io/name")["items"]
    for port, secret, is_accepted in ((2379, "app", True), (2379, None, False), (2380, "members", True), (2380, "app", False)):
        assert ("etcdserver" in release.curl(port, secret, "--cacert", certs / "ca.pem")) == is_accepted, (port, secret)
    release.upgrade("tls.requireClientCertificate=false")
    release.wait_for_rollout(3)
    assert "etcdserver" in release.curl(2379, None, "--cacert", certs / "ca.pem")
