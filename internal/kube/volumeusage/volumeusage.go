// Package volumeusage describes the directories in which a node keeps the data of volumes. `proa volume ls`, `proa why`,
// the dashboard and the metrics all show this one report.
package volumeusage

import (
	"path"
	"time"
)

// LastBackupAnnotation has the start time of the last backup with a consistent copy of a PersistentVolume's present data.
const LastBackupAnnotation = "proa.dev/last-backup"

// Directory is the data of a PersistentVolume on a node, or a directory that no volume owns.
type Directory struct {
	Path string `json:"path"`
	// Volume is the name of the PersistentVolume that owns the directory, or "" if none does.
	Volume string `json:"volume,omitempty"`
	// Claim is the NAMESPACE/NAME of the volume's claim, and Requested the bytes that it requests.
	Claim     string `json:"claim,omitempty"`
	Requested uint64 `json:"requestedBytes,omitempty"`
	// CopyOf is the NAMESPACE/NAME of the claim whose data a directory has, although no volume owns it. It may have writes that exist
	// nowhere else, as after a restore on another node. The claim may be gone.
	CopyOf string `json:"copyOf,omitempty"`
	// SetAside marks a directory with what a restore has replaced. Backups omit it.
	SetAside bool `json:"setAside,omitempty"`

	Usage
}

// Usage is the result of a measurement. It is zero until the first one has finished.
type Usage struct {
	Measured time.Time `json:"measured,omitzero"`
	Bytes    uint64    `json:"usedBytes"`
	Inodes   uint64    `json:"usedInodes"`
	// Modified is the time of the last write. It is measured only for a directory with CopyOf.
	Modified time.Time `json:"modified,omitzero"`
	// OnNodeDisk is set if the directory is on the filesystem that eviction watches.
	OnNodeDisk bool `json:"onNodeDisk,omitempty"`
	// Problem is why the directory could not be opened.
	Problem string `json:"problem,omitempty"`
}

// Known reports whether the usage has figures.
func (u Usage) Known() bool { return !u.Measured.IsZero() && u.Problem == "" }

// OverRequest reports whether a claim's volume holds more than the claim requests.
func (d Directory) OverRequest() bool { return d.Requested > 0 && d.Bytes > d.Requested }

// Title returns the path of a directory that no volume owns, with what is known of it. It is not safe to print.
func (d Directory) Title() string {
	if d.SetAside {
		return d.Path + " (set aside by a restore)"
	}
	return d.Path
}

// IsDataOf reports whether a directory that no volume owns has the name of the given volume, so that a move can adopt it.
func (d Directory) IsDataOf(volume string) bool {
	return d.Volume == "" && !d.SetAside && path.Base(d.Path) == volume
}

// SwitchArgs returns the arguments with which proa gives a claim the copy that a node has.
func SwitchArgs(claim, node string) string {
	return "volume move " + claim + " --to " + node + " --use-existing"
}
