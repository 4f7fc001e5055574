package why

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestKindNamesResolveAsInKubectl(t *testing.T) {
	c := catalog{
		{Name: "services", Kind: "Service", Version: "v1", ShortNames: []string{"svc"}},
		{Name: "services", Kind: "Service", Group: "serving.knative.dev", Version: "v1", ShortNames: []string{"ksvc"}},
	}
	for word, want := range map[string]*metav1.APIResource{
		"svc": &c[0], "Service": &c[0], "SERVICES": &c[0], "services.v1.": &c[0],
		"ksvc": &c[1], "service.serving": &c[1], "services.v1.serving.knative.dev": &c[1], "": nil, ".": nil, "svc.apps": nil,
	} {
		if got := c.find(word); got != want {
			t.Errorf("%q: %v, want %v", word, got, want)
		}
	}
}

func FuzzSplitArgs(f *testing.F) {
	for _, seed := range []string{"", "a", "a/b", "a b", "a/b c", "a/", "/", "a/b/c", "a//b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Fields(line)
		first, second, err := splitArgs(args)
		if err == nil && (strings.Contains(first+second, "/") || strings.TrimSuffix(first+"/"+second, "/") != strings.Join(args, "/")) {
			t.Errorf("%q: %q and %q", args, first, second)
		}
	})
}
