# The .deb and .rpm of a release; hack/release.sh fills in the variables.
name: proa
arch: ${ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: admin
maintainer: The proa authors <proa@localhost>
description: |
  Kubernetes-compatible clusters from one binary.
  API server, etcd, scheduler, controllers, node agent, container runtime and
  network in one binary. `sudo proa up` starts a cluster.
homepage: https://github.com/proa-project/proa
license: Apache-2.0
contents:
  - {src: "dist/${ARCH}/proa", expand: true, dst: /usr/bin/proa, file_info: {mode: 0755}}
  - {src: packaging/proa.service, dst: /usr/lib/systemd/system/proa.service, file_info: {mode: 0644}}
  - {src: dist/share/proa.1.gz, dst: /usr/share/man/man1/proa.1.gz, file_info: {mode: 0644}}
  - {src: dist/share/proa.bash, dst: /usr/share/bash-completion/completions/proa, file_info: {mode: 0644}}
  - {src: dist/share/proa.fish, dst: /usr/share/fish/vendor_completions.d/proa.fish, file_info: {mode: 0644}}
  - {src: dist/share/_proa, dst: /usr/share/zsh/vendor-completions/_proa, packager: deb, file_info: {mode: 0644}}
  - {src: dist/share/_proa, dst: /usr/share/zsh/site-functions/_proa, packager: rpm, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/proa/copyright, packager: deb, file_info: {mode: 0644}}
  - {dst: /usr/share/licenses/proa, type: dir, packager: rpm, file_info: {mode: 0755}}
  - {src: LICENSE, dst: /usr/share/licenses/proa/LICENSE, packager: rpm, file_info: {mode: 0644}}
  - {src: "dist/${ARCH}/THIRD_PARTY_NOTICES.txt", expand: true, dst: /usr/share/doc/proa/THIRD_PARTY_NOTICES.txt, packager: deb, file_info: {mode: 0644}}
  - {src: "dist/${ARCH}/THIRD_PARTY_NOTICES.txt", expand: true, dst: /usr/share/licenses/proa/THIRD_PARTY_NOTICES.txt, packager: rpm, file_info: {mode: 0644}}
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh
  postremove: packaging/postremove.sh
# gzip unpacks several times faster than xz, and Debian 11 cannot read zstd.
deb:
  compression: gzip
rpm:
  compression: gzip
  buildhost: reproducible
