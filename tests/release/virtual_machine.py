"""Boots the current kernel of Debian 13 in qemu, and reads what the guest has sent to its disk.

qemu emulates the processor, so this needs neither KVM nor root. The guest cannot reach any network.
"""

import lzma
import re
import shutil
import struct
import subprocess
from dataclasses import dataclass

from harness import ROOT, output_of
from harness.processes import shared_libraries

SECTOR = 512
PACKAGES = ROOT / "build/debian/guest"
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
# Without random addresses, qemu reuses its translation of a program that starts again.
FAST_EMULATION = "norandmaps mitigations=off init_on_alloc=0 cryptomgr.notests no_timer_check tsc=reliable"
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /dev /mnt
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for module in {modules}; do insmod /$module.ko; done
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
stty -echo
echo "exit code 0"
while read -r command; do eval "$command" </dev/null; echo "exit code $?"; done
"""


def copy_module(name, root):
    """Unpacks a module of the kernel and its dependencies into `root`, and returns their names in the order of loading."""
    code = lzma.decompress(next(PACKAGES.rglob(f"{name}.ko.xz")).read_bytes())
    (root / f"{name}.ko").write_bytes(code)
    dependencies = re.search(rb"\0depends=([^\0]*)", code)[1].decode().split(",")
    return [each for dependency in dependencies if dependency for each in copy_module(dependency, root)] + [name]


def make_boot_files(folder, program):
    """Writes the files `kernel` and `initrd` into the folder. The guest has BusyBox, and the program as `quorate`."""
    output_of(ROOT / "scripts/unpack", "trixie", PACKAGES, "busybox-static",
              "?reverse-depends(?exact-name(linux-image-cloud-amd64))", timeout=None)
    # The emulator would need seconds to decompress the kernel. zstd fails at the bytes that follow it.
    packed = next(PACKAGES.glob("boot/vmlinuz-*")).read_bytes()
    unpacked = subprocess.run(["zstd", "-dc"], input=packed[packed.index(ZSTD_MAGIC):], capture_output=True, check=False)
    (folder / "kernel").write_bytes(unpacked.stdout)

    root = folder / "root"
    (root / "bin").mkdir(parents=True)
    shutil.copy(PACKAGES / "usr/bin/busybox", root / "bin")
    output_of("strip", "-o", root / "bin/quorate", program)
    for target, library in shared_libraries(program).items():
        output_of("install", "-D", library, root / target)
    modules = [each for name in ("virtio_blk", "virtio_net", "xfs") for each in copy_module(name, root)]
    (root / "init").write_text(INIT.format(modules=" ".join(dict.fromkeys(modules))))
    (root / "init").chmod(0o755)
    output_of("sh", "-c", "find . | bin/busybox cpio -o -H newc > ../initrd", cwd=root)


class Guest:
    """A virtual machine, for the time of a `with` statement.

    The files `recorded` and `plain` are its disks /dev/vda and /dev/vdb. qemu appends each write and each flush of
    /dev/vda to the file `trace`. The port `port` of the host leads to the port 2379 of the guest.
    """

    def __init__(self, boot_files, recorded, trace, plain, port):
        trace.touch()
        self.command = [
            "qemu-system-x86_64", "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio",
            "-cpu", "Westmere", "-m", "768", "-kernel", boot_files / "kernel", "-initrd", boot_files / "initrd",
            "-append", f"console=ttyS0 loglevel=1 panic=-1 {FAST_EMULATION}",
            "-blockdev", f"driver=blklogwrites,node-name=a,file.driver=file,file.filename={recorded},"
                         f"log.driver=file,log.filename={trace}",
            "-blockdev", f"driver=file,node-name=b,filename={plain}",
            "-device", "virtio-blk-pci,drive=a,discard=off,write-zeroes=off", "-device", "virtio-blk-pci,drive=b",
            "-netdev", f"user,id=n,restrict=on,hostfwd=tcp:127.0.0.1:{port}-:2379",
            "-device", "virtio-net-pci,netdev=n,romfile="]

    def __enter__(self):
        # The time limit also ends a test whose guest hangs.
        self.qemu = subprocess.Popen(["setpriv", "--pdeathsig=TERM", "timeout", "30m", *self.command],
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, errors="replace")
        self._read_output("the boot")
        return self

    def __exit__(self, *_):
        self.qemu.terminate()
        self.qemu.communicate()

    def shell(self, command):
        """Runs a line in the guest's shell, and returns its output. The command must succeed."""
        print(command, file=self.qemu.stdin, flush=True)
        return self._read_output(command)

    def _read_output(self, what):
        output = ""
        for line in self.qemu.stdout:
            if code := re.search(r"exit code (\d+)$", line):
                assert code[1] == "0", f"`{what}` has failed:\n{output}"
                return output
            output += line
        raise AssertionError(f"the guest has ended during `{what}`:\n{output}")


@dataclass
class Flush:
    position: int  # in the trace
    writes: list  # the offset and the bytes of each write since the previous flush


def read_trace(trace):
    """Returns the flushes in a trace, which has the format of Linux's dm-log-writes. The last one stands for the end."""
    content, at, flushes, writes = trace.read_bytes(), SECTOR, [], []
    while at < len(content):
        sector, count, flags = struct.unpack_from("<QQQ", content, at)
        if flags & 1:
            flushes.append(Flush(at, writes))
            writes = []
        else:
            writes.append((sector * SECTOR, content[at + SECTOR:at + SECTOR + count * SECTOR]))
        at += SECTOR + count * SECTOR
    return [*flushes, Flush(at, writes)]
