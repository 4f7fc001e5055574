name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests are written for Debian, and need root and the host's kernel features.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --volume /tmp --volume /var/lib/proa
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier commits
          persist-credentials: false
          set-safe-directory: true
      # The rootless tests need user namespaces, and this container cannot load the AppArmor profile that would allow them.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE" && .ci/run
  clients:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make clients
