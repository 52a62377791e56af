"""Builds the static `quorate` with the release preset, and with the compiler and the newest libraries of Debian 13."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path

from .sysroot import Sysroot, output_of

ROOT = Path(__file__).resolve().parents[2]
FILES = ROOT / "packaging/static"
IN_DEBIAN13 = ROOT / "scripts/in-debian13"
DEBIAN13 = ROOT / "build/debian13"
TRIPLETS = {"amd64": "x86_64-linux-gnu", "arm64": "aarch64-linux-gnu"}
# The program contains code from the headers of these packages, so the linker does not report them.
HEADER_PACKAGES = ["libcli11-dev", "nlohmann-json3-dev", "libxxhash-dev"]
# Debian has no archives of these libraries, so they are compiled from these files of Debian's source packages.
COMPILED_PACKAGES = {"libfmt-dev": ["format.cc", "os.cc"]}
PACKAGES = [*HEADER_PACKAGES, *COMPILED_PACKAGES, "libc6-dev", "libstdc++-14-dev", "libabsl-dev", "librocksdb-dev",
            "libnghttp2-dev", "libprotobuf-dev", "libssl-dev", "libcrypt-dev", "libyaml-cpp-dev", "libjemalloc-dev",
            "zlib1g-dev", "libzstd-dev", "ca-certificates", "libleveldb1d"]  # licenses.py needs a notice from the last one
ROCKSDB_NEEDS = ["libsnappy", "libbz2", "liblz4", "libzstd"]


def run(*command, **options):
    subprocess.run(command, check=True, **options)


def empty_folder(path):
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


class StaticProgram:
    def __init__(self, architecture):
        self.architecture = architecture
        self.triplet = TRIPLETS[architecture]
        self.folder = ROOT / "build/static" / architecture
        self.build = ROOT / "build" if architecture == "amd64" else self.folder / "build"  # as Debian 13 sees it
        self.sysroot = Sysroot(self.folder, architecture)
        self.libraries = self.sysroot.root / "usr/lib" / self.triplet
        self.inputs = self.folder / "link" / architecture  # the folder that packaging/static/link reads
        self.file = self.folder / "quorate"

    def compile(self):
        run(IN_DEBIAN13, ROOT / "scripts/setup", "build", "static")
        output_of(IN_DEBIAN13, "sh", "-c", "apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq dist-upgrade")
        has_changed = self.sysroot.update((DEBIAN13 / "sources.list").read_text().splitlines(), PACKAGES)
        if has_changed:  # new headers have old dates, so Ninja would not notice the change
            run(IN_DEBIAN13, "rm", "-f", self.build / ".ninja_deps")
        if self.architecture == "amd64":
            run(IN_DEBIAN13, ROOT / "dev", "build", "release", "quorate")
            return
        output_of(IN_DEBIAN13, "cmake", "--fresh", "-G", "Ninja", "--preset", "release", "-B", self.build, "-Wno-dev",
                  "--no-warn-unused-cli", "--toolchain", FILES / "arm64.cmake", f"-DCMAKE_SYSROOT={self.sysroot.root}",
                  *(f"-DQUORATE_{part}=OFF" for part in ("TESTS", "BENCH", "EXAMPLES", "INSTALL")), cwd=ROOT)
        jobs = output_of(ROOT / "scripts/jobs").strip()
        run(IN_DEBIAN13, "ninja", "-C", self.build, "-j", jobs, "quorate")

    def collect_inputs(self):
        """Takes the inputs of the ordinary program's link command, with archives instead of shared libraries."""
        words = shlex.split(output_of(IN_DEBIAN13, "ninja", "-C", self.build, "-t", "commands", "-s", "quorate"))
        shared = {found[1] for word in words if (found := re.search(r"/(lib[^/]+)\.so[.\d]*$", word))}
        archives = shared.union(ROCKSDB_NEEDS) - {"libcrypt", "libfmt"}
        empty_folder(self.inputs)
        run(IN_DEBIAN13, "cp", *{self.build / word for word in words if word.endswith((".o", ".a"))}, self.inputs)
        for name in archives:
            (self.inputs / f"{name}.a").symlink_to(self.libraries / f"{name}.a")

        sources = [FILES / "host.cc"]
        for name, files in COMPILED_PACKAGES.items():
            folder = empty_folder(self.folder / name)
            self.sysroot.download_source(self.sysroot.package(name), folder)
            output_of("dpkg-source", "-q", "--no-check", "-x", *folder.glob("*.dsc"), folder / "source")  # apt has checked it
            sources += [folder / "source/src" / file for file in files]
        flags = [word for word in words if word.startswith(("-f", "-m", "-D", "-O"))]
        for source in sources:
            run(IN_DEBIAN13, "ccache", f"{self.triplet}-g++", f"--sysroot={self.sysroot.root}", f"-ffile-prefix-map={ROOT}/=",
                *flags, "-std=c++23", "-w", "-D_FORTIFY_SOURCE=2",
                "-ffunction-sections", "-fdata-sections", "-c", source, cwd=self.inputs)

    def link(self):
        self.collect_inputs()
        script = shutil.copy(FILES / "link", self.inputs.parent)
        folders = [self.libraries, self.sysroot.root / "usr/lib/gcc" / self.triplet / "14"]
        trace = output_of(IN_DEBIAN13, script, self.architecture, self.file, "-s", "-Wl,--trace", f"--sysroot={self.sysroot.root}",
                          *(f"{flag}{folder}" for folder in folders for flag in ("-B", "-L")),
                          stderr=subprocess.PIPE, cwd=ROOT)
        (self.folder / "linked.txt").write_text(trace)

    def packages(self):
        """Returns the packages whose code is in the program. Fails if the linker has read a library outside of the sysroot."""
        lines = (self.folder / "linked.txt").read_text().splitlines()
        files = {Path(line).resolve() for line in lines if ": note: " not in line}
        linked = {self.sysroot.owner_of(file) for file in files if file.parent != self.inputs.resolve()}
        return sorted(linked.union(map(self.sysroot.package, [*HEADER_PACKAGES, *COMPILED_PACKAGES])))
