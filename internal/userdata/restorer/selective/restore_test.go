package selective

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/mover"
)

func TestOnlyTheBackupsImagesStartOnItsData(t *testing.T) {
	saved := imagesOf(itemsOf(t,
		"apps/v1 StatefulSet db spec: {template: {spec: {containers: [{image: 'db:1'}]}}}",
		"v1 Pod db-0 spec: {initContainers: [{image: injected}]}",
		"apps/v1 ReplicaSet old<Deployment/web spec: {template: {spec: {containers: [{image: 'db:2'}]}}}",
	))
	for image, isAllowed := range map[string]bool{"db:1": true, "injected": true, "db:2": false} {
		pod := &v1.Pod{Spec: v1.PodSpec{InitContainers: []v1.Container{{Image: image}}}}
		if err := checkImages([]*v1.Pod{pod}, saved); (err == nil) != isAllowed || err != nil && !strings.Contains(err.Error(), image) {
			t.Errorf("%s: got %v", image, err)
		}
	}
}

func TestAnIncompleteBackupReplacesNoClaimUnlessThatIsAllowed(t *testing.T) {
	data, wal := archive.VolumeID{Volume: "data"}, archive.VolumeID{Volume: "wal"}
	for _, c := range []struct {
		state                             archive.VolumeState
		hasData, allowPartial, isRejected bool
	}{
		{state: archive.Missing, hasData: true, isRejected: true},
		{state: archive.Missing, hasData: true, allowPartial: true},
		{state: archive.Excluded, hasData: true},
		{state: archive.Missing}, // the claim waits, and so do its pods
	} {
		r := restore{Config: Config{AllowPartial: c.allowPartial}, pending: map[archive.VolumeID]*pendingClaim{
			data: {Incoming: new(mover.Incoming), hasData: true}, wal: {Incoming: new(mover.Incoming), hasData: c.hasData},
		}}
		info := archive.Info{Volumes: true, Records: []archive.Record{{Volume: "wal", State: c.state}}}
		if err := r.checkData(info, map[archive.VolumeID]Summary{data: {}}); (err != nil) != c.isRejected {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
