package restic

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/proa-project/proa/internal/sys/hosttest"
)

const password = "test"

var errKilled = errors.New("killed")

// memory is Files in a map.
type memory struct {
	sync.Mutex
	files map[string][]byte
}

// process is the access of one process, which dies after a number of changes.
type process struct {
	*memory
	changes int // negative for no limit
	// delayed, if set, receives the deletions of packs and indexes instead of the files.
	delayed *[]string
}

func (p *process) change(do func()) error {
	p.Lock()
	defer p.Unlock()
	if p.changes == 0 {
		return errKilled
	}
	p.changes--
	do()
	return nil
}

func (p *process) Put(_ context.Context, name string, data []byte) error {
	return p.change(func() { p.files[name] = bytes.Clone(data) })
}

func (p *process) Remove(_ context.Context, name string) error {
	return p.change(func() {
		if p.delayed != nil && !strings.HasPrefix(name, snapshotsDir) {
			*p.delayed = append(*p.delayed, name)
			return
		}
		delete(p.files, name)
	})
}

func (m *memory) Get(_ context.Context, name string, offset, length int64) ([]byte, error) {
	m.Lock()
	defer m.Unlock()
	data, ok := m.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	if length > 0 {
		data = data[min(offset, int64(len(data))):min(offset+length, int64(len(data)))]
	}
	return bytes.Clone(data), nil
}

func (m *memory) List(_ context.Context, dir string) (map[string]int64, error) {
	m.Lock()
	defer m.Unlock()
	sizes := map[string]int64{}
	for name, data := range m.files {
		if strings.HasPrefix(name, dir+"/") {
			sizes[path.Base(name)] = int64(len(data))
		}
	}
	return sizes, nil
}

type failer interface {
	Helper()
	Fatalf(string, ...any)
	Context() context.Context
}

// site is a repository with the record of its Guard.
type site struct {
	failer
	*memory
	condemned []ID
	saved     int
}

func newSite(t failer) *site { return &site{failer: t, memory: &memory{files: map[string][]byte{}}} }

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("%v", err)
	}
}

func (s *site) guard(condemned []ID) error {
	s.condemned = slices.Clone(condemned)
	return nil
}

func (s *site) openAs(p *process) *Repository {
	p.memory = s.memory
	r := Open(p, password)
	s.must(r.LoadIndex(s.Context(), s.condemned))
	return r
}

func (s *site) open() *Repository { return s.openAs(&process{changes: -1}) }

func chunkOf(seed int) []byte {
	data := make([]byte, 2000+seed)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(data[:len(data)>>(seed%2)]) // every other one compresses
	return data
}

// save stores a snapshot with a directory and a file for each seed.
func (s *site) save(r *Repository, seeds ...int) error {
	w := r.NewWriter(s.Context())
	defer w.Close()
	root := w.NewTree()
	for _, seed := range slices.Compact(slices.Sorted(slices.Values(seeds))) {
		data, dir := chunkOf(seed), w.NewTree()
		file := Node{Name: "file", Type: File, Mode: 0o600, Size: int64(len(data)), Content: []ID{Hash(data)}}
		err := errors.Join(w.Add(Hash(data), len(data), bytes.NewReader(data)), dir.Add(file))
		id, saveErr := dir.Save()
		entry := Node{Name: fmt.Sprintf("%03d", seed), Type: Dir, Mode: fs.ModeDir | 0o700, Subtree: id}
		if err := errors.Join(err, saveErr, root.Add(entry)); err != nil {
			return err
		}
	}
	tree, err := root.Save()
	if err == nil {
		s.saved++
		_, err = w.Save(Snapshot{Time: time.Unix(int64(s.saved), 0), Tree: tree, Paths: []string{"/"}})
	}
	return err
}

// keepLast deletes the other snapshots and their data, and returns the remaining ones that lack some of theirs.
func (s *site) keepLast(r *Repository, count int, guard Guard) (incomplete []Snapshot, _ error) {
	all, err := r.Snapshots(s.Context())
	if err != nil {
		return nil, err
	}
	var needs Needs
	for i, snapshot := range all {
		if i < count && !snapshot.Corrupt {
			needs.Others = append(needs.Others, snapshot.Tree)
		} else if err := r.RemoveSnapshot(s.Context(), snapshot.ID); err != nil {
			return nil, err
		}
	}
	if err := r.Prune(s.Context(), needs, guard); err != nil {
		return nil, err
	}

	for i, tree := range needs.Others {
		if lack, err := r.Lacks(s.Context(), tree); err != nil || lack != LacksNothing {
			incomplete = append(incomplete, all[i])
		}
	}
	return incomplete, nil
}

func (s *site) prune(r *Repository, keep int) []Snapshot {
	s.Helper()
	_, err := r.Repair(s.Context(), nil, s.guard)
	s.must(err)
	incomplete, err := s.keepLast(r, keep, s.guard)
	s.must(err)
	return incomplete
}

// read returns the first failure to read the files of all snapshots.
func (s *site) read(r *Repository) error {
	all, err := r.Snapshots(s.Context())
	var visit func(Node) error
	visit = func(n Node) error {
		if n.Type == Dir {
			return r.ReadTree(s.Context(), n.Subtree, visit)
		}
		_, err := r.Chunks(s.Context(), n.Content)
		return err
	}
	for _, snapshot := range all {
		err = errors.Join(err, r.ReadTree(s.Context(), snapshot.Tree, visit))
	}
	return err
}

func (s *site) names(dir string) (names []string) {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.files)), func(name string) bool { return !strings.HasPrefix(name, dir+"/") })
}

// restic runs the real one on a copy of the repository.
func (s *site) restic(t *testing.T, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range s.files {
		s.must(errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), data, 0o600)))
	}
	cmd := exec.Command(hosttest.NeedProgram(t, "restic"), append([]string{"--no-cache", "--no-lock", "-r", dir}, args...)...)
	cmd.Env = []string{"RESTIC_PASSWORD=" + password}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("restic %v: %v: %s", args, err, out)
	}
	return string(out)
}

func TestSnapshotsSurviveKillsAndLateDeletions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSite(t)
		var delayed []string
		for range rapid.IntRange(1, 6).Draw(t, "rounds") {
			// A writer that has been replaced deletes files after its successor has read the index.
			late := delayed
			delayed = nil
			p := &process{changes: rapid.IntRange(-3, 14).Draw(t, "changes")}
			if rapid.Bool().Draw(t, "stalls") {
				p.delayed = &delayed
			}
			r := s.openAs(p)
			if p.delayed == nil { // one that stalls in a batch begins no other
				r.maxBatch = rapid.IntRange(0, 2).Draw(t, "batch")
			}
			err := s.save(r, rapid.SliceOfN(rapid.IntRange(0, 9), 0, 8).Draw(t, "files")...)
			for _, name := range late {
				delete(s.files, name)
			}

			if err == nil {
				var incomplete []Snapshot
				incomplete, err = s.keepLast(r, rapid.IntRange(1, 2).Draw(t, "keep"), s.guard)
				if len(incomplete) > 0 {
					t.Fatalf("%d snapshots are incomplete", len(incomplete))
				}
			}
			if err != nil && !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
			s.must(s.read(s.open()))
		}

		r := s.open()
		if damaged, err := r.Repair(t.Context(), nil, s.guard); err != nil || len(damaged) > 0 {
			t.Fatalf("got the damage %v, %v; want none", damaged, err)
		}
		if s.prune(r, 0); len(s.names(packsDir))+len(s.names(indexDir)) > 0 {
			t.Fatalf("without snapshots, the repository has %v", slices.Collect(maps.Keys(s.files)))
		}
	})
}

func TestResticAcceptsAPrunedRepository(t *testing.T) {
	s := newSite(t)
	for i := range maxSmallIndexes + 2 {
		r := s.open()
		s.must(errors.Join(r.Init(t.Context()), s.save(r, 0, i+1, i+2, i+3)))
		s.prune(r, 3)
	}
	if packs := len(s.names(packsDir)); packs > 12 {
		t.Errorf("three snapshots have %d packs, want at most 12", packs)
	}
	if out := s.restic(t, "check", "--read-data"); !strings.Contains(out, "no errors") || strings.Contains(out, "non-critical") {
		t.Errorf("restic has found something: %s", out)
	}
	if got := s.restic(t, "dump", "latest", "/019/file"); got != string(chunkOf(19)) {
		t.Errorf("restic has read %d other bytes", len(got))
	}
}

func TestAnyDamageIsFoundAndHealedByTheNextBackup(t *testing.T) {
	intact := newSite(t)
	r := intact.open()
	intact.must(errors.Join(r.Init(t.Context()), intact.save(r, 1, 2, 3)))

	for name := range intact.files {
		for how, damage := range map[string]func([]byte) []byte{
			"lost":      nil,
			"truncated": func(data []byte) []byte { return data[:len(data)/2] },
			"start":     func(data []byte) []byte { data[20]++; return data },
			"end":       func(data []byte) []byte { data[len(data)-1]++; return data },
		} {
			s := newSite(t)
			s.files = maps.Clone(intact.files)
			if delete(s.files, name); damage != nil {
				s.files[name] = damage(bytes.Clone(intact.files[name]))
			}

			r := s.open()
			s.must(r.Init(t.Context()))
			damaged, err := r.Repair(t.Context(), slices.Collect(maps.Keys(r.numbers)), s.guard)
			if isPack := strings.HasPrefix(name, packsDir); err != nil || slices.Contains(damaged, name) != isPack {
				t.Errorf("%s %s: got the damage %v, %v", name, how, damaged, err)
			}
			s.must(s.save(r, 1, 2, 3))

			s.prune(r, 9)
			if err := s.read(s.open()); err != nil {
				t.Errorf("%s %s: %v", name, how, err)
			}
			if how == "start" {
				s.restic(t, "check", "--read-data")
			}
		}
	}
}

func TestSnapshotThatLacksDataIsReported(t *testing.T) {
	s := newSite(t)
	s.must(s.save(s.open(), 1))
	first := s.names(packsDir)
	s.must(s.save(s.open(), 2))
	for _, name := range first {
		delete(s.files, name)
	}
	if incomplete := s.prune(s.open(), 2); len(incomplete) != 1 || incomplete[0].Time.Unix() != 1 {
		t.Errorf("got %v, want the first snapshot", incomplete)
	}
}

func TestPackThatIsPutBackStays(t *testing.T) {
	s := newSite(t)
	s.must(s.save(s.open(), 1))
	intact := maps.Clone(s.files)
	for _, name := range s.names(packsDir) {
		s.files[name] = []byte("damaged")
	}
	_, err := s.open().Repair(t.Context(), nil, s.guard)
	s.must(err)

	maps.Copy(s.files, intact)
	s.prune(s.open(), 1)
	s.must(s.read(s.open()))
}

func TestDuplicateStaysUnlessTheOtherCopyIsIntact(t *testing.T) {
	for _, isDamaged := range []bool{false, true} {
		s := newSite(t)
		first, second := s.open(), s.open()
		s.must(errors.Join(s.save(first, 1), s.save(second, 1)))
		r := s.open()
		used, err := r.locate(dataBlob, Hash(chunkOf(1)))
		s.must(err)
		if isDamaged {
			s.files[nameOf(packsDir, used.pack.id)][20]++
		}

		s.prune(r, 2)
		s.prune(r, 2)
		if err, packs := s.read(s.open()), s.names(packsDir); err != nil || len(packs) != 2 {
			t.Errorf("damaged %v: got %v and the packs %v, want one intact copy of everything", isDamaged, err, packs)
		}
	}
}

func TestAPruneDeletesMorePacksThanItsGuardRecords(t *testing.T) {
	s := newSite(t)
	for i := range 5 {
		s.must(s.save(s.open(), i))
	}
	r := s.open()
	r.maxBatch = 3
	_, err := s.keepLast(r, 1, func(condemned []ID) error {
		if len(condemned) > r.maxBatch {
			t.Errorf("the guard records %d packs, want at most %d", len(condemned), r.maxBatch)
		}
		return s.guard(condemned)
	})
	if packs := s.names(packsDir); errors.Join(err, s.read(s.open())) != nil || len(packs) != 2 {
		t.Errorf("got %v and the packs %v, want the two of the last snapshot", err, packs)
	}
}

// unreliable is Files whose packs are read as a function says.
type unreliable struct {
	Files
	read func() ([]byte, error)
}

func (u unreliable) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if strings.HasPrefix(name, packsDir) {
		return u.read()
	}
	return u.Files.Get(ctx, name, offset, length)
}

func TestAPackThatOnlySeemsLostOrEmptyStays(t *testing.T) {
	for _, response := range []error{fs.ErrNotExist, nil} {
		s := newSite(t)
		s.must(s.save(s.open(), 1))
		r := Open(unreliable{&process{memory: s.memory, changes: -1}, func() ([]byte, error) { return nil, response }}, password)
		s.must(r.LoadIndex(t.Context(), nil))
		_, _ = r.Repair(t.Context(), slices.Collect(maps.Keys(r.numbers)), s.guard) // it may fail
		if err := s.read(s.open()); err != nil {
			t.Errorf("after the response %v: %v", response, err)
		}
	}
}

func TestTheEmptyTreesOfResticAreRead(t *testing.T) {
	for text, want := range map[string]error{`{"nodes":null}`: nil, `{"nodes":[]}`: nil, `{"nodes":3}`: ErrDamaged, `[]`: ErrDamaged} {
		if err := readNodes(strings.NewReader(text), func(*references) error { return errKilled }); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}

func TestReaderFollowsAPrune(t *testing.T) {
	s := newSite(t)
	s.must(errors.Join(s.save(s.open(), 1, 2, 3, 4, 5), s.save(s.open(), 1)))
	reader, before := s.open(), s.names(packsDir)
	reader.Reloads = true
	if s.prune(s.open(), 1); slices.Equal(before, s.names(packsDir)) {
		t.Fatal("no pack was replaced")
	}
	s.must(s.read(reader))
}

// interrupted is Files that calls a function once, after it has listed the packs.
type interrupted struct {
	Files
	by func()
}

func (i interrupted) List(ctx context.Context, dir string) (map[string]int64, error) {
	if dir == packsDir {
		defer i.by()
	}
	return i.Files.List(ctx, dir)
}

func TestReaderStartsDuringAPrune(t *testing.T) {
	s := newSite(t)
	s.must(errors.Join(s.save(s.open(), 1, 2, 3, 4, 5), s.save(s.open(), 1)))
	reader := Open(interrupted{&process{memory: s.memory}, sync.OnceFunc(func() { s.prune(s.open(), 1) })}, password)
	reader.Reloads = true
	s.must(reader.LoadIndex(t.Context(), nil))
	s.must(s.read(reader))
}

func TestReplacedWriterDeletesNoData(t *testing.T) {
	s := newSite(t)
	s.must(s.save(s.open(), 1))
	before := s.names(packsDir)
	_, err := s.keepLast(s.open(), 0, func([]ID) error { return errKilled })
	if !errors.Is(err, errKilled) || !slices.Equal(before, s.names(packsDir)) {
		t.Errorf("got %v and the packs %v, want the guard's error and %v", err, s.names(packsDir), before)
	}
}

func TestLocks(t *testing.T) {
	for name, c := range map[string]struct {
		other   lock
		blocked []Purpose
	}{
		"a restore":        {lock{Time: time.Now(), Username: readerName}, []Purpose{Pruning}},
		"restic's prune":   {lock{Time: time.Now(), Exclusive: true}, []Purpose{BackingUp, Pruning}},
		"an earlier prune": {lock{Time: time.Now(), Exclusive: true, Username: writerName}, nil},
		"a stale lock":     {lock{Time: time.Now().Add(-time.Hour), Exclusive: true}, nil},
		"a wrong clock":    {lock{Time: time.Now().AddDate(1, 0, 0), Exclusive: true}, nil},
	} {
		for _, purpose := range []Purpose{Restoring, BackingUp, Pruning} {
			s := newSite(t)
			r := s.open()
			_, err := r.saveJSON(t.Context(), locksDir, c.other)
			s.must(err)
			unlock, err := r.Lock(t.Context(), purpose)
			if err == nil {
				unlock()
			}
			if errors.Is(err, ErrLocked) != slices.Contains(c.blocked, purpose) || len(s.names(locksDir)) > 1 {
				t.Errorf("%s, purpose %d: got %v and the locks %v", name, purpose, err, s.names(locksDir))
			}
		}
	}
}

func TestChunkMustHaveItsHash(t *testing.T) {
	s := newSite(t)
	s.must(s.save(s.open(), 1))
	w := s.open().NewWriter(t.Context())
	defer w.Close()
	if err := errors.Join(w.Add(Hash(chunkOf(1)), len(chunkOf(2)), bytes.NewReader(chunkOf(2))), w.Flush()); err == nil {
		t.Error("other data is accepted for a known chunk")
	}
}

func TestLargeTreeAndHolesAreReadBack(t *testing.T) {
	s := newSite(t)
	r := s.open()
	s.must(r.Init(t.Context()))
	w := r.NewWriter(t.Context())
	defer w.Close()

	const size = 2<<40 + 12345
	content, err := w.AppendZeros(nil, size)
	s.must(err)
	want := []Node{
		{Name: "\"a\\\xff\n", Type: Symlink, Mode: fs.ModeSymlink, LinkTarget: "\xfe", Xattrs: []Xattr{{"user.\xfd", []byte{0}}}},
		{Name: "holes", Type: File, Size: size, Content: content, Sparse: true},
	}
	tree := w.NewTree()
	s.must(errors.Join(tree.Add(want[0]), tree.Add(want[1])))
	if tree.Add(want[0]) == nil {
		t.Error("a name is accepted out of order")
	}
	id, err := tree.Save()
	s.must(err)
	_, err = w.Save(Snapshot{Tree: id, Paths: []string{"/"}})
	s.must(err)

	var got []Node
	s.must(s.open().ReadTree(t.Context(), id, func(n Node) error { got = append(got, n); return nil }))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the tree differs; its first node is %+v, want %+v", got[0], want[0])
	}
	var total int64
	for _, id := range content {
		length, _ := r.Size(id)
		total += length
	}
	if total != size || r.Stored() > 1<<20 {
		t.Errorf("the hole has %d bytes and takes %d, want %d in less than 1 MiB", total, r.Stored(), size)
	}
	s.restic(t, "check", "--read-data")
}

func TestAnyHeaderIsParsedOrRejected(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		header := rapid.SliceOfN(rapid.ByteMax(4), 0, 100).Draw(t, "header")
		if blobs, err := parseHeader(header); err == nil && len(blobs)*37 > len(header) {
			t.Fatalf("%d bytes give %d blobs", len(header), len(blobs))
		}
	})
}
