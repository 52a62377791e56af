# Debian 12 with Quorate's toolchain and the packages of `make setup`. The build context is the directory scripts/.
FROM debian:12
ENV LANG=C.UTF-8
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY setup toolchain /tmp/
RUN apt-get update \
 && apt-get install --yes --no-install-recommends ca-certificates gdb openssh-client sudo \
 && /tmp/toolchain \
 && /tmp/setup \
 && useradd --create-home --shell /bin/bash developer \
 && echo 'developer ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/developer
