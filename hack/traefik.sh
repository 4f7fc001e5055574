#!/usr/bin/env bash
# Builds the ingress addon's version of Traefik for the tests, unless bin/traefik has it. The dashboard is left out.
set -euo pipefail
export PATH=$PATH:/usr/local/go/bin
cd "$(dirname "$0")/.."
version=$(sed -n 's|.*library/traefik:||p' internal/controlplane/addons/ingress.yaml)
out=$PWD/bin/traefik
[ ! -e "$out/$version" ] || exit 0

echo "setup: building Traefik $version (takes many minutes)" >&2
rm -rf "$out"
mkdir -p "$out"
cp -r --no-preserve=mode "$(go -C / mod download -json "github.com/traefik/traefik/v3@$version" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p')" "$out/source"
cd "$out/source"
# A module's archive omits nested modules. Traefik has one, with two empty types.
ext=pkg/config/dynamic/ext
mkdir $ext
echo 'module github.com/traefik/traefik/dynamic/ext' >$ext/go.mod
echo 'package ext; type (HTTP struct{}; Router struct{})' >$ext/ext.go
# Not every module proxy has the pinned revision of this library. Only middlewares that the addon does not use need it.
go mod edit -replace github.com/abbot/go-http-auth=github.com/containous/go-http-auth@v0.4.1-0.20200324110947-a37a7636d23e
GOGC=300 go build -mod=mod -ldflags '-s -w' -o "$out/bin/traefik" ./cmd/traefik
rm -r "$out/source"
touch "$out/$version"
