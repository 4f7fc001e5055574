package reconcile

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestTheLastWrittenVersionCountsUntilTheCacheHasIt(t *testing.T) {
	version := func(v string) *v1.Pod { return &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "u", ResourceVersion: v}} }
	var latest LastWritten[*v1.Pod]
	latest.Store(version("7"))
	for _, c := range []struct{ cached, want string }{{"5", "7"}, {"6", "7"}, {"7", "7"}, {"9", "9"}} {
		if got := latest.Newest(version(c.cached)); got.ResourceVersion != c.want {
			t.Errorf("cached %s: %s, want %s", c.cached, got.ResourceVersion, c.want)
		}
	}
	if len(latest.written) != 0 {
		t.Errorf("%d versions kept with a cache that is up to date", len(latest.written))
	}
	latest.Store(version("10"))
	latest.Forget("u")
	if got := latest.Newest(version("8")); got.ResourceVersion != "8" {
		t.Errorf("version %s of a forgotten object", got.ResourceVersion)
	}
}
