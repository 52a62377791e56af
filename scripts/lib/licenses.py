"""Writes the licenses and the software bill of materials (SBOM) of a release."""

import json
import re
import shutil
import urllib.parse
import uuid

# For each source package of Debian, the license under which Quorate uses it.
LICENSES = {
    "abseil": "Apache-2.0",
    "bzip2": "bzip2-1.0.6",
    "ca-certificates": "MPL-2.0",
    "cli11": "BSD-3-Clause",
    "fmtlib": "MIT",
    "gcc-14": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "glibc": "LGPL-2.1-or-later",
    "jemalloc": "BSD-2-Clause",
    "libxcrypt": "LGPL-2.1-or-later",
    "libzstd": "BSD-3-Clause",
    "llvm-toolchain-22": "Apache-2.0 WITH LLVM-exception",
    "lz4": "BSD-2-Clause",
    "mkdocs-material": "MIT",
    "nghttp2": "MIT",
    "nlohmann-json3": "MIT",
    "openssl": "Apache-2.0",
    "protobuf": "BSD-3-Clause",
    "rocksdb": "Apache-2.0 AND BSD-3-Clause",
    "snappy": "BSD-3-Clause",
    "wasi-libc": "MIT AND BSD-2-Clause AND CC0-1.0",
    "xxhash": "BSD-2-Clause",
    "yaml-cpp": "MIT",
    "zlib": "Zlib",
}
NOTICE = """\
Quorate {version} is licensed under the Apache License 2.0 (see LICENSE).

This program contains the GNU C Library and libxcrypt. These libraries and their use are covered by
the GNU Lesser General Public License (licenses/common-licenses/LGPL-2.1). You may change them, link
the program again, and reverse engineer it to debug your changes. The file
quorate-{version}-relink.tar.gz of the same release has the program's object files, a script that links
them, and the source code of both libraries. If you distribute the program, offer this file in the
same place.

The following parts come from Debian 13. The folder licenses has their copyright notices, and
Debian's source packages with these names and versions have their source code.

"""


def license_of(package):
    if package.source not in LICENSES:
        raise SystemExit(f"release: the license of {package.source} is unknown; read it, and add it to {__file__}")
    return LICENSES[package.source]


def requires_source(package):
    return license_of(package).startswith("LGPL")


def write_notices(folder, version, sysroot, packages):
    """Writes NOTICE, the copyright file of each package, and the licenses to which these files refer."""
    common = folder / "licenses/common-licenses"
    shutil.copytree("/usr/share/common-licenses", common, symlinks=True)
    for package in packages:
        shutil.copy(sysroot.root / "usr/share/doc" / package.name / "copyright", folder / f"licenses/{package.source}.txt")
    # RocksDB contains code of LevelDB, whose license Debian's file for RocksDB lacks.
    shutil.copy(sysroot.root / "usr/share/doc/libleveldb1d/copyright", folder / "licenses/leveldb.txt")
    lines = {f"{each.source:18}{each.source_version:36} {license_of(each)}\n" for each in packages}
    (folder / "NOTICE").write_text(NOTICE.format(version=version) + "".join(sorted(lines)))


class Sbom:
    """A document in the format SPDX 2.3."""

    def __init__(self, version):
        self.version = version
        self.packages = {}
        self.relationships = []

    def add(self, parent, relation, key, **fields):
        identifier = "SPDXRef-" + re.sub(r"[^A-Za-z0-9.]", "-", key)
        self.packages[identifier] = dict(SPDXID=identifier, downloadLocation="NOASSERTION", filesAnalyzed=False, **fields)
        self.relationships.append(dict(spdxElementId=parent, relationshipType=relation, relatedSpdxElement=identifier))
        return identifier

    def add_file(self, name, sha256):
        """Adds a file of the release, and returns its identifier."""
        return self.add("SPDXRef-DOCUMENT", "DESCRIBES", name, name=name, packageFileName=name, versionInfo=self.version,
                        supplier="Organization: The Quorate authors", licenseDeclared="Apache-2.0",
                        checksums=[dict(algorithm="SHA256", checksumValue=sha256)])

    def add_package(self, parent, package, distribution):
        """Records that a file contains code of a Debian package. Scanners find its vulnerabilities by the purl."""
        quote = urllib.parse.quote
        purl = (f"pkg:deb/debian/{quote(package.name)}@{quote(package.version)}"
                f"?arch={package.architecture}&distro={distribution}&upstream={package.source}")
        self.add(parent, "CONTAINS", f"{distribution}-{package.name}-{package.version}-{package.architecture}",
                 name=package.name, versionInfo=package.version, supplier="Organization: Debian",
                 licenseConcluded=license_of(package), sourceInfo=f"built package from: {package.source} {package.source_version}",
                 externalRefs=[dict(referenceCategory="PACKAGE-MANAGER", referenceType="purl", referenceLocator=purl)])

    def add_libstdcxx(self, parent, version):
        """Records that a file contains the libstdc++ of a GCC that doesn't come from Debian."""
        self.add(parent, "CONTAINS", f"libstdcxx-{version}", name="libstdc++", versionInfo=version,
                 supplier="Organization: Free Software Foundation", licenseConcluded=LICENSES["gcc-14"],
                 sourceInfo=f"built package from: gcc {version}")

    def text(self, created):
        return json.dumps(indent=1, obj=dict(
            spdxVersion="SPDX-2.3", dataLicense="CC0-1.0", SPDXID="SPDXRef-DOCUMENT", name=f"quorate-{self.version}",
            documentNamespace=uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(self.packages)).urn,
            creationInfo=dict(created=created, creators=[f"Tool: quorate-release-{self.version}"]),
            packages=list(self.packages.values()), relationships=self.relationships)) + "\n"
