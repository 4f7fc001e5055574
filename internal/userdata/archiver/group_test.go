package archiver_test

import (
	"bytes"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/entry"
)

// saveVolumes returns the regular files and hard links of a backup, and its records.
func saveVolumes(t *testing.T, l layout.Layout, pods archiver.Pods) (map[string]string, []archive.Record) {
	t.Helper()
	var saved bytes.Buffer
	node := archiver.Live{Layout: l, Cluster: &config.Cluster{Node: "n"}, Pods: func() archiver.Pods { return pods }}
	datatest.Check(t, node.WriteVolumes(t.Context(), &saved, nil))
	return datatest.FilesInArchive(t, l, &saved)
}

func TestPodsOfQuietVolumesAreNotPaused(t *testing.T) {
	datatest.OnEachFilesystem(t, func(t *testing.T, l layout.Layout) {
		datatest.Write(t, filepath.Join(l.Storage(), "a", "file"), "data")
		datatest.Settle()
		file, err := os.Open(filepath.Join(l.Storage(), "a", "file"))
		datatest.Check(t, err)
		defer file.Close()
		tracksWrites := entry.IsOnUsualFilesystem(file)
		if strings.HasSuffix(t.Name(), "tmpfs") && tracksWrites || strings.HasSuffix(t.Name(), "xfs") && !tracksWrites {
			t.Errorf("the filesystem is a usual one: %v", tracksWrites)
		}

		pods := &datatest.Pods{}
		_, records := saveVolumes(t, l, pods)
		datatest.WantStates(t, records, archive.Consistent)
		if paused := slices.Contains(pods.Steps, "pause"); paused == tracksWrites {
			t.Errorf("paused: %v, on a filesystem whose timestamps show all writes: %v", paused, tracksWrites)
		}
	})
}

func TestVolumeThatMayBeInconsistentIsSavedAndReported(t *testing.T) {
	for reason, pods := range map[string]*datatest.Pods{
		"the limit": {Overdue: errors.New("past the limit")},
		"the hook":  {HookErr: errors.New("the hook failed")},
		"no room":   {Reserved: math.MaxInt64 / 2},
	} {
		l := datatest.Layout(t)
		name := filepath.Join(l.Storage(), "a", "file")
		datatest.Write(t, name, "data")

		files, records := saveVolumes(t, l, pods)
		datatest.WantStates(t, records, archive.Changed)
		if files[name] != "data" || !strings.Contains(records[0].Reason, reason) {
			t.Errorf("got %q and %+v, want the file and the reason %q", files, records, reason)
		}
		if pods.Steps[0] != "pre" || pods.Steps[len(pods.Steps)-1] != "post" {
			t.Errorf("%s: the steps were %v, want both hooks", reason, pods.Steps)
		}
	}
}

func TestPauseDoesNotWaitForTheReader(t *testing.T) {
	l := datatest.Layout(t)
	data := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	datatest.Write(t, filepath.Join(l.Storage(), "a", "file"), string(data))

	pods := &datatest.Pods{}
	datatest.Check(t, archiver.WriteVolumes(t.Context(), datatest.WriterFunc(func([]byte) {
		if len(pods.Steps) > 0 && !slices.Contains(pods.Steps, "post") {
			t.Errorf("the archive was written after %v", pods.Steps)
		}
	}), l, archive.Info{}, archiver.VolumeOptions{Pods: pods}))
}

func TestUnusedVolumeThatChangesIsReported(t *testing.T) {
	l := datatest.Layout(t)
	data := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	name := filepath.Join(l.Storage(), "a", "file")
	datatest.Write(t, name, string(data))

	size := int64(len(data))
	datatest.WantStates(t, saveWhile(t, l, func() {
		size++
		datatest.Check(t, os.Truncate(name, size))
	}), archive.Changed)
}

// saveWhile returns the records of a backup without pods, which calls do whenever it has read a part of the volumes.
func saveWhile(t *testing.T, l layout.Layout, do func()) []archive.Record {
	records, err := archiver.WriteUnbuffered(t.Context(), datatest.WriterFunc(func([]byte) { do() }), l, archiver.VolumeOptions{})
	datatest.Check(t, err)
	return records
}

func TestUnreadableAndExcludedVolumesDoNotStopTheOthers(t *testing.T) {
	l := datatest.Layout(t)
	for _, name := range []string{"cache", "deep", "good"} {
		datatest.Write(t, filepath.Join(l.Storage(), name, "file"), name)
	}
	root, err := os.OpenRoot(filepath.Join(l.Storage(), "deep"))
	datatest.Check(t, err)
	datatest.Check(t, errors.Join(root.MkdirAll(strings.Repeat(strings.Repeat("d", 200)+"/", 21), 0o700), root.Close()))

	files, records := saveVolumes(t, l, &datatest.Pods{Excluded: map[string]string{"cache": "labelled"}})
	datatest.WantStates(t, records, archive.Excluded, archive.Missing, archive.Consistent)
	if len(files) != 1 || !strings.Contains(records[1].Reason, "too long") {
		t.Errorf("got %q and %+v, want only the good volume, and the cause", files, records)
	}
	if err := archiver.WriteVolumes(t.Context(), io.Discard, l, archive.Info{}, archiver.VolumeOptions{}); !errors.Is(err, unix.ENAMETOOLONG) {
		t.Errorf("for a reader that ignores the records: got %v, want an error", err)
	}
}

func TestChunksAreNotSentDuringThePause(t *testing.T) {
	l, v := datatest.Layout(t), datatest.NewVault(t)
	file := filepath.Join(l.Storage(), "pv", "file")
	datatest.Write(t, file, "old")
	parent := v.Parent(v.Increment(), "n")

	pods := &datatest.Pods{BeforePause: func() { datatest.Write(t, file, string(datatest.Seeded(3, 4<<20))) }}
	_, err := archiver.WriteUnbuffered(t.Context(), datatest.WriterFunc(func([]byte) {
		if len(pods.Steps) > 0 && !slices.Contains(pods.Steps, "post") {
			t.Errorf("the archive was written after %v", pods.Steps)
		}
	}), l, archiver.VolumeOptions{Pods: pods, Parent: parent})
	datatest.Check(t, err)
}
