package container

import (
	"maps"
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestSysctlNamesKeepTheDotOfALinkName(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{SecurityContext: &v1.PodSecurityContext{Sysctls: []v1.Sysctl{
		{Name: "net/ipv4/conf/eth0.100/rp_filter", Value: "1"}, {Name: "net.ipv4.conf.eth0/200.rp_filter", Value: "2"},
	}}}}
	want := map[string]string{"net.ipv4.conf.eth0/100.rp_filter": "1", "net.ipv4.conf.eth0/200.rp_filter": "2"}
	if got := sysctls(pod); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
