package nodeconfig

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubelet "k8s.io/kubelet/config/v1beta1"
	kjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/config/kubeversion"
)

const (
	apiVersion = "kubelet.config.k8s.io/v1beta1"
	kind       = "KubeletConfiguration"
)

// supportedFields are the fields of a KubeletConfiguration that have an effect.
var supportedFields = []string{
	"allowedUnsafeSysctls", "authorization",
	"clusterDNS", "clusterDomain", "containerLogMaxFiles", "containerLogMaxSize", "containerLogMonitorInterval",
	"containerRuntimeEndpoint", "cpuCFSQuota", "crashLoopBackOff", "defaultPodSysctls",
	"enableSystemLogHandler", "enableSystemLogQuery", "enforceNodeAllocatable", "evictionHard",
	"evictionMaxPodGracePeriod", "evictionMinimumReclaim",
	"evictionPressureTransitionPeriod", "evictionSoft", "evictionSoftGracePeriod", "fileCheckFrequency", "httpCheckFrequency",
	"imageGCHighThresholdPercent", "imageGCLowThresholdPercent", "imageMaximumGCAge", "imageMinimumGCAge", "imagePullCredentialsVerificationPolicy", "kubeReserved", "maxPods",
	"memorySwap", "mergeDefaultEvictionSettings", "podPidsLimit", "port", "preloadedImagesVerificationAllowlist", "providerID", "registerWithTaints", "resolvConf", "seccompDefault",
	"shutdownGracePeriod", "shutdownGracePeriodByPodPriority", "shutdownGracePeriodCriticalPods", "singleProcessOOMKill", "staticPodPath",
	"staticPodURL", "staticPodURLHeader", "systemCgroups", "systemReserved", "userNamespaces",
}

// fileOnlyFields are supported too, but not by Override. A kind configuration that sets them means the cgroups of a node's
// container, and must not limit the host's services instead.
var fileOnlyFields = []string{"kubeReservedCgroup", "systemReservedCgroup"}

// Parse reads a configuration in YAML or JSON. It also returns the names of the fields that are set but unsupported.
func Parse(data []byte) (c *kubelet.KubeletConfiguration, ignored []string, err error) {
	raw, err := yaml.YAMLToJSONStrict(data)
	if err != nil {
		return nil, nil, fmt.Errorf("strict decoding error: %w", err)
	}
	var kindOf metav1.TypeMeta
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &kindOf); err != nil {
		return nil, nil, err
	}
	if kindOf.APIVersion != apiVersion || kindOf.Kind != kind {
		return nil, nil, fmt.Errorf("expected kind %s and apiVersion %s, got %q and %q", kind, apiVersion, kindOf.Kind, kindOf.APIVersion)
	}
	c = &kubelet.KubeletConfiguration{}
	strict, err := kjson.UnmarshalStrict(raw, c)
	if err = errors.Join(err, errors.Join(strict...)); err != nil {
		return nil, nil, fmt.Errorf("strict decoding error: %s", strings.ReplaceAll(err.Error(), "\n", ", "))
	}
	var fields map[string]any
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &fields); err != nil {
		return nil, nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		known := name == "apiVersion" || name == "kind" || slices.Contains(supportedFields, name) || slices.Contains(fileOnlyFields, name)
		if !known && isSet(name, fields[name]) {
			ignored = append(ignored, name)
		}
	}
	if c.Authorization.Webhook != (kubelet.KubeletWebhookAuthorization{}) {
		ignored = append(ignored, "authorization.webhook")
	}
	return c, ignored, nil
}

// Override sets fields of a configuration from a YAML or JSON map without apiVersion and kind. Unsupported fields are errors.
func Override(c *kubelet.KubeletConfiguration, text string) error {
	var fields map[string]any
	if err := yaml.UnmarshalStrict([]byte(text), &fields); err != nil {
		return errors.New("must be a map, such as {seccompDefault: false}")
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if slices.Contains(fileOnlyFields, name) {
			return fmt.Errorf("the field %q limits a cgroup of the whole host: remove it, or set it in kubelet.yaml", name)
		}
		if !slices.Contains(supportedFields, name) {
			return fmt.Errorf("the field %.60q is not supported: remove it, or use one that "+
				"the manual's page \"Configuration files\" lists", name)
		}
	}
	raw, err := yaml.YAMLToJSON([]byte(text))
	if err != nil {
		return err
	}
	strict, err := kjson.UnmarshalStrict(raw, c)
	return errors.Join(err, errors.Join(strict...))
}

// alwaysOn are the unsupported switches that are on in proa. The others are off by default, or proa lacks what they turn on.
var alwaysOn = []string{
	"cgroupsPerQOS", "enableControllerAttachDetach", "enableDebuggingHandlers", "enableServer", "localStorageCapacityIsolation",
	"registerNode",
}

// isSet reports whether a top-level field asks for something. False does so only if it would turn something off.
func isSet(name string, value any) bool {
	if gates, isMap := value.(map[string]any); isMap && name == "featureGates" {
		var defaults kubeversion.API
		for gate := range gates {
			if defaults.Enabled(gate) {
				return true
			}
		}
	}
	return !isEmpty(value) || value == false && slices.Contains(alwaysOn, name)
}

// isEmpty reports whether a value is the same as an unset field. Such values cause no warning, because
// generated configuration files list every field.
func isEmpty(value any) bool {
	if value == nil || value == "0s" {
		return true
	}
	v := reflect.ValueOf(value)
	if v.Kind() != reflect.Map {
		return v.IsZero()
	}
	for _, key := range v.MapKeys() {
		if !isEmpty(v.MapIndex(key).Interface()) {
			return false
		}
	}
	return true
}
