"""Boots a fresh Debian 12 with systemd in a container, which has its own network. This needs root."""

import functools
import hashlib
import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack
from pathlib import Path

from harness import ROOT, output_of, until

TOOLS = "systemd,dbus,etcd-server,etcd-client,g++,make,pkgconf,curl,man-db,bash-completion,zsh"
ENVIRONMENT = ("PATH=/usr/local/bin:/usr/sbin:/usr/bin", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive")
run_slow = functools.partial(output_of, timeout=1200)


def base_archive():
    """Returns an archive of a minimal Debian with TOOLS. The archive is kept in build/."""
    archive = ROOT / f"build/chroot/bookworm-{hashlib.sha256(TOOLS.encode()).hexdigest()[:8]}.tar"
    if not archive.exists():
        archive.parent.mkdir(parents=True, exist_ok=True)
        unfinished = archive.with_name("unfinished.tar")
        run_slow("mmdebstrap", "--variant=apt", f"--include={TOOLS}", "bookworm", unfinished,
                 output_of(ROOT / "scripts/debian-mirror"))
        unfinished.rename(archive)
    return archive


class DebianHost(ExitStack):
    """Has Debian's etcd running, and the packages of `dist` in /dist, with their dependencies in apt's cache."""

    def boot(self, dist):
        folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="quorate-debs-")))
        self.root = folder / "root"
        (self.root / "dist").mkdir(parents=True)
        run_slow("tar", "-xf", base_archive(), "-C", self.root)
        for package in dist.glob("*.deb"):
            shutil.copy(package, self.root / "dist")
        for name in ("hosts", "resolv.conf"):
            shutil.copy(f"/etc/{name}", self.root / "etc")
        run_slow("chroot", self.root, "sh", "-ec", "apt-get update; apt-get install -y --download-only /dist/*.deb",
                 env={"TMPDIR": "/tmp"})

        log = folder / "console"
        container = self.enter_context(subprocess.Popen(
            ["systemd-nspawn", "--boot", "--private-network", "--register=no", "--keep-unit", "--link-journal=no",
             f"--machine=debs-{os.getpid()}", "--directory", self.root],
            stdin=subprocess.DEVNULL, stdout=self.enter_context(log.open("w")), stderr=subprocess.STDOUT))
        self.callback(container.terminate)
        until(lambda: container.poll() is not None or b"Multi-User System" in log.read_bytes())
        assert container.poll() is None, log.read_text()
        self.init = output_of("pgrep", "--parent", str(container.pid))

    def install_toolchain(self):
        """Runs scripts/toolchain with the network of this machine."""
        shutil.copy(ROOT / "scripts/toolchain", self.root / "root")
        shutil.copy(shutil.which("micromamba"), self.root / "usr/local/bin")
        (self.root / "etc/ssl/certs").mkdir(parents=True, exist_ok=True)
        shutil.copy("/etc/ssl/certs/ca-certificates.crt", self.root / "etc/ssl/certs")
        run_slow("env", "-i", *ENVIRONMENT, "HOME=/root", "nsenter", "--mount", "--pid", "--target", self.init, "/root/toolchain")

    def run(self, script):
        """Runs a script of bash as root, and returns its output. Raises an error if one of its commands fails."""
        return run_slow("env", "-i", *ENVIRONMENT, "nsenter", "--all", "--target", self.init, "bash", "-e", "-c", script)

    def write(self, path, text):
        (self.root / path.lstrip("/")).write_text(text)
