package archive

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// contents is what decides whether a backup may replace another.
type contents struct {
	Cluster     string   `json:"cluster"`
	Node        string   `json:"node"`
	Nodes       []string `json:"nodes,omitempty"`
	StateOnly   bool     `json:"stateOnly,omitempty"`
	VolumesOnly bool     `json:"volumesOnly,omitempty"`
	// Volumes has the records by name, and one for each directory without a record: earlier releases wrote none, and
	// no PersistentVolume may own it.
	Volumes map[string]Record `json:"volumes"`
}

// readContents checks a whole backup.
func readContents(r io.Reader) (contents, error) {
	volumes := map[string]Record{}
	info, err := Read(r, Visitor{Entry: func(header *tar.Header, _ io.Reader) error {
		if id, _, inVolume := (Info{}).Locate(path.Clean(header.Name)); inVolume {
			volumes[id.Volume] = Record{Volume: id.Volume, State: Consistent}
		}
		return nil
	}})
	for _, c := range info.Records {
		c.Reason = ""
		volumes[c.Volume] = c
	}
	return contents{
		Cluster: info.Cluster, Node: info.Node, Nodes: info.Nodes, StateOnly: !info.Volumes, VolumesOnly: info.VolumesOnly, Volumes: volumes,
	}, err
}

// Index is a directory in which a host notes the contents of the files that it has written, because it cannot read an
// encrypted one again, and reading any other takes long. It is a cache. The empty Index knows no file.
type Index string

// maxIndexed limits the files that an Index knows.
const maxIndexed = 1000

// read returns the contents of the backup in a file that a fresh one is to replace, or ErrEncrypted.
func (x Index) read(file string, fresh contents) (contents, error) {
	f, err := trust.Open(file)
	if err != nil {
		return contents{}, err
	}
	defer f.Close()

	// A note does not show that the file is intact, and a corrupt one must not prevent a backup.
	noted := x.find(file)
	switch _, err := ReadInfo(f); {
	case noted != nil && errors.Is(err, ErrEncrypted):
		return *noted, nil
	case err != nil:
		return contents{}, err
	case noted != nil && noted.betterThan(fresh) == "":
		return *noted, nil
	}
	return readContents(io.NewSectionReader(f, 0, math.MaxInt64))
}

// find returns what was noted of a file, or nil.
func (x Index) find(file string) (noted *contents) {
	if entry := x.entry(file); entry == "" || atomicfile.ReadJSON(entry, &noted) != nil {
		return nil
	}
	return noted
}

// entry returns where a file is noted, or "". Its name is a digest of the file's size and of its end, which has the checksum
// of a backup in clear text, and is random in an encrypted one.
func (x Index) entry(file string) string {
	const sample = 4096

	f, err := trust.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || x == "" {
		return ""
	}

	hash := sha256.New()
	fmt.Fprintln(hash, info.Size())
	if _, err := io.Copy(hash, io.NewSectionReader(f, max(0, info.Size()-sample), sample)); err != nil {
		return ""
	}
	return filepath.Join(string(x), hex.EncodeToString(hash.Sum(nil))+".json")
}

// note adds a file, and forgets the oldest ones. It ignores failures, which must not prevent a backup to another disk.
func (x Index) note(file string, c contents) (entry string) {
	if entry = x.entry(file); entry == "" || os.MkdirAll(string(x), 0o700) != nil {
		return ""
	}

	all, _ := os.ReadDir(string(x))
	if len(all) >= maxIndexed {
		written := map[string]time.Time{}
		for _, each := range all {
			if info, err := each.Info(); err == nil {
				written[each.Name()] = info.ModTime()
			}
		}
		oldest := slices.MinFunc(all, func(a, b os.DirEntry) int { return written[a.Name()].Compare(written[b.Name()]) })
		_ = os.Remove(filepath.Join(string(x), oldest.Name()))
	}
	_ = atomicfile.WriteJSON(entry, c)
	return entry
}
