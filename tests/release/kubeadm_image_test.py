"""Runs the checks of tests/server/kubeadm_test.py with the image in dist/. The members get the unchanged command,
volumes and probes of kubeadm's manifest, and see no other files of this machine.
"""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from containers import Image
from harness import ROOT
from harness.kubeadm import check_load, check_preflight, control_plane, execute


def check_backup_job(image, host):
    """Runs the commands that backup jobs execute in etcd's pod."""
    launcher, file = image.use_in(host.member), host.data / "backup.db"
    execute(*launcher, "etcdctl", *host.client_flags(), "snapshot", "save", file)
    ours, theirs = (json.loads(execute(*words, "etcdutl", "snapshot", "status", file, "-w", "json")) for words in (launcher, []))
    # The image's etcdutl and the real one agree about a backup.
    assert all(ours[field] == theirs[field] for field in ("hash", "revision"))


def check_settings(image, host):
    """Checks that the settings in the guide change the image in kubeadm's manifest, and nothing else."""
    manifest = host.folder / "etcd.yaml"
    expected = yaml.safe_load(manifest.read_text())
    version = execute(*image.use_in(host.member), "etcd", "--version").split()[2]
    expected["spec"]["containers"][0]["image"] = f"REGISTRY/etcd:{version}-quorate.{image.tag}"
    settings = yaml.safe_load((ROOT / "docs/server/kubernetes.md").read_text().split("```yaml\n")[1].split("```")[0])
    host.kubeadm("etcd local --dry-run", {"local": {"dataDir": str(host.data), **settings["etcd"]["local"]}})
    assert yaml.safe_load(manifest.read_text()) == expected


@pytest.mark.night
def test_the_image_works_with_the_manifest_of_kubeadm():
    image = Image("manifest")
    # Only root can read kubeadm's keys. The namespaces have only one user, so they cannot show that others lack access.
    assert image.config.get("User", "").split(":")[0] in ("", "0")
    with ThreadPoolExecutor() as pool, control_plane("manifest", "quorate", lambda host: image.use_in(host.member)) as hosts:
        check_preflight(hosts)
        check_settings(image, hosts[0])
        check_load(hosts, pool)
        check_backup_job(image, hosts[0])
        # SIGTERM ends a member with exit code 0.
        assert hosts[0].member.stop() == 0
