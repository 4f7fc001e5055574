package delta

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"syscall"
	"testing"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/disk"
)

func fileOf(name string, size int64) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, Uid: os.Getuid(), Gid: os.Getgid()}
}

func TestAFilledReplicaIsSyncedUnlessTheSenderFails(t *testing.T) {
	for _, failure := range []error{nil, errors.New("the backup is corrupt")} {
		var isSynced bool
		r := replicaIn(t.TempDir())
		r.FS.Intercept = func(op, _ string, do func() error) error {
			isSynced = isSynced || op == "sync"
			return do()
		}
		files, err := r.Fill(t.Context())
		datatest.Check(t, err)

		// An entry of a backup creates a file, whatever its records say.
		header := fileOf("file", 1)
		header.PAXRecords = map[string]string{opRecord: opRemove}
		datatest.Check(t, files.Add(header, bytes.NewReader([]byte{1})))

		if err := files.Close(failure); !errors.Is(err, failure) || isSynced != (failure == nil) || !disk.Exists(r.Dir+"/file") {
			t.Errorf("after %v: got %v and a sync: %t, want that error, the file, and a sync only without it", failure, err, isSynced)
		}
	}
}

func TestFillingStopsAtTheReserveAndWhenCancelled(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for ctx, want := range map[context.Context]error{t.Context(): syscall.ENOSPC, cancelled: context.Canceled} {
		r := replicaIn(t.TempDir())
		r.Reserve = diskspace.Reserve{Dir: r.Dir, Bytes: math.MaxInt64 / 2}
		files, err := r.Fill(ctx)
		datatest.Check(t, err)

		const size = 4 * checkInterval
		if err := files.Close(files.Add(fileOf("file", size), bytes.NewReader(make([]byte, size)))); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestAnUncachedReplicaHasAllOfALargeFile(t *testing.T) {
	r := replicaIn(t.TempDir())
	r.Uncached = true
	files, err := r.Fill(t.Context())
	datatest.Check(t, err)

	want := bytes.Repeat(datatest.Seeded(1, 1<<20+1), 41)
	datatest.Check(t, files.Close(files.Add(fileOf("file", int64(len(want))), bytes.NewReader(want))))
	if got, err := os.ReadFile(r.Dir + "/file"); !bytes.Equal(got, want) {
		t.Errorf("got %d bytes (%v), want the %d that were added", len(got), err, len(want))
	}
}

func TestAccessTellsDirectoriesApart(t *testing.T) {
	dir := t.TempDir()
	if own := Access(dir); own == "" || own != Access(dir+"/.") || own == Access(t.TempDir()) || Access(dir+"/missing") != "" {
		t.Errorf("got %q, want a text that only this directory has", own)
	}
}
