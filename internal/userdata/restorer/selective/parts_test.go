package selective

import (
	"maps"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/delta"
)

func TestOnlyTheWantedVolumeIsDownloaded(t *testing.T) {
	for _, isEarlier := range []bool{false, true} {
		for _, wanted := range []archive.VolumeID{{Node: "n", Volume: "small"}, {Node: "far", Volume: "other"}} {
			v := datatest.NewVault(t)
			near, far, backup := datatest.TwoNodes(v, isEarlier)
			v.Downloaded.Store(0)
			to := t.TempDir()
			reader := partReader{State: func(archive.Info, stateFiles) error { return nil }, Summarize: true}
			reader.Receiver = func(id archive.VolumeID) *receiver {
				if id != wanted {
					return nil
				}
				replica := delta.Replica{Dir: to, Progress: func(int64) {}}
				return &receiver{open: func() (delta.Filler, error) { return replica.Fill(t.Context()) }}
			}
			_, summaries, err := reader.read(t.Context(), v.Reader(backup))
			datatest.Check(t, err)

			from := map[string]string{"n": near.Storage(), "far": far.Storage()}[wanted.Node]
			got := datatest.ExactTree(t, to)
			if !maps.Equal(got, datatest.ExactTree(t, filepath.Join(from, wanted.Volume))) || v.Downloaded.Load() > 100<<10 {
				t.Errorf("%v: got %q from %d bytes, want only that volume", wanted, got, v.Downloaded.Load())
			}
			if len(summaries) != 3 || summaries[archive.VolumeID{Node: "n", Volume: "pv"}].Size != 3<<20 {
				t.Errorf("got %v, want three volumes with their sizes", summaries)
			}
		}
	}
}
