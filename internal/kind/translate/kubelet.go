package translate

import (
	"cmp"
	"maps"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

// registration applies a field of an InitConfiguration or a JoinConfiguration.
func (t *translator) registration(n *node, f field) {
	switch f.name {
	case "nodeRegistration":
		t.nodeRegistration(n, f)
	case "patches":
		t.patchDirectory(n, f.get("directory"))
	case "skipPhases":
		for _, phase := range t.items(f) {
			t.skipPhase(phase)
		}
	default:
		t.unsupported(f)
	}
}

const proxyPhase = "addon/kube-proxy"

func (t *translator) skipPhase(f field) {
	switch f.text() {
	case "preflight", "show-join-command", "upload-certs":
	case proxyPhase:
		t.proxyMode(f.key, noProxy)
	default:
		t.reject(f.key, "proa cannot skip %.60q: remove it", f.text())
	}
}

func (t *translator) nodeRegistration(n *node, f field) {
	if taints := f.get("taints"); taints.value != nil {
		n.Taints = nil
		for _, taint := range t.items(taints) {
			pair := strings.TrimSuffix(taint.get("key").text()+"="+taint.get("value").text(), "=")
			n.Taints = append(n.Taints, pair+":"+taint.get("effect").text())
		}
	}
	for _, entry := range t.entries(f) {
		switch {
		case entry.name == "taints":
		case entry.name == "name" && n != t.nodes[0]:
			n.Name = entry.text()
		case entry.name == "kubeletExtraArgs":
			for _, flag := range t.flags(entry) {
				t.kubeletFlag(n, flag)
			}
		default:
			t.unsupported(entry)
		}
	}
}

// renamedFlags maps the kubelet's flags to the fields of its configuration, where the names differ in more than style.
var renamedFlags = map[string]string{
	"pod-max-pids": "podPidsLimit", "pod-manifest-path": "staticPodPath", "manifest-url": "staticPodURL",
	"image-gc-high-threshold": "imageGCHighThresholdPercent", "image-gc-low-threshold": "imageGCLowThresholdPercent",
	"minimum-image-ttl-duration": "imageMinimumGCAge", "event-qps": "eventRecordQPS", "registry-qps": "registryPullQPS",
	"kube-api-content-type": "contentType", "contention-profiling": "enableContentionProfiling",
	"rotate-server-certificates": "serverTLSBootstrap", "reserved-cpus": "reservedSystemCPUs",
}

// fieldOfFlag returns the name of the KubeletConfiguration's field that a flag sets, or "", and the flag's value in its type.
func fieldOfFlag(flag field) (name string, value any) {
	wanted := cmp.Or(renamedFlags[flag.name], strings.ReplaceAll(flag.name, "-", ""))
	for member := range reflect.TypeFor[kubelet.KubeletConfiguration]().Fields() {
		if name, _, _ := strings.Cut(member.Tag.Get("json"), ","); strings.EqualFold(name, wanted) {
			return name, parseFlag(flag, member.Type)
		}
	}
	return "", nil
}

func parseFlag(flag field, to reflect.Type) (value any) {
	if to.Kind() == reflect.Pointer {
		to = to.Elem()
	}
	switch {
	case flag.name == "eviction-hard" || flag.name == "eviction-soft":
		return flag.pairs("<")
	case to.Kind() == reflect.Map:
		return flag.pairs("=")
	case to.Kind() == reflect.Slice:
		return flag.words()
	case to.Kind() == reflect.String || to.Kind() == reflect.Struct: // the latter is a duration
		return flag.text()
	case yaml.Unmarshal([]byte(flag.text()), &value) != nil:
		return flag.text()
	}
	return value
}

func (t *translator) kubeletFlag(n *node, f field) {
	own := scopes()["kubelet"].find(f.name)
	if name, value := fieldOfFlag(f); name != "" && own.decision == "" {
		if t.decide(scopes()[KubeletKind].find(name), f) {
			n.Kubelet[name] = value
		}
		return
	}

	switch {
	case !t.decide(own, f):
	case f.name == featureGates:
		t.switchesFlag(f)
	case f.name == "authorization-mode":
		n.Kubelet["authorization"] = map[string]any{"mode": f.text()}
	case f.name == "node-labels":
		maps.Copy(n.Labels, f.pairs("="))
	case f.name == "register-with-taints" && n != t.nodes[0]:
		n.Taints = f.words() // kubeadm passes a worker's other taints in the same flag
	case f.name == "register-with-taints":
		n.Taints = append(n.Taints, f.words()...)
	case !t.inNodeImage: // the others need a server process per node
		t.unsupported(f)
	case f.name == "node-ip":
		t.nodeIPs = f.words()
	default: // proa has a setting with the same name
		t.Settings[f.name] = f.text()
	}
}

// kubeletField merges a field into the KubeletConfiguration of all nodes.
func (t *translator) kubeletField(_ *node, f field) { t.mergeKubelet(t.kubelet, f) }

func (t *translator) mergeKubelet(fields map[string]any, f field) {
	switch before, isMap := fields[f.name].(map[string]any); {
	case f.value == nil:
		delete(fields, f.name)
	case f.name == "featureGates":
		t.setGates(f)
	case isMap:
		for _, entry := range t.entries(f) {
			before[entry.name] = entry.value
		}
		maps.DeleteFunc(before, func(_ string, value any) bool { return value == nil })
	default:
		fields[f.name] = f.value
	}
}

// kubeletOf returns a node's KubeletConfiguration. Its flags take precedence over its patches.
func (t *translator) kubeletOf(n *node) map[string]any {
	fields := maps.Clone(t.kubelet)
	if hard, isMap := fields["evictionHard"].(map[string]any); isMap && len(hard) == 0 {
		delete(fields, "evictionHard") // kubeadm omits the empty map, so the kubelet's defaults apply
	}
	maps.Copy(fields, n.patched)
	maps.Copy(fields, n.Kubelet)
	return fields
}
