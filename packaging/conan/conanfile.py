"""The Conan 2 recipe of the library, and of the program `quorate` without the server."""

import re
from pathlib import Path

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout
from conan.tools.files import copy


class Quorate(ConanFile):
    name = "quorate"
    description = "Raft consensus library for C++ and C"
    license = "Apache-2.0"
    topics = ("raft", "consensus", "replication")
    package_type = "static-library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"cli": [True, False]}
    default_options = {"cli": True}
    generators = "CMakeDeps"

    @property
    def _checkout(self):
        return Path(self.recipe_folder).parents[1]

    def set_version(self):
        header = (self._checkout / "include/quorate/version.h").read_text()
        self.version = ".".join(re.findall(r"\d+", re.search(r"kHeaderVersion\{(.*)\}", header)[1]))

    def export_sources(self):
        for name in ("CMakeLists.txt", "LICENSE"):
            copy(self, name, self._checkout, self.export_sources_folder, excludes="build")
        for folder in ("cmake", "include", "src", "server", "packaging/library", "web/dist"):
            copy(self, "*", self._checkout / folder, Path(self.export_sources_folder, folder))

    def requirements(self):
        self.requires("openssl/[>=3 <4]")
        # The users of the library need none of the following packages, so they may use other versions.
        self.requires("xxhash/[>=0.8 <1]", visible=False)
        if self.options.cli:
            self.requires("cli11/[>=2.1 <3]", visible=False)
            self.requires("fmt/[>=9 <13]", visible=False)

    def validate(self):
        if self.settings.os != "Linux":
            raise ConanInvalidConfiguration("Quorate runs only on Linux")
        check_min_cppstd(self, 23)

    def layout(self):
        cmake_layout(self)

    def generate(self):
        toolchain = CMakeToolchain(self)
        for part in ("TOOLS", "TESTS", "BENCH", "EXAMPLES"):
            toolchain.cache_variables[f"QUORATE_{part}"] = False
        toolchain.cache_variables["QUORATE_CLI"] = bool(self.options.cli)
        toolchain.generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        copy(self, "LICENSE", self.source_folder, Path(self.package_folder, "licenses"))
        CMake(self).install()

    def package_info(self):
        # CMake projects use the installed quorateConfig.cmake, so they get the same targets as without Conan.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = ["lib/cmake/quorate"]
        self.cpp_info.libs = ["quorate"]
        self.cpp_info.system_libs = ["pthread"]
        self.runenv_info.prepend_path("PATH", str(Path(self.package_folder, "bin")))
