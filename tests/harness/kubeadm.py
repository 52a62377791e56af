"""Runs the members and the API servers of Kubernetes hosts with the certificates, flags and probes that kubeadm generates.

The hosts share the loopback device of the private network that scripts/with-kubernetes creates. So the second and the third
host get other ports at 127.0.0.1 than kubeadm has chosen.
"""

import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import threading
import time

import yaml

from .processes import ROOT, TIMEOUT, until

FOLDER = ROOT / "build/kubeadm"
OBJECTS = "/api/v1/namespaces/default/configmaps"
WRITERS = 12
WRITES_PER_SECOND = 100
MEASURED_WRITES = 3000


def execute(*command, check=True, **how):
    """Runs a program, and returns its output together with its errors."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **how)
    if check and done.returncode != 0:
        raise RuntimeError(f"{command} has failed: {done.stdout}")
    return done.stdout


def wait_until(what, condition):
    """Waits for up to four minutes, like kubeadm. Returns the value of the condition."""
    return until(condition, what, timeout=4 * TIMEOUT)


class Pod:
    """A process that runs the command of a manifest, as the kubelet would."""

    def __init__(self, program, spec, log):
        self.program = program  # replaces the first word of the command
        self.spec, self.container, self.log, self.process = spec, spec["containers"][0], log, None

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self.program, *self.container["command"][1:]],
                                            stdout=log, stderr=log)

    def stop(self):
        """Sends SIGTERM, and returns the exit code."""
        self.process.terminate()
        return self.process.wait(TIMEOUT)

    def set_flag(self, flag, value):
        others = [word for word in self.container["command"] if not word.startswith(f"{flag}=")]
        self.container["command"] = [*others, f"{flag}={value}"]

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def passes(self, name):
        """Returns whether the probe with this name succeeds."""
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.container['name']} has ended: {self.log.read_text()[-1000:]}")
        probe = self.container[name]
        target = probe["httpGet"]
        port = next(each["containerPort"] for each in self.container["ports"] if each["name"] == target["port"])
        url = f"{target['scheme']}://{target['host']}:{port}{target['path']}"
        return execute("curl", "--silent", "--insecure", "--interface", "127.0.0.2", "--max-time", str(probe["timeoutSeconds"]),
                       "--output", os.devnull, "--write-out", "%{http_code}", url, check=False) == "200"

    def wait_for_start(self):
        wait_until(f"the startup probe of {self.log} succeeds", lambda: self.passes("startupProbe"))

    def cpu_seconds(self):
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def mebibytes(self, field):
        return int(re.search(field + r":\s+(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text())[1]) / 1024


class Host:
    """A host of the control plane, with a member and an API server that uses only this member."""

    def __init__(self, server, folder, earlier):
        self.number = len(earlier)
        self.name, self.address, self.api_port = "abc"[self.number], f"192.0.2.{self.number + 1}", 6443 + self.number
        self.client_url, self.peer_url = f"https://{self.address}:2379", f"https://{self.address}:2380"
        self.folder = folder / self.name
        self.pki, self.data = self.folder / "pki", self.folder / "data"
        (self.pki / "etcd").mkdir(parents=True)
        local = {"dataDir": str(self.data)}
        program = [server, "serve"]
        if pathlib.Path(server).name == "etcd":  # kubeadm chooses the flags that this version knows
            program = [server]
            local["imageTag"] = execute(server, "--version").split()[2] + "-0"
        if earlier:  # `kubeadm join` copies these files, and sets these flags
            for pattern in ("**/*ca.*", "sa.*"):
                for file in earlier[0].pki.glob(pattern):
                    shutil.copy(file, self.pki / file.relative_to(earlier[0].pki))
            cluster = ",".join(f"{host.name}={host.peer_url}" for host in (*earlier, self))
            local["extraArgs"] = [{"name": "initial-cluster", "value": cluster},
                                  {"name": "initial-cluster-state", "value": "existing"}]
        for phase in ("certs all", "etcd local --dry-run", "control-plane apiserver --dry-run"):
            self.kubeadm(phase, {"local": local})
        self.member = self._pod("etcd", program)
        # An API server derives its identity from the name of its host.
        with_name = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.name]
        self.api_server = self._pod("kube-apiserver", [*with_name, "kube-apiserver"])

    def kubeadm(self, phase, etcd):
        """Runs a phase of `kubeadm init`. With --dry-run, it writes its manifest into the folder of this host."""
        version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        config = self.folder / "kubeadm.yaml"
        config.write_text(yaml.safe_dump_all([
            {**version, "kind": "InitConfiguration", "nodeRegistration": {"name": self.name, "criSocket": "unix:///none"},
             "localAPIEndpoint": {"advertiseAddress": self.address, "bindPort": self.api_port}},
            {**version, "kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.0", "certificatesDir": str(self.pki),
             "etcd": etcd}]))
        return execute("kubeadm", "init", "phase", *phase.split(), "--config", config, cwd=self.folder,
                       env=dict(os.environ, KUBEADM_INIT_DRYRUN_DIR=str(self.folder)), timeout=4 * TIMEOUT)

    def _pod(self, name, program):
        manifest = re.sub(r"(127\.0\.0\.1:|containerPort: )(2379|2381)",
                          lambda found: f"{found[1]}{int(found[2]) + 100 * self.number}",
                          (self.folder / f"{name}.yaml").read_text())
        return Pod(program, yaml.safe_load(manifest)["spec"], self.folder / f"{name}.log")

    def client_flags(self):
        files = self.pki / "etcd"
        return ["--endpoints", self.client_url, "--cacert", files / "ca.crt",
                "--cert", files / "healthcheck-client.crt", "--key", files / "healthcheck-client.key"]

    def etcdctl(self, *words):
        """Returns the output of etcdctl as JSON, or None if it fails."""
        done = subprocess.run(["etcdctl", *self.client_flags(), "-w", "json", *words], capture_output=True, check=False)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def read(self, *words):
        """Returns the output of a command of etcdctl that must succeed, as JSON."""
        timeouts = [f"--dial-timeout={TIMEOUT}s", f"--command-timeout={TIMEOUT}s"]
        return json.loads(subprocess.check_output(["etcdctl", *self.client_flags(), *timeouts, "-w", "json", *words]))

    def objects(self, revision):
        """Returns the revision of each object in the member. An API server would answer from its cache."""
        stored = self.read("get", "--prefix", "/registry/configmaps/default/", "--keys-only", f"--rev={revision}")["kvs"]
        return {base64.b64decode(kv["key"]).decode().rpartition("/")[2]: kv["mod_revision"] for kv in stored}

    def leads(self):
        answers = self.etcdctl("endpoint", "status") or []
        return any(each["Status"].get("leader") == each["Status"]["header"]["member_id"] for each in answers)

    def join(self, first):
        """Adds the member as a learner, starts it and promotes it, as `kubeadm join` does."""
        added = wait_until("a learner is added",
                           lambda: first.etcdctl("member", "add", self.name, "--learner", "--peer-urls", self.peer_url))
        self.member.start()
        wait_until("the learner is promoted", lambda: first.etcdctl("member", "promote", f"{added['member']['ID']:x}"))


class Client:
    """A connection of an administrator to the API server of a host."""

    def __init__(self, host, timeout=TIMEOUT):
        context = ssl.create_default_context(cafile=host.pki / "ca.crt")
        context.load_cert_chain(host.folder.parent / "admin.pem")
        self.connection = http.client.HTTPSConnection(host.address, host.api_port, context=context, timeout=timeout)

    def call(self, method, path, body=None):
        """Returns the object in the response, or None if the request fails."""
        content_type = "application/apply-patch+yaml" if method == "PATCH" else "application/json"
        try:
            self.connection.request(method, path, body and json.dumps(body), {"Content-Type": content_type})
            response = self.connection.getresponse()
            content = response.read()
        except (OSError, http.client.HTTPException) as error:
            print(f"{method} {path}: {error!r}")
            self.connection.close()
            return None
        if response.status >= 300:
            print(f"{method} {path}: {content.decode().strip()}")
            return None
        return json.loads(content)

    def write(self, name, value):
        """Creates or updates an object of 2 KB."""
        return self.call("PATCH", f"{OBJECTS}/{name}?fieldManager=test",
                         {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
                          "data": {"value": value, "padding": "x" * 2000}})


def create_administrator(host):
    """Writes the certificate and the key of kubeadm's administrator into the file that Client reads."""
    host.kubeadm("kubeconfig super-admin --kubeconfig-dir .", {})
    user = yaml.safe_load((host.folder / "super-admin.conf").read_text())["users"][0]["user"]
    (host.folder.parent / "admin.pem").write_bytes(
        base64.b64decode(user["client-certificate-data"]) + base64.b64decode(user["client-key-data"]))


def change_of(item):
    """Returns the revision, the name and the value of an object."""
    return int(item["metadata"]["resourceVersion"]), item["metadata"]["name"], item["data"]["value"]


def watch(host, revision):
    """Returns all changes after `revision`, up to the object `last`. Resumes the watch if the API server ends it."""
    changes = []
    while True:
        with contextlib.closing(Client(host, timeout=4 * TIMEOUT).connection) as connection:
            connection.request("GET", f"{OBJECTS}?watch=true&resourceVersion={revision}")
            for event in map(json.loads, connection.getresponse()):
                if event.get("object", event).get("code") in (429, 500, 504):  # the member is down, or has no leader
                    time.sleep(0.2)
                    break
                if event.get("type") not in ("ADDED", "MODIFIED"):
                    print(f"the watch at {host.name} has failed: {event}")
                    return changes
                changes.append(change_of(event["object"]))
                revision, name, _ = changes[-1]
                if name == "last":
                    return changes


class Load:
    """Clients that create, update and list objects through all API servers, for the time of a `with` statement."""

    def __init__(self, hosts, writes_per_second=WRITES_PER_SECOND):
        self.writes_per_second = writes_per_second
        self.acknowledged = []
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self._write, args=(number, Client(hosts[number % len(hosts)])))
                        for number in range(WRITERS)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def _write(self, number, client):
        begun = time.monotonic()
        for count in itertools.count():
            if self.ended.wait(begun + (count * WRITERS + number) / self.writes_per_second - time.monotonic()):
                return
            if written := client.write(f"object-{number}-{count // 4}", str(count)):
                self.acknowledged.append(change_of(written))
            if count % 25 == number:
                client.call("GET", OBJECTS + "?limit=20")

    def wait_for(self, writes):
        goal = len(self.acknowledged) + writes
        wait_until(f"{writes} further writes succeed", lambda: len(self.acknowledged) >= goal)


def check_preflight(hosts):
    """Runs kubeadm's checks of an external etcd. Its other checks fail, because there is no kubelet."""
    pki = hosts[0].pki
    output = hosts[0].kubeadm("preflight --dry-run --v=1 --ignore-preflight-errors=all", {"external": {
        "endpoints": [host.client_url for host in hosts], "caFile": f"{pki}/etcd/ca.crt",
        "certFile": f"{pki}/apiserver-etcd-client.crt", "keyFile": f"{pki}/apiserver-etcd-client.key"}})
    # kubeadm accepts the members as an external etcd.
    assert "validating the external etcd version" in output and "ExternalEtcd" not in output


def check_probes(hosts, when):
    for host, probe in itertools.product(hosts, ("livenessProbe", "readinessProbe")):
        assert host.member.passes(probe), f"expected that the {probe} of {host.name} succeeds {when}"


def measure(hosts, load):
    """Describes the CPU time of all members for a write, and the memory of the largest member."""
    members = [host.member for host in hosts]
    cpu_before, writes_before = sum(member.cpu_seconds() for member in members), len(load.acknowledged)
    anonymous = 0
    for _ in range(10):
        load.wait_for(MEASURED_WRITES // 10)
        check_probes(hosts, "under load")
        anonymous = max(anonymous, *(member.mebibytes("RssAnon") for member in members))
    cpu = (sum(member.cpu_seconds() for member in members) - cpu_before) / (len(load.acknowledged) - writes_before)
    peak = max(member.mebibytes("VmHWM") for member in members)
    return f"{cpu * 1000:.1f} ms of CPU for a write, {anonymous:.0f} MiB anonymous memory, {peak:.0f} MiB peak resident memory"


def check_load(hosts, pool):
    """Measures the members under load, and then kills the leader. Returns the result of measure()."""
    first = change_of(Client(hosts[0]).write("first", ""))
    watches = [pool.submit(watch, host, first[0]) for host in hosts]
    with Load(hosts) as load:
        figures = measure(hosts, load)
        leader = wait_until("a member leads", lambda: next(filter(Host.leads, hosts), None))
        leader.member.kill()
        load.wait_for(300)
        leader.member.start()
        leader.member.wait_for_start()
        leader.api_server.wait_for_start()
        load.wait_for(300)
    last = change_of(wait_until("the last write succeeds", lambda: Client(leader).write("last", "")))
    check_probes(hosts, "after the kill")
    histories = [each.result() for each in watches]
    for host, changes in zip(hosts, histories):
        assert {*load.acknowledged, last} <= set(changes), (
            f"expected that the watch at {host.name} has seen each acknowledged write")
        assert changes == sorted(set(histories[0])), (
            f"expected that the watch at {host.name} has seen each change once and in order")
        assert host.objects(last[0]) == {name: revision for revision, name, _ in (first, *changes)}, (
            f"expected that the member {host.name} has the last change of each object")
    return figures


def print_logs(folder):
    for log in sorted([*folder.glob("*.log"), *folder.glob("*/*.log")]):
        print(f"==> {log}", *log.read_text(errors="replace").splitlines()[-20:], sep="\n")


@contextlib.contextmanager
def control_plane(name, server, adapt=lambda host: None, size=3):
    """Runs hosts in the folder `name` for the time of a `with` statement. Calls `adapt` before it starts a host."""
    assert "WITH_KUBERNETES" in os.environ, "run this test with scripts/with-kubernetes"
    folder = FOLDER / name
    shutil.rmtree(folder, ignore_errors=True)
    hosts = []
    with contextlib.ExitStack() as cleanup:
        cleanup.push(lambda error, *_: print_logs(folder) if error else None)
        for _ in range(size):
            host = Host(server, folder, hosts)
            adapt(host)
            cleanup.callback(shutil.rmtree, host.data, ignore_errors=True)
            cleanup.callback(host.member.kill)
            cleanup.callback(host.api_server.kill)
            if hosts:
                host.join(hosts[0])
            else:
                host.member.start()
            hosts.append(host)
            host.member.wait_for_start()
            host.api_server.start()
            host.api_server.wait_for_start()
        create_administrator(hosts[0])
        yield hosts
