#!/bin/sh
# Writes the CRDs of the Gateway API's standard channel to DIR/gateway-api.yaml: gateway-api.sh DIR
# They come from the module in go.mod, which has no Go package that embeds them.
set -eu
go mod download sigs.k8s.io/gateway-api
mkdir -p "$1"
for file in "$(go list -m -f '{{.Dir}}' sigs.k8s.io/gateway-api)"/config/crd/standard/*.yaml; do
  if grep -q '^kind: CustomResourceDefinition$' "$file"; then echo --- && cat "$file"; fi
done >"$1/gateway-api.yaml.new"
mv "$1/gateway-api.yaml.new" "$1/gateway-api.yaml"
