#!/usr/bin/env bash
# Runs a test binary where it can neither see nor change this host's clusters: isolate.sh COMMAND…
#
# The Makefile passes this script to `go test -exec`. As root, the command gets a network without a way out, an empty
# home directory, and none of proa's files. Processes and cgroups stay the host's, so that a leak of them shows.
set -euo pipefail
shopt -s nullglob dotglob extglob

if [ "${1:?usage: isolate.sh COMMAND…}" != --inside ]; then
  # proa would write to the kubeconfig of the user who became root. It must still trust that user's checkout.
  caller=${SUDO_UID:-${PKEXEC_UID:-${DOAS_USER:+$(id -u "$DOAS_USER")}}}
  [ -z "$caller" ] || export PROA_TRUSTED_UIDS=$caller
  unset SUDO_UID SUDO_GID SUDO_USER PKEXEC_UID DOAS_USER KUBECONFIG DOCKER_HOST PROA_{CLUSTER,DRIVER,EPHEMERAL,IMAGE,TOKEN}
  [ "$EUID" = 0 ] || exec "$@"
  exec unshare --net --mount --propagation slave "$0" --inside "$@"
fi
shift

# Tests that run the go command keep its caches and settings.
if command -v go >/dev/null; then
  { read -r GOCACHE && read -r GOPATH && read -r GOENV; } < <(go env GOCACHE GOPATH GOENV)
fi
export GOCACHE GOPATH GOENV HOME=/run/home
unset XDG_CACHE_HOME XDG_CONFIG_HOME XDG_DATA_HOME XDG_RUNTIME_DIR

# hide DIRECTORY PATTERN makes a directory private. Links lead to the host's entries that do not match the pattern.
hide() {
  mkdir -p "$1" "/run/host$1"
  mount --rbind "$1" "/run/host$1"
  mount -t tmpfs -o mode=755 tmpfs "$1"
  local kept=("/run/host$1"/!($2))
  [ ${#kept[@]} = 0 ] || ln -s "${kept[@]}" "$1"
}

resolver=$(realpath -m /etc/resolv.conf) # systemd-resolved has it in /run
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p "$HOME" /run/lock "${resolver%/*}"
hide /var/lib 'proa*|kubelet|cni|containers'
hide /var/cache proa
hide /var/log 'pods|containers'
hide /etc/cni '*'
hide /opt/cni/bin 'proa-cni*'
for dir in /etc/kubernetes /etc/proa; do
  [ ! -d $dir ] || hide $dir '*'
done
mkdir -p "${TMPDIR:-/tmp}"
[ -d "$PWD" ] || { echo "isolate.sh: tests cannot see $PWD: move the checkout elsewhere" >&2 && exit 1; }

# Commands find ephemeral clusters by their mounts.
{ findmnt --list --noheadings --output TARGET --types tmpfs --source proa || :; } | xargs -r -d '\n' umount --lazy
mount --make-rshared /

# The uplink gives nodes an address and a default route. Lookups of outside names fail immediately.
echo 'nameserver 198.51.100.53' >/run/resolv.conf
[ -e "$resolver" ] || touch "$resolver"
mount --bind /run/resolv.conf "$resolver"
ip -batch - <<'END'
link set lo up
link add eth0 up type veth peer name nowhere
link set nowhere up
address add 203.0.113.2/24 dev eth0
route add default via 203.0.113.1
route add unreachable 198.51.100.53
END

# The scheduler divides the CPUs among sessions, and a cluster has several. Test binaries that share one would starve
# next to the e2e tests. The two timeout commands only pass on the terminal's signals: into the session, and to its process group.
exec timeout --foreground 0 setsid setpriv --pdeathsig TERM timeout 0 "$@"
