package layout

import (
	"fmt"

	"github.com/proa-project/proa/internal/config/version"
)

// Format is the version of the data folder's format that this release writes. It is
// increased when older releases can't use the folder any more. Folders without a mark have
// format 1.
const Format = 1

// Mark is the part of cluster.json that says who wrote the data folder.
type Mark struct {
	Format  int    `json:"format,omitempty"`
	Version string `json:"version,omitempty"` // of the last proa that used the folder
}

// CurrentMark returns the mark of this release.
func CurrentMark() Mark { return Mark{Format: Format, Version: version.Proa} }

// Check returns an error if the folder has a newer format than this release knows.
func (m Mark) Check(dir string) error {
	if m.Format <= Format {
		return nil
	}
	return fmt.Errorf("%s has format %d, written by proa %s, but this is proa %s, which supports formats up to %d: install proa %[3]s or newer; nothing was changed",
		dir, m.Format, m.Version, version.Proa, Format)
}
