# Debian 12 with the packages of `make setup`. The context of the build is the folder scripts/.
FROM debian:12
ENV LANG=C.UTF-8
COPY setup /tmp/setup
RUN /tmp/setup \
 && apt-get install --yes --no-install-recommends ca-certificates gdb openssh-client sudo \
 && useradd --create-home --shell /bin/bash developer \
 && echo 'developer ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/developer
