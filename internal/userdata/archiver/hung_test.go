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
