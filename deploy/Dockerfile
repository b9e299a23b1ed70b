# SPDX-License-Identifier: Apache-2.0
#
# An image with zraftd and zraft. Builds the Debian packages from the source tree:
#   docker build -f deploy/Dockerfile -t zraft .
# or uses the packages of `make packages`:
#   docker build -f deploy/Dockerfile -t zraft --build-context packages=build/packages .
# Run one node, with its data in the volume n1 and its certificate (docs/security.md) in the directory n1. Only root and
# the user of the container, which has the number 999, can read it:
#   zraft certs create certs n1@192.0.2.1
#   sudo install -D -o 999 -m 400 -t n1 certs/ca.crt certs/n1.crt certs/n1.key
#   docker run -d --name n1 -p 7101:7101 -p 2379:2379 -v n1:/var/lib/zraft -v ./n1:/etc/zraft/certs:ro zraft
# Arguments after `zraft` replace the last line of this file.
#
# The image also has etcd (which is zraftd) and Debian's etcdctl in /usr/local/bin. With `--target etcd` it starts as the
# image of etcd does: as root, who owns etcd's files, in /var/lib/etcd, and with any command in place of the default one.
#   docker build -f deploy/Dockerfile -t zraft-etcd --target etcd .
FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends make ca-certificates
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY . /source
RUN /source/tools/install_toolchain.sh && make -C /source packages

FROM scratch AS packages
COPY --from=build /source/build/packages/ /

FROM debian:12-slim AS programs
RUN --mount=type=bind,from=packages,target=/packages \
  apt-get update && \
  apt-get install -y --no-install-recommends systemd-standalone-sysusers systemd-standalone-tmpfiles \
    /packages/zraft-server_*.deb /packages/zraft_*.deb etcd-client ca-certificates curl && \
  ln -s /usr/bin/zraftd /usr/local/bin/etcd && \
  ln -s /usr/bin/etcdctl /usr/local/bin/etcdctl && \
  rm -rf /var/lib/apt/lists/*

FROM programs AS etcd
WORKDIR /var/lib/etcd/
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

FROM programs
USER zraft
VOLUME /var/lib/zraft
EXPOSE 7101 8101 2379
ENTRYPOINT ["zraftd", "--data", "/var/lib/zraft", "--listen", "0.0.0.0:7101", "--admin-listen", "0.0.0.0:8101", \
  "--etcd-listen", "0.0.0.0:2379", "--tls-ca", "/etc/zraft/certs/ca.crt"]
CMD ["--name", "n1", "--tls-cert", "/etc/zraft/certs/n1.crt", "--tls-key", "/etc/zraft/certs/n1.key"]
