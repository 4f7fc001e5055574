package etcd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// homeFile records where a member's directory belongs. A clone of it has the same incarnation, but is another writer.
const homeFile = "home"

// home is what a clone cannot take along. A copy of the files has another inode, and a copy of the disk other hardware.
type home struct {
	Inode uint64 `json:"inode"`
	Born  int64  `json:"born,omitempty"` // Unix seconds, if the filesystem records it
	UUID  string `json:"uuid,omitempty"` // the firmware's
	// Cards are the permanent addresses of the physical network interfaces.
	Cards []string `json:"cards,omitempty"`
}

func homeOf(dir string) (h home) {
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, memberDir(dir), 0, unix.STATX_INO|unix.STATX_BTIME, &stat) == nil {
		h.Inode = stat.Ino
		h.Born = stat.Btime.Sec
	}

	read := func(path string) string {
		text, _ := os.ReadFile(path) // a host may lack any of these
		return strings.TrimSpace(string(text))
	}
	h.UUID = read("/sys/class/dmi/id/product_uuid")
	devices, _ := filepath.Glob("/sys/class/net/*/device") // the pattern is valid
	for _, device := range devices {
		const permanent = "0"
		if card := filepath.Dir(device); read(card+"/addr_assign_type") == permanent {
			h.Cards = append(h.Cards, read(card+"/address"))
		}
	}
	return h
}

// differs ignores what one of the two could not read, and the cards that were added or removed.
func (h home) differs(other home) bool {
	sharesCard := slices.ContainsFunc(h.Cards, func(card string) bool { return slices.Contains(other.Cards, card) })
	otherCards := len(h.Cards) > 0 && len(other.Cards) > 0 && !sharesCard
	otherUUID := h.UUID != "" && other.UUID != "" && h.UUID != other.UUID
	otherBirth := h.Born != 0 && other.Born != 0 && h.Born != other.Born
	return h.Inode != other.Inode || otherBirth || otherUUID || otherCards
}

func homePath(dir string) string { return filepath.Join(memberDir(dir), homeFile) }

// NoteHome calls Rehome for a member that has no home yet.
func NoteHome(dir string) error {
	if fspath.Exists(homePath(dir)) {
		return nil
	}
	return Rehome(dir)
}

// Rehome records that the member in dir belongs where it is now.
func Rehome(dir string) error { return atomicfile.WriteJSON(homePath(dir), homeOf(dir)) }

// IsClone reports whether the member in dir has been copied or moved from its home.
func IsClone(dir string) bool {
	var recorded *home
	return atomicfile.ReadJSON(homePath(dir), &recorded) == nil && recorded != nil && recorded.differs(homeOf(dir))
}
