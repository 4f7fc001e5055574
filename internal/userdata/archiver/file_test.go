package archiver_test

import (
	"archive/tar"
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
)

func emptyBackup(t *testing.T) func(io.Writer) error {
	return func(w io.Writer) error {
		return archiver.WriteVolumes(t.Context(), w, datatest.Layout(t), archive.Info{}, archiver.VolumeOptions{})
	}
}

func TestAnEndlessBackupDoesNotFillTheDisk(t *testing.T) {
	hosttest.NeedRoot(t)
	disk := t.TempDir()
	datatest.Check(t, unix.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"))
	t.Cleanup(func() { _ = unix.Unmount(disk, 0) })
	_, err := archive.File{Path: filepath.Join(disk, "backup")}.Write(func(w io.Writer) error {
		_, err := io.Copy(w, rand.Reader)
		datatest.Check(t, os.WriteFile(filepath.Join(disk, "etcd"), make([]byte, 1<<20), 0o600))
		return err
	})
	if !errors.Is(err, unix.ENOSPC) || datatest.NamesIn(disk) != "etcd" {
		t.Errorf("got %v and the files %s", err, datatest.NamesIn(disk))
	}
}

func TestABackupIsNotWrittenThroughAnExistingFile(t *testing.T) {
	dir := t.TempDir()
	file, other := filepath.Join(dir, "backup"), filepath.Join(dir, "backup.other"+archive.Unfinished)
	datatest.Write(t, other, "unchanged")
	datatest.Write(t, file+".AAAAAAAA"+archive.Unfinished, "left by a killed backup")
	datatest.Check(t, os.Symlink(other, file+archive.Unfinished))
	_, err := archive.File{Path: file}.Write(emptyBackup(t))
	datatest.Check(t, err)
	data, _ := os.ReadFile(other)
	if string(data) != "unchanged" || datatest.NamesIn(dir) != "backup backup.other.unfinished backup.unfinished" {
		t.Errorf("got %q and the files %s", data, datatest.NamesIn(dir))
	}
}

func TestABackupDoesNotReplaceASpecialFile(t *testing.T) {
	fifo, stdout := filepath.Join(t.TempDir(), "fifo"), filepath.Join(t.TempDir(), "stdout")
	datatest.Check(t, errors.Join(unix.Mkfifo(fifo, 0o600), os.Symlink("/proc/self/fd/1", stdout)))
	for _, path := range []string{fifo, stdout} {
		if _, err := (archive.File{Path: path}).Write(emptyBackup(t)); err == nil {
			t.Errorf("%s was replaced", path)
		}
	}
}

func TestTheChecksumIsVerifiedIfTheArchiveEndsWithAFullBlock(t *testing.T) {
	for size := 124 << 10; size <= 128<<10; size += 512 {
		data := make([]byte, size)
		_, _ = rand.Read(data)
		var out bytes.Buffer
		datatest.Check(t, archive.Write(&out, func(a *archive.Writer) error { return errors.Join(a.Info(archive.Info{}), a.Bytes("a", data)) }))
		out.Bytes()[out.Len()/2] ^= 1
		if _, err := archive.Check(&out); !errors.Is(err, archive.ErrCorrupt) {
			t.Errorf("a flipped bit in a file of %d bytes: %v", size, err)
		}
	}
}

func TestANodesMetadataIsBounded(t *testing.T) {
	for name, fill := range map[string]func(*archive.Writer) error{
		"backup.json": func(a *archive.Writer) error { return a.Info(archive.Info{Node: strings.Repeat("a", 5<<20)}) },
		"volume name": func(a *archive.Writer) error {
			return errors.Join(a.Info(archive.Info{}), a.Write(&tar.Header{Typeflag: tar.TypeDir, Name: "storage/" + strings.Repeat("a", 256)}, nil))
		},
	} {
		var sent bytes.Buffer
		datatest.Check(t, archive.Write(&sent, fill))
		if _, _, err := datatest.Merged(t, sent.Bytes()); !errors.Is(err, archive.ErrCorrupt) {
			t.Errorf("an oversized %s: %v", name, err)
		}
	}
}

func TestBackupStaysClearOfTheEvictionThreshold(t *testing.T) {
	node, other := datatest.OnTmpfs(t, "16m"), datatest.OnTmpfs(t, "15m")
	reserve := diskspace.Reserve{Dir: node.Data, Bytes: 12 << 20}
	large := func(w io.Writer) error {
		return archive.Write(w, func(a *archive.Writer) error {
			return errors.Join(a.Info(archive.Info{}), a.Bytes("a", []byte(datatest.Noise(5<<20))))
		})
	}

	_, err := archive.File{Path: filepath.Join(node.Data, "backup"), Reserve: reserve}.Write(large)
	if !errors.Is(err, unix.ENOSPC) || !strings.Contains(err.Error(), "evicted") || datatest.NamesIn(node.Data) != "" {
		t.Errorf("on the node's disk: got %v and the files %q, want a refusal that names evictions", err, datatest.NamesIn(node.Data))
	}
	if _, err := (archive.File{Path: filepath.Join(other.Data, "backup"), Reserve: reserve}).Write(large); err != nil {
		t.Errorf("on another disk: %v", err)
	}
}

func TestOnlyAbandonedTemporaryFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	datatest.Write(t, filepath.Join(dir, "monday.AAAAAAAA"+archive.Unfinished), "left by a killed backup")
	_, err := archive.File{Path: filepath.Join(dir, "tuesday")}.Write(func(w io.Writer) error {
		_, err := archive.File{Path: filepath.Join(dir, "concurrent")}.Write(emptyBackup(t))
		return errors.Join(err, emptyBackup(t)(w))
	})
	if err != nil || datatest.NamesIn(dir) != "concurrent tuesday" {
		t.Errorf("got %v and the files %s, want only the two backups", err, datatest.NamesIn(dir))
	}
}

func TestBackupIsNotReplacedByAWorseOne(t *testing.T) {
	// "old" is a volume without a record, and "state" and "agent" are backups without volumes and without state.
	backupOf := func(kind string) func(io.Writer) error {
		return func(w io.Writer) error {
			return archive.Write(w, func(a *archive.Writer) error {
				err := a.Info(archive.Info{Volumes: kind != "state", VolumesOnly: kind == "agent"})
				c := archive.Record{Volume: "db", State: archive.VolumeState(kind)}
				if c.Saved() || kind == "old" {
					err = errors.Join(err, a.Write(&tar.Header{Typeflag: tar.TypeDir, Name: "nodes/far/storage/db/"}, nil))
				}
				if !slices.Contains([]string{"old", "state", "agent", "deleted"}, kind) {
					a.Records = []archive.Record{c}
				}
				return err
			})
		}
	}

	for change, wantReplaced := range map[string]bool{
		"consistent changed": false, "consistent missing": false, "changed missing": false, "old changed": false,
		"consistent state": false, "state agent": false,
		"consistent consistent": true, "changed changed": true, "missing changed": true, "state missing": true,
		"consistent excluded": true, "consistent deleted": true, "deleted state": true, "agent agent": true,
	} {
		from, to, _ := strings.Cut(change, " ")
		file := filepath.Join(t.TempDir(), "backup")
		_, err := archive.File{Path: file}.Write(backupOf(from))
		datatest.Check(t, err)
		before, err := os.Stat(file)
		datatest.Check(t, err)

		_, writeErr := archive.File{Path: file}.Write(backupOf(to))
		after, err := os.Stat(file)
		datatest.Check(t, err)
		if replaced := !os.SameFile(before, after); replaced != wantReplaced || replaced != (writeErr == nil) {
			t.Errorf("%s: replaced is %v, with the error %v; want %v", change, replaced, writeErr, wantReplaced)
		}
	}
}

func TestBackupOfAnotherClusterOrNodeIsNotReplaced(t *testing.T) {
	server, agent := archive.Info{Cluster: "a", Node: "m1"}, archive.Info{Node: "m2", Volumes: true, VolumesOnly: true}
	for name, c := range map[string]struct {
		old, fresh archive.Info
		replaced   bool
	}{
		"a new cluster on the same host": {server, archive.Info{Cluster: "b", Node: "m1"}, false},
		"another server":                 {server, archive.Info{Cluster: "a", Node: "m3"}, true},
		"another agent":                  {agent, archive.Info{Node: "m3", Volumes: true, VolumesOnly: true}, false},
		"a server with the agent's data": {agent, archive.Info{Cluster: "a", Node: "m1", Volumes: true, Nodes: []string{"m2"}}, true},
	} {
		file := filepath.Join(t.TempDir(), "backup")
		save := func(info archive.Info) error {
			_, err := archive.File{Path: file}.Write(func(w io.Writer) error {
				return archive.Write(w, func(a *archive.Writer) error { return a.Info(info) })
			})
			return err
		}
		datatest.Check(t, save(c.old))
		if err := save(c.fresh); (err == nil) != c.replaced {
			t.Errorf("%s: got %v, want replaced: %v", name, err, c.replaced)
		}
	}
}

func TestEncryptedBackupIsReadOrCalledEncrypted(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	datatest.Check(t, err)
	file, keyFile := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "key")
	datatest.Write(t, keyFile, "\ufeff "+key.String()+" \r\n")
	_, err = archive.File{Path: file, Recipients: []age.Recipient{key.Recipient()}}.Write(emptyBackup(t))
	datatest.Check(t, err)
	encrypted, err := os.ReadFile(file)
	datatest.Check(t, err)

	_, checkErr := archive.Check(bytes.NewReader(encrypted))
	_, decryptErr := archive.Decrypt(bytes.NewReader(encrypted), "")
	for _, err := range []error{checkErr, decryptErr} {
		if err == nil || errors.Is(err, archive.ErrCorrupt) || !strings.Contains(err.Error(), "is encrypted") {
			t.Errorf("got %v, want an error that calls the backup encrypted", err)
		}
	}

	plain, err := archive.Decrypt(bytes.NewReader(encrypted), keyFile)
	datatest.Check(t, err)
	_, err = archive.Check(plain)
	datatest.Check(t, err)
}
