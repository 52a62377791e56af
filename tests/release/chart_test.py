#!/usr/bin/env python3
"""usage: /usr/bin/python3 tests/release/chart.py DIST

Installs the chart in the folder DIST with Helm, and follows docs/server/kubernetes.md. The API server and the controllers
are real, and enforce the Pod Security Standard `restricted`. kubelet.py runs the pods in the image.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import time

from containers import Image, release_file
from kubeadm import BUILD, PROGRAMS, control_plane, prepare, run, wait_until
from kubelet import Kubelet, daemon
from serving import Trial

CONTROLLERS = "statefulset,endpoint,disruption,serviceaccount,garbagecollector,pvc-protection"
# Each bad setting has a part of its error.
BAD_VALUES = {"replicas=0": "replicas", "replicas=three": "replicas", "replicaCount=3": "replicaCount",
              "storage.size=8m": "size", "storage.folder=..": "folder", "tls.enabled=true": "enabled",
              "image.repository=": "Set image.repository", "extraArgs={--data-dir=/tmp}": "Remove --data-dir",
              "extraArgs={--force-new-cluster}": "Remove --force-new-cluster"}


def kubectl(words, **how):
    return run(PROGRAMS / "kubectl", *words.split(), **how)


class Release:
    """An installation of the chart."""

    def __init__(self, chart, kubelet, name):
        self.chart, self.kubelet, self.name = chart, kubelet, name

    def helm(self, verb, *settings, check=True):
        return run(PROGRAMS / "helm", *verb.split(), self.name, self.chart, "--set=image.repository=quorate",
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
        process = subprocess.Popen([PROGRAMS / "kubectl", "delete", *words.split()])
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


def check_refusal(trial, what, output, expected):
    trial.check(f"{what} is refused", expected in output and re.search("error|invalid", output, re.I), f": {output}")


def try_resizing(trial, release):
    """Begins with one member, because two new pods would be the majority of a second cluster."""
    release.helm("install", "replicas=1")
    release.wait_for_rollout(1)
    first = release.pod(0)
    trial.check("the chart names the tag of the image", first.container["image"] == f"quorate:{release.kubelet.image.tag}")
    first.execute("etcdctl", "put", "key", "kept")
    check_refusal(trial, "only changing replicas", release.upgrade("replicas=3", check=False), "set initialReplicas=1")
    check_refusal(trial, "the same change through `helm template`",
                  kubectl("apply --dry-run=server -f -", input=release.helm("template", "replicas=3"), check=False), "Forbidden")
    check_refusal(trial, "adding two members", release.upgrade("replicas=3", "initialReplicas=1", check=False), "at a time")
    check_refusal(trial, "turning TLS on", release.upgrade("tls.secretName=tls", check=False), "Keep tls.secretName")
    kubectl(f"scale statefulset {release.name} --replicas=2")
    check_refusal(trial, "a pod from `kubectl scale`", release.wait_for_exit(f"{release.name}-1")[1], "--initial-cluster")
    kubectl(f"scale statefulset {release.name} --replicas=1")
    release.wait_for_rollout(1)
    release.add(1, "http")
    release.helm("upgrade --reuse-values --force-conflicts", "replicas=2", "initialReplicas=1")
    release.wait_for_rollout(2)
    trial.check("a new member gets the data", release.values(2) == ["kept"] * 2)
    release.remove(1)
    release.upgrade("replicas=1")
    release.wait_for_rollout(1)
    trial.check("resizing restarts no other member", release.pod(0) is first and release.values(1) == ["kept"])
    run(PROGRAMS / "helm", "uninstall", release.name)
    release.wait("the pod is deleted", lambda: not release.pod(0))
    check_refusal(trial, "a larger cluster on the old volumes", release.helm("install", check=False), "set initialReplicas=1")
    release.helm("install", "replicas=1")
    release.wait_for_rollout(1)
    trial.check("the data survives `helm uninstall`", release.values(1) == ["kept"])


def try_tls(trial, release):
    certs = release.kubelet.folder / "certs"
    certs.mkdir()
    create = [*release.kubelet.image.launcher({"/certs": certs}), "quorate", "cert", "create", "--dir=/certs"]
    run(*create, "members", "--host=*.quorate-peers.default.svc", "--host=quorate.default.svc")
    run(*create, "app")
    kubectl("create secret generic quorate-tls --from-file=tls.crt=members.pem --from-file=tls.key=members.key "
            "--from-file=ca.crt=ca.pem", cwd=certs)
    release.helm("install", "tls.secretName=quorate-tls")
    release.wait_for_rollout(3)
    release.upgrade("initialReplicas=3")
    release.pod(0).execute("etcdctl", "put", "key", "kept")
    trial.check("three pods form one cluster", release.values(3) == ["kept"] * 3)
    release.pod(0).execute("etcdctl", "endpoint", "status", "--cluster")
    address = kubectl("get endpoints quorate -o jsonpath={.subsets[0].addresses[0].ip}").split()[-1]
    for port, name, is_accepted in ((2379, "app", True), (2379, None, False), (2380, "members", True), (2380, "app", False)):
        identity = ["--cert", f"{name}.pem", "--key", f"{name}.key"] if name else []
        output = run("curl", "--cacert", "ca.pem", *identity, "--connect-to", f"::{address}:",
                     f"https://quorate.default.svc:{port}/version", cwd=certs, check=False)
        trial.check(f"port {port} accepts the certificate {name}: {is_accepted}", ("etcdserver" in output) == is_accepted, output)


def try_disruptions(trial, release):
    def evict(name):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        return kubectl(f"create --raw /api/v1/namespaces/default/pods/{name}/eviction -f -", input=json.dumps(eviction), check=False)

    before = [release.pod(number) for number in range(3)]
    release.upgrade("extraArgs={--auto-compaction-retention=8}")
    release.wait_for_rollout(3)
    trial.check("an update restarts each member, and keeps the data",
                all(each.process.poll() == 0 for each in before) and release.values(3) == ["kept"] * 3)
    release.wait("a member is evicted", lambda: "Success" in evict("quorate-1"))
    check_refusal(trial, "a second eviction", evict("quorate-2"), "disruption budget")
    release.wait_for_rollout(3)

    release.pod(1).kill()
    release.pod(2).kill()
    release.delete("pod quorate-0")
    alone = release.wait("the pod starts again", lambda: release.pod(0))
    release.wait("a member starts without a majority", lambda: alone.passes("startupProbe", alone.address))
    trial.check("a member without a majority is alive, but not ready",
                alone.passes("livenessProbe", alone.address) and not alone.is_ready())
    release.delete("pod quorate-1 quorate-2")
    release.wait_for_rollout(3)


def try_lost_volume(trial, release):
    release.delete("pvc/data-quorate-2 pod/quorate-2")
    check_refusal(trial, "a member with an empty volume", release.wait_for_exit("quorate-2")[1], "remove the member")
    release.remove(2)
    release.delete("pvc/data-quorate-2 pod/quorate-2")
    check_refusal(trial, "a pod that is not a member", release.wait_for_exit("quorate-2")[1], "add it first")
    release.add(2, "https")
    release.delete("pod quorate-2")
    release.wait_for_rollout(3)
    trial.check("a replaced member gets the data", release.values(3) == ["kept"] * 3)


def try_restore(trial, release):
    kubectl("create -f -", input=json.dumps({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}))
    release.pod(0).execute("etcdctl", "snapshot", "save", "/data/backup.db")
    shutil.move(release.kubelet.volume("data-quorate-0") / "backup.db", release.kubelet.volume("backups"))
    release.pod(0).execute("etcdctl", "put", "key", "after the backup")
    release.delete("statefulset quorate --cascade=foreground")
    manifest = textwrap.dedent((BUILD.parent / "docs/server/kubernetes.md").read_text().split("```yaml\n")[-1].split("```")[0])
    for number in range(3):
        kubectl("create -f -", input=manifest.replace("MEMBER", f"quorate-{number}"))
        code, log = release.wait_for_exit(f"restore-quorate-{number}")
        trial.check(f"the guide's pod restores member {number}", code == 0, f": {log}")
    release.upgrade("storage.folder=restored-1")
    release.wait_for_rollout(3)
    trial.check("the cluster has returned to the backup", release.values(3) == ["kept"] * 3)


def main(dist):
    prepare()
    trial, image, chart = Trial([]), Image(dist, "chart"), release_file(dist, "quorate-*.tgz")
    with contextlib.ExitStack() as cleanup:
        folder = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="quorate-chart-")))
        [host] = cleanup.enter_context(control_plane("chart", "quorate", lambda host: image.use_in(host.member), size=1))
        os.environ.update(KUBECONFIG=str(host.folder / "super-admin.conf"), HOME=str(folder))
        controllers = daemon(host.folder, "controllers", PROGRAMS / "kube-controller-manager", "--leader-elect=false",
                             f"--kubeconfig={os.environ['KUBECONFIG']}", f"--controllers={CONTROLLERS}", "--secure-port=0")
        cleanup.callback(controllers.kill)
        kubelet = cleanup.enter_context(contextlib.closing(Kubelet(host, image, folder)))
        kubectl("label namespace default pod-security.kubernetes.io/enforce=restricted")
        run(PROGRAMS / "helm", "lint", "--strict", chart, "--set=image.repository=quorate")
        release = Release(chart, kubelet, "quorate")
        for setting, expected in BAD_VALUES.items():
            check_refusal(trial, setting, release.helm("install", setting, check=False), expected)
        check_refusal(trial, "a long name", Release(chart, kubelet, "x" * 45).helm("install", check=False), "52 characters")
        try_resizing(trial, Release(chart, kubelet, "small-quorate"))
        for part in (try_tls, try_disruptions, try_lost_volume, try_restore):
            part(trial, release)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
