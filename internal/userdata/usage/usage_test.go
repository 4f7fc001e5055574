package usage

import (
	"fmt"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/userdata"
)

func TestEveryClaimAndVolumeHasOneRow(t *testing.T) {
	claim := func(name, volume string, phase v1.PersistentVolumeClaimPhase) v1.PersistentVolumeClaim {
		c := v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}}
		c.Spec.VolumeName = volume
		c.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Ki")}
		c.Status.Phase = phase
		return c
	}
	volume := func(name, claim, node string, phase v1.PersistentVolumePhase) userdata.Volume {
		object := &v1.PersistentVolume{Status: v1.PersistentVolumeStatus{Phase: phase}}
		object.Spec.ClaimRef = &v1.ObjectReference{UID: types.UID(claim)}
		return userdata.Volume{Name: name, Node: node, Object: object}
	}
	claims := []v1.PersistentVolumeClaim{
		claim("waits", "", v1.ClaimPending), claim("db", "a", v1.ClaimBound), claim("lost", "b", v1.ClaimBound),
		claim("forged", "a", v1.ClaimPending),
	}
	missingdata.Hold(&claims[2], "lost")
	volumes := []userdata.Volume{
		volume("retained", "deleted", "m1", v1.VolumeReleased), volume("a", "db", "m1", v1.VolumeBound),
		volume("b", "lost", "m2", v1.VolumeBound),
	}
	volumes[1].Object.Annotations = map[string]string{volumeusage.LastBackupAnnotation: "2027-01-02T03:04:05Z"}
	used := func(bytes uint64) volumeusage.Usage { return volumeusage.Usage{Measured: time.Now(), Bytes: bytes} }

	overview := join(volumes, claims, map[string][]volumeusage.Directory{
		"m1": {{Volume: "a", Usage: used(5)}, {Volume: "retained"}, {Path: "/storage/b", CopyOf: "shop/lost"}},
		"m2": {{Volume: "a", Usage: used(9)}, {Path: "/left", Usage: used(7)}},
		"m3": {{Path: "/storage/a"}, {Path: "/storage/c", CopyOf: "shop/deleted"}, {Path: "/storage/d", CopyOf: "shop/db"}},
	})
	var got []string
	for _, r := range overview.Volumes {
		size := "?"
		if r.Used != nil {
			size = fmt.Sprint(*r.Used)
		}
		got = append(got, fmt.Sprintf("%s %s %s %s %s/%d %d", r.Claim, r.Volume, r.Status, r.Node, size, r.Requested, r.LastBackup.Year()))
	}
	want := []string{
		"shop/db a Bound m1 5/1024 2027", "shop/forged  Pending  ?/1024 1", "shop/lost b DataMissing m2 ?/1024 1",
		"shop/waits  Pending  ?/1024 1", " retained Released m1 ?/0 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	var copies []string
	for _, c := range overview.Copies {
		copies = append(copies, fmt.Sprint(c.CopyOf, " ", c.Node, " ", c.CanSwitch))
	}
	if want := []string{"shop/lost m1 true", "shop/db m3 true", "shop/db m3 false"}; !slices.Equal(copies, want) {
		t.Errorf("got the copies %q, want %q", copies, want)
	}
	if u := overview.Unowned; len(u) != 2 || u[0].Node != "m2" || u[0].Path != "/left" || u[0].Bytes != 7 || u[1].Path != "/storage/c" {
		t.Errorf("the unowned directories are %+v, want /left on m2, and that of the deleted claim", u)
	}
}
