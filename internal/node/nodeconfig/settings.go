package nodeconfig

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	kubelet "k8s.io/kubelet/config/v1beta1"
	"k8s.io/utils/ptr"

	"github.com/proa-project/proa/internal/config/nodespec"
	"github.com/proa-project/proa/internal/kube/saturate"
	"github.com/proa-project/proa/internal/node/container"
	"github.com/proa-project/proa/internal/node/evict"
	"github.com/proa-project/proa/internal/node/execute"
	"github.com/proa-project/proa/internal/node/imagegc"
	"github.com/proa-project/proa/internal/node/logrotate"
	"github.com/proa-project/proa/internal/node/podlife"
	"github.com/proa-project/proa/internal/node/pullauth"
	"github.com/proa-project/proa/internal/node/register"
	"github.com/proa-project/proa/internal/node/shutdown"
	"github.com/proa-project/proa/internal/node/static"
)

// DefaultManifests is the default directory of static pod manifests.
const DefaultManifests = "/etc/kubernetes/manifests"

// Settings holds the configurations of the node's components. Only the user-configurable fields are set.
type Settings struct {
	Static   static.Config
	Eviction evict.Config
	Images   imagegc.Policy
	Logs     logrotate.Config
	Register register.Config
	Shutdown []shutdown.Step
	Policy   podlife.Policy
	Limits   container.LimitPolicy
	Mounts   nodespec.Mounts

	PrivateHostPaths bool // volumes outside Mounts are kept in the data directory; Load leaves it to its caller

	Port          int32 // port of the node's HTTPS server; 0 = 10250, or a free port if that is in use
	PodPIDs       int64 // limit of processes and threads in a pod; 0 = no limit
	IDsPerPod     int64 // number of UIDs and GIDs per pod user namespace; 0 selects the default
	Sysctls       container.AllowedSysctls
	ClusterDomain string
	ClusterDNS    []string
	ResolvConf    string // "" = none
	RuntimeSocket string // "" = the built-in runtime
	LogFiles      bool   // serve the node's log directory
	LogQueries    bool   // also serve the logs of the host's services
	AlwaysAllow   bool   // the node's API serves every authenticated client
	ImagePolicy   pullauth.Policy
	// DefaultSysctls are set in each pod that has their namespace.
	DefaultSysctls container.DefaultSysctls
	// EnforceAllocatable caps the combined usage of all pods at the node's capacity minus the reserved resources.
	EnforceAllocatable bool
	ReservedCgroups    []ReservedCgroup
	// Configuration is the source of these settings, with the defaults filled in.
	Configuration *kubelet.KubeletConfiguration
}

// NewSettings builds settings from a configuration. Fields that are not set have their defaults. separateImageFS specifies that
// images are on a dedicated file system.
func NewSettings(c kubelet.KubeletConfiguration, separateImageFS bool) (*Settings, error) {
	c.APIVersion, c.Kind = apiVersion, kind // /configz shows these even if there is no config file
	s := &Settings{Configuration: &c, Policy: podlife.DefaultPolicy()}
	var errs field.ErrorList
	for _, part := range []func(*kubelet.KubeletConfiguration) field.ErrorList{
		s.static, s.network, s.authorization, s.images, s.logs, s.restarts, s.limits, s.shutdown, s.register, s.reserve,
		func(c *kubelet.KubeletConfiguration) field.ErrorList { return s.eviction(c, separateImageFS) },
	} {
		errs = append(errs, part(&c)...)
	}
	s.showDefaults(&c)
	return s, errs.ToAggregate()
}

func (s *Settings) static(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	s.Static = static.Config{
		Path: c.StaticPodPath, URL: c.StaticPodURL, Header: http.Header(c.StaticPodURLHeader),
		FileInterval: c.FileCheckFrequency.Duration, URLInterval: c.HTTPCheckFrequency.Duration,
	}
	s.Static.Path = cmp.Or(s.Static.Path, DefaultManifests)
	if !filepath.IsAbs(s.Static.Path) {
		errs = append(errs, field.Invalid(field.NewPath("staticPodPath"), c.StaticPodPath, "must be an absolute path"))
	}
	if u, err := url.Parse(c.StaticPodURL); c.StaticPodURL != "" && (err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		errs = append(errs, field.Invalid(field.NewPath("staticPodURL"), field.OmitValueType{}, "must be a http or https URL")) // it may contain a password
	}
	errs = append(errs, notNegative("fileCheckFrequency", c.FileCheckFrequency)...)
	return append(errs, notNegative("httpCheckFrequency", c.HTTPCheckFrequency)...)
}

func (s *Settings) network(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	s.Port, s.ClusterDomain, s.ClusterDNS, s.ResolvConf = c.Port, cmp.Or(c.ClusterDomain, "cluster.local"), c.ClusterDNS, "/etc/resolv.conf"
	s.RuntimeSocket = c.ContainerRuntimeEndpoint
	s.ResolvConf = ptr.Deref(c.ResolverConfig, s.ResolvConf)
	if c.Port < 0 || c.Port > 65535 {
		errs = append(errs, field.Invalid(field.NewPath("port"), c.Port, "must be between 1 and 65535"))
	}
	if c.PodPidsLimit != nil {
		s.PodPIDs = max(*c.PodPidsLimit, 0)
	}
	var more field.ErrorList
	s.Sysctls, more = container.NewAllowedSysctls(c.AllowedUnsafeSysctls)
	errs = append(errs, more...)
	s.DefaultSysctls, more = container.NewDefaultSysctls(c.DefaultPodSysctls)
	return append(errs, more...)
}

func (s *Settings) authorization(c *kubelet.KubeletConfiguration) field.ErrorList {
	modes := []kubelet.KubeletAuthorizationMode{kubelet.KubeletAuthorizationModeWebhook, kubelet.KubeletAuthorizationModeAlwaysAllow}
	mode := c.Authorization.Mode
	if mode != "" && !slices.Contains(modes, mode) {
		return field.ErrorList{field.NotSupported(field.NewPath("authorization", "mode"), mode, modes)}
	}

	s.AlwaysAllow = mode == kubelet.KubeletAuthorizationModeAlwaysAllow
	return nil
}

func (s *Settings) eviction(c *kubelet.KubeletConfiguration, separateImageFS bool) field.ErrorList {
	options := evict.Options{
		Hard: c.EvictionHard, Soft: c.EvictionSoft, SoftGrace: c.EvictionSoftGracePeriod, MinReclaim: c.EvictionMinimumReclaim,
		KeepDefaults: c.MergeDefaultEvictionSettings != nil && *c.MergeDefaultEvictionSettings, SeparateImageFS: separateImageFS,
	}
	thresholds, errs := evict.Parse(options)
	if thresholds == nil {
		thresholds = []evict.Threshold{} // all thresholds are disabled; nil would select the defaults
	}
	s.Eviction = evict.Config{
		Thresholds: thresholds, Transition: c.EvictionPressureTransitionPeriod.Duration,
		MaxSoftGrace: time.Duration(c.EvictionMaxPodGracePeriod) * time.Second,
	}
	s.Eviction.ImageDiskThresholds = evict.ImageDiskDefaults(options)
	for i := range thresholds {
		t := &thresholds[i]
		switch {
		case t.Soft:
		case t.Signal == evict.MemoryAvailable:
			s.Register.Reserve.EvictionMemory = t.Amount
		case t.Signal == evict.NodeFSAvailable:
			s.Register.Reserve.EvictionDisk = t.Amount
		}
	}
	return append(errs, notNegative("evictionPressureTransitionPeriod", c.EvictionPressureTransitionPeriod)...)
}

func (s *Settings) images(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	s.Images = imagegc.DefaultPolicy()
	percent := func(name string, value *int32, to *int) {
		if value == nil {
			return
		}
		if *value < 0 || *value > 100 {
			errs = append(errs, field.Invalid(field.NewPath(name), *value, "must be between 0 and 100"))
		}
		// Clear MaxCapacity, which caps the disk size for the default thresholds. A percentage that the user sets applies
		// to the whole disk.
		*to, s.Images.MaxCapacity = int(*value), 0
	}
	percent("imageGCHighThresholdPercent", c.ImageGCHighThresholdPercent, &s.Images.HighPercent)
	percent("imageGCLowThresholdPercent", c.ImageGCLowThresholdPercent, &s.Images.LowPercent)
	if s.Images.LowPercent >= s.Images.HighPercent {
		errs = append(errs, field.Invalid(field.NewPath("imageGCLowThresholdPercent"), s.Images.LowPercent, "must be less than imageGCHighThresholdPercent"))
	}
	if d := c.ImageMinimumGCAge.Duration; d > 0 {
		s.Images.MinAge = d
	}
	s.Images.MaxAge = c.ImageMaximumGCAge.Duration
	if s.Images.MaxAge != 0 && s.Images.MaxAge <= s.Images.MinAge {
		errs = append(errs, field.Invalid(field.NewPath("imageMaximumGCAge"), s.Images.MaxAge.String(), "must be more than imageMinimumGCAge"))
	}
	s.ImagePolicy = pullauth.Policy{Mode: c.ImagePullCredentialsVerificationPolicy, Allowlist: c.PreloadedImagesVerificationAllowlist}
	errs = append(errs, s.ImagePolicy.Validate()...)
	return append(errs, notNegative("imageMinimumGCAge", c.ImageMinimumGCAge)...)
}

func (s *Settings) logs(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	s.LogFiles = c.EnableSystemLogHandler == nil || *c.EnableSystemLogHandler
	s.LogQueries = c.EnableSystemLogQuery != nil && *c.EnableSystemLogQuery
	if text := c.ContainerLogMaxSize; text != "" {
		q, err := resource.ParseQuantity(text)
		if err != nil {
			errs = append(errs, field.Invalid(field.NewPath("containerLogMaxSize"), text, "must be a quantity, like 10Mi"))
		}
		s.Logs.MaxSize = max(q.Value(), 1) // 0 would select the default
		if q.Sign() < 0 {
			s.Logs.MaxSize = math.MaxInt64 // the kubelet's way to turn rotation off
		}
	}
	if n := c.ContainerLogMaxFiles; n != nil {
		if *n < 2 {
			errs = append(errs, field.Invalid(field.NewPath("containerLogMaxFiles"), *n, "must be at least 2: the current log and a rotated one"))
		}
		s.Logs.MaxFiles = int(*n)
	}
	if d := c.ContainerLogMonitorInterval; d != nil {
		if d.Duration < 3*time.Second {
			errs = append(errs, field.Invalid(field.NewPath("containerLogMonitorInterval"), d.Duration.String(), "must be at least 3s"))
		}
		s.Logs.Interval = d.Duration
	}
	return errs
}

// restarts applies the crashLoopBackOff settings. The initial delay is never longer than the maximum.
func (s *Settings) restarts(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	d := c.CrashLoopBackOff.MaxContainerRestartPeriod
	if d == nil {
		return nil
	}
	if d.Duration < time.Second || d.Duration > 5*time.Minute {
		errs = append(errs, field.Invalid(field.NewPath("crashLoopBackOff", "maxContainerRestartPeriod"), d.Duration.String(), "must be between 1s and 300s"))
	}
	s.Policy.RestartMax = d.Duration
	s.Policy.RestartInitial = min(s.Policy.RestartInitial, d.Duration)
	return errs
}

func (s *Settings) limits(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	yes := func(b *bool) bool { return b != nil && *b }
	s.Limits = container.LimitPolicy{
		LimitedSwap:      c.MemorySwap.SwapBehavior == "LimitedSwap",
		OneProcessOOM:    yes(c.SingleProcessOOMKill),
		NoSeccompDefault: c.SeccompDefault != nil && !*c.SeccompDefault,
		NoCPUQuota:       c.CPUCFSQuota != nil && !*c.CPUCFSQuota,
	}
	if u := c.UserNamespaces; u != nil && u.IDsPerPod != nil {
		s.IDsPerPod = *u.IDsPerPod
		if s.IDsPerPod <= 0 || s.IDsPerPod%execute.IDBlock != 0 || s.IDsPerPod >= 1<<32 {
			errs = append(errs, field.Invalid(field.NewPath("userNamespaces", "idsPerPod"), s.IDsPerPod, fmt.Sprintf("must be a multiple of %d, and less than 1<<32", execute.IDBlock)))
		}
	}
	if b := c.MemorySwap.SwapBehavior; !slices.Contains([]string{"", "NoSwap", "LimitedSwap"}, b) {
		errs = append(errs, field.NotSupported(field.NewPath("memorySwap", "swapBehavior"), b, []string{"NoSwap", "LimitedSwap"}))
	}
	return errs
}

func (s *Settings) shutdown(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	by := c.ShutdownGracePeriodByPodPriority
	if len(by) == 0 {
		s.Shutdown, errs = shutdown.Steps(wholeSeconds(c.ShutdownGracePeriod), wholeSeconds(c.ShutdownGracePeriodCriticalPods))
		return errs
	}
	at := field.NewPath("shutdownGracePeriodByPodPriority")
	if c.ShutdownGracePeriod.Duration != 0 || c.ShutdownGracePeriodCriticalPods.Duration != 0 {
		errs = append(errs, field.Forbidden(at, "may not be used together with shutdownGracePeriod or shutdownGracePeriodCriticalPods"))
	}
	for _, step := range by {
		s.Shutdown = append(s.Shutdown, shutdown.Step{Priority: step.Priority, Grace: saturate.Seconds(max(step.ShutdownGracePeriodSeconds, 0))})
	}
	return errs
}

// wholeSeconds drops the fraction of a period, as the kubelet does. A period below one second is kept, to be rejected.
func wholeSeconds(d metav1.Duration) time.Duration {
	return cmp.Or(d.Truncate(time.Second), d.Duration)
}

func (s *Settings) register(c *kubelet.KubeletConfiguration) (errs field.ErrorList) {
	s.Register.Pods.Max, s.Register.ProviderID, s.Register.Taints = int(c.MaxPods), c.ProviderID, c.RegisterWithTaints
	if c.MaxPods < 0 {
		errs = append(errs, field.Invalid(field.NewPath("maxPods"), c.MaxPods, "must not be negative"))
	}
	return append(errs, checkTaints(c.RegisterWithTaints)...)
}

func notNegative(name string, d metav1.Duration) field.ErrorList {
	if d.Duration < 0 {
		return field.ErrorList{field.Invalid(field.NewPath(name), d.Duration.String(), "must not be negative")}
	}
	return nil
}

func checkTaints(taints []v1.Taint) (errs field.ErrorList) {
	at := field.NewPath("registerWithTaints")
	effects := []v1.TaintEffect{v1.TaintEffectNoSchedule, v1.TaintEffectPreferNoSchedule, v1.TaintEffectNoExecute}
	for i, t := range taints {
		for _, problem := range validation.IsQualifiedName(t.Key) {
			errs = append(errs, field.Invalid(at.Index(i).Child("key"), t.Key, problem))
		}
		if !slices.Contains(effects, t.Effect) {
			errs = append(errs, field.NotSupported(at.Index(i).Child("effect"), t.Effect, effects))
		}
	}
	return errs
}
