"""Stands in for the scheduler, the kubelet, the pods' network and DNS, so that real controllers can manage pods."""

import base64
import copy
import itertools
import os
import re
import signal

from harness.kubeadm import Client, Pod, execute

API = "/api/v1/namespaces/default"
SUBNET = "198.51.100"
GATEWAY = f"{SUBNET}.1"


def daemon(folder, name, *command):
    """Starts a program that has no manifest."""
    pod = Pod(command, {"containers": [{"name": name, "command": []}]}, folder / f"{name}.log")
    pod.start()
    return pod


def own_network(number):
    """Returns the words that run a following command in a new network namespace, which is connected to the bridge."""
    return ["unshare", "--net", "sh", "-ec", f"""
        ip link add eth0 type veth peer name pod{number} netns {os.getpid()}
        nsenter --target {os.getpid()} --net ip link set pod{number} master pods up
        ip address add {SUBNET}.{number}/24 dev eth0
        ip link set eth0 up
        ip link set lo up
        exec "$@" """, "sh"]


class Container(Pod):
    """The process of a pod. Each one gets a new IP address."""

    def __init__(self, name, spec, launcher, number, log):
        super().__init__([*own_network(number), *launcher, spec["containers"][0]["command"][0]], spec, log)
        self.name, self.launcher, self.address = name, launcher, f"{SUBNET}.{number}"

    def is_ready(self):
        try:
            return "readinessProbe" in self.container and self.passes("readinessProbe", self.address)
        except RuntimeError:  # the process has ended
            return False

    def execute(self, *command, check=True):
        """Runs a command like `kubectl exec`."""
        return execute("nsenter", f"--target={self.process.pid}", "--net", *self.launcher, *command, check=check)


class Kubelet:
    """Runs the pods of the namespace `default` in the image. It does not restart a process that has ended."""

    def __init__(self, host, image, folder):
        self.client, self.image, self.folder = Client(host), image, folder
        self.logs = host.folder.parent
        self.containers = {}  # by the UID of the pod
        self.numbers = itertools.count(2)
        execute("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        execute("ip", "address", "add", f"{GATEWAY}/24", "dev", "pods")
        (folder / "resolv.conf").write_text(
            f"nameserver {GATEWAY}\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n")
        (folder / "records").touch()
        self.dns = daemon(self.logs, "dns", "/usr/sbin/dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv",
                          "--no-hosts", "--local=/#/", f"--addn-hosts={folder}/records")

    def close(self):
        for each in (self.dns, *self.containers.values()):
            each.kill()

    def container(self, name):
        return next((each for each in self.containers.values() if each.name == name), None)

    def volume(self, claim):
        """Returns the folder of a claim. A new claim with the same name gets an empty folder."""
        folder = self.folder / self._get(f"persistentvolumeclaims/{claim}")["metadata"]["uid"]
        folder.mkdir(exist_ok=True)
        return folder

    def sync(self):
        """Stops the deleted pods, starts the new ones, and reports their readiness."""
        self.client.connection.close()  # the API server may have closed it as idle; the next call connects again
        pods = {pod["metadata"]["uid"]: pod for pod in self._get("pods")["items"]}
        for uid, pod in pods.items():
            name = pod["metadata"]["name"]
            if "deletionTimestamp" in pod["metadata"]:
                if uid in self.containers:
                    self.containers.pop(uid).stop()
                    self.client.call("DELETE", f"{API}/pods/{name}?gracePeriodSeconds=0")
                continue
            if uid not in self.containers:
                if not self._schedule(pod):
                    continue
                self.containers[uid] = self._start(pod)
            container = self.containers[uid]
            status = {"phase": "Running", "podIP": container.address,
                      "conditions": [{"type": "Ready", "status": str(container.is_ready())}]}
            self.client.call("PATCH", f"{API}/pods/{name}/status?fieldManager=kubelet&force=true",
                             {"apiVersion": "v1", "kind": "Pod", "metadata": {"uid": uid}, "status": status})
        self._publish_names()

    def _get(self, path):
        return self.client.call("GET", f"{API}/{path}")

    def _schedule(self, pod):
        """Binds a pod to a node, unless one of its claims is missing or being deleted. Returns whether it has done so."""
        usable = {claim["metadata"]["name"] for claim in self._get("persistentvolumeclaims")["items"]
                  if "deletionTimestamp" not in claim["metadata"]}
        needed = {each["persistentVolumeClaim"]["claimName"] for each in pod["spec"]["volumes"] if "persistentVolumeClaim" in each}
        binding = {"metadata": {"name": pod["metadata"]["name"]}, "target": {"name": "node"}}
        return needed <= usable and self.client.call("POST", f"{API}/bindings", binding)

    def _publish_names(self):
        records = "".join(f"{address['ip']} {address['hostname']}.{service['metadata']['name']}.default.svc.cluster.local\n"
                          for service in self._get("endpoints")["items"] for subset in service.get("subsets", [])
                          for address in subset.get("addresses", []) if "hostname" in address)
        if records != (self.folder / "records").read_text():
            (self.folder / "records").write_text(records)
            self.dns.process.send_signal(signal.SIGHUP)

    def _start(self, pod):
        name, spec = pod["metadata"]["name"], copy.deepcopy(pod["spec"])
        container, variables = spec["containers"][0], {}

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], text)

        for source in container.get("envFrom", []):
            variables |= self._get(f"configmaps/{source['configMapRef']['name']}")["data"]
        for variable in container.get("env", []):
            if "value" in variable:
                variables[variable["name"]] = expand(variable["value"])
            else:
                section, field = variable["valueFrom"]["fieldRef"]["fieldPath"].split(".")
                variables[variable["name"]] = pod[section][field]
        container["command"] = [expand(word) for word in container["command"]]
        folders = {volume["name"]: self._folder_of(volume, pod) for volume in spec["volumes"]}
        mounts = {each["mountPath"]: folders[each["name"]] for each in container["volumeMounts"]}
        launcher = self.image.launcher({**mounts, "/etc/resolv.conf": self.folder / "resolv.conf"}, variables,
                                       spec["securityContext"]["runAsUser"])
        started = Container(name, spec, launcher, next(self.numbers), self.logs / f"{name}.log")
        started.start()
        return started

    def _folder_of(self, volume, pod):
        if "persistentVolumeClaim" in volume:
            return self.volume(volume["persistentVolumeClaim"]["claimName"])
        folder = self.folder / pod["metadata"]["uid"] / volume["name"]
        folder.mkdir(parents=True)
        for name, content in self._get(f"secrets/{volume['secret']['secretName']}")["data"].items():
            (folder / name).write_bytes(base64.b64decode(content))
            (folder / name).chmod(volume["secret"]["defaultMode"])
        return folder
