package archive

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/proa-project/proa/internal/sys/printable"
)

// VolumeState specifies what a backup has of a volume.
type VolumeState string

// The states of a volume in a backup.
const (
	// Consistent means that the volume had exactly this content at one moment, as did the other volumes of its pods.
	Consistent VolumeState = "consistent"
	// Changed means that the volume's files are from different moments, or that a hook has failed.
	Changed VolumeState = "changed"
	// Excluded means that the volume is left out on purpose.
	Excluded VolumeState = "excluded"
	// Missing means that the volume should be in the backup, but could not be read.
	Missing VolumeState = "missing"
	// Ignored is the state of a record that names no volume, but a pod's annotation that the backup does not follow.
	Ignored VolumeState = "ignored"
)

// Record is a backup's record of one PersistentVolume, or of a path that pods write through their own hostPath volumes.
type Record struct {
	// Volume is the name of the PersistentVolume, or the absolute path.
	Volume string `json:"volume"`
	// Namespace and Name identify the volume's claim. They are empty if it has none, and in a backup of an agent.
	Namespace string      `json:"namespace,omitempty"`
	Name      string      `json:"name,omitempty"`
	Node      string      `json:"node,omitempty"`
	State     VolumeState `json:"state"`
	Reason    string      `json:"reason,omitempty"` // why the state is not Consistent
	// Unsupported is set for a Missing volume that no backup can have. It makes no backup worse than another.
	Unsupported bool `json:"unsupported,omitempty"`
	// Ephemeral is set if the claim is deleted with its pod, so that no backup is kept for it.
	Ephemeral bool `json:"ephemeral,omitempty"`
	// Paused is how long the volume's pods were frozen.
	Paused time.Duration `json:"paused,omitempty"`
}

// Saved reports whether the backup has the volume's files.
func (c Record) Saved() bool { return c.State == Consistent || c.State == Changed }

// Failed reports whether the backup should have a consistent copy of the volume, but does not.
func (c Record) Failed() bool { return c.State == Changed || c.State == Missing }

// String names the volume, its claim and its node, and adds the reason. The result is safe to print.
func (c Record) String() string {
	if c.Volume == "" {
		return printable.Line(c.Reason)
	}
	text := c.Volume
	if c.Name != "" {
		text += fmt.Sprintf(" (claim %s/%s)", c.Namespace, c.Name)
	}
	if c.Node != "" {
		text += " on node " + c.Node
	}
	if c.Reason != "" {
		text += ": " + c.Reason
	}
	return printable.Line(text)
}

// These limits, in bytes, bound the records that an archive can make a reader hold.
const maxRecords, MaxReason = 64 << 20, 1000

// MaxVolumes limits the volumes per node, because a backup keeps their names in memory.
const MaxVolumes = 100_000

// readRecords reads the content of the end marker, which is empty in the backups of earlier releases.
func readRecords(r io.Reader) (records []Record, err error) {
	decoder := json.NewDecoder(io.LimitReader(r, maxRecords))
	for len(records) < 10*MaxVolumes {
		var c Record
		switch err := decoder.Decode(&c); {
		case errors.Is(err, io.EOF):
			return records, nil
		case err != nil:
			return nil, fmt.Errorf("%w: the records of the volumes: %w", ErrCorrupt, err)
		}
		c.Reason = printable.Truncate(c.Reason, MaxReason)
		records = append(records, c)
	}
	return nil, fmt.Errorf("%w: too many records of volumes", ErrCorrupt)
}

// RecordsOn returns the records of the volumes on the given nodes.
func RecordsOn(records []Record, nodes ...string) []Record {
	return slices.DeleteFunc(slices.Clone(records), func(c Record) bool { return !slices.Contains(nodes, c.Node) })
}
