package cri

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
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
	"github.com/proa-project/proa/internal/sys/whiteout"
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
		os.Mkdir(dir+"/new", 0o755), unix.Setxattr(dir+"/new", whiteout.OpaqueXattr(), []byte("y"), 0),
		os.WriteFile(dir+"/new/file", []byte("text"), 0o600),
		unix.Mknod(dir+"/deleted", unix.S_IFCHR, 0), unix.Mkfifo(dir+"/fifo", 0o600), unix.Mknod(dir+"/socket", unix.S_IFSOCK, 0),
	))

	wantLayer(t, dir, "", ".wh.deleted=", "fifo=", "link="+outside, "new/=", "new/.wh..wh..opq=", "new/file=text")
}

func TestALayerKeepsXattrsAndHardLinks(t *testing.T) {
	dir := t.TempDir()
	must(t, errors.Join(
		os.WriteFile(dir+"/a", []byte("text"), 0o600), os.Link(dir+"/a", dir+"/b"),
		unix.Setxattr(dir+"/a", "user.kept", []byte("1"), 0), unix.Setxattr(dir+"/a", "user.a=b", []byte("2"), 0),
	))
	wantLayer(t, dir, "", "a=text map[SCHILY.xattr.user.kept:1]", "b=a map[SCHILY.xattr.user.kept:1]")
}

func TestALayerHasTheContentsThatOverlayfsLeftInTheImage(t *testing.T) {
	hosttest.NeedRoot(t)
	lower := t.TempDir()
	upper := t.TempDir()
	merged := t.TempDir()
	must(t, errors.Join(
		os.WriteFile(lower+"/chmodded", []byte("text"), 0o600),
		os.Mkdir(lower+"/old", 0o755), os.WriteFile(lower+"/old/file", []byte("lower"), 0o600),
	))
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,metacopy=on,redirect_dir=on", lower, upper, t.TempDir())
	must(t, unix.Mount("overlay", merged, "overlay", 0, options))
	t.Cleanup(func() { must(t, unix.Unmount(merged, 0)) })

	must(t, errors.Join(os.Chmod(merged+"/chmodded", 0o400), os.Rename(merged+"/old", merged+"/renamed")))
	wantLayer(t, upper, merged, "chmodded=text", ".wh.old=", "renamed/=", "renamed/.wh..wh..opq=", "renamed/file=lower")
}

// wantLayer compares the entries of a directory's layer, as NAME=CONTENTS and any PAX records.
func wantLayer(t *testing.T, dir, merged string, want ...string) {
	t.Helper()
	var layer bytes.Buffer
	must(t, writeLayer(background, &layer, dir, merged))

	var got []string
	for r := tar.NewReader(&layer); ; {
		header, err := r.Next()
		if err == io.EOF {
			break
		}
		must(t, err)
		body, err := io.ReadAll(r)
		must(t, err)

		entry := header.Name + "=" + header.Linkname + string(body)
		if len(header.PAXRecords) > 0 {
			entry += fmt.Sprint(" ", header.PAXRecords)
		}
		got = append(got, entry)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the layer has %q, want %q", got, want)
	}
}

func TestAnArchiveIsReplacedOnlyByAnother(t *testing.T) {
	dir := t.TempDir()
	name := dir + "/c.tar"
	must(t, os.WriteFile(name, []byte("old"), 0o600))

	// A file that has been deleted cannot be linked.
	deleted, err := os.Create(dir + "/deleted")
	must(t, err)
	defer deleted.Close()
	must(t, os.Remove(deleted.Name()))
	err = publish(deleted, name)
	if text, _ := os.ReadFile(name); err == nil || string(text) != "old" {
		t.Errorf("got %v and the archive %q, want an error and the old one", err, text)
	}

	archive, err := createUnnamed(dir)
	must(t, err)
	defer archive.Close()
	_, err = archive.WriteString("new")
	must(t, err)
	must(t, publish(archive, name))
	text, _ := os.ReadFile(name)
	if files, _ := os.ReadDir(dir); string(text) != "new" || len(files) != 1 {
		t.Errorf("got the archive %q among %v, want only the new one", text, files)
	}
}
