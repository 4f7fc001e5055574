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
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/proa-project/proa/internal/cluster/handle/link"
)

const (
	scheduledBackup = "proa_0a1b_000002_20270105T143000Z_0_scheduled_volumes.tar.zst"
	manualBackup    = "proa_0a1b_000001_20270104T143000Z_0_manual_volumes.tar.zst"
)

// restoreFrom runs a restore whose gateway shares the working directory. It returns the output, which is the absolute
// path of the source, and the files that have arrived in the source's directory.
func restoreFrom(t *testing.T, typed string) (printed string, files []string, err error) {
	sources := make(chan string, 1)
	handlers := link.FileHandlers()
	handlers[link.OpRun] = link.Handle(func(_ context.Context, command link.Command, data ssh.Channel) (any, error) {
		source := strings.TrimPrefix(command.Args[len(command.Args)-1], "./")
		sources <- source
		_, err := fmt.Fprintln(data, link.ScratchPrefix+"123/"+source)
		return 0, err
	})

	var out bytes.Buffer
	s := sessionWith(t, Client{Out: &out, Err: io.Discard}, handlers)
	if err := s.pass(t.Context(), parseLine(t, strings.Fields("restore "+typed))); err != nil {
		return "", nil, err
	}

	dir, _, _ := strings.Cut(<-sources, "/")
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, name)
		}
		return err
	})
	return strings.TrimSpace(out.String()), files, err
}

func TestARestoreGetsWhatItReadsOfADirectory(t *testing.T) {
	newHome(t)
	const takeover, pack, otherPack = "takeover_0a1b_000001_0", "restic_0a1b_0_x/data/00/p", "restic_ffff_0_x/data/00/p"
	for _, name := range []string{manualBackup, scheduledBackup, takeover, pack, otherPack, "lost+found/x", "notes"} {
		write(t, filepath.Join("nas", name), "content")
	}
	check(t, os.Mkdir("empty", 0o700))

	for typed, want := range map[string][]string{
		"nas":                    {manualBackup, scheduledBackup, pack, otherPack, takeover},
		"--list nas":             {manualBackup, scheduledBackup, takeover},
		"nas/" + scheduledBackup: {scheduledBackup, pack},
		"empty":                  nil,
	} {
		printed, files, err := restoreFrom(t, typed)
		if err != nil || !slices.Equal(files, want) {
			t.Errorf("%s: the container has %q, %v; want %q", typed, files, err, want)
		}
		if source := strings.TrimPrefix(typed, "--list "); printed != source {
			t.Errorf("%s: the source is printed as %q, want %q", typed, printed, source)
		}
	}
	if needsDirectory(filepath.Join("nas", manualBackup)) {
		t.Error("a manual backup has its volumes, but is copied with its directory")
	}
}

func TestARepositoryMayHaveMoreFilesThanOtherDirectories(t *testing.T) {
	newHome(t)
	const packs = 1001
	for i := range packs {
		write(t, fmt.Sprint("nas/restic_0a1b_0_x/data/00/", i), "")
	}
	if _, files, err := restoreFrom(t, "nas"); err != nil || len(files) != packs {
		t.Errorf("the container has %d files, %v; want %d", len(files), err, packs)
	}
}

func TestARestoreDoesNotFollowALinkOutOfItsDirectory(t *testing.T) {
	for _, target := range []string{"../private", "../private/key"} {
		newHome(t)
		write(t, "private/key", "mine")
		check(t, os.Mkdir("nas", 0o700), os.Symlink(target, "nas/restic_0a1b_0_x"))
		if _, files, err := restoreFrom(t, "nas"); !strings.Contains(fmt.Sprint(err), "leads out") {
			t.Errorf("%s: the container has %q, %v; want an error about the link", target, files, err)
		}
	}
}

func TestBucketsAndSnapshotsAreNotLocalPaths(t *testing.T) {
	newHome(t)
	check(t, os.Mkdir("latest", 0o700))
	for _, typed := range []string{"backup --take-over=true s3://b/p", "restore --list=true s3://b/p", "restore latest"} {
		var out bytes.Buffer
		s := echoSession(t, Client{Out: &out, Err: io.Discard})
		if err := s.pass(t.Context(), parseLine(t, strings.Fields(typed))); err != nil || out.String() != typed+"\n" {
			t.Errorf("%s: got %q, %v; want the same command", typed, &out, err)
		}
	}
}

func TestAContainerWritesToNoDirectoryOfBackups(t *testing.T) {
	c, _ := newCluster(t, "")
	check(t, os.Mkdir("nas", 0o700))
	s := echoSession(t, Client{Out: io.Discard, Err: io.Discard})
	for _, typed := range []string{"backup nas --take-over", "backup missing --take-over", "backup - --take-over"} {
		if err := s.pass(t.Context(), parseLine(t, strings.Fields(typed))); !errors.Is(err, errBackupDir) {
			t.Errorf("%s: got %v, want %v", typed, err, errBackupDir)
		}
	}
	err := s.pass(t.Context(), parseLine(t, strings.Fields("backup nas --take-over=false")))
	if want := "nas is a directory"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("a backup to a directory: got %v, want %q", err, want)
	}

	write(t, "proa.yaml", header+"backup-to: /mnt/nas\n")
	for typed, want := range map[string]error{
		"up --backup-to /mnt/nas": errBackupDir, "up -f proa.yaml": errBackupDir,
		"up --backup-to s3://b/p": nil, "up --backup-to=": nil,
	} {
		if err := c.checkRequest(requestOf(parseLine(t, strings.Fields(typed)))); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", typed, err, want)
		}
	}
}
