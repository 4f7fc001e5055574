// Package rules tests the structure of the source tree.
package rules

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/proa-project/proa/"

type pkg struct {
	ImportPath string
	Imports    []string
	Deps       []string
}

// packages returns the module's packages and their test binaries. Listing them takes seconds, so the tests share the result.
var packages = sync.OnceValues(func() (pkgs []pkg, err error) {
	cmd := exec.Command("go", "list", "-test", "-json=ImportPath,Imports,Deps", "./...")
	cmd.Dir = "../.."
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.String())
	}

	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p pkg
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		pkgs = append(pkgs, p)
	}
	return pkgs, nil
})

// list returns the packages that match a pattern of the go command, such as ./internal/..., without their tests.
func list(t *testing.T, patterns ...string) (found []pkg) {
	t.Helper()
	all, err := packages()
	if err != nil {
		t.Fatal(err)
	}

	for _, pattern := range patterns {
		path, recursive := strings.CutSuffix(module+strings.TrimPrefix(pattern, "./"), "/...")
		before := len(found)
		for _, p := range all {
			isTest := strings.HasSuffix(p.ImportPath, ".test") || strings.HasSuffix(p.ImportPath, ".test]")
			if !isTest && (p.ImportPath == path || recursive && strings.HasPrefix(p.ImportPath, path+"/")) {
				found = append(found, p)
			}
		}
		if len(found) == before {
			t.Fatalf("no package matches %s", pattern)
		}
	}
	return found
}

// groups are the directories below internal/ whose children are the components.
var groups = []string{
	"cluster/isolation", "cluster/state", "cluster/access", "cluster/server", "cluster/operation",
	"controlplane/membership", "controlplane", "network", "cluster", "diagnose", "kind", "userdata",
}

// layers orders the directories of internal/cluster. A component may import those of lower layers, but not of its own.
var layers = map[string]int{
	"isolation": 1, "state": 2, "access": 3, "server": 4, "operation": 5, "placement": 6, "template": 6, "lifecycle": 7,
}

// dataLayers orders internal/userdata in the same way. The package of that name is the lowest.
var dataLayers = map[string]int{
	"": 1, "varint": 1, "disk": 1, "entry": 2, "scanner": 3, "archive": 4, "extractor": 5, "snapshot": 5, "repository": 5, "delta": 6,
	"archiver": 6, "usage": 7, "collector": 7, "schedule": 7, "mover": 7, "restorer": 8, "datatest": 9,
}

// isLower reports whether two components are in the same tree of layers, and the first is below the second.
func isLower(lower, upper string) bool {
	a, b := strings.Split(lower+"/", "/"), strings.Split(upper+"/", "/")
	order := map[string]map[string]int{"cluster": layers, "userdata": dataLayers}[a[0]]
	return a[0] == b[0] && 0 < order[a[1]] && order[a[1]] < order[b[1]]
}

// component returns the component that an import path belongs to, or "" outside internal/.
func component(path string) string {
	rest, ok := strings.CutPrefix(path, module+"internal/")
	if !ok {
		return ""
	}
	for _, group := range groups {
		if child, ok := strings.CutPrefix(rest, group+"/"); ok {
			name, _, _ := strings.Cut(child, "/")
			return group + "/" + name
		}
	}
	name, _, _ := strings.Cut(rest, "/")
	return name
}

// shared lists what every component may import, and why.
var shared = map[string]string{
	"config":            "settings, paths and versions, as values",
	"kube":              "Kubernetes rules that several components apply",
	"sys":               "Linux and process helpers",
	"controlplane/pki":  "certificates, as values",
	"network/nft":       "nftables rules, as values",
	"network/conntrack": "a netlink helper",
	"network/netdump":   "a netlink helper",
	"network/netnstest": "network namespaces for tests",

	"cluster/handle":           "the interface of a cluster, and its results, as values",
	"cluster/state/kubeconfig": "the only reader and writer of kubeconfigs",
}

// joins lists what may import any component, and why.
var joins = map[string]string{
	"app": "the composition root",
	"cli": "commands call a component directly when no server is running",
}

// procedures lists the packages whose job spans components: each with the reason, and with the only
// components that it may import. None of them is a component that runs pods or serves the API.
var procedures = map[string]struct{ why, imports string }{

	"kind": {"it translates and publishes what the node image does", "kind/clusterinfo kind/translate"},
	"kind/nodeimage": {"its programs supervise the server, join it to a cluster, and use its images and containers",
		`cluster/isolation/container cluster/state/control cluster/state/host cluster/access/imagestore
		controlplane/membership/join kind/clusterinfo kind/systempods kind/translate node runtime`},

	"cluster/lifecycle": {"it sequences up, down and recover",
		"controlplane/etcd controlplane/addons controlplane/membership/join diagnose/doctor"},
	"cluster/placement": {"it checks the host for rootless mode",
		"diagnose/doctor"},
	"cluster/operation/localnode": {"it joins, runs and removes agents on the server's host",
		"controlplane/membership/join userdata"},
	"cluster/server/cleanup": {"it removes what each component leaves behind",
		`network/cni network/floating network/packetfilter network/podnet node
		runtime userdata userdata/restorer`},
	"cluster/server/sockets": {"the keeper holds them",
		"runtime"},
	"cluster/server/standby": {"its process has a cgroup in the cluster's, like the keeper",
		"runtime"},
	"cluster/isolation/enclave": {"it opens the host's firewalls",
		"network/packetfilter"},
	"cluster/state/host": {"clusters share the host's directories",
		"network/cni"},
	"cluster/access/userconfig": {"it writes kubeconfigs with registered credentials",
		"controlplane/credentials"},
	"cluster/access/connect": {"it reaches nodes and other servers",
		"controlplane/membership/join"},
	"cluster/access/imagestore": {"it opens the store when no server runs",
		"runtime"},

	"cluster/template": {"it copies what each component stores, and stops before the node's eviction threshold",
		"controlplane/apiserver controlplane/etcd node runtime userdata/archive userdata/archiver userdata/repository userdata/restorer"},

	"userdata": {"it tells users' files from those that a node's root filesystem starts with",
		"node"},
	"userdata/collector": {"it asks all nodes for their volumes and images",
		"cluster/access/connect cluster/access/imagestore cluster/state/control"},
	"userdata/usage": {"it asks all nodes",
		"cluster/access/connect"},
	"userdata/schedule": {"it reports its status",
		"cluster/state/control"},
	"userdata/mover": {"its two sides meet in the control API",
		"cluster/access/connect cluster/state/control"},
	"userdata/restorer": {"it replaces and edits what each component stores, and asks the scheduler where restored pods fit",
		`cluster/access/connect cluster/operation/localnode cluster/state/control cluster/state/host controlplane/credentials
		controlplane/etcd controlplane/membership/join`},

	"controlplane/membership": {"joining takes a Node and an etcd member, and it reports the members",
		"cluster/state/control controlplane/etcd controlplane/membership/join"},

	"network/nodenet": {"it assembles a node's network components, which safe mode can pause, and configures the allocator of ranges",
		`cluster/server/safemode controlplane/controllers network/cni network/dns network/liveness network/packetfilter
		network/podnet network/policy network/proxy`},

	"diagnose/why": {"it queries the nodes, and evaluates policies as they do",
		"cluster/access/connect cluster/state/control network/policy"},
	"diagnose/doctor": {"it checks rootless mode, eviction thresholds and a running node",
		"cluster/state/control cluster/isolation/rootless node"},
	"diagnose/netcheck": {"it attaches test pods as the runtime does", "network/packetfilter runtime"},
}

// Components interact through the API or through a port that the consumer declares, so that each can be read, tested
// and replaced independently.
func TestSiblingsDoNotImportEachOther(t *testing.T) {
	needed := map[[2]string]bool{}
	for _, p := range list(t, "./internal/...") {
		from := component(p.ImportPath)
		if joins[from] != "" || strings.HasSuffix(p.ImportPath, "/apitest") { // the test API server uses a real etcd
			continue
		}
		allowed := strings.Fields(procedures[from].imports)
		for _, i := range p.Imports {
			to := component(i)
			if to != "" && to != from && !isLower(to, from) && shared[to] == "" && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s: declare a port in %s and join the two in internal/app", p.ImportPath, i, from)
			}
			needed[[2]string{from, to}] = true
		}
	}

	for from, exception := range procedures {
		for to := range strings.FieldsSeq(exception.imports) {
			if !needed[[2]string{from, to}] {
				t.Errorf("%s does not import %s: delete the exception", from, to)
			}
		}
	}
}

// Whatever another package needs from the command line belongs in config or cluster.
func TestOnlyMainImportsCLI(t *testing.T) {
	for _, p := range list(t, "./internal/...") {
		if component(p.ImportPath) != "cli" && slices.Contains(p.Imports, module+"internal/cli") {
			t.Errorf("%s imports internal/cli", p.ImportPath)
		}
	}
}

// The command line reaches containers through handle.Driver.
func TestOnlyMainImportsDriver(t *testing.T) {
	for _, p := range list(t, "./internal/...") {
		for _, i := range p.Imports {
			if component(i) == "driver" && component(p.ImportPath) != "driver" {
				t.Errorf("%s imports %s", p.ImportPath, i)
			}
		}
	}
}

func TestOnlyMainImportsCompositionRoot(t *testing.T) {
	for _, p := range list(t, "./...") {
		for _, i := range p.Imports {
			if component(i) == "app" && p.ImportPath != module+"cmd/proa" && component(p.ImportPath) != "app" {
				t.Errorf("%s imports %s", p.ImportPath, i)
			}
		}
	}
}

// unlinked lists the packages that each binary must not link, and why.
var unlinked = []struct{ binary, prefix, why string }{
	{"cmd/proa", "k8s.io/kubernetes", "proa is independent of upstream's components"},
	{"cmd/proa", "github.com/opencontainers/runc", "libcontainer's init must re-execute the small keeper, never proa"},
	{"internal/config/settings", "k8s.io/client-go", "the client for macOS and Windows reads the table of settings"},
	{"internal/config/settings", "golang.org/x/sys/unix", "the client for macOS and Windows reads the table of settings"},
	{"cmd/proa-keeper", "k8s.io/", "the keeper is one small process a node"},
	{"cmd/proa-keeper", "google.golang.org/grpc", "the keeper is one small process a node"},
	{"cmd/proa-keeper", "github.com/containerd/containerd", "images are proa's business, so that the keeper needs no upgrades"},
}

func TestBinariesDoNotLinkForbiddenPackages(t *testing.T) {
	for _, rule := range unlinked {
		for _, p := range list(t, "./"+rule.binary) {
			for _, d := range p.Deps {
				if strings.HasPrefix(d, rule.prefix) {
					t.Errorf("%s links %s: %s", rule.binary, d, rule.why)
				}
			}
		}
	}
}

func TestProductLinksNoTestHelper(t *testing.T) {
	helper := regexp.MustCompile(`(test|fake)$|/test/`)
	for _, p := range list(t, "./cmd/...", "./hack/...") {
		for _, d := range p.Deps {
			isFeature := strings.HasSuffix(d, "/envtest") // it is named after controller-runtime's package
			if strings.HasPrefix(d, module) && helper.MatchString(d) && !isFeature {
				t.Errorf("%s links %s", p.ImportPath, d)
			}
		}
	}
}

// Deciders take the time as an argument and use no client, so that tests can replay any point in a pod's lifecycle.
var pure = []string{
	"internal/node/podlife", "internal/node/podstatus", "internal/diagnose/why/cause", "internal/diagnose/why/explain", "internal/config/plan",
	"internal/config/target", "internal/diagnose/why/finding", "internal/diagnose/why/logs", "internal/diagnose/why/snapshot",
	"internal/diagnose/why/container", "internal/diagnose/why/remedy",
}

func TestDecidersArePure(t *testing.T) {
	forbidden := map[string]string{
		"os": "files", "net": "networks", "net/http": "networks", "context": "cancellation", "log/slog": "logs", "sync": "goroutines",
		"k8s.io/client-go/kubernetes": "clients", "math/rand": "chance", "math/rand/v2": "chance",
	}
	for _, path := range pure {
		for _, p := range list(t, "./"+path) {
			for _, i := range p.Imports {
				if what := forbidden[i]; what != "" {
					t.Errorf("%s imports %s: a decider knows no %s", p.ImportPath, i, what)
				}
			}
		}
	}
}

// The conformance suite needs upstream's source. It is a separate module, so that nothing else can depend on that
// source.
func TestOnlyConformanceModuleDependsOnUpstream(t *testing.T) {
	all, err := packages()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		for _, dep := range p.Deps {
			if strings.HasPrefix(dep, "k8s.io/kubernetes/") {
				t.Errorf("%s depends on %s", p.ImportPath, dep)
			}
		}
	}
}
