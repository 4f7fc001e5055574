#!/usr/bin/env bash
# Stands in for kind with upstream's components, so that a suite can be timed and checked on them.
set -euo pipefail
cluster=$(dirname "$(realpath "$0")")/../upstream/cluster.sh
dir=$HOME/upstream
case "$1 $2" in
  'create cluster')
    MIRROR_PORT=5999 setsid "$cluster" run "$dir" >"$dir.log" 2>&1 &
    echo $! >"$dir.pid"
    echo "$4" >"$dir.name" # all suites pass --name first
    until [ -e "$dir/kubeconfig" ]; do
      kill -0 $! || { cat "$dir.log"; exit 1; }
      sleep 0.1
    done
    install -D "$dir/kubeconfig" ~/.kube/config
    ;;
  'get clusters') [ ! -e "$dir.pid" ] || cat "$dir.name" ;;
  'load docker-image') podman save "$3" | "$cluster" load "$dir" - ;;
  'export logs') cp -r "$dir/log" "$3" ;;
  'delete cluster'*)
    [ -e "$dir.pid" ] || exit 0
    kill "$(cat "$dir.pid")"
    tail --pid "$(cat "$dir.pid")" --follow /dev/null
    rm "$dir.pid"
    ;;
  *) echo "unsupported: kind $*" >&2; exit 2 ;;
esac
