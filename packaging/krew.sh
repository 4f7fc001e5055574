#!/usr/bin/env bash
# Prints the krew manifest for the archives of kubectl-why in a directory:
#   krew.sh VERSION DIRECTORY
set -euo pipefail
shopt -s failglob
version=${1:?usage: krew.sh VERSION DIRECTORY}
cd "${2:?usage: krew.sh VERSION DIRECTORY}"
home=https://github.com/proa-project/proa

cat <<YAML
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: why
spec:
  version: $version
  homepage: $home/blob/main/docs/guides/why.md
  shortDescription: Explain what is wrong, grouped by root cause
  description: |
    Follows failing workloads, Services and Ingresses to their root cause, and
    suggests a fix. It only reads, works with the view role in one namespace,
    and also diagnoses the output of "kubectl cluster-info dump".
  platforms:
YAML
for file in kubectl-why-*; do
  [[ $file =~ ^kubectl-why-([a-z]+)-([a-z0-9]+)\.(tar\.gz|zip)$ ]] || continue
  os=${BASH_REMATCH[1]} arch=${BASH_REMATCH[2]} binary=kubectl-why
  [ "$os" != windows ] || binary+=.exe
  sum=$(sha256sum <"$file")
  cat <<YAML
  - selector:
      matchLabels: {os: $os, arch: $arch}
    uri: $home/releases/download/$version/$file
    sha256: "${sum%% *}"
    bin: $binary
YAML
done
