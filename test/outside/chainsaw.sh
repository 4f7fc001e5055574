# shellcheck shell=bash disable=SC2154 # suite.sh sets the variables
# Chainsaw's `make kind-cluster e2e-tests`. One of its tests creates a second cluster.

build() {
  download github.com/kyverno/chainsaw@v0.2.15 chainsaw
  workspace chainsaw
  go -C chainsaw build
}

run() {
  for tag in latest 1.14.2; do publish_nginx docker.io/library/nginx:$tag; done
  for name in alpine busybox; do publish docker.io/library/$name:latest '["sh"]'; done
  echo 'SET_FLAGS += --fail-fast=false' >all-tests.mk
  timed make -C chainsaw -f Makefile -f ../all-tests.mk --assume-old chainsaw KIND="$(command -v kind)" kind-cluster e2e-tests
}
