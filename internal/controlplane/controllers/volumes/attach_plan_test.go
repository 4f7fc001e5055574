package volumes

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func csiVolume(name string) *v1.PersistentVolume {
	return &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1.PersistentVolumeSpec{
		AccessModes:            []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "csi.example", VolumeHandle: name}},
	}}
}

func attachmentNames(list []*storagev1.VolumeAttachment) (out []string) {
	for _, a := range list {
		out = append(out, a.Name)
	}
	return out
}

func TestPlanAttachesWhatIsWantedAndDetachesItsOwn(t *testing.T) {
	wanted, kept, left := csiVolume("wanted"), csiVolume("kept"), csiVolume("left")
	foreign := newAttachment("made-by-hand", left, "n")
	have := []*storagev1.VolumeAttachment{newAttachment(attachmentName(kept, "n"), kept, "n"), newAttachment(attachmentName(left, "n"), left, "n"), foreign}
	d := planAttachments(attachView{
		name: "n", node: &v1.Node{}, attachments: have,
		wanted: map[string]wantedVolume{attachmentName(wanted, "n"): {volume: wanted}, attachmentName(kept, "n"): {volume: kept}},
		volume: func(string) *v1.PersistentVolume { return nil },
	}, have)
	if got, want := attachmentNames(d.attach), []string{attachmentName(wanted, "n")}; !slices.Equal(got, want) {
		t.Errorf("attaches %v, want %v", got, want)
	}
	if got, want := attachmentNames(d.detach), []string{attachmentName(left, "n")}; !slices.Equal(got, want) {
		t.Errorf("detaches %v, want %v and no others", got, want)
	}
}

func TestPlanGivesAVolumeToOneNode(t *testing.T) {
	volume := csiVolume("v")
	elsewhere := newAttachment(attachmentName(volume, "other"), volume, "other")
	d := planAttachments(attachView{
		name: "n", node: &v1.Node{}, wanted: map[string]wantedVolume{attachmentName(volume, "n"): {volume: volume}},
	}, []*storagev1.VolumeAttachment{elsewhere})
	if len(d.attach) != 0 || len(d.rejected) != 1 {
		t.Errorf("attached elsewhere: attaches %v, rejects %d, want one rejection", attachmentNames(d.attach), len(d.rejected))
	}
}

func TestVolumesWithOneHandleExcludeEachOther(t *testing.T) {
	volume, alias := csiVolume("v"), csiVolume("v")
	alias.Name = "alias"
	if got := otherNodes(alias, "n", []*storagev1.VolumeAttachment{newAttachment(attachmentName(volume, "other"), volume, "other")}); len(got) != 1 {
		t.Errorf("held by %v", got)
	}
}

func TestForcedDetachCountsFromTheLastPod(t *testing.T) {
	volume := csiVolume("v")
	have := []*storagev1.VolumeAttachment{newAttachment(attachmentName(volume, "n"), volume, "n")}
	have[0].Status.Attached = true
	inUse := []v1.UniqueVolumeName{nameInNodeStatus(volume)}
	unreachable := []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionUnknown}}
	v := attachView{
		node: &v1.Node{Status: v1.NodeStatus{VolumesInUse: inUse, Conditions: unreachable}}, attachments: have, now: time.Unix(1e9, 0),
		volume: func(string) *v1.PersistentVolume { return volume },
	}

	d := planAttachments(v, have)
	if len(d.detach) != 0 || len(d.attached) != 1 || d.recheck != forceDetachAfter {
		t.Errorf("at first: %+v", d)
	}
	v.now, v.unusedSince = v.now.Add(d.recheck), d.unusedSince
	if d = planAttachments(v, have); len(d.detach) != 1 || len(d.attached) != 0 {
		t.Errorf("later: %+v", d)
	}
}

func TestVolumeOfADeletedNodeWaitsOnlyForItsPods(t *testing.T) {
	volume := csiVolume("v")
	have := []*storagev1.VolumeAttachment{newAttachment(attachmentName(volume, "n"), volume, "n")}
	v := attachView{attachments: have, wanted: map[string]wantedVolume{have[0].Name: {volume: volume}}}
	if d := planAttachments(v, have); len(d.detach) != 0 {
		t.Errorf("with a pod: %+v", d)
	}

	v.wanted = nil
	if d := planAttachments(v, have); len(d.detach) != 1 {
		t.Errorf("without a pod: %+v", d)
	}
}
