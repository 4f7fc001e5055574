package nodeconfig

import (
	"cmp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubelet "k8s.io/kubelet/config/v1beta1"
)

// showDefaults sets the unset fields of c to the values in effect, so that a client can read c from /configz, edit it and
// write it back. staticPodPath, port and maxPods stay unset, because their defaults depend on the host.
//
// The default disk thresholds are percentages of the disk size or of 40 GiB, whichever is smaller. Only the percentages
// are shown, because KubeletConfiguration has no field for the 40 GiB cap.
func (s *Settings) showDefaults(c *kubelet.KubeletConfiguration) {
	duration := func(d *metav1.Duration, value time.Duration) { d.Duration = cmp.Or(d.Duration, value) }
	duration(&c.FileCheckFrequency, 20*time.Second)
	duration(&c.HTTPCheckFrequency, 20*time.Second)
	duration(&c.ImageMinimumGCAge, s.Images.MinAge)
	duration(&c.EvictionPressureTransitionPeriod, 5*time.Minute)
	c.Authorization.Mode = cmp.Or(c.Authorization.Mode, kubelet.KubeletAuthorizationModeWebhook)
	c.ClusterDomain, c.ResolverConfig = s.ClusterDomain, &s.ResolvConf
	c.ImageGCHighThresholdPercent, c.ImageGCLowThresholdPercent = new(int32(s.Images.HighPercent)), new(int32(s.Images.LowPercent))
	c.ImagePullCredentialsVerificationPolicy = cmp.Or(c.ImagePullCredentialsVerificationPolicy, kubelet.NeverVerifyPreloadedImages)
	c.ContainerLogMaxSize = cmp.Or(c.ContainerLogMaxSize, "10Mi")
	c.ContainerLogMaxFiles = cmp.Or(c.ContainerLogMaxFiles, new(int32(5)))
	c.ContainerLogMonitorInterval = cmp.Or(c.ContainerLogMonitorInterval, &metav1.Duration{Duration: 10 * time.Second})
	c.CrashLoopBackOff.MaxContainerRestartPeriod = &metav1.Duration{Duration: s.Policy.RestartMax}
	c.PodPidsLimit = cmp.Or(c.PodPidsLimit, new(int64(-1)))
	c.CPUCFSQuota, c.SeccompDefault = new(!s.Limits.NoCPUQuota), new(!s.Limits.NoSeccompDefault)
	c.EnableSystemLogHandler, c.EnableSystemLogQuery = &s.LogFiles, &s.LogQueries
	if c.EnforceNodeAllocatable == nil {
		c.EnforceNodeAllocatable = []string{"pods"}
	}
	if len(c.EvictionHard) == 0 {
		c.EvictionHard = map[string]string{}
		for _, t := range s.Eviction.Thresholds {
			if !t.Soft {
				c.EvictionHard[string(t.Signal)] = t.Amount.String()
			}
		}
	}
	showFixed(c)
}

// showFixed fills in the non-configurable fields, so that /configz reflects the node's actual behavior.
func showFixed(c *kubelet.KubeletConfiguration) {
	c.Authentication.Anonymous.Enabled, c.Authentication.Webhook.Enabled = new(false), new(true)
	c.EnableServer, c.EnableDebuggingHandlers, c.RegisterNode = new(true), new(true), new(true)
	c.CgroupDriver, c.CgroupsPerQOS = "cgroupfs", new(true)
	c.CPUCFSQuotaPeriod = &metav1.Duration{Duration: 100 * time.Millisecond}
	c.CPUManagerPolicy, c.MemoryManagerPolicy, c.TopologyManagerPolicy = "none", kubelet.NoneMemoryManagerPolicy, kubelet.NoneTopologyManagerPolicy
	c.LocalStorageCapacityIsolation, c.FailSwapOn, c.FailCgroupV1 = new(true), new(false), new(false)
	c.NodeLeaseDurationSeconds = 40
}
