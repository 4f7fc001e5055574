package nodeconfig

import (
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	kubelet "k8s.io/kubelet/config/v1beta1"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/plan"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/shutdown"
)

const head = "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"

func TestParseErrors(t *testing.T) {
	for name, tc := range map[string]struct{ in, want string }{
		"a field that is not there": {head + "maxPodz: 3\n", `strict decoding error: unknown field "maxPodz"`},
		"two of them":               {head + "a: 1\nb: 2\n", `strict decoding error: unknown field "a", unknown field "b"`},
		"a field set twice":         {head + "maxPods: 3\nmaxPods: 4\n", `key "maxPods" already set in map`},
		"another case":              {head + "maxpods: 3\n", `unknown field "maxpods"`},
		"a wrong type":              {head + "maxPods: many\n", "cannot unmarshal string into Go struct field"},
		"another kind":              {"apiVersion: v1\nkind: Pod\n", `expected kind KubeletConfiguration and apiVersion kubelet.config.k8s.io/v1beta1, got "Pod" and "v1"`},
		"no YAML":                   {"{", "did not find expected"},
	} {
		if _, _, err := Parse([]byte(tc.in)); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %s", name, err, tc.want)
		}
	}
}

// TestParseReportsUnsupportedFields also checks that empty fields, of which kubeadm writes many, are not reported.
func TestParseReportsUnsupportedFields(t *testing.T) {
	_, ignored, err := Parse([]byte(head + `
maxPods: 50
cgroupDriver: systemd
syncFrequency: 0s
cpuManagerReconcilePeriod: 0s
authentication: {anonymous: {enabled: false}, webhook: {cacheTTL: 0s}, x509: {clientCAFile: ""}}
memorySwap: {}
rotateCertificates: true
enableDebuggingHandlers: false
failSwapOn: false
featureGates: {ImageVolume: false}
authorization: {mode: Webhook, webhook: {cacheAuthorizedTTL: 1s}}
`))
	want := []string{"cgroupDriver", "enableDebuggingHandlers", "featureGates", "rotateCertificates", "authorization.webhook"}
	if err != nil || !slices.Equal(ignored, want) {
		t.Errorf("ignored %v, %v, want %v", ignored, err, want)
	}
}

func TestFalseIsReportedOnlyIfTheNodeBehavesOtherwise(t *testing.T) {
	var fixed kubelet.KubeletConfiguration
	showFixed(&fixed)
	for member, value := range reflect.ValueOf(fixed).Fields() {
		if member.Type != reflect.TypeFor[bool]() && member.Type != reflect.TypeFor[*bool]() {
			continue
		}
		name, _, _ := strings.Cut(member.Tag.Get("json"), ",")
		want := name == "enableControllerAttachDetach" || !value.IsZero() && reflect.Indirect(value).Bool()
		if _, ignored, err := Parse([]byte(head + name + ": false")); err != nil || (len(ignored) > 0) != want {
			t.Errorf("%s: ignored %v, %v, want a report: %t", name, ignored, err, want)
		}
	}

	if _, ignored, err := Parse([]byte(head + "featureGates: {AllAlpha: false, CSIVolumeHealth: false}")); err != nil || len(ignored) > 0 {
		t.Errorf("gates that are off anyway: ignored %v, %v, want no report", ignored, err)
	}
}

func TestEverySupportedFieldExists(t *testing.T) {
	for _, name := range supportedFields {
		// A field that doesn't exist is rejected whatever its value is, one that does only for a wrong type.
		if _, _, err := Parse([]byte(head + name + ": null\n")); err != nil && strings.Contains(err.Error(), "unknown field") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestDefaults(t *testing.T) {
	s, err := NewSettings(kubelet.KubeletConfiguration{}, false)
	if err != nil {
		t.Fatal(err)
	}
	if s.Static.Path != DefaultManifests || s.ResolvConf != "/etc/resolv.conf" || s.Policy.RestartMax != 5*time.Minute || s.Images.HighPercent != 85 || s.Shutdown != nil || s.PodPIDs != 0 || !s.LogFiles || s.LogQueries {
		t.Errorf("%+v", s)
	}
	reserve := s.Register.Reserve
	if got := []int64{reserve.EvictionMemory.Of(1 << 30), reserve.EvictionDisk.Of(1000)}; !slices.Equal(got, []int64{100 << 20, 100}) {
		t.Errorf("kept free: %v", got)
	}
}

func TestOnlyAlwaysAllowTurnsAuthorizationOff(t *testing.T) {
	for mode, want := range map[kubelet.KubeletAuthorizationMode]struct{ open, invalid bool }{
		"": {}, "Webhook": {}, "AlwaysAllow": {open: true}, "alwaysallow": {invalid: true}, "RBAC": {invalid: true},
	} {
		s, err := NewSettings(kubelet.KubeletConfiguration{Authorization: kubelet.KubeletAuthorization{Mode: mode}}, false)
		shown := s.Configuration.Authorization.Mode
		if s.AlwaysAllow != want.open || (shown == "AlwaysAllow") != want.open || (err != nil) != want.invalid {
			t.Errorf("%q: got AlwaysAllow %t, %q in /configz and the error %v, want %+v", mode, s.AlwaysAllow, shown, err, want)
		}
	}
}

func TestSettings(t *testing.T) {
	c, ignored, err := Parse([]byte(head + `
staticPodPath: /srv/pods
staticPodURL: http://127.0.0.1/pods
staticPodURLHeader: {Authorization: [Bearer x]}
httpCheckFrequency: 3s
maxPods: 20
podPidsLimit: 500
resolvConf: ""
evictionHard: {memory.available: 1Gi}
evictionSoft: {nodefs.available: 20%}
evictionSoftGracePeriod: {nodefs.available: 2m}
evictionMaxPodGracePeriod: 30
containerLogMaxSize: 1Mi
containerLogMaxFiles: 3
crashLoopBackOff: {maxContainerRestartPeriod: 2s}
shutdownGracePeriod: 30s
shutdownGracePeriodCriticalPods: 10s
allowedUnsafeSysctls: ["kernel.msg*"]
systemReserved: {memory: 100Mi, cpu: 100m}
kubeReserved: {memory: 50Mi}
enableSystemLogHandler: false
enableSystemLogQuery: true
imagePullCredentialsVerificationPolicy: NeverVerify
cpuCFSQuota: false
userNamespaces: {idsPerPod: 131072}
`))
	if err != nil || ignored != nil {
		t.Fatal(ignored, err)
	}
	s, err := NewSettings(*c, false)
	if err != nil {
		t.Fatal(err)
	}
	if s.Static.Path != "/srv/pods" || s.Static.URL == "" || s.Static.Header.Get("Authorization") != "Bearer x" || s.Static.URLInterval != 3*time.Second {
		t.Errorf("static: %+v", s.Static)
	}
	if s.Register.Pods.Max != 20 || s.PodPIDs != 500 || s.ResolvConf != "" || s.Logs.MaxSize != 1<<20 || s.Logs.MaxFiles != 3 || s.LogFiles || !s.LogQueries || s.ImagePolicy.Mode != "NeverVerify" || !s.Limits.NoCPUQuota || s.IDsPerPod != 131072 {
		t.Errorf("%+v", s)
	}
	if s.Policy.RestartMax != 2*time.Second || s.Policy.RestartInitial != 2*time.Second {
		t.Errorf("back-off %s, at most %s", s.Policy.RestartInitial, s.Policy.RestartMax)
	}
	if diff := cmp.Diff([]shutdown.Step{{Priority: 0, Grace: 20 * time.Second}, {Priority: 2_000_000_000, Grace: 10 * time.Second}}, s.Shutdown); diff != "" {
		t.Error(diff)
	}
	if n := len(s.Eviction.Thresholds); n != 2 || s.Eviction.Thresholds[1].Signal != evict.NodeFSAvailable || s.Eviction.MaxSoftGrace != 30*time.Second {
		t.Errorf("%d thresholds: %+v", n, s.Eviction)
	}
	memory := s.Register.Reserve.Resources["memory"]
	if memory.String() != "150Mi" || s.Register.Reserve.EvictionMemory.Of(1) != 1<<30 || s.Register.Reserve.EvictionDisk.Of(100) != 0 {
		t.Errorf("reserved: %+v", s.Register.Reserve)
	}
}

func TestNewReportsAllValidationErrors(t *testing.T) {
	c, _, err := Parse([]byte(head + `
staticPodPath: relative
staticPodURL: "gopher://x"
port: 70000
maxPods: -1
containerLogMaxSize: big
containerLogMaxFiles: 1
crashLoopBackOff: {maxContainerRestartPeriod: 10m}
shutdownGracePeriod: 500ms
shutdownGracePeriodCriticalPods: 1h
imageGCHighThresholdPercent: 80
imageGCLowThresholdPercent: 90
imageMaximumGCAge: 1m
systemReserved: {gpu: "1"}
registerWithTaints: [{key: "a b", effect: Never}]
evictionHard: {memory.free: 1Gi}
allowedUnsafeSysctls: [vm.swappiness]
userNamespaces: {idsPerPod: 70000}
`))
	if err != nil {
		t.Fatal(err)
	}
	_, err = NewSettings(*c, false)
	if err == nil {
		t.Fatal("nothing was wrong")
	}
	for _, want := range []string{
		`staticPodPath: Invalid value: "relative"`, `staticPodURL: Invalid value`, `port: Invalid value: 70000`, `maxPods: Invalid value: -1`,
		`containerLogMaxSize: Invalid value: "big"`, `containerLogMaxFiles: Invalid value: 1`, `crashLoopBackOff.maxContainerRestartPeriod: Invalid value: "10m0s": must be between 1s and 300s`,
		`shutdownGracePeriod: Invalid value: "500ms"`, `shutdownGracePeriodCriticalPods: Invalid value: "1h0m0s": must not be more than`,
		`imageGCLowThresholdPercent: Invalid value: 90`, `imageMaximumGCAge: Invalid value: "1m0s"`, `systemReserved[gpu]: Unsupported value: "gpu"`,
		`registerWithTaints[0].key: Invalid value: "a b"`, `registerWithTaints[0].effect: Unsupported value: "Never"`,
		`evictionHard[memory.free]: Unsupported value`, `allowedUnsafeSysctls[0]: Invalid value: "vm.swappiness"`,
		`userNamespaces.idsPerPod: Invalid value: 70000: must be a multiple of 65536`,
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in %v", want, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(head + "maxPods: 3\nevictionHard: {memory.available: 1%}\n"))
	f.Add([]byte(`{"apiVersion":"kubelet.config.k8s.io/v1beta1","kind":"KubeletConfiguration","shutdownGracePeriod":"1s"}`))
	f.Fuzz(func(_ *testing.T, data []byte) {
		if c, _, err := Parse(data); err == nil {
			_, _ = NewSettings(*c, true)
		}
	})
}

func TestOverridesCannotLimitTheHostsCgroups(t *testing.T) {
	err := Override(&kubelet.KubeletConfiguration{}, "{systemReservedCgroup: /system.slice}")
	if err == nil || !strings.Contains(err.Error(), "kubelet.yaml") {
		t.Errorf("got %v", err)
	}
}

func TestStaticPodPathOfAnEphemeralCluster(t *testing.T) {
	l := layout.Layout{Data: t.TempDir()}
	for _, tc := range []struct {
		file string
		node config.Node
		want string
	}{
		{want: filepath.Join(l.Data, "manifests")},
		{file: "staticPodPath: /file", want: "/file"},
		{node: config.Node{Kubelet: `{"staticPodPath": "/inline"}`}, want: "/inline"},
		{file: "staticPodPath: /file", node: config.Node{ManifestPath: "/flag"}, want: "/flag"},
	} {
		if err := os.WriteFile(l.Kubelet(), []byte(head+tc.file), 0o600); err != nil {
			t.Fatal(err)
		}
		c := config.Config{Layout: l, Plan: plan.Plan{Lifetime: plan.Ephemeral}}
		c.Node = tc.node
		s, err := Load(c.NodeSettings(), l, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if s.Static.Path != tc.want {
			t.Errorf("static pods are read from %s, want %s", s.Static.Path, tc.want)
		}
	}
}
