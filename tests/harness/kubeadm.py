#!/usr/bin/env python3
"""usage: scripts/with-etcd --newest /usr/bin/python3 tests/server/kubeadm.py SERVER...

Runs the members and the API servers of three Kubernetes hosts with the certificates, flags and probes that kubeadm
generates. Kills the leader under load, and checks that no write and no watch event is lost. Each SERVER is the path of
quorate or of etcd. Prints their CPU time and memory, and a last line `N passed, M failed`.

The hosts share the loopback device of a private network namespace. So the second and the third host get other ports at
127.0.0.1 than kubeadm has chosen. The first run gets Kubernetes from conda-forge, and needs micromamba for this.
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
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import yaml

from serving import PATIENCE, Trial, until

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build"
PROGRAMS = BUILD / "kubernetes/bin"
# kubeadm refuses a host with an address in 127.0.0.0/8, so the loopback device gets further addresses.
OWN_NETWORK = ["unshare", "--map-root-user", "--net", "sh", "-c",
               'ip link set lo up && ip route add local 192.0.2.0/24 dev lo src 127.0.0.1 && exec "$@"', "sh"]
OBJECTS = "/api/v1/namespaces/default/configmaps"
WRITERS = 12
WRITES_PER_SECOND = 100
MEASURED_WRITES = 3000


def run(*command, check=True, **how):
    """Runs a program, and returns its output together with its errors."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **how)
    if check and done.returncode != 0:
        raise RuntimeError(f"{command} has failed: {done.stdout}")
    return done.stdout


def wait_until(what, condition):
    """Waits for up to four minutes, like kubeadm. Returns the value of the condition."""
    for _ in range(4):
        if value := until(condition):
            return value
    raise RuntimeError(f"this has not happened: {what}; the logs are in {BUILD}/kubeadm")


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
        return self.process.wait(PATIENCE)

    def set_flag(self, flag, value):
        others = [word for word in self.container["command"] if not word.startswith(f"{flag}=")]
        self.container["command"] = [*others, f"{flag}={value}"]

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def passes(self, name, address=None):
        """Returns whether the probe with this name succeeds. `address` is that of a pod with its own network."""
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.container['name']} has ended: {self.log.read_text()[-1000:]}")
        probe = self.container[name]
        target = probe["httpGet"]
        port = next(each["containerPort"] for each in self.container["ports"] if each["name"] == target["port"])
        url = f"{target['scheme']}://{address or target['host']}:{port}{target['path']}"
        source = [] if address else ["--interface", "127.0.0.2"]
        return run("curl", "--silent", "--insecure", *source, "--max-time", str(probe["timeoutSeconds"]),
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
            local["imageTag"] = run(server, "--version").split()[2] + "-0"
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
        self.api_server = self._pod("kube-apiserver", [*with_name, PROGRAMS / "kube-apiserver"])

    def kubeadm(self, phase, etcd, **settings):
        """Runs a phase of `kubeadm init`. With --dry-run, it writes its manifest into the folder of this host."""
        version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        config = self.folder / "kubeadm.yaml"
        config.write_text(yaml.safe_dump_all([
            {**version, "kind": "InitConfiguration", "nodeRegistration": {"name": self.name, "criSocket": "unix:///none"},
             "localAPIEndpoint": {"advertiseAddress": self.address, "bindPort": self.api_port}, **settings},
            {**version, "kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.0", "certificatesDir": str(self.pki),
             "etcd": etcd}]))
        return run(PROGRAMS / "kubeadm", "init", "phase", *phase.split(), "--config", config, cwd=self.folder,
                   env=dict(os.environ, KUBEADM_INIT_DRYRUN_DIR=str(self.folder)), timeout=4 * PATIENCE)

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
        timeouts = [f"--dial-timeout={PATIENCE}s", f"--command-timeout={PATIENCE}s"]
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

    def __init__(self, host, timeout=PATIENCE):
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
        with contextlib.closing(Client(host, timeout=4 * PATIENCE).connection) as connection:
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


def try_preflight(trial, hosts):
    """Runs kubeadm's checks of an external etcd. Its other checks fail, because there is no kubelet."""
    pki = hosts[0].pki
    output = hosts[0].kubeadm("preflight --dry-run --v=1 --ignore-preflight-errors=all", {"external": {
        "endpoints": [host.client_url for host in hosts], "caFile": f"{pki}/etcd/ca.crt",
        "certFile": f"{pki}/apiserver-etcd-client.crt", "keyFile": f"{pki}/apiserver-etcd-client.key"}})
    trial.check("kubeadm accepts the members as an external etcd",
                "validating the external etcd version" in output and "ExternalEtcd" not in output, "\n" + output)


def try_probes(trial, hosts, when):
    for host, probe in itertools.product(hosts, ("livenessProbe", "readinessProbe")):
        trial.check(f"the {probe} of {host.name} succeeds {when}", host.member.passes(probe))


def measure(trial, hosts, load):
    """Returns the cells of the table: the CPU time of all members for a write, and the memory of the largest member."""
    members = [host.member for host in hosts]
    cpu_before, writes_before = sum(member.cpu_seconds() for member in members), len(load.acknowledged)
    anonymous = 0
    for _ in range(10):
        load.wait_for(MEASURED_WRITES // 10)
        try_probes(trial, hosts, "under load")
        anonymous = max(anonymous, *(member.mebibytes("RssAnon") for member in members))
    cpu = (sum(member.cpu_seconds() for member in members) - cpu_before) / (len(load.acknowledged) - writes_before)
    return f"{cpu * 1000:.1f} ms | {anonymous:.0f} MiB | {max(member.mebibytes('VmHWM') for member in members):.0f} MiB"


def try_load(trial, hosts, pool):
    """Measures the members under load, and then kills the leader. Returns the result of measure()."""
    first = change_of(Client(hosts[0]).write("first", ""))
    watches = [pool.submit(watch, host, first[0]) for host in hosts]
    with Load(hosts) as load:
        figures = measure(trial, hosts, load)
        leader = wait_until("a member leads", lambda: next(filter(Host.leads, hosts), None))
        leader.member.kill()
        load.wait_for(300)
        leader.member.start()
        leader.member.wait_for_start()
        leader.api_server.wait_for_start()
        load.wait_for(300)
    last = change_of(wait_until("the last write succeeds", lambda: Client(leader).write("last", "")))
    try_probes(trial, hosts, "after the kill")
    histories = [each.result() for each in watches]
    for host, changes in zip(hosts, histories):
        trial.check(f"the watch at {host.name} has seen each acknowledged write", {*load.acknowledged, last} <= set(changes))
        trial.check(f"the watch at {host.name} has seen each change once and in order", changes == sorted(set(histories[0])))
        trial.check(f"the member {host.name} has the last change of each object",
                    host.objects(last[0]) == {name: revision for revision, name, _ in (first, *changes)})
    return figures


@contextlib.contextmanager
def control_plane(name, server, adapt=lambda host: None, size=3):
    """Runs hosts in the folder `name` for the time of a `with` statement. Calls `adapt` before it starts a host."""
    folder = BUILD / "kubeadm" / name
    shutil.rmtree(folder, ignore_errors=True)
    hosts = []
    with contextlib.ExitStack() as cleanup:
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


def try_server(trial, server):
    """Runs all checks with one server. Returns its row of the table."""
    name = pathlib.Path(server).name
    with ThreadPoolExecutor() as pool, control_plane(name, server) as hosts:
        try_preflight(trial, hosts)
        return f"| {name} | {try_load(trial, hosts, pool)} |"


def prepare():
    """Gets the programs, and starts this script again in a private network."""
    if not all((PROGRAMS / name).exists() for name in ("kubeadm", "kubectl", "helm")):
        if not shutil.which("micromamba"):
            sys.exit(f"Install micromamba, or put Helm and the programs of Kubernetes 1.34 into {PROGRAMS}.")
        run("micromamba", "create", "--yes", "--prefix", PROGRAMS.parent, "--override-channels", "--channel", "conda-forge",
            "kubernetes-server=1.34", "kubernetes-client=1.34", "kubernetes-helm")
    if "HAS_OWN_NETWORK" not in os.environ:  # the new environment also lacks the variables of proxies
        os.execvpe(OWN_NETWORK[0], [*OWN_NETWORK, sys.executable, *sys.argv],
                   {"PATH": os.environ["PATH"], "HAS_OWN_NETWORK": "1"})


def main(servers):
    prepare()
    trial = Trial([])
    rows = [try_server(trial, server) for server in servers]
    print("| | CPU for a write | anonymous memory | peak resident memory |", "|---|---|---|---|", *rows, sep="\n")
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
