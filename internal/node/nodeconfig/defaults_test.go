package nodeconfig

import (
	"encoding/json"
	"strings"
	"testing"

	kubelet "k8s.io/kubelet/config/v1beta1"
)

func TestConfigzShowsDefaultsThatCanBeWrittenBack(t *testing.T) {
	first, err := NewSettings(kubelet.KubeletConfiguration{}, true)
	if err != nil {
		t.Fatal(err)
	}
	c := first.Configuration
	if *c.ImageGCHighThresholdPercent != 85 || !*c.CPUCFSQuota || c.EvictionHard["memory.available"] != "100Mi" || c.EvictionHard["nodefs.available"] != "10%" {
		t.Errorf("defaults are missing: %+v", c)
	}
	data, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	parsed, _, err := Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	second, err := NewSettings(*parsed, true)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := json.Marshal(second.Configuration); string(again) != string(data) {
		t.Errorf("the configuration changed:\n%s\n%s", data, again)
	}
	first.Images.MaxCapacity = 0 // a percentage that is written back is explicit, and applies to the whole disk
	if first.Limits != second.Limits || first.Images != second.Images || first.Policy != second.Policy {
		t.Errorf("the settings changed:\n%+v\n%+v", first, second)
	}
}

func TestOnlyMissingDefaultsWaitForAnImageDisk(t *testing.T) {
	const both = "imagefs.available<15% imagefs.inodesFree<5%"
	disabled := map[string]string{"imagefs.available": "0%"}
	soft := kubelet.KubeletConfiguration{
		EvictionSoft:            map[string]string{"imagefs.available": "20%"},
		EvictionSoftGracePeriod: map[string]string{"imagefs.available": "1m"},
	}
	for name, c := range map[string]struct {
		config   kubelet.KubeletConfiguration
		separate bool
		want     string
	}{
		"defaults":         {want: both},
		"already separate": {separate: true},
		"a soft threshold": {config: soft, want: both},
		"replaced":         {config: kubelet.KubeletConfiguration{EvictionHard: disabled}},
		"merged": {
			config: kubelet.KubeletConfiguration{EvictionHard: disabled, MergeDefaultEvictionSettings: new(true)},
			want:   "imagefs.inodesFree<5%",
		},
	} {
		s, err := NewSettings(c.config, c.separate)
		if err != nil {
			t.Fatal(err)
		}

		var texts []string
		for _, threshold := range s.Eviction.ImageDiskThresholds {
			texts = append(texts, string(threshold.Signal)+"<"+threshold.Amount.String())
		}
		if got := strings.Join(texts, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
