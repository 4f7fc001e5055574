package nodeconfig

import (
	"strings"
	"testing"

	kubelet "k8s.io/kubelet/config/v1beta1"
)

func TestHugePagesCanBeReserved(t *testing.T) {
	var s Settings
	errs := s.reserve(&kubelet.KubeletConfiguration{
		SystemReserved: map[string]string{"hugepages-2Mi": "4Mi", "hugepages-1Gi": "0"},
		KubeReserved:   map[string]string{"hugepages-2Mi": "2Mi"},
	})
	if total := s.Register.Reserve.Resources["hugepages-2Mi"]; len(errs) > 0 || total.Value() != 6<<20 {
		t.Errorf("reserved %s with the errors %v, want 6Mi", total.String(), errs)
	}

	for _, c := range []struct{ name, amount, want string }{
		{"hugepages-2Mi", "3Mi", "multiple of the page size"},
		{"hugepages-2Mi", "-2Mi", "not negative"},
		{"hugepages-2048Ki", "2Mi", "Unsupported value"},
		{"hugepages-2M", "2M", "Unsupported value"},
		{"hugepages-0", "0", "Unsupported value"},
		{"hugepages-", "2Mi", "Unsupported value"},
		{"2Mi", "2Mi", "Unsupported value"},
	} {
		errs := s.reserve(&kubelet.KubeletConfiguration{SystemReserved: map[string]string{c.name: c.amount}})
		if len(errs) != 1 || !strings.Contains(errs[0].Error(), c.want) {
			t.Errorf("%s: %s: got %v, want %q", c.name, c.amount, errs, c.want)
		}
	}
}
