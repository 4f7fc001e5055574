#!/usr/bin/env bash
# Installs what is missing on a Debian-like machine, and does nothing, quickly, when
# nothing is.
#   setup.sh build            what building and running proa takes
#   setup.sh test             what its tests take besides
#   setup.sh cross            what building for arm64 takes besides
#   setup.sh vm               what the tests in VMs take besides
#   setup.sh arm64-vm         what the arm64 VM takes besides
#   setup.sh network          what measuring the network takes besides
#   setup.sh kernel-tools     the commands that list processes, links and packet filters
#   setup.sh busybox          a static busybox, of which images are made
#   setup.sh traefik          the ingress addon's version, built from its Go module, in bin/traefik
#   setup.sh operators        CloudNativePG and cert-manager, built from their Go modules, in bin/operators
#   setup.sh helm             Helm from conda-forge, in bin/helm
#   setup.sh kustomize        Kustomize from conda-forge, in bin/kustomize
#   setup.sh spark            Java, and Spark 3 and 4 from conda-forge, in bin/spark3 and bin/spark4
#   setup.sh seaweedfs        an S3 server from conda-forge, in bin/seaweedfs
#   setup.sh current-restic   restic from conda-forge, in bin/restic; Debian 12 has no `restic repair`
#   setup.sh kubernetes       upstream's components from conda-forge, in bin/kubernetes
#   setup.sh etcd-server      Debian 13's etcd, unpacked in bin/etcd
#   setup.sh dockerd          Debian 13's Docker, unpacked in bin/docker so that no service starts
#   setup.sh firewalls        ufw and firewalld, both disabled, and Debian 13's firewalld, unpacked in bin/firewalld
#   setup.sh runsc            Debian 13's gVisor, unpacked in bin/runsc
#   setup.sh criu             Debian 13's CRIU, unpacked in bin/criu, where the script criu runs it
#   setup.sh COMMAND…         commands whose packages have the same names
set -euo pipefail

[ $# -gt 0 ] || set -- build

say() { printf 'setup: %s\n' "$*" >&2; }

# apt_get is apt-get, but waits up to 20 minutes for its locks, which unattended-upgrades holds after a boot. apt's own
# DPkg::Lock::Timeout does not cover the locks of the package lists and the download cache.
apt_get() {
  local errors waiting='' deadline=$((SECONDS + 1200))
  until errors=$(LC_ALL=C apt-get "$@" 2>&1 >/dev/null); do
    [[ $errors = *"Could not get lock"* && $SECONDS -lt $deadline ]] || { echo "$errors" >&2 && return 1; }
    [ -n "$waiting" ] || say "waiting for another package manager: $(grep -m 1 -o 'Could not get lock.*' <<<"$errors")"
    waiting=1
    sleep 2
  done
  [ -z "$errors" ] || echo "$errors" >&2
}

declare -A package_of=() services=()
want() { package_of[$1]=${2:-$1}; }
for what in "$@"; do
  case $what in
    build) want gcc; want make; want git; want pkg-config ;;
    cross) want aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu ;;
    test)
      want ip iproute2; want nft nftables; want iptables-nft-restore iptables; want crun; want wireguard-go
      want curl; want wget; want ps procps; want lsof; want losetup mount; want newuidmap uidmap; want pasta passt
      want nginx nginx-light; want docker-registry; want podman; want dbus-daemon; want systemd-analyze systemd
      if grep -qsi ubuntu /etc/os-release; then want chromium; else want chromium-headless-shell; fi
      want node nodejs; want mmdebstrap; want mke2fs e2fsprogs; want mkfs.xfs xfsprogs; want bindfs; want setfacl acl; want setfattr attr
      want pg_ctlcluster postgresql; want sqlite3; want restic; want rsync; want age; want redis-server; want musl-gcc musl-tools; want modprobe kmod
      # Tests run these programs themselves, on free ports.
      services=([nginx-light]=nginx [docker-registry]=docker-registry [postgresql]=postgresql [redis-server]=redis-server)
      ;;
    vm) want ssh openssh-client; want qemu-system-x86_64 qemu-system-x86 ;;
    arm64-vm) want qemu-system-aarch64 qemu-system-arm; want depmod kmod ;;
    network) want iperf3; want nft nftables; want ip iproute2 ;;
    kernel-tools) want ps procps; want nft nftables; want ip iproute2 ;;
    containerd) want containerd; services[containerd]=containerd ;;
    dockerd) want runc; want iptables; want curl ;;
    firewalls) want ufw; want firewalld; services[ufw]=ufw; services[firewalld]=firewalld ;;
    spark) want java default-jre-headless ;;
    haproxy) want haproxy; services[haproxy]=haproxy ;;
    sshd) want ssh openssh-client; want sshd openssh-server; services[openssh-server]=ssh ;;
    igzip) want igzip isal ;;
    redis-server) want redis-server; services[redis-server]=redis-server ;;
    busybox | criu | current-restic | debian-archive-keyring | etcd-server | helm | kubernetes | kustomize | operators | runsc | seaweedfs | traefik) ;; # below
    *) want "$what" ;;
  esac
done

missing=()
for command in "${!package_of[@]}"; do
  command -v "$command" >/dev/null || missing+=("${package_of[$command]}")
done
# Compilers only recommend their C libraries, and the recommended packages are not installed.
if [[ " $* " = *" build "* ]]; then
  [ -e /usr/include/stdlib.h ] || missing+=(libc6-dev)
  [ -e /usr/include/seccomp.h ] || missing+=(libseccomp-dev)
  # Go downloads the modules over HTTPS.
  [ -e /etc/ssl/certs/ca-certificates.crt ] || [ ! -e /etc/debian_version ] || missing+=(ca-certificates)
fi
if [[ " $* " = *" cross "* && ! -e /usr/aarch64-linux-gnu/include/stdlib.h ]]; then
  missing+=(libc6-dev-arm64-cross)
fi
if [[ " $* " =~ \ (test|criu|dockerd|etcd-server|firewalls|runsc|debian-archive-keyring)\  && ! -e /usr/share/keyrings/debian-archive-keyring.gpg && -e /etc/debian_version ]]; then
  missing+=(debian-archive-keyring) # Ubuntu lacks it, and these download Debian's packages
fi
if [[ " $* " = *" test "* || " $* " = *" busybox "* ]]; then
  # ldd fails on a static program, and says so on some systems only in words.
  is_static() { ! LC_ALL=C ldd "$1" >/dev/null 2>&1 || LC_ALL=C ldd "$1" 2>&1 | grep -q 'not a dynamic'; }
  busybox=$(command -v busybox || true)
  if [ -z "$busybox" ] || ! is_static "$busybox"; then
    missing+=(busybox-static)
  fi
fi
if [[ " $* " = *" test "* || " $* " = *" containerd "* ]]; then
  # The package has no program on the PATH.
  [ -e /opt/cni/bin/bridge ] || [ -e /usr/lib/cni/bridge ] || missing+=(containernetworking-plugins)
fi

if [ ${#missing[@]} -gt 0 ]; then
  command -v apt-get >/dev/null || { say "install by your system's packages: ${missing[*]}"; exit 1; }
  [ "$(id -u)" = 0 ] || { say "run as root (sudo) to install: ${missing[*]}"; exit 1; }
  say "installing ${missing[*]}"
  export DEBIAN_FRONTEND=noninteractive
  apt_get update -qq
  apt_get check -qq # waits for dpkg's lock, so that the policy below does not affect another installation
  # The packages' own services are of no use here and would take ports, now and
  # after a reboot.
  policy=/usr/sbin/policy-rc.d
  if [ ! -e "$policy" ]; then
    printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod +x "$policy"
    trap 'rm -f "$policy"' EXIT
  fi
  apt_get install -y -qq --no-install-recommends "${missing[@]}"
  for package in "${missing[@]}"; do
    service=${services[$package]:-}
    if [ -n "$service" ] && command -v systemctl >/dev/null; then
      systemctl disable --quiet "$service" 2>/dev/null || say "could not disable the service $service"
    fi
  done
fi

if [[ " $* " = *" test "* && ! -d /proc/sys/net/bridge ]]; then
  # The tests of pods on a bridge need the module. The host's own bridges stay unfiltered.
  { modprobe br_netfilter && sysctl -qw net.bridge.bridge-nf-call-{ip,ip6,arp}tables=0; } || say "could not load br_netfilter"
fi

# from_conda NAME PROGRAM PACKAGE… installs packages of conda-forge in bin/NAME, unless the program is there.
from_conda() {
  local prefix
  prefix=$(realpath "$(dirname "$0")/..")/bin/$1
  [ ! -x "$prefix/bin/$2" ] || return 0
  command -v micromamba >/dev/null || { say "install micromamba, or put these into $prefix/bin: ${*:3}"; exit 1; }
  micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "${@:3}"
}
for what in "$@"; do
  case $what in
    current-restic) from_conda restic restic "restic>=0.18" ;;
    helm) from_conda helm helm kubernetes-helm=4.2.0 ;;
    kubernetes) [ -n "${KUBERNETES_BIN:-}" ] || from_conda kubernetes kubelet kubernetes-{server,node,client}=1.34.3 etcd coredns ;;
    kustomize) from_conda kustomize kustomize kustomize=5 ;;
    operators) "$(dirname "$0")/operators.sh" ;;
    seaweedfs) from_conda seaweedfs weed seaweedfs=4.18 ;;
    spark)
      from_conda spark3 spark-submit --no-deps pyspark=3.5.5
      from_conda spark4 spark-submit --no-deps pyspark=4.1.2
      ;;
    traefik) "$(dirname "$0")/traefik.sh" ;;
  esac
done

# from_trixie NAME FILE PACKAGE… unpacks packages of Debian 13 in bin/NAME, unless the file is there. apt gets separate
# sources and state, so the host's are not affected.
from_trixie() {
  local prefix keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  prefix=$(dirname "$0")/../bin/$1
  [ ! -e "$prefix/$2" ] || return 0
  [ -e $keyring ] || { say "install debian-archive-keyring"; exit 1; }
  rm -rf "$prefix" "$prefix.new" && mkdir -p "$prefix.new"/apt/lists/partial
  (
    cd "$prefix.new"
    echo "deb [signed-by=$keyring] http://deb.debian.org/debian trixie main" >apt/sources.list
    apt=(apt-get -qq -o "APT::Sandbox::User=$(id -un)" -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o Dir::Etc::SourceParts=-
      -o "Dir::State::Lists=$PWD/apt/lists" -o Dir::State::Status=/dev/null -o "Dir::Cache=$PWD/apt")
    "${apt[@]}" update
    "${apt[@]}" download "${@:3}"
    for package in *.deb; do dpkg --extract "$package" .; done
    rm -r apt ./*.deb
  )
  mv "$prefix.new" "$prefix"
}
# Debian 12's Docker has no containerd image store, and its gVisor and CRIU are too old. Debian 13's run there too.
for what in "$@"; do
  case $what in
    criu)
      from_trixie criu usr/sbin/criu criu libc6 libbsd0 libgmp10 libgnutls30t64 libhogweed6t64 libnet1 libnettle8t64 libnftables1 \
        libnftnl11 libnl-3-200 libp11-kit0 libprotobuf-c1 libunistring5 libxtables12
      install "$(dirname "$0")/criu.sh" "$(dirname "$0")/../bin/criu/criu"
      ;;
    dockerd) from_trixie docker usr/libexec/docker/cli-plugins/docker-buildx docker.io docker-cli docker-buildx containerd ;;
    etcd-server) from_trixie etcd usr/bin/etcd etcd-server ;;
    firewalls) from_trixie firewalld usr/sbin/firewalld firewalld python3-{firewall,nftables} libnftables1 libnftnl11 libc6 libxtables12 ;;
    runsc) from_trixie runsc usr/bin/runsc runsc ;;
  esac
done

if [[ " $* " = *" build "* ]]; then
  export PATH=$PATH:/usr/local/go/bin
  cd "$(dirname "$0")/.."
  wanted=$(awk '$1 == "go" {print $2; exit}' go.mod)
  # Since 1.21 Go fetches the toolchain that go.mod asks for, or says that it can't.
  have=$(go env GOVERSION 2>&1 | tail -n 1 || true)
  if [ "$(printf '%s\n' "go$wanted" "$have" | sort -V | head -n 1)" != "go$wanted" ] || [[ $have != go[0-9]* ]]; then
    say "Go $wanted or newer is needed (found: ${have:-none}): install it from https://go.dev/dl to /usr/local/go"
    exit 1
  fi
fi
