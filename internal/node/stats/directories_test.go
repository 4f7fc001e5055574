package stats

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	statsapi "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/proa-project/proa/internal/kube/volumeusage"
	"github.com/proa-project/proa/internal/sys/beneath"
	"github.com/proa-project/proa/internal/sys/volumelink"
	"github.com/proa-project/proa/internal/sys/waittest"
)

func TestEachVolumeHasItsOwnUsage(t *testing.T) {
	const size = 1 << 20
	storage := t.TempDir()
	small, linked := filepath.Join(storage, "pvc-small"), filepath.Join(storage, "pvc-linked")
	elsewhere, err := volumelink.Make(t.TempDir(), linked, linked)
	err = errors.Join(err,
		os.Mkdir(small, 0o700), os.Mkdir(elsewhere, 0o700),
		os.WriteFile(elsewhere+"/rows", make([]byte, size), 0o600), os.Link(elsewhere+"/rows", elsewhere+"/again"),
		os.Symlink(elsewhere, small+"/link"), os.WriteFile(small+"/sparse", nil, 0o600), os.Truncate(small+"/sparse", 100*size))
	if err != nil {
		t.Fatal(err)
	}

	m := newMeter(storage, openStored)
	dirs := []volumeusage.Directory{{Path: small, Claim: "shop/small"}, {Path: linked, Claim: "shop/linked"}, {Path: small + "-gone"}}
	asked := time.Now()
	waittest.Eventually(t, time.Minute, "the measurements", func() bool { return m.fill(dirs, asked) })

	if d := dirs[0]; !d.Known() || d.Bytes >= size || d.Inodes != 3 || !d.OnNodeDisk {
		t.Errorf("got %+v, want 3 inodes on the node's disk, without the hole or the link's target", d)
	}
	if d := dirs[1]; d.Bytes < size || d.Bytes >= 2*size || d.Inodes != 2 {
		t.Errorf("got %+v, want the file with two names once", d)
	}
	if dirs[2].Known() {
		t.Errorf("a missing directory has the usage %+v", dirs[2])
	}

	for name, want := range map[string]uint64{"linked": dirs[1].Bytes, "nfs": 7} {
		disk := statsapi.VolumeStats{PVCRef: &statsapi.PVCReference{Namespace: "shop", Name: name}}
		disk.UsedBytes = new(uint64(7))
		if got := *withOwnUsage(disk, dirs).UsedBytes; got != want {
			t.Errorf("the summary has %d bytes for claim %s, want %d", got, name, want)
		}
	}
}

func TestAVolumeThatHangsHidesNoOther(t *testing.T) {
	dir, released := t.TempDir(), make(chan struct{})
	defer close(released)
	m := newMeter(dir, func(path string) (*beneath.Handle, error) {
		if path == "hangs" {
			<-released
		}
		return beneath.Pin(dir)
	})

	dirs := []volumeusage.Directory{{Path: "hangs"}, {Path: "works"}}
	waittest.Eventually(t, time.Minute, "the other volume's usage", func() bool {
		if m.fill(dirs, time.Time{}.Add(1)) || dirs[0].Known() {
			t.Fatalf("the volume that hangs counts as measured: %+v", dirs[0])
		}
		return slices.ContainsFunc(dirs, volumeusage.Directory.Known)
	})
}

func TestMeasuringTakesABoundedShareOfTheTime(t *testing.T) {
	for count, want := range map[int64]time.Duration{1: 100 * time.Second, 50: 1000 * time.Second, 5000: time.Hour} {
		if got := restAfter(time.Second, count); got != want {
			t.Errorf("one of %d volumes that takes a second is measured again after %v, want %v", count, got, want)
		}
	}
}
