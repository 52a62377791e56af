#!/usr/bin/env python3
"""usage: scripts/with-etcd --newest /usr/bin/python3 tests/release/kubeadm_image.py DIST

Runs the checks of tests/server/kubeadm.py with the image in the folder DIST. The members get the unchanged command,
volumes and probes of kubeadm's manifest, and see no other files of this machine.
"""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import yaml

from containers import Image
from kubeadm import BUILD, control_plane, prepare, run, try_load, try_preflight
from serving import Trial


def try_backup_job(trial, image, host):
    """Runs the commands that backup jobs execute in etcd's pod."""
    launcher, file = image.use_in(host.member), host.data / "backup.db"
    run(*launcher, "etcdctl", *host.client_flags(), "snapshot", "save", file)
    ours, theirs = (json.loads(run(*words, "etcdutl", "snapshot", "status", file, "-w", "json")) for words in (launcher, []))
    trial.check("the image's etcdutl and the real one agree about a backup",
                all(ours[field] == theirs[field] for field in ("hash", "revision")), f": {ours}, {theirs}")


def try_patch(trial, host):
    """Checks that the patch in the guide changes the image in kubeadm's manifest, and nothing else."""
    manifest, local = host.folder / "etcd.yaml", {"local": {"dataDir": str(host.data)}}
    expected = yaml.safe_load(manifest.read_text())
    patch = (BUILD.parent / "docs/server/kubernetes.md").read_text().split("```yaml\n")[1].split("```")[0]
    expected["spec"]["containers"][0]["image"] = yaml.safe_load(patch)["spec"]["containers"][0]["image"]
    (host.folder / "patches").mkdir()
    (host.folder / "patches/etcd.yaml").write_text(patch)
    host.kubeadm("etcd local --dry-run", local, patches={"directory": "patches"})
    trial.check("the guide's patch changes only the image", yaml.safe_load(manifest.read_text()) == expected)


def main(dist):
    prepare()
    trial, image = Trial([]), Image(dist, "manifest")
    # The namespaces have only one user, so they cannot show that another user lacks access.
    trial.check("the image runs as root, which owns kubeadm's keys", image.config.get("User", "").split(":")[0] in ("", "0"))
    with ThreadPoolExecutor() as pool, control_plane("manifest", "quorate", lambda host: image.use_in(host.member)) as hosts:
        try_preflight(trial, hosts)
        try_patch(trial, hosts[0])
        try_load(trial, hosts, pool)
        try_backup_job(trial, image, hosts[0])
        trial.check("SIGTERM ends a member with exit code 0", hosts[0].member.stop() == 0)
    return trial.close()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
