package layout

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/proa-project/proa/internal/config/migrate"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// Marker is the file that marks a data directory as used by proa.
func (l Layout) Marker() string { return filepath.Join(l.Data, markerName) }

const (
	markerName   = ".proa"
	markerMagic  = "# This is a data directory of proa."
	markerHeader = markerMagic + " The quoted names predate the cluster, so proa never changes them.\n"
	markerUser   = "trusted-uid "
	markerPurge  = "# A purge has begun.\n"

	// maxRecord bounds the size of files that are read before it is known who wrote them.
	maxRecord = 16 << 20
)

// marker is the content of the marker file.
type marker struct {
	earlier []string    // paths that predate the cluster, relative to the data directory
	users   trust.Users // who has started the cluster; nil in the markers of older releases
	purging bool
}

func (m marker) String() string {
	var text strings.Builder
	text.WriteString(markerHeader)
	for _, name := range m.earlier {
		fmt.Fprintf(&text, "%q\n", name)
	}
	for _, uid := range m.users {
		fmt.Fprintf(&text, "%s%s\n", markerUser, trust.FormatUID(uid))
	}
	return text.String()
}

// readMarker returns fs.ErrNotExist if there is no marker, or if proa did not write the file of that name.
func (l Layout) readMarker() (m marker, err error) {
	data, byRoot, err := readRecord(l.Marker())
	if err != nil {
		return m, err
	}
	text := strings.TrimPrefix(string(data), "\ufeff")
	if !strings.HasPrefix(text, markerMagic) {
		return m, fs.ErrNotExist
	}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if name, err := strconv.Unquote(line); err == nil {
			m.earlier = append(m.earlier, name)
		} else if uid, ok := trust.ParseUID(strings.TrimPrefix(line, markerUser)); ok && byRoot {
			m.users = append(m.users, uid)
		}
		m.purging = m.purging || line+"\n" == markerPurge
	}
	return m, nil
}

// readRecord reads a regular file, and reports whether only root can have written it. Other kinds of files count as
// missing.
func readRecord(path string) (data []byte, byRoot bool, err error) {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return nil, false, fs.ErrNotExist
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, false, err
	}
	data, err = io.ReadAll(io.LimitReader(f, maxRecord))
	return data, trust.Owner(info) == 0 && info.Mode()&0o022 == 0, err
}

// Used reports whether proa has used the data directory. It does not rely on etcd/member or pki/ca.key, because kubeadm
// creates those paths too.
func (l Layout) Used() bool {
	_, err := l.readMarker()
	return err == nil || l.usedWithoutMarker()
}

func (l Layout) usedWithoutMarker() bool {
	cluster, _, _ := readRecord(l.Cluster()) // a file that cannot be read is no evidence
	return migrate.UnmarkedDirectory(l.Data, cluster)
}

// mark creates the marker file, or adds the current users to it.
func (l Layout) mark() error {
	if err := l.checkFirstUse(); err != nil {
		return err
	}
	earlier, err := l.ForeignFiles()
	if err != nil || slices.Contains(earlier, markerName) {
		return err
	}
	// Once the user has removed a file whose name proa writes to, that name is proa's.
	earlier = slices.DeleteFunc(earlier, func(name string) bool { return (isReserved(name) || Is(name, Generated)) && !l.has(name) })
	old, _ := l.readMarker() // ForeignFiles has reported any error
	now := marker{earlier: earlier, users: slices.Compact(slices.Sorted(slices.Values(slices.Concat(old.users, trust.Current()))))}
	if now.String() == old.String() {
		return nil
	}
	// Ignore a write error for an existing cluster, which must be able to start on a full disk.
	if err := atomicfile.Write(l.Marker(), []byte(now.String()), 0o600); err != nil && !l.Used() {
		return fmt.Errorf("mark the data directory: %w", err)
	}
	return nil
}

// BeginPurge records in the marker that the cluster's files are being deleted. Make fails from then on, so that no
// cluster starts from what an interrupted purge left. It does nothing in a directory that proa never used.
func (l Layout) BeginPurge() error {
	if !l.Used() || l.purging() || l.Predates(l.Marker()) {
		return nil
	}
	if err := l.mark(); err != nil {
		return err
	}
	// Appending usually needs no new block, so it works on a full disk.
	f, err := os.OpenFile(l.Marker(), os.O_WRONLY|os.O_APPEND|os.O_SYNC|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(markerPurge)
	return errors.Join(err, f.Close())
}

func (l Layout) purging() bool {
	m, err := l.readMarker()
	return err == nil && m.purging
}
