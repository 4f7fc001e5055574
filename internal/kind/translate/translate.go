// Package translate converts kind's configuration to a proa.yaml. Every key is translated, reported as having no effect
// that a test could see, or rejected with an alternative, as keys.txt decides.
package translate

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"

	"github.com/proa-project/proa/internal/config/nodespec"
)

// Options holds what the translation needs besides the file.
type Options struct {
	Name, Image string // override the file's, unless empty
	Dir         string // the base of relative paths
	InContainer bool   // the cluster runs in a container, which already isolates it
	MinVersion  string // the value of MinVersionEnv
	// NoRoutes is set if the host routes to no cluster, so that each can have kind's default pod CIDR.
	NoRoutes bool
	// Built returns the minor version for which `kind build node-image` was given an image's name, or "".
	Built func(image string) string
	// FreePort returns an unused port of the host.
	FreePort func() (uint16, error)
}

// Cluster is the result of a translation.
type Cluster struct {
	Name       string // kind's
	Settings   map[string]any
	Nodes      []nodespec.Node
	Registries map[string]*Registry
	Notes      []string // lines for the user
}

// YAML returns the proa.yaml.
func (c Cluster) YAML() ([]byte, error) {
	keys := maps.Clone(c.Settings)
	keys["nodes"] = c.Nodes
	if len(c.Registries) > 0 {
		keys["registries"] = c.Registries
	}
	text := bytes.NewBufferString("apiVersion: proa.dev/v1alpha1\nkind: Cluster\nname: " + ProaName(c.Name) + "\n")
	encoder := yaml.NewEncoder(text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(keys), encoder.Close())
	return text.Bytes(), err
}

type translator struct {
	Cluster
	options  Options
	nodes    []*node
	kubelet  map[string]any               // the KubeletConfiguration of all nodes
	switches map[string]map[string]string // the entries of feature-gates and runtime-config
	volumes  nodespec.Mounts              // the extraVolumes of the control plane's components
	files    map[string]field             // settings whose values are paths in those components
	skipped  string                       // the version of kubeadm's API whose patches have no effect
	metrics  map[string]netip.AddrPort    // by the component's name in metrics-addresses
	tuning   []string
	unserved []string
	problems []string

	inNodeImage bool             // the input is the file that the real kind has generated
	nodeIPs     []string         // only then
	hostsDirs   []string         // likewise
	oidc        map[string]field // likewise, the API server's flags
}

// Translate returns the cluster that a configuration describes, or an error that lists every key that proa cannot honour.
func Translate(c v1alpha4.Cluster, o Options) (Cluster, error) {
	t := newTranslator(o, cmp.Or(o.Name, c.Name, DefaultName))
	if err := errors.Join(checkName(t.Name), t.addNodes(c.Nodes)); err != nil {
		return Cluster{}, err
	}
	t.version()
	t.skipped = t.skippedVersion(c)
	t.networking(c.Networking)
	for gate, on := range sorted(c.FeatureGates) {
		t.setSwitch("featureGates", featureGates, gate, strconv.FormatBool(on))
	}
	for api, on := range sorted(c.RuntimeConfig) {
		t.setSwitch("runtimeConfig", runtimeConfig, api, on)
	}
	t.patches("", c.KubeadmConfigPatches, c.KubeadmConfigPatchesJSON6902, t.nodes)
	for _, n := range t.nodes {
		t.patches(n.key+".", n.source.KubeadmConfigPatches, n.source.KubeadmConfigPatchesJSON6902, []*node{n})
	}
	t.containerd(c)
	t.finishSettings(c.Networking.DisableDefaultCNI)
	t.finishNodes()
	return t.result()
}

func newTranslator(o Options, name string) *translator {
	t := &translator{options: o, kubelet: defaultKubelet(), files: map[string]field{}, switches: map[string]map[string]string{}}
	t.Cluster = Cluster{Name: name, Settings: defaultSettings(), Registries: map[string]*Registry{}}
	t.metrics = map[string]netip.AddrPort{}
	t.oidc = map[string]field{}
	return t
}

// finishSettings derives the settings that depend on several keys. plugins is kind's disableDefaultCNI.
func (t *translator) finishSettings(plugins bool) {
	t.Settings["system-pods"] = SystemPods(plugins, t.Settings[serviceProxy] == false)
	t.finishSwitches()
	t.finishMetrics()
	t.resolveFiles()
}

func (t *translator) result() (Cluster, error) {
	if len(t.problems) > 0 {
		return Cluster{}, errors.New(strings.Join(t.problems, "\n"))
	}
	if slices.Sort(t.tuning); len(t.tuning) > 0 {
		t.note("proa does not need this tuning, and ignores it: %s", strings.Join(slices.Compact(t.tuning), ", "))
	}
	if slices.Sort(t.unserved); len(t.unserved) > 0 {
		t.note("proa does not serve these diagnostics: %s", strings.Join(slices.Compact(t.unserved), ", "))
	}
	return t.Cluster, nil
}

// defaultSettings returns the settings in which a kind cluster differs from proa's defaults.
func defaultSettings() map[string]any {
	return map[string]any{
		"service": false, "snapshot-interval": "0s", "localhost-ports": false, "private-host-paths": true,
		"storage-class": "standard", "service-account-issuer": "https://kubernetes.default.svc.cluster.local",
		"rancher-local-path": true, "register-once": true, "anonymous-auth": true,
	}
}

// SystemPods returns the value of the setting system-pods: the components for which kind would run pods. The arguments
// stand for disableDefaultCNI and the kubeProxyMode none.
func SystemPods(plugins, noProxy bool) []string {
	groups := []string{"control-plane", "dns", "storage"}
	if !plugins {
		groups = append(groups, "network")
	}
	if !noProxy {
		groups = append(groups, "proxy")
	}
	return groups
}

// defaultKubelet returns upstream's seccomp default. As in kind, a full disk removes neither pods nor images.
func defaultKubelet() map[string]any {
	return map[string]any{
		"seccompDefault": false, "imageGCHighThresholdPercent": 100,
		"evictionHard": map[string]any{"nodefs.available": "0%", "nodefs.inodesFree": "0%", "imagefs.available": "0%"},
	}
}

// maxLines limits the problems and the notes.
const maxLines = 200

func addLine(lines []string, line string) []string {
	if len(lines) == maxLines || slices.Contains(lines, line) {
		return lines
	}
	return append(lines, line)
}

func (t *translator) reject(key, format string, args ...any) {
	t.problems = addLine(t.problems, key+": "+fmt.Sprintf(format, args...))
}

func (t *translator) note(format string, args ...any) {
	t.Notes = addLine(t.Notes, fmt.Sprintf(format, args...))
}

func sorted[V any](m map[string]V) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}
