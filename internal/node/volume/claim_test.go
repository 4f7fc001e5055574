package volume

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	clienttesting "k8s.io/client-go/testing"

	"github.com/proa-project/proa/internal/node/dependency"
)

func TestAFailedSetupDependsOnItsClaim(t *testing.T) {
	r := newRig(t)
	events := watch.NewRaceFreeFake()
	events.Add(&v1.PersistentVolumeClaim{})
	r.client.PrependWatchReactor("persistentvolumeclaims", clienttesting.DefaultWatchReactor(events, nil))
	ctx, reads := dependency.Track(t.Context())
	err := r.m.Setup(ctx, podWith(v1.Volume{Name: "v", VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: "late"}}}))
	if err == nil || !reads.AwaitChange(ctx) {
		t.Errorf("the new claim is no reason to retry: %v", err)
	}
}
