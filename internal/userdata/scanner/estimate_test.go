package scanner_test

import (
	"os"
	"slices"
	"testing"

	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/entry"
	"github.com/proa-project/proa/internal/userdata/scanner"
)

func TestAnEstimateHasEachFileAndFollowsNoLink(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	datatest.Write(t, dir+"/a", "1")
	datatest.Write(t, dir+"/b/c/d", "22")
	datatest.Write(t, dir+"/e", "333")
	datatest.Write(t, outside+"/other", "4444")
	datatest.Check(t, os.Symlink(outside, dir+"/b/link"))

	for path, want := range map[string][]int64{dir: {1, 2, 3}, dir + "/e": {3}, dir + "/b/link": nil, dir + "/missing": nil} {
		var sizes []int64
		v := scanner.Volume{Dir: path, Name: "pv"}
		v.Estimate(t.Context(), func(m entry.Metadata) {
			if m.HasContent() {
				sizes = append(sizes, m.Size)
			}
		})
		if !slices.Equal(sizes, want) {
			t.Errorf("%s: got files of the sizes %v, want %v", path, sizes, want)
		}
	}
}
