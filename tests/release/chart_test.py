"""Installs the chart in dist/ with Helm, and follows docs/server/kubernetes.md. The API server and the controllers
are real, and enforce the Pod Security Standard `restricted`. kubelet.py runs the pods in the image.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import textwrap
import time

import pytest

from containers import Image, release_file
from harness import ROOT
from harness.kubeadm import control_plane, execute, print_logs, wait_until
from kubelet import Kubelet, daemon

pytestmark = pytest.mark.night
CONTROLLERS = "statefulset,endpoint,disruption,serviceaccount,garbagecollector,pvc-protection"
# Each bad setting has a part of its error.
BAD_VALUES = {"replicas=0": "replicas", "replicas=three": "replicas", "replicaCount=3": "replicaCount",
              "storage.size=8m": "size", "storage.folder=..": "folder", "tls.enabled=true": "enabled",
              "image.repository=": "Set image.repository", "extraArgs={--data-dir=/tmp}": "Remove --data-dir",
              "extraArgs={--force-new-cluster}": "Remove --force-new-cluster"}


def kubectl(words, **how):
    return execute("kubectl", *words.split(), **how)


class Release:
    """An installation of the chart."""

    def __init__(self, kubelet, name):
        self.chart, self.kubelet, self.name = release_file("quorate-*.tgz"), kubelet, name

    def helm(self, verb, *settings, check=True):
        return execute("helm", *verb.split(), self.name, self.chart, "--set=image.repository=quorate",
                       *(f"--set={each}" for each in settings), check=check)

    def upgrade(self, *settings, check=True):
        return self.helm("upgrade --reuse-values", *settings, check=check)

    def pod(self, number):
        return self.kubelet.container(f"{self.name}-{number}")

    def wait(self, what, condition):
        def after_sync():
            time.sleep(0.3)
            self.kubelet.sync()
            return condition()
        return wait_until(what, after_sync)

    def delete(self, words):
        """Runs `kubectl delete`, which waits for the kubelet."""
        process = subprocess.Popen(["kubectl", "delete", *words.split()])
        self.wait(f"{words} is deleted", lambda: process.poll() == 0)

    def wait_for_rollout(self, count):
        def is_complete():
            found = json.loads(kubectl(f"get statefulset {self.name} -o json"))
            return (found["status"].get("observedGeneration") == found["metadata"]["generation"] and
                    all(found["status"].get(field) == count for field in ("replicas", "readyReplicas", "updatedReplicas")) and
                    all(self.pod(number) and self.pod(number).is_ready() for number in range(count)))
        self.wait(f"{count} pods of {self.name} are ready", is_complete)

    def wait_for_exit(self, name):
        """Returns the exit code and the log of a pod."""
        container = self.wait(f"{name} starts", lambda: self.kubelet.container(name))
        self.wait(f"{name} ends", lambda: container.process.poll() is not None)
        return container.process.returncode, container.log.read_text()

    def values(self, count):
        return [self.pod(number).execute("etcdctl", "get", "key", "--print-value-only").strip() for number in range(count)]

    def change_members(self, words, success):
        """Repeats a change, because the leader refuses it until the members have been connected for five seconds."""
        self.wait(f"member {words}", lambda: success in self.pod(0).execute("etcdctl", "member", *words.split(), check=False))

    def add(self, number, scheme):
        name = f"{self.name}-{number}"
        self.change_members(f"add {name} --peer-urls {scheme}://{name}.{self.name}-peers.default.svc:2380", "added to cluster")

    def remove(self, number):
        listed = re.search(rf"(\w+), started, {self.name}-{number},", self.pod(0).execute("etcdctl", "member", "list"))
        self.change_members(f"remove {listed[1]}", "removed from cluster")


def check_refusal(what, output, expected):
    assert expected in output and re.search("error|invalid", output, re.I), f"{what} is not refused as expected: {output}"


def check_resizing(release):
    """Begins with one member, because two new pods would be the majority of a second cluster."""
    release.helm("install", "replicas=1")
    release.wait_for_rollout(1)
    first = release.pod(0)
    # The chart names the tag of the image.
    assert first.container["image"] == f"quorate:{release.kubelet.image.tag}"
    first.execute("etcdctl", "put", "key", "kept")
    check_refusal("only changing replicas", release.upgrade("replicas=3", check=False), "set initialReplicas=1")
    check_refusal("the same change through `helm template`",
                  kubectl("apply --dry-run=server -f -", input=release.helm("template", "replicas=3"), check=False), "Forbidden")
    check_refusal("adding two members", release.upgrade("replicas=3", "initialReplicas=1", check=False), "at a time")
    check_refusal("turning TLS on", release.upgrade("tls.secretName=tls", check=False), "Keep tls.secretName")
    kubectl(f"scale statefulset {release.name} --replicas=2")
    check_refusal("a pod from `kubectl scale`", release.wait_for_exit(f"{release.name}-1")[1], "--initial-cluster")
    kubectl(f"scale statefulset {release.name} --replicas=1")
    release.wait_for_rollout(1)
    release.add(1, "http")
    release.helm("upgrade --reuse-values --force-conflicts", "replicas=2", "initialReplicas=1")
    release.wait_for_rollout(2)
    # A new member gets the data.
    assert release.values(2) == ["kept"] * 2
    release.remove(1)
    release.upgrade("replicas=1")
    release.wait_for_rollout(1)
    # Resizing restarts no other member.
    assert release.pod(0) is first and release.values(1) == ["kept"]
    execute("helm", "uninstall", release.name)
    release.wait("the pod is deleted", lambda: not release.pod(0))
    check_refusal("a larger cluster on the old volumes", release.helm("install", check=False), "set initialReplicas=1")
    release.helm("install", "replicas=1")
    release.wait_for_rollout(1)
    # The data survives `helm uninstall`.
    assert release.values(1) == ["kept"]


def check_tls(release):
    certs = release.kubelet.folder / "certs"
    certs.mkdir()
    create = [*release.kubelet.image.launcher({"/certs": certs}), "quorate", "cert", "create", "--dir=/certs"]
    execute(*create, "members", "--host=*.quorate-peers.default.svc", "--host=quorate.default.svc")
    execute(*create, "app")
    kubectl("create secret generic quorate-tls --from-file=tls.crt=members.pem --from-file=tls.key=members.key "
            "--from-file=ca.crt=ca.pem", cwd=certs)
    release.helm("install", "tls.secretName=quorate-tls")
    release.wait_for_rollout(3)
    release.upgrade("initialReplicas=3")
    release.pod(0).execute("etcdctl", "put", "key", "kept")
    # Three pods form one cluster.
    assert release.values(3) == ["kept"] * 3
    release.pod(0).execute("etcdctl", "endpoint", "status", "--cluster")
    address = kubectl("get endpoints quorate -o jsonpath={.subsets[0].addresses[0].ip}").split()[-1]
    for port, name, is_accepted in ((2379, "app", True), (2379, None, False), (2380, "members", True), (2380, "app", False)):
        identity = ["--cert", f"{name}.pem", "--key", f"{name}.key"] if name else []
        output = execute("curl", "--cacert", "ca.pem", *identity, "--connect-to", f"::{address}:",
                         f"https://quorate.default.svc:{port}/version", cwd=certs, check=False)
        assert ("etcdserver" in output) == is_accepted, (
            f"expected that port {port} accepts the certificate {name}: {is_accepted}")


def check_disruptions(release):
    def evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return kubectl(f"create --raw /api/v1/namespaces/default/pods/{name}/eviction -f -",
                       input=json.dumps(eviction), check=False)

    before = [release.pod(number) for number in range(3)]
    release.upgrade("extraArgs={--auto-compaction-retention=8}")
    release.wait_for_rollout(3)
    # An update restarts each member, and keeps the data.
    assert all(each.process.poll() == 0 for each in before) and release.values(3) == ["kept"] * 3
    release.wait("a member is evicted", lambda: "Success" in evict("quorate-1"))
    check_refusal("a second eviction", evict("quorate-2"), "disruption budget")
    release.wait_for_rollout(3)

    release.pod(1).kill()
    release.pod(2).kill()
    release.delete("pod quorate-0")
    alone = release.wait("the pod starts again", lambda: release.pod(0))
    release.wait("a member starts without a majority", lambda: alone.passes("startupProbe", alone.address))
    # A member without a majority is alive, but not ready.
    assert alone.passes("livenessProbe", alone.address) and not alone.is_ready()
    release.delete("pod quorate-1 quorate-2")
    release.wait_for_rollout(3)


def check_lost_volume(release):
    release.delete("pvc/data-quorate-2 pod/quorate-2")
    check_refusal("a member with an empty volume", release.wait_for_exit("quorate-2")[1], "remove the member")
    release.remove(2)
    release.delete("pvc/data-quorate-2 pod/quorate-2")
    check_refusal("a pod that is not a member", release.wait_for_exit("quorate-2")[1], "add it first")
    release.add(2, "https")
    release.delete("pod quorate-2")
    release.wait_for_rollout(3)
    # A replaced member gets the data.
    assert release.values(3) == ["kept"] * 3


def check_restore(release):
    kubectl("create -f -", input=json.dumps({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}))
    release.pod(0).execute("etcdctl", "snapshot", "save", "/data/backup.db")
    shutil.move(release.kubelet.volume("data-quorate-0") / "backup.db", release.kubelet.volume("backups"))
    release.pod(0).execute("etcdctl", "put", "key", "after the backup")
    release.delete("statefulset quorate --cascade=foreground")
    manifest = textwrap.dedent((ROOT / "docs/server/kubernetes.md").read_text().split("```yaml\n")[-1].split("```")[0])
    for number in range(3):
        kubectl("create -f -", input=manifest.replace("MEMBER", f"quorate-{number}"))
        code, log = release.wait_for_exit(f"restore-quorate-{number}")
        assert code == 0, log
    release.upgrade("storage.folder=restored-1")
    release.wait_for_rollout(3)
    # The cluster has returned to the backup.
    assert release.values(3) == ["kept"] * 3


@pytest.fixture(scope="module")
def kubelet():
    """A Kubernetes cluster with one host, which all tests share."""
    image = Image("chart")
    with contextlib.ExitStack() as cleanup, pytest.MonkeyPatch.context() as patch:
        folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="quorate-chart-")))
        [host] = cleanup.enter_context(control_plane("chart", "quorate", lambda host: image.use_in(host.member), size=1))
        patch.setenv("KUBECONFIG", str(host.folder / "super-admin.conf"))
        patch.setenv("HOME", str(folder))
        controllers = daemon(host.folder, "controllers", "kube-controller-manager", "--leader-elect=false",
                             f"--kubeconfig={os.environ['KUBECONFIG']}", f"--controllers={CONTROLLERS}", "--secure-port=0")
        cleanup.callback(controllers.kill)
        kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted")
        yield cleanup.enter_context(contextlib.closing(Kubelet(host, image, folder)))


@pytest.fixture(autouse=True)
def _logs(kubelet):
    yield
    print_logs(kubelet.logs)  # pytest shows this output after a failure


def test_the_chart_is_valid_and_refuses_bad_values(kubelet):
    release = Release(kubelet, "quorate")
    execute("helm", "lint", "--strict", release.chart, "--set=image.repository=quorate")
    for setting, expected in BAD_VALUES.items():
        check_refusal(setting, release.helm("install", setting, check=False), expected)
    check_refusal("a long name", Release(kubelet, "x" * 45).helm("install", check=False), "52 characters")


def test_resizing_keeps_the_data(kubelet):
    check_resizing(Release(kubelet, "small-quorate"))


def test_a_cluster_with_tls_survives_disruptions_a_lost_volume_and_a_restore(kubelet):
    release = Release(kubelet, "quorate")
    check_tls(release)
    check_disruptions(release)
    check_lost_volume(release)
    check_restore(release)
