#!/bin/sh
# Runs the CRIU that `hack/setup.sh criu` has unpacked next to this script, with the libraries of its own Debian release.
root=$(dirname "$(realpath "$0")")
libraries=$root/usr/lib/$(uname -m)-linux-gnu
exec "$libraries"/ld-linux-*.so.* --library-path "$libraries" "$root/usr/sbin/criu" "$@"
