# Makes Conan use the libraries of Debian 12 instead of its own packages.
include(default)

[settings]
compiler.cppstd=23

[platform_requires]
openssl/3.0
xxhash/0.8.1
cli11/2.1.2
fmt/9.1.0
