"""Runs packaging/kubeadm/etcd-backup.yaml under a real kubelet, and follows docs/server/back-up-etcd.md.

Run this file with `scripts/with-kubernetes --node`. The images contain the program of --quorate, and Debian's rclone.
"""

import re
import shlex
import shutil

import pytest
import yaml

from harness import ROOT, background, free_port
from harness.kubeadm import execute
from harness.pages import blocks
from kubelet import STATE, import_program, kubectl, kubernetes, poll, print_pods


def command_of_guide(verb):
    """Returns the words after `kubectl` of the guide's command that runs `quorate backup VERB`."""
    text = "".join(text for _, text in blocks("docs/server/back-up-etcd.md", "console"))
    command, = re.findall(rf"^\$ kubectl (.* quorate backup {verb} .*)", text, re.M)
    return shlex.split(command.replace("NODE", "node"))


def install(host, quorate, port):
    manifest = (ROOT / "packaging/kubeadm/etcd-backup.yaml").read_text().replace("REGISTRY", "localhost")
    manifest = manifest.replace("image: rclone", "image: localhost/rclone").replace("/etc/kubernetes/pki", str(host.pki))
    manifest = manifest.replace("/var/backups/etcd", f"{STATE}/backup").replace("/etc/etcd-backup", f"{STATE}/rclone")
    recorder, rclone = yaml.safe_load(manifest)["spec"]["containers"]
    import_program(recorder["image"], quorate, ["quorate"])
    import_program(rclone["image"], shutil.which("rclone"), ["rclone"], tools=["sh", "sleep"])
    (STATE / "rclone").mkdir()
    (STATE / "rclone/rclone.conf").write_text(
        f"[storage]\ntype = webdav\nurl = http://127.0.0.1:{port}\n"
        f"[backup]\ntype = crypt\nremote = storage:etcd\npassword = {execute('rclone', 'obscure', 'secret')}")
    (STATE / "manifests/etcd-backup.yaml").write_text(manifest)


@pytest.mark.night
def test_the_manifest_records_etcd_and_its_copy_brings_back_a_deletion(quorate):
    storage, copy, port = STATE / "storage", STATE / "copy", free_port()
    with kubernetes("etcd-backup") as host:
        storage.mkdir()
        with background("rclone", "serve", "webdav", storage, f"--addr=127.0.0.1:{port}"):
            install(host, quorate, port)
            try:
                poll("the backup follows etcd", lambda: "are equal" in execute("kubectl", *command_of_guide("verify"), check=False))
                kubectl("create configmap precious --from-literal=value=kept")
                revision = host.read("get", "any")["header"]["revision"]
                kubectl("delete configmap precious")
                execute("kubectl", *command_of_guide("verify"))
                execute("kubectl", *command_of_guide("deletions"))

                def is_undone_from_copy():
                    execute("rclone", f"--config={STATE}/rclone/rclone.conf", "copy", "backup:", copy, check=False)
                    return "Keys restored: 1" in execute(quorate, "backup", "undo", copy, "/registry/configmaps/default/",
                                                         f"--as-of={revision}", "--yes", *host.client_flags(), check=False)

                poll("the copy has the deleted object", is_undone_from_copy)
                assert kubectl("get configmap precious -o jsonpath={.data.value}") == "kept"
                assert kubectl("-n kube-system get pod etcd-backup-node -o jsonpath={..restartCount}") == "0 0"
            except BaseException:
                print_pods()
                raise
