"""Makes mistakes under Kubernetes' controllers, and undoes them with the commands that docs/server/undo.md and
`quorate backup deletions` print. Run this file with scripts/with-kubernetes."""

import base64
import contextlib
import itertools
import json
import re
import shlex
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import pytest

from harness import run
from harness.backup import Recorder
from harness.kubeadm import Client, control_plane, execute, wait_until
from harness.pages import blocks

CONTROLLERS = ("namespace,garbagecollector,deployment,replicaset,statefulset,serviceaccount,pvc-protection,pv-protection,"
               "persistentvolume-binder,job")
NAMESPACES = "/api/v1/namespaces"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
GROUPS = {"configmaps": "/api/v1", "secrets": "/api/v1", "services": "/api/v1", "persistentvolumeclaims": "/api/v1",
          "pods": "/api/v1", "deployments": "/apis/apps/v1", "statefulsets": "/apis/apps/v1",
          "serviceaccounts": "/api/v1", "widgets": "/apis/example.com/v1"}
ENCRYPTION = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [{
    "resources": ["*.*"], "providers": [{"aescbc": {"keys": [{"name": "key1", "secret": base64.b64encode(bytes(32)).decode()}]}}]}]}


def path_of(namespace, kind):
    return f"{GROUPS[kind]}/namespaces/{namespace}/{kind}"


class Kubernetes:
    def __init__(self, host):
        self.client, self.canaries = Client(host), itertools.count()

    def create(self, path, name, **fields):
        assert self.client.call("POST", path, {"metadata": {"name": name}, **fields})

    def items(self, path):
        return (self.client.call("GET", path) or {}).get("items", [])

    def wait(self, what, condition):
        wait_until(what, lambda: condition() or time.sleep(0.5))

    def delete(self, path):
        assert self.client.call("DELETE", path)
        collection, _, name = path.rpartition("/")
        self.wait(f"{name} is gone", lambda: name not in [each["metadata"]["name"] for each in self.items(collection)])

    def define_widgets(self):
        self.create(DEFINITIONS, "widgets.example.com", spec={
            "group": "example.com", "scope": "Namespaced", "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]})
        self.wait("widgets are served", lambda: self.client.call("GET", path_of("default", "widgets")))

    def fill(self, namespace):
        self.create(NAMESPACES, namespace)
        for number in range(15):
            self.create(path_of(namespace, "configmaps"), f"map-{number}", data={"number": str(number)})
            self.create(path_of(namespace, "widgets"), f"widget-{number}", apiVersion="example.com/v1", kind="Widget")
        self.create(path_of(namespace, "secrets"), "shop", stringData={"password": "secret"})
        self.create(path_of(namespace, "services"), "web", spec={"ports": [{"port": 80}]})
        storage = {"accessModes": ["ReadWriteOnce"]}
        self.create("/api/v1/persistentvolumes", namespace,
                    spec={**storage, "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/none"}})
        self.create(path_of(namespace, "persistentvolumeclaims"), "data",
                    spec={**storage, "volumeName": namespace, "resources": {"requests": {"storage": "1Gi"}}})
        self.create(path_of(namespace, "deployments"), "web", spec={
            "replicas": 3, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "none"}]}}})

    def add_late_claims(self, namespace):
        """Creates a StatefulSet that is older than one of its claims, and one that has adopted an older claim."""
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claims, sets = path_of(namespace, "persistentvolumeclaims"), path_of(namespace, "statefulsets")

        def create_set(name, replicas, when_deleted):
            self.create(sets, name, spec={
                "replicas": replicas, "selector": {"matchLabels": {"app": name}}, "podManagementPolicy": "Parallel",
                "persistentVolumeClaimRetentionPolicy": {"whenDeleted": when_deleted},
                "volumeClaimTemplates": [{"metadata": {"name": "disk"}, "spec": claim}],
                "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": name, "image": "none"}]}}})

        create_set("scaled", 0, "Retain")
        self.create(claims, "disk-adopting-0", spec=claim)
        for number in range(50):
            self.create(path_of(namespace, "configmaps"), f"between-{number}")
        create_set("adopting", 1, "Delete")
        assert self.client.call("PUT", f"{sets}/scaled/scale", {"metadata": {"name": "scaled"}, "spec": {"replicas": 1}})
        self.wait("the StatefulSets have their pods and claims", lambda: len(self.items(path_of(namespace, "pods"))) == 5
                  and any("ownerReferences" in each["metadata"] for each in self.items(claims)))

    def state(self):
        """Returns the objects of both namespaces. The controllers may replace pods, so these are only counted."""
        def summary(item):
            return item["metadata"]["uid"], item["metadata"].get("deletionTimestamp"), item.get("status", {}).get("phase")

        paths = [NAMESPACES, DEFINITIONS, "/api/v1/persistentvolumes",
                 *(path_of(namespace, kind) for namespace in ("shop", "bank") for kind in GROUPS)]
        return {path: len(self.items(path)) if path.endswith("pods") else sorted(map(summary, self.items(path)))
                for path in paths}

    def let_controllers_act(self):
        """Lets the garbage collector and the namespace controller delete something, so they have seen the earlier writes."""
        name = f"canary-{next(self.canaries)}"
        self.create(NAMESPACES, name)
        owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "missing", "uid": "missing"}
        assert self.client.call("POST", path_of(name, "configmaps"), {"metadata": {"name": "orphan", "ownerReferences": [owner]}})
        self.wait("the orphan is collected", lambda: not self.items(path_of(name, "configmaps")))
        self.delete(f"{NAMESPACES}/{name}")


class Operator:
    def __init__(self, host, quorate, root):
        self.host, self.quorate, self.root, self.folder = host, quorate, root, host.folder.parent
        self.recorder = Recorder(quorate, self.folder)
        self.recorder.connection = host.client_flags()[2:]

    def run(self, command, *flags):
        done = run(self.quorate, *shlex.split(command), *self.host.client_flags(), *flags, cwd=self.folder, input="")
        print(f"$ quorate {command}", *[line for line in done.stdout.splitlines() if not line.startswith("  /")], done.stderr,
              sep="\n")
        return done

    def guide(self, pattern):
        """Returns the command of the guide that matches the pattern."""
        text = "".join(text for _, text in blocks("docs/server/undo.md", "console")).replace("\\\n", "")
        command, = re.findall(rf"^\$ quorate (backup {pattern})$", text, re.M)
        return command.replace("/registry/", self.root)

    def printed_commands(self, pattern, title, source):
        """Runs the guide's `deletions`, and returns the commands of the last deletion with this title."""
        self.recorder.wait_for(self.host.read("get", "any")["header"]["revision"])
        self.save("now.db")
        found = self.run(self.guide(pattern).replace("now.db", source)).stdout
        return re.findall("quorate (backup undo .*)", re.findall(rf"{title}.*\n(?:  .*\n)*", found)[-1])

    def save(self, name):
        execute("etcdctl", *self.host.client_flags(), "snapshot", "save", self.folder / name)

    def undo(self, command):
        done = self.run(command, "--yes")
        assert done.returncode == 0 and "had marked" not in done.stderr and "another cluster" not in done.stderr
        return done.stderr


@contextlib.contextmanager
def controllers(host):
    with (host.folder / "controllers.log").open("w") as log, subprocess.Popen(
            ["kube-controller-manager", f"--kubeconfig={host.folder}/super-admin.conf", "--leader-elect=false",
             "--secure-port=0", f"--controllers={CONTROLLERS}"], stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


def check_that_no_harm_is_done(kubernetes, operator):
    """Restores an old state of a namespace whose Job has run, whose definition has lost a version, and whose Secret is new."""
    def names(kind):
        return [each["metadata"]["name"] for each in kubernetes.items(path_of("old", kind))]

    def define_gadgets(version):
        kubernetes.create(DEFINITIONS, "gadgets.example.com", spec={
            "group": "example.com", "scope": "Namespaced", "names": {"plural": "gadgets", "kind": "Gadget"},
            "versions": [{"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]})
        kubernetes.wait("gadgets are served", lambda: kubernetes.client.call("GET", f"/apis/example.com/{version}/gadgets"))

    define_gadgets("v1alpha1")
    kubernetes.fill("old")
    kubernetes.create("/apis/example.com/v1alpha1/namespaces/old/gadgets", "a", apiVersion="example.com/v1alpha1", kind="Gadget")
    jobs = "/apis/batch/v1/namespaces/old/jobs"
    kubernetes.create(jobs, "once", spec={
        "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "once", "image": "none"}]}}})
    kubernetes.wait("the pods exist", lambda: len(names("pods")) == 4)
    old_pods = names("pods")
    operator.save("old.db")
    kubernetes.delete(f"{NAMESPACES}/old")
    kubernetes.delete(f"{DEFINITIONS}/gadgets.example.com")
    define_gadgets("v1")
    kubernetes.create(NAMESPACES, "old")
    kubernetes.create(path_of("old", "secrets"), "shop")

    done = operator.run("backup undo old.db --namespace old", "--yes")
    assert done.returncode == 1 and done.stderr.endswith(f"{operator.root}secrets/old/shop\n")
    kubernetes.wait("the Deployment has new pods", lambda: len(names("pods")) == 3)
    assert not set(names("pods")) & set(old_pods) and not kubernetes.items(jobs) and names("persistentvolumeclaims") == ["data"]
    assert kubernetes.client.call("GET", "/apis/example.com/v1/gadgets")["items"] == []
    kubernetes.delete(path_of("old", "secrets") + "/shop")
    assert "become valid again" in operator.undo("backup undo old.db --namespace old")
    assert operator.undo("backup undo old.db --namespace old").count("Warning") == 3, "of the age, the version and the Job"


@pytest.mark.night
@pytest.mark.parametrize("server, root", [("etcd", "/registry/"), ("quorate", "/registry/"), ("etcd", "/encrypted/a/")],
                         ids=["etcd", "quorate", "encrypted_under_another_prefix"])
def test_the_undone_objects_stay_after_the_controllers_have_acted(quorate, server, root):
    is_encrypted = root != "/registry/"

    def adapt(host):
        host.api_server.set_flag("--etcd-prefix", root.rstrip("/"))
        if is_encrypted:
            (host.folder / "encryption.json").write_text(json.dumps(ENCRYPTION))
            host.api_server.set_flag("--encryption-provider-config", host.folder / "encryption.json")

    with (control_plane("undo", quorate if server == "quorate" else "etcd", adapt, size=1) as [host], controllers(host),
          contextlib.ExitStack() as cleanup):
        kubernetes, operator = Kubernetes(host), Operator(host, quorate, root)
        cleanup.callback(operator.recorder.kill)
        operator.recorder.begin([host])
        kubernetes.define_widgets()
        for namespace in "shop", "bank":
            kubernetes.fill(namespace)
        kubernetes.wait("the pods exist, and the claims are bound", lambda: all(
            len(kubernetes.items(path_of(each, "pods"))) == 3
            and kubernetes.items(path_of(each, "persistentvolumeclaims"))[0]["status"]["phase"] == "Bound"
            for each in ("shop", "bank")))
        if not is_encrypted:  # the order of these objects depends on their values
            kubernetes.add_late_claims("shop")
        kubernetes.create(path_of("bank", "configmaps"), "obsolete")
        operator.save("last-night.db")
        kubernetes.delete(path_of("bank", "configmaps") + "/obsolete")  # it must not come back
        expected = kubernetes.state()

        # Each mistake has the guide's commands for a history and for an old snapshot, and the title that `deletions` prints.
        everything = r"deletions now.db"
        for path, deletions, title, from_snapshot in (
                (path_of("shop", "deployments") + "/web", r"deletions .*/deployments/.*", "1 key", r"undo last.*/deployments/.*"),
                (f"{NAMESPACES}/shop", everything, "namespace shop was deleted", r"undo last.* --namespace shop"),
                (f"{DEFINITIONS}/widgets.example.com", everything, "widgets.example.com was deleted", r"undo last.*/widgets/")):
            for source in "now.db", "backup", "last-night.db":
                kubernetes.delete(path)
                kubernetes.let_controllers_act()
                assert kubernetes.state() != expected
                warnings = "".join(map(operator.undo, [operator.guide(from_snapshot)] if source == "last-night.db"
                                       else operator.printed_commands(deletions, title, source)))
                assert ("encrypted with aescbc:v1:key1" in warnings) == is_encrypted
                kubernetes.let_controllers_act()
                kubernetes.wait(f"{path} is back from {source}", lambda: kubernetes.state() == expected)

        if not is_encrypted:
            check_that_no_harm_is_done(kubernetes, operator)

        # A finalizer keeps the namespace from going away.
        held = path_of("shop", "configmaps")
        assert kubernetes.client.call("POST", held, {"metadata": {"name": "held", "finalizers": ["example.com/hold"]}})
        assert kubernetes.client.call("DELETE", f"{NAMESPACES}/shop")
        kubernetes.wait("only the held object is left", lambda: len(kubernetes.items(held)) == 1)
        refused = operator.run(operator.guide(r"undo last.* --namespace shop"))
        assert ("still deleting" if is_encrypted else "waiting for a finalizer") in refused.stderr
        assert ("Type `yes`" in refused.stdout) == is_encrypted


DATABASES, VOLUMES = "/apis/example.com/v1/namespaces/shop/databases", "/api/v1/persistentvolumes"


@contextlib.contextmanager
def database_operator(host):
    """Runs a stand-in that completes the deletion of databases while its Deployment exists. Yields the list of these deletions."""
    kubernetes, ended, finalized = Kubernetes(host), threading.Event(), []

    def reconcile():
        while not ended.wait(0.2):
            if kubernetes.items(path_of("shop", "deployments")):
                for database in kubernetes.items(DATABASES):
                    if "deletionTimestamp" in database["metadata"]:
                        finalized.append(database)
                        database["metadata"]["finalizers"] = []
                        kubernetes.client.call("PUT", f"{DATABASES}/orders", database)

    thread = threading.Thread(target=reconcile)
    thread.start()
    try:
        yield finalized
    finally:
        ended.set()
        thread.join()


def create_database(kubernetes, storage):
    """Creates an operator and a database that owns a Secret and a claim. Kubernetes deletes `storage` with the claim."""
    kubernetes.create(DEFINITIONS, "databases.example.com", spec={
        "group": "example.com", "scope": "Namespaced", "names": {"plural": "databases", "kind": "Database"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}]})
    kubernetes.create(NAMESPACES, "shop")
    kubernetes.wait("databases are served", lambda: kubernetes.client.call("GET", DATABASES))
    kubernetes.create(path_of("shop", "deployments"), "operator", spec={
        "replicas": 0, "selector": {"matchLabels": {"app": "operator"}},
        "template": {"metadata": {"labels": {"app": "operator"}}, "spec": {"containers": [{"name": "a", "image": "none"}]}}})
    database = kubernetes.client.call("POST", DATABASES, {"apiVersion": "example.com/v1", "kind": "Database",
                                                          "metadata": {"name": "orders", "finalizers": ["example.com/cleanup"]}})
    owned = {"name": "orders", "ownerReferences": [
        {"apiVersion": "example.com/v1", "kind": "Database", "name": "orders", "uid": database["metadata"]["uid"]}]}
    modes = {"accessModes": ["ReadWriteOnce"]}
    kubernetes.create(VOLUMES, "orders", spec={**modes, "capacity": {"storage": "1Gi"}, "hostPath": {"path": storage},
                                               "persistentVolumeReclaimPolicy": "Delete"})
    assert kubernetes.client.call("POST", path_of("shop", "secrets"), {"metadata": owned})
    assert kubernetes.client.call("POST", path_of("shop", "persistentvolumeclaims"), {
        "metadata": owned, "spec": {**modes, "volumeName": "orders", "resources": {"requests": {"storage": "1Gi"}}}})


@pytest.mark.night
def test_the_guide_keeps_the_data_of_objects_that_are_still_terminating(quorate):
    def kubectl(pattern, target="database orders -n shop"):
        """Runs the command of the guide that matches the pattern."""
        commands = "".join(text for _, text in blocks("docs/server/undo.md", "console"))
        command, = re.findall(rf"^\$ (kubectl {pattern})$", commands, re.M)
        command = command.replace("NAME", "orders").replace("database orders -n shop", target)
        execute(*shlex.split(command), f"--kubeconfig={host.folder}/super-admin.conf", f"--cache-dir={host.folder}/cache")

    def state():
        return [(each["metadata"]["uid"], each["metadata"].get("deletionTimestamp"), each.get("status", {}).get("phase"))
                for path in (VOLUMES, claims, DATABASES, path_of("shop", "secrets"), path_of("shop", "deployments"))
                for each in kubernetes.items(path)]

    def refused_undo(arguments, marked):
        operator.save("now.db")
        refused = operator.run(command := f"backup undo now.db {arguments} --as-of {as_of}", "--yes")
        assert refused.returncode == 1 and f"waiting for a finalizer:\n  /registry/{marked}\n" in refused.stderr
        kubectl("patch pv .*Retain.*")
        return command

    def undo(command):
        operator.undo(command)
        kubernetes.let_controllers_act()
        kubernetes.wait("all objects are back, and the claim is bound", lambda: state() == expected)
        assert data.exists() and not finalized

    # Kubernetes deletes a hostPath volume only below /tmp.
    with (control_plane("terminating", quorate, lambda host: None, size=1) as [host], controllers(host),
          database_operator(host) as finalized, tempfile.TemporaryDirectory(dir="/tmp") as storage):
        kubernetes, operator = Kubernetes(host), Operator(host, quorate, "/registry/")
        claims = path_of("shop", "persistentvolumeclaims")
        (data := Path(storage, "volume", "table")).parent.mkdir()
        data.touch()
        create_database(kubernetes, str(data.parent))
        kubernetes.wait("the claim is bound", lambda: [each[2] for each in state()[:2]] == ["Bound"] * 2)
        kubernetes.let_controllers_act()
        expected, as_of = state(), host.read("get", "any")["header"]["revision"]

        # As with `helm uninstall`, the operator goes first, so its database stays marked.
        kubernetes.delete(path_of("shop", "deployments") + "/operator")
        assert kubernetes.client.call("DELETE", f"{DATABASES}/orders")
        command = refused_undo("--namespace shop", "example.com/databases/shop/orders")
        assert not kubernetes.items(path_of("shop", "deployments"))
        kubectl("patch database .*")
        kubernetes.wait("the claim and the Secret are collected", lambda: len(state()) == 1)
        undo(command)

        # The volume gets its old policy back, because the undo restores the state from before this deletion.
        assert kubernetes.client.call("DELETE", f"{VOLUMES}/orders")
        command = refused_undo("/registry/persistentvolumes/", "persistentvolumes/orders")
        kubectl("patch database .*", target="pv orders")
        kubernetes.wait("the claim is lost", lambda: state()[0][2] == "Lost")
        undo(command)

        # If the claim goes away too, it must come back first.
        for path in f"{VOLUMES}/orders", f"{claims}/orders":
            assert kubernetes.client.call("PATCH", f"{path}?fieldManager=test", {
                "apiVersion": "v1", "kind": "PersistentVolume" + "Claim" * (claims in path),
                "metadata": {"name": "orders", "finalizers": ["example.com/hold"]}})
            assert kubernetes.client.call("DELETE", path)
        command = refused_undo("/registry/persistentvolumes/",
                               "persistentvolumeclaims/shop/orders\n  /registry/persistentvolumes/orders")
        for target in "pv orders", "pvc orders -n shop":
            kubectl("patch database .*", target=target)
        kubernetes.wait("both are gone", lambda: len(state()) == 3)
        assert "first restore its claim" in operator.run(command, "--yes").stderr
        assert "their volumes are gone" in operator.run(f"backup undo now.db --namespace shop --as-of {as_of}", "--yes").stderr
        undo(command)

        # Without the procedure, the same controllers do destroy the data.
        assert kubernetes.client.call("DELETE", f"{DATABASES}/orders")
        kubernetes.wait("the data is destroyed", lambda: not data.exists())
