package schedule

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/repository"
)

func TestLocalBackupsKeepOneEarlierFileAndNameIt(t *testing.T) {
	t.Parallel()
	node, index := datatest.Layout(t), t.TempDir()
	s := Schedule{Origin: OriginOf("own", 0), Now: time.Now}
	s.Settings.Volumes = true
	s.Local = Local{Dir: t.TempDir(), Index: archive.Index(index), Reserve: func() diskspace.Reserve { return diskspace.Reserve{} }}
	s.Write = func(ctx context.Context, w io.Writer, _ Contents, _ func() (*repository.Increment, error)) ([]archive.Record, error) {
		return nil, archiver.WriteVolumes(ctx, w, node, archive.Info{Node: "node"}, archiver.VolumeOptions{})
	}
	for _, volume := range []string{"a", "b", "c"} {
		datatest.Write(t, filepath.Join(node.Storage(), volume, "file"), volume)
	}

	var r record
	var earlier []byte // the last backup before a deletion
	for _, deleted := range []string{"none", "a", "b", "none"} {
		if deleted != "none" {
			earlier, _ = os.ReadFile(r.Good.File)
		}
		must(t, os.RemoveAll(filepath.Join(node.Storage(), deleted)))
		must(t, s.attemptLocally(t.Context(), &r))
	}

	kept, _ := filepath.Glob(r.Good.File + ".kept-*")
	if len(kept) != 1 {
		t.Fatalf("got %v, want one earlier file", kept)
	}
	if data, err := os.ReadFile(kept[0]); err != nil || string(data) != string(earlier) {
		t.Errorf("the earlier file is not the last one with the volume b: %v", err)
	}
	if notes := r.status(s.Settings).Notes; len(notes) != 1 || !strings.HasSuffix(notes[0], kept[0]) {
		t.Errorf("got the notes %q, want one that names %s", notes, kept[0])
	}
	if noted, _ := os.ReadDir(index); len(noted) == 0 {
		t.Error("the index lacks the backup, so the next one reads it whole")
	}

	must(t, s.Local.removeUpTo(AllVolumes, ""))
	if left, _ := os.ReadDir(s.Local.Dir); len(left) > 0 {
		t.Errorf("an upload leaves %v", left)
	}
}
