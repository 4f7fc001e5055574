package garbage

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"

	"github.com/proa-project/proa/internal/controlplane/controllers/reconcile"
)

type countedDiscovery struct {
	discovery.ServerResourcesInterface
	calls atomic.Int32
}

func (d *countedDiscovery) ServerPreferredResources() ([]*metav1.APIResourceList, error) {
	d.calls.Add(1)
	return nil, nil
}

func TestDiscoveryIsRepeatedAfterANewKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &countedDiscovery{}
		c := &collector{Config: Config{Discovery: d}, all: t.Context()}
		c.loop = reconcile.New("test", 1, c.reconcile)
		go func() { _ = c.loop.Run(t.Context()) }()
		c.kindsChanged()
		time.Sleep(time.Minute)
		if got := int(d.calls.Load()); got != len(afterNewKind) {
			t.Errorf("discovery ran %d times, want %d", got, len(afterNewKind))
		}
	})
}
