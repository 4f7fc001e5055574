package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/keptfile"
	"github.com/proa-project/proa/internal/sys/trust"
)

// This file has the rule for directories of backups: a cluster in a container reads a copy of one, and never writes to
// one. A write would change only the copy, or the container's own filesystem, and be lost with it. Buckets need no
// rule, because the container connects to them itself.

var errBackupDir = errors.New("a cluster in a container cannot write to a directory of backups: " +
	"use s3://BUCKET/PREFIX, or write single backups with `proa backup FILE`")

// The names in a directory of backups, which package offsite chooses. The client cannot import it on every platform.
const backupPrefix, takeoverPrefix, repositoryPrefix = "proa_", "takeover_", "restic_"

// scheduledName matches the name of a scheduled backup, and captures its cluster.
var scheduledName = regexp.MustCompile(`^` + backupPrefix + `([0-9a-f]+)_.*_scheduled_`)

// checkTakeOver rejects `proa backup --take-over` for anything but a bucket.
func checkTakeOver(line handle.Command) error {
	if line.Path == "backup" && isEnabled(line, "take-over") && !slices.ContainsFunc(line.Values(""), settings.IsBucket) {
		return fmt.Errorf("--take-over: %w", errBackupDir)
	}
	return nil
}

// isEnabled reports whether the last value of a boolean flag is true.
func isEnabled(line handle.Command, flag string) (enabled bool) {
	for _, value := range line.Values(flag) {
		enabled, _ = strconv.ParseBool(value) // the command line has been parsed
	}
	return enabled
}

// needsDirectory reports whether the source of a restore is a directory, or a backup whose volumes are next to it.
func needsDirectory(source string) bool {
	info, err := os.Stat(source)
	return err == nil && (info.IsDir() || scheduledName.MatchString(filepath.Base(source)))
}

// provideBackups is like provide for a source that needsDirectory. It copies only the entries that a restore may read.
func (s *session) provideBackups(ctx context.Context, source string, withVolumes bool) (remote string, err error) {
	if err := trust.Check(source); err != nil { // the container cannot tell whose files it has copies of
		return "", err
	}
	info, err := os.Stat(source)
	if err != nil {
		return "", err
	}

	dir := filepath.Clean(source)
	var file string
	if !info.IsDir() {
		dir, file = filepath.Dir(source), filepath.Base(source)
	}
	all, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}

	var entries []string
	for _, entry := range all {
		if !isRestoredFrom(entry.Name(), file, withVolumes) {
			continue
		}
		if err := trust.CheckTree(filepath.Join(dir, entry.Name())); err != nil {
			return "", err
		}
		entries = append(entries, entry.Name())
	}

	copied := "./" + randomSuffix() + "-backups"
	s.names = append(s.names, copied, dir)
	return strings.TrimSuffix(copied+"/"+file, "/"), s.UploadEntries(ctx, dir, entries, copied)
}

// isRestoredFrom reports whether a restore may read an entry of a directory. file is the scheduled backup that the
// user has chosen, or "".
func isRestoredFrom(entry, file string, withVolumes bool) bool {
	if match := scheduledName.FindStringSubmatch(file); match != nil {
		return entry == file || withVolumes && strings.HasPrefix(entry, repositoryPrefix+match[1]+"_")
	}
	isListed := strings.HasPrefix(entry, backupPrefix) || strings.HasPrefix(entry, takeoverPrefix)
	return isListed || withVolumes && strings.HasPrefix(entry, repositoryPrefix)
}

// downloadKept keeps the earlier backup at a local path, if the command has kept its copy in the container.
func (s *session) downloadKept(ctx context.Context, remote, local string) error {
	old, err := os.Stat(local)
	if err != nil {
		return fspath.IgnoreNotExist(err)
	}
	kept := keptfile.Name(remote, old) // the copy has the same modification time
	var exists bool
	if err := s.Call(ctx, link.OpExists, kept, &exists); err != nil || !exists {
		return err
	}

	name, isKept := keptfile.Find(local, old, func(name string, found fs.FileInfo) bool {
		return found.Mode().IsRegular() && found.Size() == old.Size() && s.haveSameStart(name, local)
	})
	if isKept {
		return nil
	}
	return s.Download(ctx, kept, name)
}

// haveSameStart tells two backups apart: each begins with its time, or with a random key.
func (s *session) haveSameStart(a, b string) bool {
	start := func(path string) []byte {
		f, err := s.Mounts.Open(path)
		if err != nil {
			return nil
		}
		defer f.Close()
		data, _ := io.ReadAll(io.LimitReader(f, 4096))
		return data
	}
	first := start(a)
	return len(first) > 0 && bytes.Equal(first, start(b))
}
