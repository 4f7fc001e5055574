#!/bin/sh
# A wrapper for `go test -toolexec` that keeps each package's latest test binary in $PROA_LINK_CACHE.
# Go caches compiled packages but not test binaries, and linking all of them takes as long as running them.
# The key is the build ID that Go passes to the linker: a hash of the linker, its flags and every package in the binary.
set -eu
[ "${1##*/}" = link ] && [ -n "${PROA_LINK_CACHE:-}" ] && [ -n "${TOOLEXEC_IMPORTPATH:-}" ] || exec "$@"

output='' id='' previous=''
for argument; do
  [ "$previous" != -o ] || output=$argument
  case $argument in -buildid=*) id=${argument#*=} ;; esac
  previous=$argument
done
[ -n "$output" ] && [ -n "$id" ] || exec "$@"

dir=$PROA_LINK_CACHE/$TOOLEXEC_IMPORTPATH
entry=$dir/${id%%/*}
place() { ln "$1" "$2" || cp "$1" "$2"; } # all binaries together have several GB
place "$entry" "$output" 2>/dev/null && exit

"$@"
# A full disk or a concurrent run costs only the entry.
{ rm -rf "$dir" && mkdir -p "$dir" && place "$output" "$entry.$$" && mv "$entry.$$" "$entry"; } 2>/dev/null || rm -f "$entry.$$"
