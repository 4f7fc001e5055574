#!/bin/sh
# Builds proa-keeper, one static file that runs on any distribution, and pause
# beside it: keeper.sh BIN-FOLDER [VERSION]. Needs gcc and libseccomp's static
# library (Debian: libseccomp-dev).
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
bin=$(cd "$1" && pwd)
sh "$here/build.sh" "$bin/pause" # the module cache has no executable files
cd "$here/../../.."
# A build ID would depend on the path of the cross-compiled libraries, which is in the home directory.
CGO_ENABLED=1 go build -trimpath -tags "seccomp,netgo,osusergo" \
	-ldflags "-s -w -buildid= -linkmode external -extldflags -static -X main.version=${2:-dev}" \
	-o "$bin/proa-keeper" ./cmd/proa-keeper
