package node

import (
	"context"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// slowVolumes blocks TearDown until proceed is closed.
type slowVolumes struct {
	*fakeVolumes
	proceed chan struct{}
}

func (v slowVolumes) TearDown(ctx context.Context, uid types.UID) error {
	waitFor(ctx, v.proceed)
	return v.fakeVolumes.TearDown(ctx, uid)
}

func TestAnEvictedPodIsReleasingUntilItsVolumesAreGone(t *testing.T) {
	f, proceed := newFixture(t), make(chan struct{})
	f.configure = func(c *Config) { c.Volumes = slowVolumes{f.volumes, proceed} }
	f.start()
	f.create(pod("hog", v1.Container{Name: "app"}))
	f.eventually("the pod is ready", func() bool { return f.ready("hog") })
	uid := f.get("hog").UID
	f.agent.Evict(uid, "Evicted", "", 0)
	f.eventually("the pod is terminal", func() bool { return !f.agent.Active(uid) })
	if !f.agent.Releasing(uid) {
		t.Error("the pod counts as released while it has volumes")
	}
	close(proceed)
	f.eventually("the pod is released", func() bool { return !f.agent.Releasing(uid) })
}
