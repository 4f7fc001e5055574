package cri

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/hosttest"
)

// wantNoCheckpoint requests a checkpoint that must fail and leave nothing.
func (f *fixture) wantNoCheckpoint(id, location string) error {
	f.t.Helper()
	_, err := f.CheckpointContainer(background, &runtimeapi.CheckpointContainerRequest{ContainerId: id, Location: location})
	inProgress, _ := os.ReadDir(f.store.checkpoints())
	if _, statErr := os.Stat(location); err == nil || statErr == nil || len(inProgress) > 0 {
		f.t.Errorf("checkpoint at %q: error %v, archive %v, in progress %v; want an error and no files", location, err, statErr, inProgress)
	}
	return err
}

func TestWrongCheckpointsAreRejected(t *testing.T) {
	f := newFixture(t)
	pod := f.runPod("p")
	running := f.runContainer(pod, "running", "sleep", "1000")
	created, err := f.createContainer(pod, "created", "sleep", "1000")
	must(t, err)

	location := filepath.Join(t.TempDir(), "c.tar")
	for _, c := range []struct {
		id, location string
		want         codes.Code
	}{
		{"none", location, codes.NotFound},
		{created, location, codes.FailedPrecondition},
		{running, "c.tar", codes.InvalidArgument},
		{running, location + "/c.tar", codes.Unknown},
	} {
		if err := f.wantNoCheckpoint(c.id, c.location); status.Code(err) != c.want {
			t.Errorf("checkpoint of %s at %s: %v, want %s", c.id, c.location, err, c.want)
		}
	}
}

func TestACheckpointLeavesTheReserveFree(t *testing.T) {
	f := newFixture(t)
	dir := t.TempDir()
	f.cfg.Reserve = func() diskspace.Reserve { return diskspace.Reserve{Dir: dir, Bytes: math.MaxInt64 / 2} }
	f.restart()

	id := f.runContainer(f.runPod("p"), "c", "sleep", "1000")
	if err := f.wantNoCheckpoint(id, dir+"/c.tar"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
}

func TestALayerHasWhiteoutsAndFollowsNoLink(t *testing.T) {
	hosttest.NeedRoot(t)
	dir := t.TempDir()
	outside := t.TempDir()
	must(t, errors.Join(
		os.WriteFile(outside+"/secret", nil, 0o600), os.Symlink(outside, dir+"/link"),
		os.Mkdir(dir+"/new", 0o755), unix.Setxattr(dir+"/new", "trusted.overlay.opaque", []byte("y"), 0),
		os.WriteFile(dir+"/new/file", []byte("text"), 0o600),
		unix.Mknod(dir+"/deleted", unix.S_IFCHR, 0), unix.Mkfifo(dir+"/fifo", 0o600), unix.Mknod(dir+"/socket", unix.S_IFSOCK, 0),
	))

	var layer bytes.Buffer
	must(t, writeLayer(background, &layer, dir))

	var got []string
	for r := tar.NewReader(&layer); ; {
		header, err := r.Next()
		if err == io.EOF {
			break
		}
		must(t, err)
		body, err := io.ReadAll(r)
		must(t, err)
		got = append(got, header.Name+"="+header.Linkname+string(body))
	}
	want := []string{".wh.deleted=", "fifo=", "link=" + outside, "new/=", "new/.wh..wh..opq=", "new/file=text"}
	if !slices.Equal(got, want) {
		t.Errorf("the layer has %q, want %q", got, want)
	}
}
