package archiver_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/disk"
)

// nightly writes backups to one file.
type nightly struct {
	*testing.T
	file    archive.File
	key     *age.X25519Identity
	keyFile string
	padding string
}

func newNightly(t *testing.T, encrypted bool) *nightly {
	key, err := age.GenerateX25519Identity()
	datatest.Check(t, err)
	n := &nightly{T: t, key: key, keyFile: filepath.Join(t.TempDir(), "key")}
	datatest.Write(t, n.keyFile, key.String())
	n.file = archive.File{Path: filepath.Join(t.TempDir(), "backup"), Index: archive.Index(t.TempDir())}
	if encrypted {
		n.file.Recipients = []age.Recipient{key.Recipient()}
	}
	return n
}

func (n *nightly) backUp(cluster string, records ...archive.Record) error {
	_, err := n.file.Write(func(w io.Writer) error {
		return archive.Write(w, func(a *archive.Writer) error {
			err := a.Info(archive.Info{Cluster: cluster, Volumes: true})
			if n.padding != "" {
				err = errors.Join(err, a.Bytes("padding", []byte(n.padding)))
			}
			for _, c := range records {
				if c.Saved() || c.State == "" { // a directory that no volume owns has no record
					err = errors.Join(err, a.Write(&tar.Header{Typeflag: tar.TypeDir, Name: "storage/" + c.Volume + "/"}, nil))
				}
				if c.State != "" {
					a.Records = append(a.Records, c)
				}
			}
			return err
		})
	})
	return err
}

// backUpAndCorrupt writes a backup of 1 MiB, and zeroes a sector of it.
func (n *nightly) backUpAndCorrupt(offset int, records ...archive.Record) {
	n.padding = datatest.Noise(1 << 20)
	datatest.Check(n.T, n.backUp("c", records...))
	n.padding = ""

	data, err := os.ReadFile(n.file.Path)
	datatest.Check(n.T, err)
	clear(data[offset : offset+512])
	datatest.Check(n.T, os.WriteFile(n.file.Path, data, 0o600))
}

// stored returns the volumes of each complete backup in the directory, separated by spaces.
func (n *nightly) stored() (all []string) {
	files, err := filepath.Glob(n.file.Path + "*")
	datatest.Check(n.T, err)
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, archive.Unfinished) }) {
		data, err := os.ReadFile(file)
		datatest.Check(n.T, err)
		plain, err := archive.Decrypt(strings.NewReader(string(data)), n.keyFile)
		if err != nil {
			plain = strings.NewReader(string(data))
		}

		var volumes []string
		_, err = archive.Read(plain, archive.Visitor{Entry: func(h *tar.Header, _ io.Reader) error {
			volumes = append(volumes, filepath.Base(h.Name))
			return nil
		}})
		if err != nil {
			volumes = []string{"unreadable"}
		}
		all = append(all, strings.Join(volumes, " "))
	}
	return all
}

func (n *nightly) want(files ...string) {
	n.Helper()
	if got := n.stored(); !slices.Equal(got, files) {
		n.Errorf("the files have the volumes %q, want %q", got, files)
	}
}

func saved(volume string) archive.Record {
	return archive.Record{Volume: volume, State: archive.Consistent}
}

func TestNightlyBackupsLoseNoVolumeAndGrowOnlyForALoss(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		random := rand.New(rand.NewPCG(seed, 0))
		n := newNightly(t, seed%2 == 1)
		states := map[string]archive.VolumeState{}
		everSaved, last := map[string]bool{}, []string(nil)
		files := 1

		for night := range 20 {
			name := string(rune('a' + random.IntN(4)))
			choices := []archive.VolumeState{archive.Consistent, archive.Consistent, archive.Changed, archive.Excluded, archive.Missing, ""}
			if states[name] = choices[random.IntN(len(choices))]; random.IntN(4) == 0 {
				delete(states, name)
			}
			var records []archive.Record
			var present []string
			for _, name := range slices.Sorted(maps.Keys(states)) {
				c := archive.Record{Volume: name, State: states[name]}
				if records = append(records, c); c.Saved() || c.State == "" {
					present = append(present, name)
				}
			}

			if err := n.backUp("c", records...); err == nil {
				if slices.ContainsFunc(last, func(name string) bool { return !slices.Contains(present, name) }) {
					files++
				}
				last = present
			} else if !slices.ContainsFunc(records, archive.Record.Failed) {
				t.Fatalf("seed %d, night %d: a complete backup has failed: %v", seed, night, err)
			}
			for _, name := range last {
				everSaved[name] = true
			}

			stored := n.stored()
			if len(stored) != files || stored[0] != strings.Join(last, " ") {
				t.Fatalf("seed %d, night %d: got %q, want %d files, and %q in the first", seed, night, stored, files, last)
			}
			for name := range everSaved {
				if !slices.Contains(strings.Fields(strings.Join(stored, " ")), name) {
					t.Fatalf("seed %d, night %d: no file has the volume %s: %q", seed, night, name, stored)
				}
			}
		}
	}
}

func TestAFileWithUnknownContentsIsKeptOnce(t *testing.T) {
	truncate := func(n *nightly) {
		n.padding = datatest.Noise(5 << 20) // so that its beginning stays readable
		datatest.Check(t, n.backUp("c", saved("db")))
		n.padding = ""
		info, err := os.Stat(n.file.Path)
		datatest.Check(t, err)
		datatest.Check(t, os.Truncate(n.file.Path, info.Size()-2))
	}
	truncateStart := func(n *nightly) { datatest.Check(t, os.Truncate(n.file.Path, 20)) }
	zeroStart := func(n *nightly) { n.backUpAndCorrupt(0, saved("db")) }
	for name, c := range map[string]struct {
		encrypted bool
		change    func(*nightly)
		kept      string
	}{
		"truncated":               {false, truncate, "unreadable"},
		"encrypted and truncated": {true, truncate, "unreadable"},
		"truncated at its start":  {false, truncateStart, "unreadable"},
		"corrupt at its start":    {false, zeroStart, "unreadable"},
		"encrypted and corrupt":   {true, zeroStart, "unreadable"},
		"from another host":       {true, func(n *nightly) { n.file.Index = archive.Index(t.TempDir()) }, "db"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNightly(t, c.encrypted)
			datatest.Check(t, n.backUp("c", saved("db")))
			c.change(n)
			for range 3 {
				datatest.Check(t, n.backUp("c", saved("db")))
			}
			n.want("db", c.kept)
		})
	}
}

func TestAKnownFileIsReadOnlyBeforeItPreventsABackup(t *testing.T) {
	const middle = 400 << 10 // only a reader of the whole file notices it, and then keeps the file

	n := newNightly(t, false)
	n.backUpAndCorrupt(middle, saved("db"))
	datatest.Check(t, n.backUp("c", saved("db")))
	n.want("db")

	n.backUpAndCorrupt(middle, saved("db"))
	datatest.Check(t, n.backUp("c", archive.Record{Volume: "db", State: archive.Missing}))
	n.want("", "unreadable")
}

func TestAnotherKindOfFileKeepsItsName(t *testing.T) {
	var compressed bytes.Buffer
	datatest.Check(t, archive.Write(&compressed, func(a *archive.Writer) error { return a.Bytes("notes", []byte(datatest.Noise(1<<20))) }))
	for _, content := range []string{"a", "precious", string(make([]byte, 1<<20)), compressed.String()} {
		n := newNightly(t, false)
		datatest.Write(t, n.file.Path, content)
		if err := n.backUp("c"); err == nil || !strings.Contains(err.Error(), "is not a backup") {
			t.Errorf("%.10q: got %v, want it rejected", content, err)
		}
	}
}

func TestAnEncryptedFileFollowsTheRulesOfOneInClearText(t *testing.T) {
	n := newNightly(t, true)
	scratch := archive.Record{Volume: "scratch", State: archive.Consistent, Ephemeral: true}
	datatest.Check(t, n.backUp("c", saved("db"), scratch))
	if n.backUp("other", saved("db")) == nil || n.backUp("c", archive.Record{Volume: "db", State: archive.Missing}) == nil {
		t.Error("another cluster's backup, or a worse one, was accepted")
	}
	datatest.Check(t, n.backUp("c", saved("db")))
	n.want("db")
	if indexed := datatest.NamesIn(string(n.file.Index)); len(strings.Fields(indexed)) != 1 {
		t.Errorf("the index has %q, want one entry", indexed)
	}
}

func TestTheOnlyCopyIsKeptWithoutHardLinks(t *testing.T) {
	n := newNightly(t, false)
	n.file.FS = disk.FS{Intercept: func(op, _ string, do func() error) error {
		if op == "link" {
			return unix.EPERM
		}
		return do()
	}}
	datatest.Check(t, errors.Join(n.backUp("c", saved("a"), saved("b")), n.backUp("c", saved("a"))))
	n.want("a", "a b")
}

func TestTheOnlyCopySurvivesAFaultAtEachStep(t *testing.T) {
	t.Parallel()
	for _, encrypted := range []bool{false, true} {
		datatest.NewFaults(datatest.Fail, datatest.LoseResponse, datatest.Kill("")).Try(t, func(t *testing.T, trial *datatest.Trial) {
			n := newNightly(t, encrypted)
			datatest.Check(t, n.backUp("c", saved("a"), saved("b")))

			n.file.FS = trial.Start(t.Context(), "backup").FS()
			err := n.backUp("c", saved("a"))
			if stored := n.stored(); !slices.Contains(stored, "a b") || err == nil && stored[0] != "a" {
				t.Errorf("after %v, the files have the volumes %q", err, stored)
			}

			n.file.FS = disk.FS{}
			datatest.Check(t, errors.Join(n.backUp("c", saved("a")), n.backUp("c", saved("a"))))
			n.want("a", "a b")
		})
	}
}
