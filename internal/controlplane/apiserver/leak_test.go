package apiserver_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

func TestNothingIsLeftRunning(t *testing.T) {
	before := goleak.IgnoreCurrent()
	t.Run("server", func(t *testing.T) {
		s := apitest.Start(t)
		_, start := s.Informers(t)
		start()
	})
	goleak.VerifyNone(t, before,
		// A watch cache that was asked to wait for a version ends its timer within 3 s.
		goleak.IgnoreTopFunction("k8s.io/apiserver/pkg/storage/cacher.(*watchCache).waitUntilFreshLocked.func2"),
		// A last status of priority and fairness is tried once more, after a second, and fails.
		goleak.IgnoreTopFunction("k8s.io/client-go/rest.(*NoBackoff).SleepWithContext"))
}
