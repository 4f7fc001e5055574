package layout

import (
	"fmt"

	"github.com/proa-project/proa/internal/config/version"
)

// Format is the data directory format version that this release writes. It is incremented when older releases can no
// longer use the directory. If cluster.json records no format, the format is 1.
const Format = 1

// Mark is the part of cluster.json that records which release wrote the data directory.
type Mark struct {
	Format  int    `json:"format,omitempty"`
	Version string `json:"version,omitempty"` // the last proa version that used the directory
}

// CurrentMark returns the data format and version of this release.
func CurrentMark() Mark { return Mark{Format: Format, Version: version.Proa} }

// Check returns an error if the directory has a newer format than this release knows.
func (m Mark) Check(dir string) error {
	if m.Format <= Format {
		return nil
	}
	return fmt.Errorf("%s has format %d, written by proa %s, but this is proa %s, which supports formats up to %d: install proa %[3]s or newer; nothing was changed",
		dir, m.Format, m.Version, version.Proa, Format)
}
