"""Runs commands in the unpacked image, with namespaces instead of a container engine."""

import json
import pathlib
import shlex
import shutil

from harness import ROOT
from harness.kubeadm import FOLDER, execute


def release_file(pattern):
    found = list((ROOT / "dist").glob(pattern))
    assert len(found) == 1, f"dist/ must contain exactly one file {pattern}; run `make release`"
    return found[0]


class Image:
    """The image for this machine, which is unpacked for the test with the name `test`."""

    def __init__(self, test):
        folder = FOLDER / f"{test}-image"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        archive = release_file("quorate-*-oci.tar")
        self.tag = archive.name.removeprefix("quorate-").removesuffix("-oci.tar")
        execute("tar", "--no-same-owner", "-xf", archive, cwd=folder)
        execute("skopeo", "copy", f"oci:.:{self.tag}", "oci:native:image", cwd=folder)  # selects the architecture
        execute("umoci", "raw", "unpack", "--rootless", "--image", "native:image", "root", cwd=folder)
        self.root = folder / "root"
        self.config = json.loads(execute("skopeo", "inspect", "--config", "oci:native:image", cwd=folder))["config"]

    def launcher(self, mounts):
        """Returns the words that run a following command in the read-only image.

        `mounts` maps paths in the container to paths of this machine.
        """
        steps = [["mount", "--bind", "-o", "ro", self.root, self.root]]
        for inside, outside in {"/proc": "/proc", "/dev": "/dev", **mounts}.items():
            target = self.root / inside.lstrip("/")
            if pathlib.Path(outside).is_dir():
                target.mkdir(parents=True, exist_ok=True)
            else:
                target.parent.mkdir(parents=True, exist_ok=True)
                target.touch()
            steps.append(["mount", "--rbind", outside, target])
        script = "".join(shlex.join(map(str, step)) + " && " for step in steps) + 'exec "$@"'
        return ["unshare", "--mount", "sh", "-c", script, "sh",
                "env", "-i", *self.config["Env"], shutil.which("unshare"), "--map-root-user", f"--root={self.root}",
                f"--wd={self.config.get('WorkingDir') or '/'}"]

    def use_in(self, pod):
        """Makes a pod of kubeadm run its unchanged command in this image. Returns its launcher."""
        paths = {volume["name"]: pathlib.Path(volume["hostPath"]["path"]) for volume in pod.spec["volumes"]}
        for path in paths.values():
            path.mkdir(exist_ok=True)
        launcher = self.launcher({each["mountPath"]: paths[each["name"]] for each in pod.container["volumeMounts"]})
        pod.program = [*launcher, pod.container["command"][0]]
        return launcher
