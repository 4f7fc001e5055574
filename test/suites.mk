# The rules of the suites that suites.txt lists. The Makefile includes this file.

# $(call suites,TIERS) returns the names of the suites whose tier matches a regular expression.
suites = $(shell awk '/^[a-z]/ && $$2 ~ /^($(1))$$/ {print $$1}' test/suites.txt)
ALL_SUITES := $(call suites,.*)
KERNEL_SHARDS := $(filter kernel-test-%,$(ALL_SUITES))
.PHONY: suite-names $(ALL_SUITES)

suites:
	@awk -v only=' $(if $(filter-out file,$(origin SUITES)),$(SUITES)) ' \
		'/^SUITE/ || !/^#/ && (only == "  " || index(only, " " $$1 " "))' test/suites.txt

SUITES ?= $(call suites,release) $(if $(filter-out 0,$(ALL)),$(filter-out kernel-test-%,$(call suites,ALL=1)) $(KERNEL_SHARDS))
suite-names:
	@echo $(SUITES)

# Each suite runs even if an earlier one fails.
verify: setup
	$(foreach path,$(filter-out $(ALL_SUITES),$(wildcard $(SUITES))),$(error $(path) is a file or directory, not a suite))
	@go run ./test/cmd/verify $(if $(LIST),-list) $(if $(filter-out 0,$(FRESH)),-fresh) $(SUITES)

# --- The tests of `make test`, with more checks

INSTRUMENTED = LDFLAGS='$(LDFLAGS)' VERSION=$(VERSION) hack/instrumented.sh
race cover: setup build test-tools
	@hack/setup.sh runsc containerd
	$(INSTRUMENTED) $@ make --no-print-directory --keep-going test-packages test-e2e SLOW_E2E= TEST_TIMEOUT=2h

# With a focus, the run leaves the manual's summary alone.
race-conformance: setup build
	$(INSTRUMENTED) race make --no-print-directory conformance FOCUS='$(or $(value FOCUS),.)'

# The test binaries are kept even where PROA_LINK_CACHE is empty, so that a round links nothing.
# More packages than usual run at a time: they compete with each other too, and a round loses no time to their waits.
flakes: export PACKAGE_PARALLEL = $(shell echo $$((3 * $$(nproc))))
flakes: setup build test-tools
	PROA_LINK_CACHE=$(or $(PROA_LINK_CACHE),$(CURDIR)/.cache/test-binaries) go run ./test/cmd/flakes \
		package-tests=$(or $(ROUNDS),20) test-e2e,torture-sample=$(or $(E2E_ROUNDS),5)

simulation:
	PROA_SIM_SEEDS=10000 go test -vet=off -count=1 -timeout 30m ./internal/node -run TestSimulation

lint-all:
	@$(MAKE) --no-print-directory lint LINT_FLAGS=--all

# --- Upstream's suites, and comparisons with upstream

critest: setup build
	@hack/setup.sh test
	go run ./test/cmd/critest -focus '$(FOCUS)' -skip '$(SKIP)'

registry-conformance: setup build
	GOBIN=$(CURDIR)/bin/distribution go install github.com/opencontainers/distribution-spec/conformance@v0.0.0-20260831232431-97274622c111
	go run ./test/cmd/distribution bin/distribution/conformance

# FOCUS and SKIP are regular expressions; KEEP=1 leaves the cluster to the next run,
# RERUN=1 runs only what has not passed, ANY=1 chooses among all of the suite's tests.
conformance: setup build
	@hack/setup.sh test bzip2
	go -C test/cmd/conformance build -o $(CURDIR)/bin/conformance .
	@bin/conformance -root $(CURDIR) $(EMULATE) -focus '$(value FOCUS)' -skip '$(value SKIP)' \
		$(if $(PARALLEL),-parallel $(PARALLEL)) $(if $(NODES),-nodes $(NODES)) $(if $(LIMIT),-limit $(LIMIT)) \
		$(if $(DUAL),-dual) $(if $(KEEP),-keep) $(if $(RERUN),-rerun) $(if $(ANY),-any) $(if $(LIST),-list) $(if $(DRIVERS),-drivers $(DRIVERS))

# FOCUS, SKIP, RERUN and LIST are as above. test/cmd/conformance/node-exclusions.txt lists the specs that do not run.
node-conformance: setup build
	@hack/setup.sh test bzip2 runc
	go -C test/cmd/conformance build -o $(CURDIR)/bin/conformance .
	@bin/conformance -node -root $(CURDIR) -focus '$(value FOCUS)' -skip '$(value SKIP)' -parallel $(or $(PARALLEL),8) -hosts $(or $(HOSTS),6) -limit $(or $(LIMIT),45m) \
		$(if $(RERUN),-rerun) $(if $(LIST),-list)

# KINDS is a regular expression over names like apps/v1/Deployment. GATES and APIS are --feature-gates and
# --runtime-config. With VERSION, UPSTREAM is a directory with that version's kube-apiserver and kubectl, if you have one.
compare: setup build
	go -C test/cmd/conformance run ./compare -root $(CURDIR) $(EMULATE) -kinds '$(value KINDS)' $(if $(RERUN),-rerun) $(if $(FRESH),-fresh) \
		$(if $(QUICK),-quick) $(if $(GATES),-feature-gates $(GATES)) $(if $(APIS),-runtime-config $(APIS))

compare-older:
	for version in 1.34 1.35 1.36 1.37; do $(MAKE) compare VERSION=$$version || failed=1; done; exit $${failed:-0}

# FOCUS is a regular expression over the pods' names; SEED chooses the random pods. Upstream's
# side is recorded once for each pod; FRESH=1 records it again. KEEP=1 keeps both sides' logs.
compare-pods: setup build
	@hack/setup.sh test
	go -C test/cmd/conformance run ./comparepods -root $(CURDIR) -focus '$(value FOCUS)' $(if $(SEED),-seed $(SEED)) $(if $(FRESH),-fresh) $(if $(KEEP),-keep)

# FOCUS is a regular expression over names like deployment/rollback and seed/7. Upstream's side is cached; FRESH=1
# records it again. SHOW=1 prints upstream's facts. UPSTREAM is a directory with upstream's two binaries, if you have one.
compare-controllers: setup build
	upstream=$(or $(UPSTREAM),$$(go -C test/cmd/conformance run ./buildcontrollers)) && \
		go run ./test/cmd/comparecontrollers -upstream "$$upstream" -focus '$(value FOCUS)' $(if $(SEEDS),-seeds $(SEEDS)) \
		$(if $(PARALLEL),-parallel $(PARALLEL)) $(if $(FRESH),-fresh) $(if $(SHOW),-show)

compare-controllers-sample:
	$(MAKE) compare-controllers SEEDS=20

COREDNS ?= $(CURDIR)/bin/reference/coredns
compare-dns:
	$(if $(filter file,$(origin COREDNS)),go build -C test/cmd/conformance/comparepods/reference -o $(COREDNS) ./coredns)
	PROA_COREDNS=$(COREDNS) go test -vet=off -count=1 ./internal/network/dns -run '^TestCorefiles$$'

# The settings are those of upstream's binaries, whose compiled packages this reuses.
compare-lists:
	CGO_ENABLED=0 go -C test/cmd/conformance test -vet=off -count=1 -tags= ./lists

kubectl-tests: setup build
	go -C test/cmd/conformance run ./kubectl -root $(CURDIR) -groups '$(WHAT)'

# --- Torture

ISOLATED_TEST := go test -exec "$(ISOLATE)" -vet=off -count=1 -v
TORTURE := PROA_TORTURE=1 $(ISOLATED_TEST)

# The binaries of the release that the tests upgrade from.
PREVIOUS := $(shell sed -n 's/^const previousRelease = "\(.*\)"/\1/p' test/suites/torture/upgrade_test.go)
torture torture-faults torture-sequences upgrade-test: .cache/releases/$(PREVIOUS)
.cache/releases/%: | setup
	mkdir -p $@.source && git archive $* | tar -x -C $@.source
	$(MAKE) -C $@.source build VERSION=$*
	mv $@.source/bin $@ && rm -r $@.source

torture: setup build test-tools
	@hack/setup.sh test
	$(TORTURE) -timeout 5h ./test/suites/torture $(if $(PART),-run '$(PART)')
	$(if $(PART),,$(MAKE) torture-e2e)

TORTURE_SHARDS := torture-faults torture-sequences torture-e2e database-sequences
torture-faults:    TESTS = -timeout 5h ./test/suites/torture -skip '^Test(Operator|Database)Sequences$$'
torture-sequences: TESTS = -timeout 5h ./test/suites/torture -run '^TestOperatorSequences$$'
torture-e2e:       TESTS = -timeout 60m ./test/e2e -run '$(SLOW_E2E)'
database-sequences: TESTS = -timeout 5h ./test/suites/torture -run '^TestDatabaseSequences$$'
$(TORTURE_SHARDS): setup build test-tools
	@hack/setup.sh test runsc containerd
	$(TORTURE) $(TESTS)

torture-short: setup build test-tools
	go test -vet=off -count=1 -timeout 1h -v ./test/suites/torture

upgrade-test: setup build test-tools
	@hack/setup.sh test $(if $(filter file,$(origin WEED)),seaweedfs)
	PROA_WEED=$(WEED) $(TORTURE) -timeout 1h ./test/suites/torture -run '^(TestUpgrade|TestMixedVersions|TestBackupsAcrossReleases)$$'

database-test: setup build test-tools
	PROA_SEQUENCE_SEEDS=$(or $(PROA_SEQUENCE_SEEDS),1-4) $(TORTURE) -timeout 2h ./test/suites/torture -run '^Test(RestoresOfBusyDatabases|ScheduledBackupsOfBusyDatabases|DatabaseSequences)$$'

move-test: setup build test-tools
	PROA_MOVE_MB=$(or $(MB),1000) PROA_MOVE_FOCUS='$(FOCUS)' $(TORTURE) -timeout 2h ./test/suites/torture -run '^TestMovesOfABusyDatabase$$'

WEED ?= $(CURDIR)/bin/seaweedfs/bin/weed
backup-test: setup build
	@hack/setup.sh test $(if $(filter file,$(origin WEED)),seaweedfs)
	PROA_WEED=$(WEED) go test -vet=off -count=1 -timeout 30m -v ./test/suites/torture -run '^TestOffsite'

soak: setup build
	@hack/setup.sh test
	PROA_SOAK_ROUNDS=$(or $(ROUNDS),48) go test -vet=off -count=1 -timeout 2h -v ./test/suites/torture -run '^TestSoak$$'

# --- A user's sessions, on isolated hosts

install-test: release
	@hack/setup.sh test podman runc catatonit skopeo
	PROA_DIST=$(CURDIR)/dist go test -vet=off -count=1 -timeout 2h -v ./test/suites/install -run '$(PART)'

TRAEFIK ?= $(CURDIR)/bin/traefik/bin/traefik
tutorial-test: setup bin/proa-image.tar
	@hack/setup.sh test podman dockerd redis-server $(if $(filter file,$(origin TRAEFIK)),traefik)
	PROA_TRAEFIK=$(TRAEFIK) go test -vet=off -count=1 -timeout 30m -v ./test/suites/hosts \
		-run '^Test(Tutorial|SmallServer|CounterExample)'

HELM ?= $(CURDIR)/bin/helm/bin/helm
why-test: setup build
	@hack/setup.sh test $(if $(filter file,$(origin HELM)),helm) $(if $(TRAEFIK),,traefik)
	PROA_TRAEFIK=$(or $(TRAEFIK),$(CURDIR)/bin/traefik/bin/traefik) PROA_HELM=$(HELM) \
	  PROA_WHY_CORPUS=$(if $(RECORD),record,1) go test -vet=off -count=1 -timeout 60m -parallel 12 -v ./test/suites/whycorpus -run 'TestCorpus/($(value FOCUS))'

outside-test: setup build
	@hack/setup.sh test runc containerd kubernetes helm kustomize traefik
	PROA_OUTSIDE=1 go test -vet=off -count=1 -timeout 3h -v ./test/suites/hosts -run 'TestOutside/($(or $(value FOCUS),chainsaw|gateway|jobset|lws))'

clients:
	for platform in darwin-arm64 windows-amd64; do \
		export GOOS=$${platform%-*} GOARCH=$${platform#*-} CGO_ENABLED=0; \
		VERSION=$(VERSION) hack/client.sh $$platform bin/$$platform/proa$$(go env GOEXE) && \
		VERSION=$(VERSION) hack/client.sh $$platform bin/$$platform/kubectl-why$$(go env GOEXE) kubectl-why && \
		$(WORKSPACE) go vet -tags $(CLIENT_TAGS) ./cmd/{proa,kubectl-why} ./pkg/proatest ./internal/cli/{client,command} \
			./internal/driver{,/daemon} ./internal/cluster/handle{,/link} ./internal/kind{,/translate} || exit; \
	done

# The first release for the oldest client-go that pkg/go.mod allows, and the newest release that builds with our Go.
CONTROLLER_RUNTIMES := v0.22.0 v0.25.3
library-test: setup build test-tools
	go mod tidy -diff
	go -C pkg mod tidy -diff
	test/suites/library/run.sh $(CONTROLLER_RUNTIMES)

java-test: setup build
	@hack/setup.sh test spark
	PROA_TEST_SPARK=$(CURDIR)/bin/spark3/pyspark:$(CURDIR)/bin/spark4/pyspark \
	  go test -vet=off -count=1 -timeout 20m -v -exec $(CURDIR)/hack/isolate.sh ./test/suites/java

placement-test: setup bin/proa-image.tar
	@hack/setup.sh test dockerd
	PROA_TEST_PLACEMENTS=1 go test -vet=off -count=1 -timeout 40m -v ./test/suites/hosts -run '$(or $(value FOCUS),TestPlacements)'

firewall-test: setup build
	@hack/setup.sh test firewalls
	PROA_TEST_FIREWALLS=1 go test -vet=off -count=1 -timeout 40m -v ./test/suites/hosts -run 'TestFirewalls/$(value FOCUS)'

driver-test: setup bin/proa-image.tar
	@hack/setup.sh test dockerd
	for driver in docker podman; do PROA_TEST_DRIVER=$$driver go test -vet=off -count=1 -timeout 30m -v ./test/suites/hosts \
		-run '^Test(Driver|Prune|LoadFromBothImageStores|TheImageReportsItsHealth)$$' || exit; done

# kind's newest release, one about a year older, and the oldest that is supported.
KINDS_TESTED := v0.33.0 v0.31.0 v0.14.0
KINDS_BUILT := $(KINDS_TESTED:%=bin/kind/%/kind)
$(KINDS_BUILT): bin/kind/%/kind: | setup
	GOBIN=$(CURDIR)/$(@D) go install sigs.k8s.io/kind@$*

kind-test: setup bin/node-image.tar $(KINDS_BUILT)
	@hack/setup.sh test dockerd haproxy
	PROA_TEST_KINDS='$(addprefix $(CURDIR)/bin/kind/,$(KINDS_TESTED))' \
		go test -vet=off -count=1 -timeout 30m -v ./test/suites/hosts -run 'TestRecipes/($(value FOCUS))'

# --- Virtual machines

test-vm: setup bin/node-image.tar $(firstword $(KINDS_BUILT))
	@hack/setup.sh test vm
	go run ./test/cmd/machine -kind $(firstword $(KINDS_BUILT)) -part '^(start|pods|kill|purge|kind)$$'

machine-test-trixie:
	$(MAKE) machine-test SUITE=trixie PART='^(firewalls|start|pods|reboot)$$$$'

machine-test-selinux:
	$(MAKE) machine-test SUITE=selinux

machine-test-arm64: release
	@hack/setup.sh test vm arm64-vm
	go run ./test/cmd/machine -suite arm64 -proa dist/arm64/proa

# An interrupted suite starts over, so kernel-test and torture are sharded.
kernel-test-cluster:    PART = ^(cluster|labelled|critest|e2e)
kernel-test-node:       PART = ^node/host
kernel-test-resources:  PART = ^node/(privileged|metrics|pod-resources|resize)
kernel-test-pod-resize: PART = ^node/pod-resize
kernel-test-pods:       PART = ^compare-pods
kernel-test-go:         PART = ^go/
kernel-test-container:  PART = ^container/
kernel-test $(KERNEL_SHARDS): setup build
	@hack/setup.sh test vm
	go run ./test/cmd/machine -suite kernel -cpus 1 -memory 5120 -part '$(value PART)' $(if $(RERUN),-rerun) $(if $(KEEP),-keep)

# The package under systemd, and the image in Docker.
machine-test-release: release
	@hack/setup.sh test vm skopeo
	go run ./test/cmd/machine -proa dist/proa_*_amd64.deb -image dist/proa-image.tar -part '^(start|pods|upgrade|reboot|purge|image)$$'

# PART is a regular expression of the parts to run; KEEP=1 leaves the machine running.
machine-test: setup build
	@hack/setup.sh test vm
	go run ./test/cmd/machine $(if $(SUITE),-suite $(SUITE)) $(if $(PROA),-proa $(PROA)) -part '$(PART)' $(if $(KEEP),-keep)

# The client on this host, and Docker in a VM.
machine-test-driver: setup bin/proa-image.tar
	@hack/setup.sh test vm dockerd
	go run ./test/cmd/machine -suite driver
