#!/bin/sh
# Installs or upgrades proa from a release. Everything runs from the last line, so a download of this script that was
# cut off does nothing.

usage() {
	cat <<'USAGE'
Usage: install.sh [--version vX.Y.Z] [--base-url URL] [--method deb|rpm|archive] [--prefix DIR]

  --version   the release to install (default: the latest)
  --base-url  a mirror of the releases, or a directory with one release's files
  --method    how to install (default: as before, or with the system's package manager, or else from the archive)
  --prefix    install the archive below DIR (default: /usr/local)

PROA_VERSION, PROA_BASE_URL, PROA_METHOD and PROA_PREFIX set the same.
USAGE
}

say() { printf '%s\n' "$*" >&2; }
fail() { say "error: $*"; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }

parse_arguments() {
	version=${PROA_VERSION:-latest} method=${PROA_METHOD:-} prefix=${PROA_PREFIX:-}
	base=${PROA_BASE_URL:-https://github.com/proa-project/proa/releases}
	while [ $# -gt 0 ]; do
		case $1 in
		-h | --help) usage; exit 0 ;;
		--*=*) name=${1%%=*} value=${1#*=} ;;
		--version | --base-url | --method | --prefix)
			[ $# -gt 1 ] || fail "$1 needs a value"
			name=$1 value=$2
			shift
			;;
		*) name=$1 value= ;;
		esac
		case $name in
		--version) version=$value ;;
		--base-url) base=$value ;;
		--method) method=$value ;;
		--prefix) prefix=$value ;;
		*) fail "unknown argument $name; see --help" ;;
		esac
		[ -n "$value" ] || fail "$name needs a value" # an empty --prefix would install for the whole system
		shift
	done
	base=${base%/}
	case $prefix in
	'' | /*) ;;
	\~ | \~/*) prefix=$HOME${prefix#?} ;; # shells do not expand --prefix=~/.local
	*) prefix=$PWD/$prefix ;;
	esac
	case $version in
	latest | v[0-9]*) ;;
	[0-9]*) version=v$version ;;
	*) fail "the version must look like v0.1.0, not '$version'" ;;
	esac
}

detect_architecture() {
	machine=$(uname -m)
	case $(uname -s) in
	Linux) os=linux ;;
	Darwin)
		os=darwin
		[ "${method:=archive}" = archive ] || fail "on macOS, the method must be archive"
		[ "$(sysctl -n hw.optional.arm64 2>/dev/null)" != 1 ] || machine=arm64 # under Rosetta, uname reports x86_64
		;;
	*) fail "this script is for Linux and macOS. On Windows, unpack proa-windows-amd64.zip from $base" ;;
	esac
	case $machine in
	x86_64 | amd64) arch=amd64 rpm_arch=x86_64 ;;
	aarch64 | arm64) arch=arm64 rpm_arch=aarch64 ;;
	*) fail "proa has no release for $(uname -m), only for x86_64 and aarch64" ;;
	esac
}

# An earlier installation from the archive is upgraded in place, because it would shadow a package on PATH.
detect_method() {
	if [ -n "$prefix" ] && [ "${method:-archive}" != archive ]; then
		fail "--prefix applies only to the method archive"
	elif [ -n "$method" ]; then
		:
	elif [ -n "$prefix" ] || [ -e /usr/local/bin/proa ] || [ -e /run/ostree-booted ]; then
		method=archive
	elif has dpkg && [ -e /etc/debian_version ] && [ "$(dpkg --print-architecture)" = "$arch" ]; then
		method=deb
	elif has rpm && rpm --query rpm >/dev/null 2>&1; then
		method=rpm
	else
		method=archive
	fi
	prefix=${prefix:-/usr/local}
	case $method in
	deb) suffix=_$arch.deb binary=/usr/bin/proa ;;
	rpm) suffix=.$rpm_arch.rpm binary=/usr/bin/proa ;;
	archive) suffix=-$os-$arch.tar.gz binary=$prefix/bin/proa ;;
	*) fail "the method must be deb, rpm or archive, not '$method'" ;;
	esac
}

writable() { mkdir -p "$1" 2>/dev/null && [ -w "$1" ]; }

# elevate runs a command as root, unless this user can write to the target.
elevate() {
	if [ "$(id -u)" = 0 ] || { [ "$method" = archive ] && writable "$prefix/bin" && writable "$prefix/share/doc/proa"; }; then
		"$@"
	elif has sudo; then
		sudo "$@"
	elif has doas; then
		doas "$@"
	else
		fail "installing needs root, and there is no sudo: run this as root, or choose a --prefix that you can write to"
	fi
}

# wget cannot restrict the protocols of redirects, so this follows them one at a time. BusyBox's wget always follows
# them itself; its download is rejected afterwards.
download_with_wget() {
	url=$1 limit=
	if wget --help 2>&1 | grep -q -e --max-redirect; then limit=--max-redirect=0; fi
	for _ in 1 2 3 4 5 6 7 8 9 10; do
		failed=
		LC_ALL=C wget -S -T 60 -t 3 ${limit:+"$limit"} -O "$2" -- "$url" >"$work/headers" 2>&1 || failed=yes
		targets=$(tr -d '\r' <"$work/headers" | grep -i '^ *location:' | sed 's/^[^:]*:[[:space:]]*//')
		if printf '%s\n' "$url" | grep -qi '^https:' && printf '%s\n' "$targets" | grep -iE '^[a-z][a-z0-9+.-]*:' | grep -qiv '^https:'; then
			say "$1 redirects to an address without HTTPS"
			return 1
		fi
		if [ -z "$limit" ] || [ -z "$targets" ]; then
			[ -n "$failed" ] || return 0
			grep -iE 'error|failed|^wget:' "$work/headers" >&2
			return 1
		fi
		target=$(printf '%s\n' "$targets" | head -n 1) url=${url%%\?*}
		host=${url#*://}
		case $target in
		//*) url=${url%%:*}:$target ;;
		/*) url=${url%%:*}://${host%%/*}$target ;;
		[Hh][Tt][Tt][Pp]://* | [Hh][Tt][Tt][Pp][Ss]://*) url=$target ;;
		*) url=${url%/*}/$target ;;
		esac
	done
	say "$1 redirects too often"
	return 1
}

# download URL FILE. Redirects must not leave HTTPS, and a stalled transfer fails.
download() {
	if has curl; then
		case $1 in [Hh][Tt][Tt][Pp][Ss]:*) protocols='=https' ;; *) protocols='=http,https' ;; esac
		curl --fail --silent --show-error --location --proto-redir "$protocols" --retry 2 \
			--connect-timeout 30 --speed-limit 1 --speed-time 60 --output "$2" --url "$1"
	elif has wget; then
		download_with_wget "$1" "$2"
	else
		echo "neither curl nor wget is installed" >&2
		return 1
	fi
}

# find_release downloads the checksums and sets release to the URL of their directory.
find_release() {
	case $version in
	latest) release=$base/latest/download ;;
	*) release=$base/download/$version ;;
	esac
	download "$release/checksums.txt" "$work/checksums" 2>"$work/error" && return
	download "$base/checksums.txt" "$work/checksums" 2>>"$work/error" ||
		fail "there is no release '$version' at $base, or it cannot be reached. $(cat "$work/error")"
	release=$base
	# A plain directory holds one release, which need not be the requested one.
	[ "$version" = latest ] || grep -qF "proa_${version#v}_" "$work/checksums" || fail "$base holds another release than $version"
}

# fetch downloads and verifies the artifact, and sets file to its path.
fetch() {
	entry=$(tr -d '\r' <"$work/checksums" | grep -E "^[0-9a-f]{64} [ *]proa[-_.+0-9A-Za-z]*$suffix\$" | head -n 1)
	[ -n "$entry" ] || fail "$release/checksums.txt lists no file proa*$suffix"
	name=${entry##*[ *]}
	file=$work/$name
	say "Downloading $release/$name"
	download "$release/$name" "$file" || fail "the download failed; nothing was installed"
	sum=$(if has sha256sum; then sha256sum; else shasum -a 256; fi <"$file") || fail "sha256sum or shasum is needed to verify the download"
	[ "${sum%% *}" = "${entry%% *}" ] || fail "$name does not match its checksum; nothing was installed"
}

# New hosts often run their first upgrades at the same time, so this waits for dpkg's lock. dpkg needs sbin on its
# PATH, which a plain `su` does not add.
install_deb() {
	tries=0
	until elevate env LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin dpkg --install "$file" >"$work/log" 2>&1; do
		tries=$((tries + 1))
		if [ $tries -gt 100 ] || ! grep -q 'locked by another process' "$work/log"; then
			fail "dpkg failed: $(cat "$work/log")"
		fi
		[ $tries -gt 1 ] || say "Waiting for another package manager to finish"
		sleep 3
	done
}

install_rpm() { elevate rpm --upgrade --oldpackage --replacepkgs "$file"; }

# The binary is replaced by a rename, so an interruption leaves the old one, and running clusters are not disturbed.
install_archive() {
	mkdir "$work/files"
	tar -xzf "$file" -C "$work/files"
	elevate mkdir -p "$prefix/bin" "$prefix/share/doc/proa"
	elevate install -m 644 "$work/files/LICENSE" "$work/files/THIRD_PARTY_NOTICES.txt" "$prefix/share/doc/proa"
	elevate install -m 755 "$work/files/proa" "$binary.new"
	"$binary.new" version >/dev/null || {
		elevate rm -f "$binary.new"
		fail "the new binary does not run in $prefix/bin, which may be mounted noexec; it was not installed"
	}
	elevate mv -f "$binary.new" "$binary"
}

report() {
	say "Installed $("$binary" version) as $binary"
	found=$(command -v proa || true)
	if [ -n "$found" ] && [ "$(readlink -f "$found")" != "$(readlink -f "$binary")" ]; then
		say "warning: $found comes first on your PATH; remove it"
	fi
	# sudo's PATH has /usr/bin everywhere, but not /usr/local/bin on RHEL.
	command=$binary
	[ "$method" = archive ] || command=proa
	if [ "$os" = darwin ] && [ -z "$upgrading" ]; then
		say "Start Docker or podman, and then a cluster with: $command up"
	elif [ "$os" = darwin ]; then
		say "A running cluster switches to this version with: $command down && $command up"
	elif [ -z "$upgrading" ]; then
		say "Start a cluster with: sudo $command up"
	elif [ "$method" = archive ] || [ ! -d /run/systemd/system ]; then # otherwise the package restarts them
		say "A running cluster switches to this version with: sudo $command restart"
	fi
}

main() {
	set -eu
	umask 022
	parse_arguments "$@"
	detect_architecture
	detect_method
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	trap 'exit 130' HUP INT TERM
	find_release
	fetch
	upgrading=
	[ ! -e "$binary" ] || upgrading=yes
	"install_$method"
	report
}

{ main "$@"; }
