# The main targets are `sudo make up` and `sudo make test`. Each directory of test/suites is a heavier suite, and a target.

export PATH := $(PATH):/usr/local/go/bin
# kustomize_disable_go_plugin_support: kubectl kustomize's Go plugins would need the dynamic
# linker, and with it a table of all symbols and every method of every type: 34 MB of the binary.
# fieldsv1string: objects share equal managed fields, such as those of a workload's replicas.
# netgo, osusergo: the resolver and user lookup of a release, so that tests cover them, and a release reuses the build cache.
# grpcnotrace: gRPC's unused tracing page needs templates, which keep the linker from dropping methods in test binaries.
TAGS := kustomize_disable_go_plugin_support,fieldsv1string,netgo,osusergo,grpcnotrace
# On macOS and Windows, kubectl uses the system's resolver, which knows the domains of a VPN.
CLIENT_TAGS := kustomize_disable_go_plugin_support,fieldsv1string
# Builds are identical in any directory, so that checkouts and tests share one cache. The linker
# drops debug information, whose generation takes an eighth of the compiler's time.
export GOFLAGS := -buildvcs=false -trimpath -gcflags=all=-dwarf=false -tags=$(TAGS)
# Tests neither fill the host's image cache nor depend on it. `make up` keeps the user's setting.
up down: export PROA_IMAGE_CACHE := $(PROA_IMAGE_CACHE)
export PROA_IMAGE_CACHE := off

VERSION   ?= $(shell hack/version.sh)
# The built-in kubectl takes its version from the linker, too.
KUBECTL   := $(shell sed -n 's/^const Kubernetes = "\(.*\)"/\1/p' internal/config/version/version.go)
LDFLAGS   := -s -w -X github.com/proa-project/proa/internal/config/version.linked=$(VERSION) -X k8s.io/component-base/version.gitVersion=$(KUBECTL)
DATA_DIR  ?= /var/lib/proa
LINTER    := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
ACTIONLINT := github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
# pipefail: a test run piped into a file must fail when the tests do.
SHELL     := /bin/bash -o pipefail

.DEFAULT_GOAL := help
.PHONY: help goflags setup build up down test unit lint fix suites verify bench generate upstream-diff release clean

help:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-9s %s\n", $$1, $$2}' Makefile

setup: ## install missing dependencies on a Debian-based host
	@hack/setup.sh build

goflags: ## print the flags with which a plain go command, or gopls, reuses make's build
	@echo '$(GOFLAGS)'

build: bin/proa bin/proa-keeper bin/quickstart.tar bin/gateway-api.yaml ## build bin/proa and bin/proa-keeper

# Phony, because go build tracks staleness itself. The flags match those of tests, so
# that the two share one build cache; a release is built without cgo.
.PHONY: bin/proa bin/kubectl-why bin/proa-keeper
bin/proa bin/kubectl-why:
	@mkdir -p bin
	hack/build.sh $@ ./cmd/$(@F) -ldflags '$(LDFLAGS)'

# The keeper holds C code (libcontainer's namespace joining, libseccomp) and is
# linked statically, so that one file runs on any distribution. pause comes with it.
bin/proa-keeper:
	internal/runtime/pause/keeper.sh bin $(VERSION)

bin/quickstart.tar: $(wildcard cmd/quickstart/*.go cmd/quickstart/generate/*.go internal/runtime/images/assemble/*.go)
	@mkdir -p bin
	go run ./cmd/quickstart/generate -o $@

bin/gateway-api.yaml: go.mod
	internal/controlplane/addons/gateway-api.sh bin

.PHONY: image
bin/proa-image.tar: build
	go run ./hack/dist development-image -version $(VERSION) -o $@ bin

# Loads this build's container image, for `bin/proa up --driver docker`; DOCKER=podman
image: bin/proa-image.tar
	$(or $(DOCKER),docker) load --input $<

.PHONY: node-image
bin/node-base.tar: hack/node-base.sh
	@mkdir -p bin
	@hack/setup.sh debian-archive-keyring
	hack/node-base.sh $$(go env GOARCH) $@

bin/node-image.tar: build bin/node-base.tar
	go run ./hack/dist development-node-images -version $(VERSION) -o $@ bin

# Loads this build's node images, for `kind create cluster --image`; DOCKER=podman
node-image: bin/node-image.tar
	$(or $(DOCKER),docker) load --input $<

up: setup build ## start a cluster and run a first pod
	bin/proa up --data-dir $(DATA_DIR)
	@bin/proa quickstart --data-dir $(DATA_DIR)

down: ## stop the cluster, keep its data
	bin/proa down --data-dir $(DATA_DIR)

# The tests run even if lint has failed. They run after it, so that those with deadlines have the CPUs.
test: setup build test-tools ## what CI runs: lint, package tests and e2e tests with real pods
	@$(MAKE) --no-print-directory --keep-going lint package-tests PACKAGES='./test/e2e $(PACKAGES)'

# The tests use an installed kubectl if there is one, and otherwise the built-in one. They cannot download modules, so `go list` does.
.PHONY: test-tools package-tests
test-tools:
	@hack/setup.sh test shellcheck
	@$(WORKSPACE) go list -deps -test ./... $(PUBLIC) go.etcd.io/etcd/server/v3 >/dev/null
	@for os in darwin windows; do GOOS=$$os CGO_ENABLED=0 $(WORKSPACE) go list -deps ./cmd/{proa,kubectl-why} ./pkg/... >/dev/null || exit; done
	@go -C examples/operator list -deps . >/dev/null
	@mkdir -p .cache/bin && ln -sf ../../bin/proa .cache/bin/kubectl

# Test binaries are kept next to Go's build cache, unless PROA_LINK_CACHE is empty.
export PROA_LINK_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/proa-test-binaries
# Property tests repeat their inputs. `make random` draws new ones.
export RAPID_SEED ?= 1
# With -short, as in the first pass, rapid makes a fifth of these checks and half of these steps, which are its usual numbers.
export RAPID_CHECKS ?= 500
export RAPID_STEPS ?= 60

# pkg is a second module. Its workspace builds it, and the example that imports it, with proa's dependencies.
WORKSPACE := GOWORK='$(CURDIR)/pkg/go.work'
PUBLIC    := ./pkg/... ./examples/operator

# GOGC applies to the compiler and the linker, which trade memory for time.
GO_TEST = $(WORKSPACE) GOGC=300 go run ./test/cmd/gotest $(TESTFLAGS)
PACKAGES ?= $(PUBLIC) $(addprefix ./,$(addsuffix /...,cmd hack internal $(filter-out test/suites test/e2e %.txt,$(wildcard test/*))))

# Below test or instrumented, the prerequisites have been made.
package-tests: $(if $(filter 0,$(MAKELEVEL)),setup build test-tools)

package-tests: export PROA_KEEPER_PROGRAMS ?= $(CURDIR)/bin
package-tests:
	$(GO_TEST) $(PACKAGES)

unit: ## run the tests that need no root, network or installed tool
	$(GO_TEST) -short $(PACKAGES)

# Runs the tests of PACKAGES against a proa with the race detector or with coverage: MODE=race or MODE=cover.
.PHONY: instrumented cover
instrumented: setup build test-tools
	LDFLAGS='$(LDFLAGS)' VERSION=$(VERSION) hack/instrumented.sh $(MODE) make --no-print-directory package-tests

cover: ## merge the coverage of the package and e2e tests into .cache/cover
	@$(MAKE) --no-print-directory instrumented MODE=cover PACKAGES='./test/e2e $(PACKAGES)'

lint: ## check formatting and run the linters, including vet
	@files=$$(gofmt -l cmd examples hack internal pkg test); test -z "$$files" || { echo "$$files"; echo "run make fix"; exit 1; }
	GOBIN=$(CURDIR)/.cache/bin GOGC=300 go install $(LINTER)
	GOGC=200 hack/lint.sh $(LINT_FLAGS) $(CURDIR)/.cache/bin/golangci-lint
	@hack/setup.sh shellcheck
	shellcheck --severity=warning .ci/run install.sh hack/*.sh test/suites/*/*.sh packaging/*.sh
	go run $(ACTIONLINT)

# Lints the code for other platforms, build tags and modules too, even if it has passed before.
.PHONY: lint-all other-systems
lint-all:
	@$(MAKE) --no-print-directory lint LINT_FLAGS=--all

# Builds and vets the clients for macOS and Windows.
other-systems:
	for platform in darwin-arm64 windows-amd64; do \
		export GOOS=$${platform%-*} GOARCH=$${platform#*-} CGO_ENABLED=0; \
		VERSION=$(VERSION) hack/client.sh $$platform bin/$$platform/proa$$(go env GOEXE) && \
		VERSION=$(VERSION) hack/client.sh $$platform bin/$$platform/kubectl-why$$(go env GOEXE) kubectl-why && \
		$(WORKSPACE) go vet -tags $(CLIENT_TAGS) ./cmd/{proa,kubectl-why} ./pkg/proatest ./internal/cli/{client,command} \
			./internal/driver{,/daemon} ./internal/cluster/handle{,/link} ./internal/kind{,/translate} || exit; \
	done

fix: ## format the code and apply the linters' automatic fixes
	gofmt -w cmd examples hack internal pkg test
	$(WORKSPACE) go run $(LINTER) run --fix ./... $(PUBLIC)

ALL_SUITES := $(notdir $(wildcard test/suites/*))
SUITES ?= test $(ALL_SUITES)
.PHONY: $(ALL_SUITES)

suites: ## list the heavier test suites; `sudo make NAME` runs one, RUN=regexp selects its tests, and ARGS has its flags
	@go list -f '{{printf "%-13s" .Name}}{{slice .Doc (len (print "Package " .Name))}}' ./test/suites/...

$(ALL_SUITES): setup
	go test -vet=off -count=1 -timeout=0 -v ./test/suites/$@ -run '$(value RUN)' -args $(ARGS)

verify: setup ## run `make test` and all suites, or resume that; SUITES='a b' selects some, FRESH=1 starts over
	$(foreach name,$(filter-out test $(ALL_SUITES),$(SUITES)),$(error $(name) is not a suite))
	@go run ./test/cmd/verify $(if $(LIST),-list) $(if $(filter-out 0,$(FRESH)),-fresh) $(SUITES)

bin/kind/%/kind: | setup
	GOBIN=$(CURDIR)/$(@D) go install sigs.k8s.io/kind@$*

# The binaries of an earlier commit.
.cache/releases/%: | setup
	mkdir -p $@.source && git archive $* | tar -x -C $@.source
	$(MAKE) -C $@.source build VERSION=$*
	mv $@.source/bin $@ && rm -r $@.source

# PAGE=docs/internals/benchmarks.md writes the results there, and drops those of other commits. ONLY=pods,memory measures a part.
# ONLY=density runs 500 pods on this host.
# ONLY=scale compares with upstream's control plane on simulated nodes, and ONLY=workloads times proa alone there; NODES=n and PODS=n set the size.
# ONLY=driver compares `proa up --driver docker` with a plain start of the container.
# ONLY=copy measures the CPU time of a copy of a template.
# ONLY=churn measures the memory retained after 1,800 pods.
# ONLY=podman and ONLY=containerd compare with these and runc, in turns; they are installed if they are missing.
# ONLY=backup compares with restic, ONLY=images with podman and containerd, and ONLY=tools cp, port-forward, Helm and DNS with Kubernetes.
# ONLY=schedule compares scheduled backups with restic, and ONLY=schedule-large those of 10 GB and of a million files; it needs 15 GB of disk.
# ONLY=pull compares the pull of a large image with a shell pipeline; ONLY=cache runs that image in a second cluster.
# ONLY=kube-apiserver compares with the official API server and etcd, which are built first: some minutes, once.
# AGAINST=file compares with another release's binary in alternating runs and reports regressions; run it before each release, against the previous one.
# ONLY=network compares services with those of kube-proxy.
bench: setup bin/proa-image.tar ## run the benchmarks; ONLY=pods,memory selects some
	@hack/setup.sh busybox podman runc catatonit containerd network curl igzip dockerd current-restic rsync sshd sqlite3 $(if $(findstring tools,$(or $(ONLY),$(if $(AGAINST),,tools))),helm kubernetes) $(if $(findstring scale,$(ONLY)),etcd-server) $(if $(findstring network,$(ONLY))$(findstring scale,$(ONLY)),kubernetes,$(if $(AGAINST),,$(findstring kubernetes,$(or $(ONLY),kubernetes))))
	PATH=$(CURDIR)/bin/restic/bin:$$PATH go run ./test/cmd/bench $(if $(PAGE),-page $(PAGE)) $(if $(ONLY),-only $(ONLY)) $(if $(NODES),-nodes $(NODES)) $(if $(PODS),-pods $(PODS)) $(if $(AGAINST),-against $(AGAINST)) $(if $(PAIRS),-pairs $(PAIRS))

generate: ## regenerate the generated files
	go generate ./...

upstream-diff: ## list what changed between two releases of Kubernetes: FROM=v1.37.2 TO=v1.37.3
	@go run ./hack/upstreamdiff $(FROM) $(TO)

release: setup ## build archives, packages and the container image into dist/; ARCHS=amd64 builds one architecture
	@$(if $(filter arm64,$(or $(ARCHS),arm64)),hack/setup.sh cross)
	@hack/setup.sh zip debian-archive-keyring
	VERSION=$(VERSION) hack/release.sh

clean: ## remove what was built
	rm -rf bin dist $(if $(PROA_LINK_CACHE),'$(PROA_LINK_CACHE)/github.com/proa-project')
