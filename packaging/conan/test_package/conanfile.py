"""Builds the tutorial's counter with the package, and runs it with a certificate from the packaged `quorate`."""

import socket
import tempfile

from conan import ConanFile
from conan.tools.build import can_run
from conan.tools.cmake import CMake, cmake_layout


class QuorateTest(ConanFile):
    settings = "os", "arch", "compiler", "build_type"
    generators = "CMakeDeps", "CMakeToolchain"

    def requirements(self):
        self.requires(self.tested_reference_str)

    def layout(self):
        cmake_layout(self)

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def test(self):
        if not can_run(self):
            return
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        with tempfile.TemporaryDirectory() as folder:
            counter = f"'{self.build_folder}/counter' data {address} --new {address}"
            if self.dependencies["quorate"].options.cli:
                self.run("quorate cert create n1 --host 127.0.0.1", cwd=folder, env="conanrun")
                counter += " --tls certs n1"
            self.run(f"echo 40 2 | {counter} | grep -x 42", cwd=folder, env="conanrun")
