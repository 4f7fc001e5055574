package registration

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	registrationv1 "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
)

func TestNamesAreVersionAndGroup(t *testing.T) {
	const rule = "must be `spec.version+\".\"+spec.group`: \"v1.a.b\""
	for _, c := range []struct{ name, generate, want string }{
		{"v1.a.b", "", ""},
		{"", "v1.a.b", ""},
		{"v2.a.b", "", `metadata.name: Invalid value: "v2.a.b": ` + rule},
		{"v1.a.b", "v1", `metadata.generateName: Invalid value: "v1": ` + rule},
		{"a/b", "", ""}, // no path segment: rejected as for every kind
	} {
		service := &registrationv1.APIService{
			ObjectMeta: metav1.ObjectMeta{Name: c.name, GenerateName: c.generate},
			Spec:       registrationv1.APIServiceSpec{Group: "a.b", Version: "v1"},
		}
		got := ""
		if errs := checkNames(service); len(errs) > 0 {
			got = errs.ToAggregate().Error()
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
