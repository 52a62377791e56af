"""Runs Kubernetes on one node, with the real controllers, scheduler, kubelet and containerd.

It needs the namespaces of `scripts/with-kubernetes --node`, in which /run, /var/lib and /var/log are private and empty.
Cgroups are read-only there, so no limit of a pod is enforced. Nothing implements the virtual addresses of services or
network policies, and a thread stands in for CoreDNS.
"""

import contextlib
import hashlib
import io
import json
import os
import shutil
import socket
import tarfile
import threading
import time
from pathlib import Path

from harness.kubeadm import Client, Pod, control_plane, execute, wait_until
from harness.processes import shared_libraries

SUBNET = "198.51.100"  # of the pods; the private network has no link to the outside
NODE_ADDRESS = f"{SUBNET}.1"
STATE = Path("/var/lib/node")
VOLUMES = 40
DNS_CACHE_SECONDS = 5
CONTROLLERS = ("statefulset,endpoint,disruption,serviceaccount,garbagecollector,nodelifecycle,persistentvolume-binder,"
               "pvc-protection,job")
CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
                    "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{bin_dir = "{os.environ.get('CONTAINER_ENGINE')}/usr/lib/cni", conf_dir = "{STATE}/cni"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{BinaryName = "{STATE}/runc"}}
"""
# Each new pod gets the next address.
NETWORK = {"cniVersion": "0.4.0", "name": "pods", "type": "bridge", "bridge": "pods",
           "ipam": {"type": "host-local", "subnet": f"{SUBNET}.0/24"}}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock", "volumePluginDir": f"{STATE}/plugins",
    "staticPodPath": f"{STATE}/manifests",
    "clusterDNS": [NODE_ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
    "authentication": {"webhook": {"enabled": False}, "anonymous": {"enabled": True}}, "authorization": {"mode": "AlwaysAllow"},
    # With these settings, the kubelet changes neither cgroups nor the kernel's settings.
    "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "protectKernelDefaults": True,
    "oomScoreAdj": 0, "failSwapOn": False, "makeIPTablesUtilChains": False, "localStorageCapacityIsolation": False,
    "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100,
    "syncFrequency": "10s",  # how soon a pod sees a changed secret
}
# The kubelet insists on these values. It reads them from ordinary files, which hide those of the kernel.
KERNEL_SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
                   "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}


def kubectl(words, *more, **how):
    return execute("kubectl", *words.split(), *more, **how)


def poll(what, condition):
    """Waits for a condition that starts programs, and leaves the processors to the cluster in between."""
    return wait_until(what, lambda: condition() or time.sleep(2))


def create(*objects):
    kubectl("create -f -", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def import_archive(archive):
    execute("ctr", "--namespace=k8s.io", "images", "import", archive)


def import_program(name, program, aliases, entrypoint=(), tools=()):
    """Creates the image `name`, which has a program under each of its aliases, these tools of PATH, and their libraries."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w", dereference=True) as files:
        for target, library in shared_libraries(program, *map(shutil.which, tools)).items():
            files.add(library, target)
        for tool in tools:
            files.add(shutil.which(tool), f"bin/{tool}")
        files.add(program, f"bin/{aliases[0]}")
        for alias in aliases[1:]:
            link = tarfile.TarInfo(f"bin/{alias}")
            link.type, link.linkname = tarfile.SYMTYPE, aliases[0]
            files.addfile(link)
    config = {"architecture": execute("dpkg", "--print-architecture").strip(), "os": "linux",
              "config": {"Env": ["PATH=/bin"], "Entrypoint": entrypoint},
              "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer.getvalue()).hexdigest()}"]}}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    with tarfile.open(STATE / "image.tar", "w") as archive:
        for path, content in (("layer.tar", layer.getvalue()), ("config.json", json.dumps(config).encode()),
                              ("manifest.json", json.dumps(manifest).encode())):
            entry = tarfile.TarInfo(path)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    import_archive(STATE / "image.tar")


def ready_addresses(client, service):
    """Returns the addresses that a service in the namespace `default` publishes, as the API describes them."""
    found = client.call("GET", f"/api/v1/namespaces/default/endpoints?fieldSelector=metadata.name={service}") or {"items": []}
    return [address for each in found["items"] for subset in each.get("subsets", []) for address in subset.get("addresses", [])]


def answer_names(server, client):
    """Answers queries for the names of pods. Like CoreDNS, it caches the answers, so they are outdated for a while."""
    cache = {}
    while True:
        query, sender = server.recvfrom(512)
        labels, end = [], 12
        while query[end]:
            labels.append(query[end + 1:end + 1 + query[end]].decode())
            end += 1 + query[end]
        address = None
        if labels[2:] == ["default", "svc", "cluster", "local"]:
            host, service = labels[:2]
            if time.monotonic() >= cache.get(service, (0, None))[0]:
                cache[service] = time.monotonic() + DNS_CACHE_SECONDS, ready_addresses(client, service)
            address = next((each["ip"] for each in cache[service][1] if each.get("hostname") == host), None)
        has_record = address is not None and query[end + 1:end + 3] == b"\0\1"  # a query for an IPv4 address
        record = bytes.fromhex("c00c 0001 0001 00000000 0004") + socket.inet_aton(address) if has_record else b""
        header = bytes([0x81, 0x80 if address else 0x83, 0, 1, 0, has_record, 0, 0, 0, 0])
        server.sendto(query[:2] + header + query[12:end + 5] + record, sender)


def create_volumes():
    """Creates empty volumes. None is used twice, so a new claim never gets old data."""
    def volume(number):
        (STATE / f"volume-{number}").mkdir()
        on_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
                "spec": {"capacity": {"storage": "32Gi"}, "accessModes": ["ReadWriteOnce"],
                         "local": {"path": f"{STATE}/volume-{number}"},
                         "nodeAffinity": {"required": {"nodeSelectorTerms": [on_node]}}}}
    create(*map(volume, range(VOLUMES)))


def folder_of(claim):
    """Waits until a claim has a volume, and returns its folder."""
    return STATE / poll(f"{claim} is bound", lambda: kubectl(f"get pvc {claim} -o jsonpath={{.spec.volumeName}}"))


def print_pods():
    print(kubectl("get pods,pvc -o wide", check=False), *kubectl("get events", check=False).splitlines()[-20:], sep="\n")
    for log in sorted(Path("/var/log/pods").glob("*/*/*.log")):
        print(f"==> {log}", *log.read_text(errors="replace").splitlines()[-25:], sep="\n")


def prepare_node():
    (STATE / "cni").mkdir(parents=True)
    (STATE / "manifests").mkdir()
    (STATE / "cni/pods.conf").write_text(json.dumps(NETWORK))
    (STATE / "containerd.toml").write_text(CONTAINERD)
    (STATE / "kubelet.json").write_text(json.dumps(KUBELET))
    (STATE / "runc").write_text('#!/bin/sh\nexec runc --rootless=true "$@"\n')  # tolerates read-only cgroups
    (STATE / "runc").chmod(0o755)
    for path, value in KERNEL_SETTINGS.items():
        file = STATE / Path(path).name
        file.write_text(str(value))
        execute("mount", "--bind", file, f"/proc/sys/{path}")
    execute("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
    execute("ip", "address", "add", f"{NODE_ADDRESS}/24", "dev", "pods")


@contextlib.contextmanager
def kubernetes(name):
    """Runs Kubernetes for the time of a `with` statement, and yields its Host. kubectl and Helm then use it."""
    assert "CONTAINER_ENGINE" in os.environ, "run this test with `scripts/with-kubernetes --node`"
    prepare_node()
    with control_plane(name, shutil.which("etcd"), size=1) as [host], contextlib.ExitStack() as cleanup:
        def start(*command):
            process = Pod(command, {"containers": [{"name": command[0], "command": []}]}, host.folder / f"{command[0]}.log")
            process.start()
            cleanup.callback(process.kill)

        os.environ.update(KUBECONFIG=str(host.folder / "super-admin.conf"), HOME=str(STATE))
        access = f"--kubeconfig={os.environ['KUBECONFIG']}"
        start("containerd", f"--config={STATE}/containerd.toml")
        start("kube-controller-manager", access, "--leader-elect=false", "--secure-port=0", f"--controllers={CONTROLLERS}")
        start("kube-scheduler", access, "--leader-elect=false", "--secure-port=0")
        poll("containerd answers", lambda: "Server:" in execute("ctr", "version", check=False))
        import_program("localhost/pause:1", shutil.which("catatonit"), ["pause"], entrypoint=["pause", "-P"])
        start("kubelet", access, f"--config={STATE}/kubelet.json", "--hostname-override=node", f"--node-ip={NODE_ADDRESS}")
        names = socket.socket(type=socket.SOCK_DGRAM)
        names.bind((NODE_ADDRESS, 53))
        threading.Thread(target=answer_names, args=(names, Client(host)), daemon=True).start()
        poll("the node is ready", lambda: " Ready " in kubectl("get nodes"))
        create_volumes()
        yield host
