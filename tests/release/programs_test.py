#!/usr/bin/python3
"""usage: tests/release/programs.py DIST [TEST...]

Tests the static programs, the contents of the image, the licenses, the SBOM, and the commands of docs/server/install.md.
Each program runs in a root folder without libraries, and the one for arm64 runs in QEMU.
Ends with a last line `N passed, M failed`.
"""

import hashlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests/server"), str(ROOT / "tests/packages/docs")]
from blocks import blocks, run  # noqa: E402
from serving import kill, members_of, page, until  # noqa: E402

if "HAS_OWN_NETWORK" not in os.environ:  # the tests need chroot, and port 53 for a name server
    os.execvp("unshare", ["unshare", "--map-root-user", "--net", "env", "HAS_OWN_NETWORK=1", sys.executable, *sys.argv])
os.environ |= {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "TAR_OPTIONS": "--no-same-owner"}
os.environ.pop("SSL_CERT_FILE", None)
DIST = Path(sys.argv.pop(1)).resolve()
[SBOM] = DIST.glob("*.spdx.json")
NAME = SBOM.name.removesuffix(".spdx.json")


def answer_names(server):
    """Acts as a name server that knows only the IPv4 address of in-dns.test."""
    while True:
        query, client = server.recvfrom(512)
        is_known = query[12:] == b"\6in-dns\4test\0\0\1\0\1"
        answer = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001") if is_known else b""
        server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_known, 0, 0, 0, 0]) + query[12:] + answer, client)


def setUpModule():
    run("ip", "link", "set", "lo", "up")
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.2", 53))
    threading.Thread(target=answer_names, args=[server], daemon=True).start()


def sbom_sources(file):
    """Returns the names and versions of the source packages that the SBOM lists for a file."""
    sbom = json.loads(SBOM.read_text())
    [parent] = [each["SPDXID"] for each in sbom["packages"] if each["name"] == file]
    parts = {each["relatedSpdxElement"] for each in sbom["relationships"] if each["spdxElementId"] == parent}
    return dict(each["sourceInfo"].split()[-2:] for each in sbom["packages"] if each["SPDXID"] in parts)


class ProgramTests:
    """The tests for each architecture."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.archive = f"{NAME}-linux-{self.architecture}.tar.gz"
        run("tar", "-xf", DIST / self.archive, "--strip-components=1", cwd=self.root)
        for name in ("etcd", "etcdctl", "etcdutl"):
            (self.root / name).symlink_to("quorate")
        shutil.copy("/usr/bin/qemu-aarch64-static", self.root / "qemu")

    def command(self, line):
        return ["chroot", self.root, *self.emulator, *f"/{line}".split()]

    def call(self, line, **variables):
        return run(*self.command(line), env=os.environ | {"ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"} | variables)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def start(self, members):
        self.addCleanup(kill, members)
        for member, is_ready in [(member, member.start()) for member in members]:
            self.assertTrue(until(is_ready), member.log.read_text())

    def serve(self, flags=""):
        [member] = members_of("etcd", self.root, "a")
        member.command = self.command(f"etcd {flags}")
        self.start([member])
        return member

    def test_the_file_is_static_and_hardened(self):
        headers = run("readelf", "--wide", "--program-headers", "--dynamic", self.root / "quorate")
        self.assertNotRegex(headers, "INTERP|NEEDED|TEXTREL|RWE")
        for expected in ("NOW PIE", "GNU_RELRO", "GNU_STACK"):
            self.assertIn(expected, headers)

    def test_jemalloc_has_our_settings_and_supports_the_largest_pages(self):
        report = subprocess.run(self.command("quorate version"), env=os.environ | {"MALLOC_CONF": "stats_print:true"},
                                capture_output=True, text=True, check=True).stderr
        self.assertIn(f"Page size: {self.page_size}\n", report)
        self.assertIn("opt.dirty_decay_ms: 30000", report)

    def test_etcds_names_serve_save_and_restore(self):
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        member = self.serve()
        version = json.loads(page(2379, "/version"))["etcdserver"]
        for line in ("etcd --version", "etcdctl version", "etcdutl version"):
            self.assertEqual(self.call(line).lower().split()[:3], [line.split()[0], "version:", version])
        for line in ("put -- key -é", "user add root:sécret", "user grant-role root root", "auth enable",
                     "--user root:sécret snapshot save backup.db"):
            self.call(f"etcdctl {line}")
        self.assertEqual(member.end(), 0)
        for tool in ("etcdutl", "etcdctl --endpoints unused:1"):
            self.assertEqual(json.loads(self.call(f"{tool} -w json snapshot status backup.db"))["revision"], 2)
            self.call(f"{tool} --data-dir restored snapshot restore backup.db")
            member = self.serve("-data-dir restored")
            self.assertEqual(self.call("etcdctl --user root:sécret get key"), "key\n-é\n")
            self.assertEqual(member.end(), 0)
            shutil.rmtree(self.root / "restored")

    def test_names_and_tls_work_on_a_host_with_other_modules_and_paths(self):
        self.write("etc/hosts", "127.0.0.1 localhost in-hosts\n")
        self.write("etc/resolv.conf", "nameserver 127.0.0.2\nsearch test\n")
        self.write("etc/nsswitch.conf", "hosts: resolve myhostname\n")
        self.write("usr/lib/ssl/openssl.cnf", "openssl_conf=a\n[a]\nproviders=b\n[b]\nfips=c\n[c]\nactivate=1\n")
        self.call("quorate cert create a --host in-hosts --host in-dns")
        self.serve("--listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://in-dns:2379 "
                   "--cert-file certs/a.pem --key-file certs/a.key")
        with self.assertRaisesRegex(AssertionError, "certificate"):
            self.call("etcdctl --endpoints https://in-hosts:2379 put key value", ETCDCTL_COMMAND_TIMEOUT="5s")
        self.call("etcdctl --endpoints https://in-hosts:2379 put key value", SSL_CERT_FILE="certs/ca.pem")
        self.write("etc/pki/tls/certs/ca-bundle.crt", (self.root / "certs/ca.pem").read_text())
        self.assertEqual(self.call("etcdctl --endpoints https://in-dns:2379 get key"), "key\nvalue\n")

    def test_the_program_reports_the_libraries_of_debian_13(self):
        printed = self.call("quorate version")
        self.assertRegex(printed, r"RocksDB 9\.10\.\d+\nOpenSSL 3\.5\.")
        sources = sbom_sources(self.archive)
        for name, version in map(str.split, printed.splitlines()[1:]):
            self.assertEqual(version, sources[name.lower()].split("-")[0], name)

    def test_each_library_has_its_license(self):
        sources = sbom_sources(self.archive)
        self.assertLessEqual({"glibc", "gcc-14", "libxcrypt", "openssl", "rocksdb", "snappy", "fmtlib", "cli11"}, set(sources))
        for name, version in sources.items():
            self.assertRegex((self.root / "NOTICE").read_text(), f"{name} +{re.escape(version)} ")
            for path in re.findall(r"common-licenses/[\w.-]*\w", (self.root / f"licenses/{name}.txt").read_text()):
                self.assertTrue((self.root / "licenses" / path).exists(), f"{name} refers to {path}")

    def test_the_image_has_the_same_program(self):
        run("skopeo", "--override-arch", self.architecture, "copy", f"oci-archive:{DIST}/{NAME}-oci.tar", "oci:oci:one", cwd=self.root)
        self.assertEqual(json.loads(run("skopeo", "inspect", "oci:oci:one", cwd=self.root))["Architecture"], self.architecture)
        run("umoci", "raw", "unpack", "--rootless", "--image", "oci:one", "image", cwd=self.root)
        for name in ("quorate", "etcd", "etcdctl", "etcdutl"):
            run("cmp", "quorate", f"image/usr/local/bin/{name}", cwd=self.root)
        self.assertIn("ca-certificates", (self.root / "image/usr/share/doc/quorate/NOTICE").read_text())


class Amd64(ProgramTests, unittest.TestCase):
    architecture, emulator, page_size = "amd64", [], 4096


class Arm64(ProgramTests, unittest.TestCase):
    architecture, emulator, page_size = "arm64", ["/qemu", "-cpu", "cortex-a53"], 65536

    def test_both_architectures_share_a_cluster_and_their_data(self):
        run("tar", "-xf", DIST / f"{NAME}-linux-amd64.tar.gz", cwd=self.root)
        native = self.root / f"{NAME}-linux-amd64/quorate"
        members = members_of(native, self.root, "ab")
        flags = [member.command[1:] for member in members]
        programs = [[native], [self.root / "qemu", "-cpu", "neoverse-n1", self.root / "quorate"]]
        for keys in (["z", "é"], ["a", "語"]):
            for member, program, its_flags in zip(members, programs, flags):
                member.command = program + its_flags
            self.start(members)
            clients = [f"etcdctl --endpoints 127.0.0.1:{member.client}" for member in members]
            for client, key in zip(clients, keys):
                self.call(f"{client} put {key} {key * 5000}")
            lists = [self.call(f"{client} get --from-key a --keys-only").split() for client in clients]
            hashes = {json.loads(self.call(f"{client} endpoint hashkv -w json"))[0]["HashKV"]["hash"] for client in clients}
            self.assertEqual(len(hashes), 1)
            kill(members)
            programs.reverse()
        self.assertEqual(lists, [["a", "z", "é", "語"]] * 2)


class Files(unittest.TestCase):
    def test_each_file_has_its_checksum(self):
        sums = {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in DIST.iterdir() if file.name != "SHA256SUMS"}
        self.assertEqual(dict(line.split()[::-1] for line in (DIST / "SHA256SUMS").read_text().splitlines()), sums)
        del sums[SBOM.name]
        described = [each for each in json.loads(SBOM.read_text())["packages"] if "checksums" in each]
        self.assertEqual({each["name"]: each["checksums"][0]["checksumValue"] for each in described}, sums)

    def test_the_guide_installs_the_program_and_links_it_with_a_changed_glibc(self):
        # Debian 13 sees this folder, too.
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=ROOT / "build/static")))
        for file in DIST.iterdir():
            (folder / file.name).symlink_to(file)
        run("mkdir", "bin", "my-libraries", cwd=folder)
        glibc = (ROOT / "build/debian13/root/usr/lib/x86_64-linux-gnu/libc.a").read_bytes()
        (folder / "my-libraries/libc.a").write_bytes(glibc.replace(b"File exists", b"Other glibc"))
        script = "".join(text for _, text in blocks("docs/server/install.md", "console"))
        script = re.sub(r"(?m)^\$ |sudo ", "", script).replace("/usr/local", str(folder)).replace("docker://REGISTRY/", "oci:")
        script = script.replace(f"{NAME}-relink/link", f"{ROOT}/scripts/in-debian13 {NAME}-relink/link")
        self.assertIn("Quorate Version", run("bash", "-ec", f"PATH={folder}/bin:$PATH\n{script}", cwd=folder))
        with self.assertRaisesRegex(AssertionError, "Other glibc"):
            run(folder / "my-quorate", "serve", "--data-dir=/dev/null/data")

        versions = sbom_sources(f"{NAME}-oci.tar")
        sources = folder / f"{NAME}-relink/sources"
        run("dpkg-deb", "-x", f"glibc-source_{versions['glibc']}_all.deb", ".", cwd=sources)
        run("tar", "-tf", "usr/src/glibc/glibc-2.41.tar.xz", "glibc-2.41/COPYING.LIB", cwd=sources)
        run("dpkg-source", "-x", f"libxcrypt_{versions['libxcrypt'].split(':')[-1]}.dsc", cwd=sources)


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f"{result.testsRun - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)
