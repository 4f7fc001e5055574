package archiver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/userdata/archive"
)

func TestAVolumeWhoseDiskHangsFailsOneBackupAndIsLeftOutOfTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := layout.Layout{Data: t.TempDir()}
		if err := errors.Join(os.MkdirAll(l.Storage()+"/local", 0o700), os.MkdirAll(l.Storage()+"/share", 0o700)); err != nil {
			t.Fatal(err)
		}
		var hangs atomic.Bool
		var blocked atomic.Int32
		find := func() map[string]bool {
			return findHung(l.Storage(), func(volume string) {
				if hangs.Load() && filepath.Base(volume) == "share" {
					blocked.Add(1)
					<-t.Context().Done()
				}
			})
		}

		var out bytes.Buffer
		err := unlessHung(t.Context(), &out, find, func(_ context.Context, w io.Writer, _ map[string]bool) error {
			hangs.Store(true)
			<-time.After(time.Minute)
			_, err := io.WriteString(w, "too late")
			return err
		})
		synctest.Sleep(2 * time.Minute)
		if !errors.Is(err, errHung) || !strings.Contains(err.Error(), "share") || out.Len() > 0 {
			t.Fatalf("got %v and the output %q, want only an error that names the volume", err, &out)
		}

		err = unlessHung(t.Context(), &out, find, func(ctx context.Context, w io.Writer, hung map[string]bool) error {
			return WriteVolumes(ctx, w, l, archive.Info{Node: "n"}, VolumeOptions{Selective: true, hung: hung})
		})
		info, readErr := archive.Check(&out)
		states := map[string]archive.VolumeState{}
		for _, r := range info.Records {
			states[r.Volume] = r.State
		}
		if err := errors.Join(err, readErr); err != nil || states["local"] != archive.Consistent || states["share"] != archive.Missing {
			t.Errorf("got %v and %v, want only the share to be missing", err, info.Records)
		}
		if blocked.Load() != 1 {
			t.Errorf("%d probes are blocked, want 1", blocked.Load())
		}
	})
}

func TestABlockDeviceHangsOnlyWhileItCompletesNoRequest(t *testing.T) {
	const idle, busy = "5 0 0 0 7 0 0 0 0 0 0", "5 0 0 0 7 0 0 0 2 9 9"
	for name, c := range map[string]struct {
		first, then string
		hangs       bool
	}{
		"idle":          {idle, idle, false},
		"none":          {"", "", false},
		"stuck":         {busy, "5 0 0 0 7 0 0 0 3 99 99", true},
		"slow to read":  {busy, "6 0 0 0 7 0 0 0 2 99 99", false},
		"slow to write": {busy, "5 0 0 0 8 0 0 0 2 99 99", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			storage := t.TempDir()
			statistics := filepath.Join(storage, "volume")
			report := func(text string) {
				if err := os.WriteFile(statistics, []byte(text), 0o600); err != nil {
					t.Error(err)
				}
			}
			report(c.first)
			time.AfterFunc(diskPatience/2, func() { report(c.then) })

			if got := findHung(storage, awaitProgress)["volume"]; got != c.hangs {
				t.Errorf("%s: hung is %t, want %t", name, got, c.hangs)
			}
			synctest.Sleep(diskPatience)
			report(idle) // ends the probe
			synctest.Sleep(diskPatience)
		})
	}
}
