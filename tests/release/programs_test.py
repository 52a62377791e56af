"""Tests the static programs, the contents of the image, the licenses, the SBOM, and the commands of docs/server/install.md.
Each program runs in a root folder without libraries, and the one for arm64 runs in QEMU.
The tests need chroot and port 53, so run them with `unshare --map-root-user --net`.
"""

import hashlib
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
from pathlib import Path

import pytest

from containers import release_file
from harness import ROOT, output_of
from harness.pages import blocks
from harness.signing import create_key, empty_keyring, export_key

pytestmark = pytest.mark.night
DIST = ROOT / "dist"


def release_name():
    """Returns the beginning of the files' names, such as quorate-0.1.0."""
    return release_file("*.spdx.json").name.removesuffix(".spdx.json")


def answer_names(server):
    """Acts as a name server that knows only the IPv4 address of in-dns.test."""
    while True:
        query, client = server.recvfrom(512)
        is_known = query[12:] == b"\6in-dns\4test\0\0\1\0\1"
        answer = bytes.fromhex("c00c 0001 0001 00000000 0004 7f000001") if is_known else b""
        server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_known, 0, 0, 0, 0]) + query[12:] + answer, client)


@pytest.fixture(scope="module", autouse=True)
def _name_server():
    assert not output_of("ip", "link", "show", "up"), "run these tests with `unshare --map-root-user --net`"
    output_of("ip", "link", "set", "lo", "up")
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.2", 53))
    threading.Thread(target=answer_names, args=[server], daemon=True).start()


@pytest.fixture(autouse=True)
def _environment(monkeypatch):
    monkeypatch.setenv("PATH", os.environ["PATH"] + ":/usr/sbin:/sbin")
    monkeypatch.setenv("TAR_OPTIONS", "--no-same-owner")
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)


@pytest.fixture
def folder():
    """An empty folder that scripts/in-debian13 sees, too."""
    with tempfile.TemporaryDirectory(dir=ROOT / "build/static") as name:
        yield Path(name)


def sbom_sources(file):
    """Returns the names and versions of the source packages that the SBOM lists for a file."""
    sbom = json.loads(release_file("*.spdx.json").read_text())
    [parent] = [each["SPDXID"] for each in sbom["packages"] if each["name"] == file]
    parts = {each["relatedSpdxElement"] for each in sbom["relationships"] if each["spdxElementId"] == parent}
    return dict(each["sourceInfo"].split()[-2:] for each in sbom["packages"] if each["SPDXID"] in parts)


class Program:
    """The static program of an architecture, in a root folder without libraries."""

    def __init__(self, architecture, cluster):
        self.architecture, self.cluster, self.root = architecture, cluster, cluster.folder
        self.archive = f"{release_name()}-linux-{architecture}.tar.gz"
        output_of("tar", "-xf", DIST / self.archive, "--strip-components=1", cwd=self.root)
        for name in ("etcd", "etcdctl", "etcdutl"):
            (self.root / name).symlink_to("quorate")
        shutil.copy("/usr/bin/qemu-aarch64-static", self.root / "qemu")

    def command(self, line):
        emulator = ["/qemu", "-cpu", "cortex-a53"] if self.architecture == "arm64" else []
        return ["chroot", self.root, *emulator, *f"/{line}".split()]

    def call(self, line, **variables):
        timeouts = {"ETCDCTL_COMMAND_TIMEOUT": "60s", "ETCDCTL_DIAL_TIMEOUT": "60s"}
        return output_of(*self.command(line), env=timeouts | variables, timeout=None)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def serve(self, flags=""):
        """Starts a member under the name etcd, with only these flags."""
        member, = self.cluster.define("a")
        member.command = lambda: self.command(f"etcd {flags}")
        member.start()
        return member


@pytest.fixture(params=["amd64", "arm64"])
def program(request, cluster):
    return Program(request.param, cluster)


def test_the_file_is_static_and_hardened(program, folder):
    headers = output_of("readelf", "--wide", "--program-headers", "--dynamic", folder / "quorate")
    assert not re.search("INTERP|NEEDED|TEXTREL|RWE", headers)
    for expected in ("NOW PIE", "GNU_RELRO", "GNU_STACK"):
        assert expected in headers


def test_jemalloc_has_our_settings_and_supports_the_largest_pages(program):
    report = subprocess.run(program.command("quorate version"), env=os.environ | {"MALLOC_CONF": "stats_print:true"},
                            capture_output=True, text=True, check=True).stderr
    assert f"Page size: {65536 if program.architecture == 'arm64' else 4096}\n" in report
    assert "opt.dirty_decay_ms: 30000" in report


def test_etcds_names_serve_save_and_restore(program, folder):
    program.write("etc/hosts", "127.0.0.1 localhost\n")
    member = program.serve()
    version = json.loads(member.page("/version", port=2379))["etcdserver"]
    for line in ("etcd --version", "etcdctl version", "etcdutl version"):
        assert program.call(line).lower().split()[:3] == [line.split()[0], "version:", version]
    for line in ("put -- key -é", "user add root:sécret", "user grant-role root root", "auth enable",
                 "--user root:sécret snapshot save backup.db"):
        program.call(f"etcdctl {line}")
    assert member.stop() == 0
    for tool in ("etcdutl", "etcdctl --endpoints unused:1"):
        assert json.loads(program.call(f"{tool} -w json snapshot status backup.db"))["revision"] == 2
        program.call(f"{tool} --data-dir restored snapshot restore backup.db")
        member = program.serve("-data-dir restored")
        assert program.call("etcdctl --user root:sécret get key") == "key\n-é"
        assert member.stop() == 0
        shutil.rmtree(folder / "restored")


def test_names_and_tls_work_on_a_host_with_other_modules_and_paths(program, folder):
    program.write("etc/hosts", "127.0.0.1 localhost in-hosts\n")
    program.write("etc/resolv.conf", "nameserver 127.0.0.2\nsearch test\n")
    program.write("etc/nsswitch.conf", "hosts: resolve myhostname\n")
    program.write("usr/lib/ssl/openssl.cnf", "openssl_conf=a\n[a]\nproviders=b\n[b]\nfips=c\n[c]\nactivate=1\n")
    program.call("quorate cert create a --host in-hosts --host in-dns")
    program.serve("--listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://in-dns:2379 "
                  "--cert-file certs/a.pem --key-file certs/a.key")
    with pytest.raises(AssertionError, match="certificate"):
        program.call("etcdctl --endpoints https://in-hosts:2379 put key value", ETCDCTL_COMMAND_TIMEOUT="5s")
    program.call("etcdctl --endpoints https://in-hosts:2379 put key value", SSL_CERT_FILE="certs/ca.pem")
    program.write("etc/pki/tls/certs/ca-bundle.crt", (folder / "certs/ca.pem").read_text())
    assert program.call("etcdctl --endpoints https://in-dns:2379 get key") == "key\nvalue"


def test_the_program_reports_the_libraries_of_debian_13(program):
    printed = program.call("quorate version")
    assert re.search(r"RocksDB 9\.10\.\d+\nOpenSSL 3\.5\.", printed)
    sources = sbom_sources(program.archive)
    for name, version in map(str.split, printed.splitlines()[1:]):
        assert version == sources[name.lower()].split("-")[0], name


def test_each_library_has_its_license(program, folder):
    sources = sbom_sources(program.archive)
    assert {"glibc", "gcc-14", "libxcrypt", "openssl", "rocksdb", "snappy", "fmtlib", "cli11"} <= set(sources)
    for name, version in sources.items():
        assert re.search(f"{name} +{re.escape(version)} ", (folder / "NOTICE").read_text())
        for path in re.findall(r"common-licenses/[\w.-]*\w", (folder / f"licenses/{name}.txt").read_text()):
            assert (folder / "licenses" / path).exists(), f"{name} refers to {path}"


def test_the_image_has_the_same_program(program, folder):
    output_of("skopeo", "--override-arch", program.architecture, "copy", f"oci-archive:{DIST}/{release_name()}-oci.tar",
              "oci:oci:one", cwd=folder)
    assert json.loads(output_of("skopeo", "inspect", "oci:oci:one", cwd=folder))["Architecture"] == program.architecture
    output_of("umoci", "raw", "unpack", "--rootless", "--image", "oci:one", "image", cwd=folder)
    for name in ("quorate", "etcd", "etcdctl", "etcdutl"):
        output_of("cmp", "quorate", f"image/usr/local/bin/{name}", cwd=folder)
    assert "ca-certificates" in (folder / "image/usr/share/doc/quorate/NOTICE").read_text()


@pytest.mark.parametrize("program", ["arm64"], indirect=True)
def test_both_architectures_share_a_cluster_and_their_data(program, cluster, folder):
    output_of("tar", "-xf", DIST / f"{release_name()}-linux-amd64.tar.gz", cwd=folder)
    members = cluster.define("ab")
    commands = [[folder / f"{release_name()}-linux-amd64/quorate"], [folder / "qemu", "-cpu", "neoverse-n1", folder / "quorate"]]
    for keys in (["z", "é"], ["a", "語"]):
        for member, command in zip(members, commands):
            *member.prefix, member.program = command
        cluster.start()
        clients = [f"etcdctl --endpoints 127.0.0.1:{member.client_port}" for member in members]
        for client, key in zip(clients, keys):
            program.call(f"{client} put {key} {key * 5000}")
        lists = [program.call(f"{client} get --from-key a --keys-only").split() for client in clients]
        hashes = {json.loads(program.call(f"{client} endpoint hashkv -w json"))[0]["HashKV"]["hash"] for client in clients}
        assert len(hashes) == 1
        cluster.kill()
        commands.reverse()
    assert lists == [["a", "z", "é", "語"]] * 2


def test_each_file_has_its_checksum():
    sums = {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in DIST.iterdir() if file.stem != "SHA256SUMS"}
    assert dict(line.split()[::-1] for line in (DIST / "SHA256SUMS").read_text().splitlines()) == sums
    del sums[release_file("*.spdx.json").name]
    described = [each for each in json.loads(release_file("*.spdx.json").read_text())["packages"] if "checksums" in each]
    assert {each["name"]: each["checksums"][0]["checksumValue"] for each in described} == sums


def test_the_guide_installs_the_program_and_links_it_with_a_changed_glibc(folder):
    for file in set(DIST.iterdir()) - {DIST / "SHA256SUMS.asc"}:
        (folder / file.name).symlink_to(file)
    with empty_keyring():
        export_key(create_key("maintainer"), folder)
        output_of("gpg", "--armor", "--detach-sign", "SHA256SUMS", cwd=folder)
    output_of("mkdir", "bin", "my-libraries", cwd=folder)
    glibc = (ROOT / "build/debian13/root/usr/lib/x86_64-linux-gnu/libc.a").read_bytes()
    (folder / "my-libraries/libc.a").write_bytes(glibc.replace(b"File exists", b"Other glibc"))
    script = "".join(text for _, text in blocks("docs/server/install.md", "console"))
    script = re.sub(r"(?m)^\$ |sudo ", "", script).replace("/usr/local", str(folder)).replace("docker://REGISTRY/", "oci:")
    script = script.replace(f"{release_name()}-relink/link", f"{ROOT}/scripts/in-debian13 {release_name()}-relink/link")
    assert "Quorate Version" in output_of("bash", "-ec", f"PATH={folder}/bin:$PATH\n{script}", cwd=folder, timeout=None)
    with pytest.raises(AssertionError, match="Other glibc"):
        output_of(folder / "my-quorate", "serve", "--data-dir=/dev/null/data")

    versions = sbom_sources(f"{release_name()}-oci.tar")
    sources = folder / f"{release_name()}-relink/sources"
    output_of("dpkg-deb", "-x", f"glibc-source_{versions['glibc']}_all.deb", ".", cwd=sources)
    output_of("tar", "-tf", "usr/src/glibc/glibc-2.41.tar.xz", "glibc-2.41/COPYING.LIB", cwd=sources)
    output_of("dpkg-source", "-x", f"libxcrypt_{versions['libxcrypt'].split(':')[-1]}.dsc", cwd=sources)
