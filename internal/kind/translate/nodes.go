package translate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/kind/pkg/apis/config/v1alpha4"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/config/nodespec"
)

const (
	controlPlaneTaint = "node-role.kubernetes.io/control-plane:NoSchedule"
	// kubeadm gives the control plane this label. kind removes it and the taint if there are no workers.
	noLoadBalancersLabel = "node.kubernetes.io/exclude-from-external-load-balancers"
)

// node is a node under translation. Its Kubelet holds only what its own flags set.
type node struct {
	nodespec.Node
	key     string
	source  v1alpha4.Node
	mounts  nodespec.Mounts
	patched map[string]any // the fields of the KubeletConfiguration that its directory of patches sets

	hostDirs map[string]hostDir // by registry
}

func newNode() *node {
	return &node{
		Node:    nodespec.Node{Labels: map[string]string{}, Kubelet: map[string]any{}},
		patched: map[string]any{}, hostDirs: map[string]hostDir{},
	}
}

func (t *translator) addNodes(all []v1alpha4.Node) error {
	if len(all) == 0 {
		all = []v1alpha4.Node{{}}
	}
	if len(all) > nodespec.Max {
		return fmt.Errorf("nodes: a cluster can have at most %d nodes on one host", nodespec.Max)
	}
	t.nodes = []*node{nil}
	for i, source := range all {
		n := newNode()
		n.key = fmt.Sprintf("nodes[%d]", i)
		n.source = source
		switch role := cmp.Or(source.Role, v1alpha4.ControlPlaneRole); {
		case role == v1alpha4.WorkerRole:
			t.nodes = append(t.nodes, n)
		case role != v1alpha4.ControlPlaneRole:
			return fmt.Errorf("%s.role: %.60q is not a valid node role", n.key, role)
		case t.nodes[0] != nil:
			t.reject(n.key+".role", "a cluster has one control plane per host: make this node a worker, or add servers on other hosts with `proa join`")
		default:
			t.nodes[0] = n
		}
	}
	if t.nodes[0] == nil {
		return errors.New("nodes: must have at least one control-plane node")
	}
	if len(t.nodes) > 1 {
		t.nodes[0].Taints, t.nodes[0].Labels[noLoadBalancersLabel] = []string{controlPlaneTaint}, ""
	}
	for i, n := range t.nodes {
		n.Name = nodeName(t.Name, i)
		maps.Copy(n.Labels, n.source.Labels)
		t.addMounts(n)
	}
	return nil
}

// version selects the Kubernetes version by the nodes' images.
func (t *translator) version() {
	for _, n := range t.nodes {
		key, image := n.key+".image", n.source.Image
		if t.options.Image != "" {
			key, image = "--image", t.options.Image
		}
		if image == "" {
			continue
		}
		built := t.options.Built(image)
		minor := t.served(key, cmp.Or(built, Minor(image)))
		switch before, set := t.Settings["kubernetes-version"]; {
		case minor == "":
			t.reject(key, "proa uses only the Kubernetes version in an image's tag, and %.200q has none: write kindest/node:v1.X.Y, with or without a digest", image)
		case set && before != minor:
			t.reject(key, "all nodes run one Kubernetes version: use %s here too", before)
		default:
			t.Settings["kubernetes-version"] = minor
		}
		if built == "" && !strings.Contains(image, "kindest/node") {
			t.note("the image %s selects Kubernetes %s; nodes have the host's files instead of the image's", image, minor)
		}
	}
}

// MinVersionEnv is the environment variable with the version that replaces those that are too old.
const MinVersionEnv = "PROA_KIND_MIN_VERSION"

// served returns the minor version that runs for a requested one. An old one is an error by default, because a test matrix
// must not pass on another version.
func (t *translator) served(key, minor string) string {
	number, err := strconv.Atoi(strings.TrimPrefix(minor, "1."))
	if err != nil || kubeversion.Minor(number) >= kubeversion.Oldest {
		return minor
	}
	if t.options.MinVersion == "" {
		t.reject(key, "proa serves Kubernetes %s to %s, not %s: choose one of them, or set %s=%[1]s to run that instead of older versions",
			kubeversion.Oldest, kubeversion.Latest, minor, MinVersionEnv)
		return minor
	}

	replacement, err := kubeversion.ParseMinor(t.options.MinVersion)
	if err != nil {
		t.reject(MinVersionEnv, "%v", err)
		return minor
	}
	t.note("the cluster runs Kubernetes %s instead of %s, because %s is set", replacement, minor, MinVersionEnv)
	return replacement.String()
}

const (
	installCA    = "install the CA on the host, or mount it elsewhere and set the registry's tls.ca_file in containerdConfigPatches"
	generatedCA  = "use the CA that proa generates"
	generatedKey = "use the key that proa generates, whose public part is at /openid/v1/jwks"
	patchKubelet = "use a KubeletConfiguration patch"
)

// stateDirs are mounted to put a node's state on a faster or larger disk.
var stateDirs = []string{"/var/lib/etcd", "/var/lib/containerd", "/var/lib/kubelet"}

// unreadPaths are paths at which a mount configures kind's node itself, each with its replacement.
var unreadPaths = map[string]string{
	"/etc/hosts":                       "edit the host's file, or add a hosts block to the ConfigMap kube-system/coredns",
	"/usr/local/share/ca-certificates": installCA,
	"/var/lib/kubelet/pods":            "remove it",
	"/etc/containerd/config.toml":      "set mirrors in containerdConfigPatches",
	"/etc/cni":                         "use the built-in network, or `proa up --cni-conf-dir`",
	"/etc/kubernetes/manifests":        "mount the manifests elsewhere, and set staticPodPath in a KubeletConfiguration patch",
	"/etc/kubernetes/pki/ca.crt":       generatedCA,
	"/etc/ssl/certs":                   installCA,
	"/var/local-path-provisioner":      "mount the directory elsewhere, and create a PersistentVolume with that hostPath",

	"/etc/kubernetes/pki/ca.key": generatedCA,
	"/etc/kubernetes/pki/sa.key": generatedKey,
	"/etc/kubernetes/pki/sa.pub": generatedKey,

	"/etc/default/kubelet":                     patchKubelet,
	"/var/lib/kubelet/config.yaml":             patchKubelet,
	"/var/lib/kubelet/kubeadm-flags.env":       patchKubelet,
	"/etc/systemd/system/kubelet.service.d":    patchKubelet,
	"/etc/systemd/system/containerd.service.d": "use containerdConfigPatches, or set proxy variables for `kind create cluster`",
}

// provides reports whether a mount is at or below a path of the node, or is the directory of a file with that path.
func provides(mount nodespec.Mount, nodePath string) bool {
	if mount.Node != path.Dir(nodePath) {
		return strings.HasPrefix(mount.Node+"/", nodePath+"/")
	}
	info, err := os.Stat(filepath.Join(mount.Host, path.Base(nodePath)))
	return err == nil && info.Mode().IsRegular()
}

func (t *translator) addMounts(n *node) {
	for i, m := range n.source.ExtraMounts {
		key := fmt.Sprintf("%s.extraMounts[%d]", n.key, i)
		if m.HostPath == "" || !path.IsAbs(m.ContainerPath) {
			t.reject(key, "needs a hostPath and an absolute containerPath")
			continue
		}
		mount := nodespec.Mount{Host: m.HostPath, Node: path.Clean(m.ContainerPath), ReadOnly: m.Readonly}
		if !filepath.IsAbs(mount.Host) && !path.IsAbs(mount.Host) {
			mount.Host = filepath.Join(t.options.Dir, mount.Host)
		}
		if slices.Contains(stateDirs, mount.Node) {
			t.note("%s is ignored: proa keeps the contents of %s in its data directory", key, mount.Node)
			continue
		}
		for unread, alternative := range sorted(unreadPaths) {
			if provides(mount, unread) {
				t.reject(key, "proa's nodes do not use a mount at %s: %s", unread, alternative)
			}
		}
		if m.SelinuxRelabel {
			t.note("%s.selinuxRelabel: proa does not relabel the host's files; if SELinux denies access, use `chcon -R -t container_file_t`", key)
		}
		n.mounts = append(n.mounts, mount)
		if !strings.HasPrefix(mount.Node, "/etc/containerd/") { // only this translation reads those
			n.Mounts = append(n.Mounts, mount.String())
		}
	}
}

func (t *translator) addPorts(n *node, defaultAddress string) {
	for i, m := range n.source.ExtraPortMappings {
		if p, err := t.port(m, defaultAddress); err != nil {
			t.reject(fmt.Sprintf("%s.extraPortMappings[%d]", n.key, i), "%v", err)
		} else {
			n.Ports = append(n.Ports, p.String())
		}
	}
}

func (t *translator) port(m v1alpha4.PortMapping, defaultAddress string) (p nodespec.Port, err error) {
	addr, err := netip.ParseAddr(cmp.Or(m.ListenAddress, defaultAddress))
	hostPort := uint16(m.HostPort)
	switch {
	case err != nil:
		return p, fmt.Errorf("invalid listenAddress: %.60q", m.ListenAddress)
	case m.Protocol == v1alpha4.PortMappingProtocolSCTP:
		return p, errors.New("only TCP and UDP ports can be mapped: connect to the node's InternalIP for SCTP")
	case m.ContainerPort < 1 || m.ContainerPort > math.MaxUint16:
		return p, fmt.Errorf("invalid containerPort: %d", m.ContainerPort)
	case m.HostPort < -1 || m.HostPort > math.MaxUint16:
		return p, fmt.Errorf("invalid hostPort: %d", m.HostPort)
	case m.HostPort <= 0:
		hostPort, err = t.options.FreePort()
		t.note("the host's port %d leads to the node's port %d", hostPort, m.ContainerPort)
	}
	return nodespec.Port{Host: netip.AddrPortFrom(addr, hostPort), Node: uint16(m.ContainerPort), UDP: m.Protocol == v1alpha4.PortMappingProtocolUDP}, err
}

// finishNodes completes the nodes once all patches have been applied.
func (t *translator) finishNodes() {
	if len(t.nodes) == 1 {
		t.nodes[0].Taints = slices.DeleteFunc(t.nodes[0].Taints, func(taint string) bool { return taint == controlPlaneTaint })
	}
	for i, n := range t.nodes {
		result := n.Node
		result.Kubelet = t.kubeletOf(n)
		n.resolveKubeletFiles(result.Kubelet)
		if i > 0 && result.Kubelet["staticPodPath"] == nil && reflect.DeepEqual(result.Kubelet, t.Nodes[0].Kubelet) {
			result.Kubelet = nil // inherited
		}
		t.Nodes = append(t.Nodes, result)
	}
}

// resolveKubeletFiles follows the paths in a node's KubeletConfiguration to the host.
func (n *node) resolveKubeletFiles(fields map[string]any) {
	file, set := fields["resolvConf"].(string)
	if !set {
		file = "/etc/resolv.conf"
	}
	if m, mounted := n.mounts.Resolve(file); mounted {
		fields["resolvConf"] = m.Host
	}
	file, _ = fields["staticPodPath"].(string)
	delete(fields, "staticPodPath") // the host's own manifests must not run
	if m, mounted := n.mounts.Resolve(file); mounted {
		fields["staticPodPath"] = m.Host
	}
}
