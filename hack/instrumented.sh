#!/usr/bin/env bash
# Builds proa and its keeper with instrumentation, and runs a command whose tests use them:
#   instrumented.sh race COMMAND…    fails if any process reports a data race, and keeps the reports in .cache/race/reports
#   instrumented.sh cover COMMAND…   merges the coverage of all processes into .cache/cover/coverage.{out,html}
# The Makefile runs it, with LDFLAGS and VERSION in the environment.
set -euo pipefail
shopt -s nullglob
mode=${1:?usage: instrumented.sh race|cover COMMAND…}
shift
cd "$(dirname "$0")/.."
out=$PWD/.cache/$mode

# Processes of other users and of isolated hosts write here too, so the directory cannot be in the checkout.
reports=$(mktemp -d "/tmp/proa-$mode.XXXXXX")
chmod 1777 "$reports"
# An interrupted run keeps its race reports too.
trap 'find "$reports" -name "race.*" -exec cp -t "$out/reports" {} +; rm -rf "$reports"' EXIT

case $mode in
race)
  flags=-race
  # A report goes to a file instead of a log, which a test would delete with its cluster. By default, each process also
  # sleeps for a second before it exits.
  export GORACE="log_path=$reports/race atexit_sleep_ms=0"
  export PROA_KUBECTL_BIN=$PWD/bin/proa
  ;;
cover)
  flags='-cover -covermode=atomic -coverpkg=github.com/proa-project/proa/...'
  export GOCOVERDIR=$reports TESTARGS="-test.gocoverdir=$reports"
  ;;
*) echo "instrumented.sh: unknown mode $mode" >&2 && exit 2 ;;
esac

rm -rf "$out/reports" && mkdir -p "$out"/{bin,reports}
cp bin/quickstart.tar bin/gateway-api.yaml "$out/bin"
ln -sfn "$PWD/bin/runsc" "$out/bin/runsc" # tests look for it next to proa
GOFLAGS="$GOFLAGS $flags" hack/build.sh "$out/bin/proa" ./cmd/proa -ldflags "$LDFLAGS"
# With coverage, the keeper would print a warning into each container that it starts, where GOCOVERDIR is not set.
[ "$mode" = race ] && keeper_flags=$flags || keeper_flags=
GOFLAGS="$GOFLAGS $keeper_flags" internal/runtime/pause/keeper.sh "$out/bin" "$VERSION"

export PROA_LINK_CACHE= # these binaries would evict those of `make test`
status=0
env -u LDFLAGS -u VERSION PROA_BIN="$out/bin/proa" PROA="$out/bin/proa" PROA_KEEPER_PROGRAMS="$out/bin" TESTFLAGS="$flags" "$@" || status=$?

if [ "$mode" = cover ]; then
  go tool covdata textfmt -i "$reports" -o "$out/coverage.out"
  go tool cover -html "$out/coverage.out" -o "$out/coverage.html"
  go tool cover -func "$out/coverage.out" | tee "$out/functions.txt" | tail -n 1
  echo "See coverage.html and functions.txt in $out"
  exit $status
fi

races=("$reports"/*)
[ ${#races[@]} -gt 0 ] || { echo "No process reported a data race." && exit $status; }
head -v -n 80 "${races[@]}"
echo "${#races[@]} processes reported data races: see $out/reports" >&2
exit 1
