"""Debian's libraries for one architecture, unpacked into a folder. Nothing is installed, so any user can do this."""

import dataclasses
import email
import os
import pathlib
import shutil
import subprocess


@dataclasses.dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    architecture: str
    source: str
    source_version: str

    @staticmethod
    def parse(control):
        fields = email.message_from_string(control)
        source, _, source_version = fields.get("Source", fields["Package"]).partition(" ")
        return Package(fields["Package"], fields["Version"], fields["Architecture"], source,
                       source_version.strip("()") or fields["Version"])


def output_of(*command, **options):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE, **options).stdout


class Sysroot:
    def __init__(self, folder, architecture):
        self.architecture = architecture
        self.root = folder / "sysroot"
        self.state = folder / "apt"
        self.records = folder / "packages"  # for each package, its control fields and the list of its files

    def apt(self, *arguments, cwd=None):
        """Runs apt-get with a private state, in which no package is installed."""
        options = {"Dir::Etc::sourcelist": self.state / "sources.list", "Dir::Etc::sourceparts": "-",
                   "Dir::State": self.state, "Dir::State::status": "/dev/null", "Dir::Cache": self.state,
                   "APT::Architecture": self.architecture, "APT::Architectures": self.architecture,
                   "APT::Install-Recommends": "false", "APT::Sandbox::User": "root", "Debug::NoLocking": "true",
                   "Acquire::Languages": "none", "Acquire::Retries": 3}
        return output_of("apt-get", "-qq", *(f"-o{name}={value}" for name, value in options.items()), *arguments, cwd=cwd)

    def update(self, sources, names):
        """Unpacks the newest versions of the packages and of their dependencies. Returns whether anything changed.

        `sources` are the lines of a sources.list, without options.
        """
        for folder in ("lists/partial", "archives/partial"):
            (self.state / folder).mkdir(parents=True, exist_ok=True)
        key = "[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]"
        (self.state / "sources.list").write_text(
            "".join(f"{kind} {key} {line.removeprefix('deb ')}\n" for line in sources for kind in ("deb", "deb-src")))
        self.apt("update", "--error-on=any")
        self.apt("clean")
        wanted = sorted(line.split()[1] for line in self.apt("install", "--print-uris", *names).splitlines())
        stamp = self.records / "complete"
        if stamp.exists() and stamp.read_text().split() == wanted:
            return False
        self.apt("install", "--download-only", *names)
        for folder in (self.records, self.root):
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
        for name in wanted:
            file = self.state / "archives" / name
            record = output_of("dpkg-deb", "--field", file) + "\n" + output_of("dpkg-deb", "--vextract", file, self.root)
            (self.records / f"{name.partition('_')[0]}.txt").write_text(record)
        self.apt("clean")
        self.relocate()
        stamp.write_text("\n".join(wanted))
        return True

    def relocate(self):
        """Makes the absolute paths in CMake's packages and in symbolic links lead into the sysroot."""
        for name in ("lib", "lib64"):  # glibc's linker scripts use these links of the package base-files
            (self.root / name).symlink_to(f"usr/{name}")
        for file in self.root.glob("usr/lib/*/cmake/*/*Targets-*.cmake"):
            file.write_text(file.read_text().replace('"/usr/', '"${CMAKE_SYSROOT}/usr/'))
        for link in list(self.root.rglob("*")):
            if link.is_symlink() and link.readlink().is_absolute():
                target = self.root / link.readlink().relative_to("/")
                link.unlink()
                link.symlink_to(os.path.relpath(target, link.parent))

    def package(self, name):
        return Package.parse((self.records / f"{name}.txt").read_text())

    def owner_of(self, file):
        """Returns the package that contains a file of the sysroot."""
        line = f"\n./{pathlib.Path(file).resolve().relative_to(self.root.resolve())}\n"
        return next(self.package(record.stem) for record in self.records.glob("*.txt") if line in record.read_text())

    def download_source(self, package, folder):
        folder.mkdir(parents=True, exist_ok=True)
        if package.source == "glibc":  # some mirrors have only the binary packages of security updates
            self.apt("download", f"glibc-source={package.source_version}", cwd=folder)
        else:
            self.apt("source", "--download-only", "--only-source", f"{package.source}={package.source_version}", cwd=folder)
