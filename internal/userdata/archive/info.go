package archive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/trust"
)

// Info is the metadata of a backup.
type Info struct {
	Format  int       `json:"format"`  // format version of the data directory, see layout.Format
	Version string    `json:"version"` // proa version that wrote the backup
	Cluster string    `json:"cluster"` // ID of the cluster
	Node    string    `json:"node"`    // name of the server on which the backup was taken
	Created time.Time `json:"created"`
	Volumes bool      `json:"volumes"` // whether the backup includes volume data
	// Sequence is greater than that of every snapshot that Node had when the backup began. Unlike Created, it does not
	// depend on the clock. It is 0 in the backups of earlier releases.
	Sequence int64 `json:"sequence,omitempty"`
	// Servers are the cluster's API servers as HOST:PORT, if it has several hosts.
	Servers []string `json:"servers,omitempty"`
	// Nodes lists the nodes, other than Node, whose volumes the backup includes.
	Nodes []string `json:"nodes,omitempty"`
	// VolumesOnly means that the backup contains only the volumes of Node.
	VolumesOnly bool `json:"volumesOnly,omitempty"`
	// Flags are the server's saved flags, with secrets hidden.
	Flags settings.Values `json:"flags,omitempty"`
	// Template is what only a copy needs. It is empty in the backups of earlier releases.
	Template Template `json:"template,omitzero"`
	// Repository, if set, has the volumes, apart from those of nodes that run an earlier release.
	Repository *Location `json:"repository,omitempty"`
	// Chunked marks the archive in which a node sends its volumes to a repository.
	Chunked bool `json:"chunked,omitempty"`
	// Records are stored in the end marker, and are set only once that has been read. Earlier releases wrote none.
	Records []Record `json:"-"`
}

// Template describes the server's node on its host. A restore ignores it, because it may be on another host.
type Template struct {
	Paths      string `json:"paths,omitempty"`      // see host.Paths
	ReadsHost  bool   `json:"readsHost,omitempty"`  // see machine.ReadsHost
	NodeConfig []byte `json:"nodeConfig,omitempty"` // the contents of the file of --config
}

// Location specifies the repository that has the volumes of a backup.
type Location struct {
	Name     string `json:"name"` // of its directory, which is next to the backup
	Password string `json:"password"`
}

// StorageOf returns the directory of the backup that has a node's volumes.
func (i Info) StorageOf(node string) (string, error) {
	switch {
	case !i.Volumes:
		return "", errors.New("the backup has no volumes")
	case node == i.Node:
		return StorageDir, nil
	case slices.Contains(i.Nodes, node):
		return NodeStorage(node), nil
	}
	others := strings.Join(append([]string{i.Node}, i.Nodes...), ", ")
	return "", fmt.Errorf("the backup has no volumes of node %s, only those of %s", node, others)
}

// SavedFlags returns a cluster's saved flags with secrets masked. It ignores read errors, which must not prevent a
// backup.
func SavedFlags(l layout.Layout) settings.Values {
	saved, _ := persist.Load(persist.Path(l))
	// These flags are not needed after a restore, which puts their files at the default paths.
	delete(saved, "encryption-provider-config")
	delete(saved, "s3-config")
	return saved.Masked()
}

// FlagsIn returns the flags of the backup in a file, without checking the rest of it.
func FlagsIn(path string) (settings.Values, error) {
	f, err := trust.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := ReadInfo(f)
	return info.Flags, err
}

// PeekInfo returns the metadata of the backup at path, if it can be read. Of an encrypted snapshot, that is its label.
func PeekInfo(path string) Info {
	if stat, err := os.Stat(path); err != nil || !stat.Mode().IsRegular() {
		return Info{}
	}
	f, err := os.Open(path)
	if err != nil {
		return Info{}
	}
	defer f.Close()
	info, err := ReadInfo(f) // a restore reports the corruption
	if errors.Is(err, ErrEncrypted) {
		return readLabel(io.NewSectionReader(f, 0, maxInfo))
	}
	return info
}
