#!/usr/bin/env bash
# Builds CloudNativePG and cert-manager's controllers for the tests, with their manifests, unless bin/operators has them.
set -euo pipefail
export PATH=$PATH:/usr/local/go/bin
cd "$(dirname "$0")/.."
cnpg=github.com/cloudnative-pg/cloudnative-pg@v1.31.0
cert_manager=github.com/cert-manager/cert-manager@v1.22.0
main=test/lib/site/testdata/operators/certmanager.go
out=$PWD/bin/operators
built=$out/built-$(cat hack/operators.sh $main | cksum | cut -d ' ' -f 1)
[ ! -e "$built" ] || exit 0

echo "setup: building CloudNativePG and cert-manager (takes some minutes)" >&2
rm -rf "$out"
mkdir -p "$out/source"
# With proa's go.mod, the Kubernetes libraries come from its build cache.
cp go.mod go.sum $main "$out/source"
cd "$out/source"
go mod edit -module example.com/operators -require $cnpg -require $cert_manager
source_of() { go -C / mod download -json "$1" | sed -n 's/.*"Dir": "\(.*\)".*/\1/p'; }
# These modules pass types of structured-merge-diff to apimachinery, so they need its major version.
for module in $cert_manager "$(go list -mod=mod -m -f '{{.Path}}@{{.Version}}' sigs.k8s.io/gateway-api)"; do
  dir=./$(basename "${module%@*}")
  cp -r --no-preserve=mode "$(source_of "$module")" "$dir"
  grep -rlZ structured-merge-diff/v6 --include '*.go' "$dir" | xargs -0r sed -i s,merge-diff/v6,merge-diff/v7,
  go mod edit -replace "${module%@*}=$dir"
done

GOGC=300 go build -mod=mod -ldflags '-s -w' -o "$out/cnpg" "${cnpg%@*}/cmd/manager"
GOGC=300 go build -mod=mod -ldflags '-s -w' -o "$out/cert-manager" .
cat "$(source_of $cnpg)/releases/cnpg-${cnpg#*@v}.yaml" >"$out/cnpg.yaml"
mv cert-manager/deploy/crds "$out/cert-manager-crds"
rm -r "$out/source"
touch "$built"
