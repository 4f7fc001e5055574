package schedule

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/namespace"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/hosttest"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/collector"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/repository/restic"
	"github.com/proa-project/proa/internal/userdata/restorer/staging"
)

const testKey = "testdata/key.txt"

// depot is a site whose node has a real volume, and whose backups go to a directory.
type depot struct {
	*site
	node    layout.Layout
	dir     string
	content map[int64]string // of the volume's changing file, by the sequence number of the backup
	merged  func()           // if set, it runs once a backup has stored its volumes
}

func newDepot(s *site) *depot {
	d := &depot{site: s, node: layout.Layout{Data: s.TempDir()}, dir: s.TempDir(), content: map[int64]string{}}
	text, err := os.ReadFile(testKey)
	must(s.T, err)
	keys, err := age.ParseIdentities(bytes.NewReader(text))
	must(s.T, err)

	s.schedule.Settings.To = settings.Bucket{Dir: d.dir}
	s.schedule.Settings.Keep.Last = 2
	s.schedule.Settings.Recipients = []string{keys[0].(*age.X25519Identity).Recipient().String()}
	unsynced := datatest.Healthy(s.Context()).FS()
	s.schedule.Open = func() (*Store, error) { return Directory{Path: d.dir, FS: unsynced}.Open(), nil }
	s.schedule.Write = d.write
	d.change("constant", 1<<20)
	return d
}

func (d *depot) useBucket() {
	d.schedule.Settings.To = settings.Bucket{Name: "bucket"}
	d.schedule.Open = func() (*Store, error) { return d.bucket.open(d.T, "https://s3.test", "bucket"), nil }
}

func (d *depot) change(name string, size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(len(name)), byte(len(d.content))}).Read(data)
	dir := filepath.Join(d.node.Storage(), "pv")
	must(d.T, errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), data, 0o600)))
	return string(data)
}

func (d *depot) write(ctx context.Context, w io.Writer, _ Contents, open func() (*repository.Increment, error)) ([]archive.Record, error) {
	into, err := open()
	options := archiver.VolumeOptions{Selective: true}
	if into != nil {
		request, listErr := into.Parent(ctx, "node")
		options.Parent, err = repository.ReadParent(&request)
		err = errors.Join(listErr, err)
	}
	var base bytes.Buffer
	if err == nil {
		err = archiver.WriteVolumes(ctx, &base, d.node, archive.Info{Node: "node"}, options)
	}
	if err != nil {
		return nil, err
	}

	claims, err := collector.Merge(ctx, w, collector.Parts{Base: &base, Into: into})
	if merged := d.merged; merged != nil {
		d.merged = nil
		merged()
	}
	return claims, err
}

func (d *depot) store() *Store {
	store, err := d.schedule.Open()
	must(d.T, err)
	return store
}

func (d *depot) list() []Object {
	all, err := d.store().List(d.Context())
	must(d.T, err)
	return all
}

// backUp changes the volume, and runs the schedule for an interval.
func (d *depot) backUp() {
	content := d.change("file", 300<<10)
	for end := d.now.Add(time.Hour); d.now.Before(end); {
		delay, err := d.schedule.step(d.Context())
		must(d.T, err)
		d.now = d.now.Add(min(delay, end.Sub(d.now)))
	}
	for _, o := range d.list() {
		if _, known := d.content[o.Sequence]; !known {
			d.content[o.Sequence] = content
		}
	}
}

// restore returns the directory with the volumes of a backup's node.
func (d *depot) restore(o Object, node string) (string, error) {
	store, dir := d.store(), d.TempDir()
	content, err := store.Download(d.Context(), o.Name(), testKey)
	if err != nil {
		return "", err
	}
	defer content.Close()
	_, err = staging.ExtractNode(d.Context(), repository.Backup{Archive: content, Files: store.Repository}, dir, node)
	return filepath.Join(dir, "nodes", node, "storage"), err
}

// want checks which backups exist, that each has its data, and the alarms.
func (d *depot) want(sequences, alarms string) {
	d.Helper()
	var got []string
	for _, o := range slices.Backward(d.list()) {
		got = append(got, fmt.Sprint(o.Sequence))
		if want, known := d.content[o.Sequence]; known && want != "" {
			dir, err := d.restore(o, "node")
			if data, _ := os.ReadFile(dir + "/pv/file"); err != nil || string(data) != want {
				d.Errorf("backup %d has other data: %v", o.Sequence, err)
			}
		}
	}

	var reasons []string
	_, health := d.schedule.Status(d.Context())
	for _, alarm := range health.Alarms {
		reasons = append(reasons, alarm.Reason)
	}
	if strings.Join(got, " ") != sequences || strings.Join(reasons, " ") != alarms {
		d.Fatalf("got the backups %v and the alarms %v, want %q and %q", got, health.Alarms, sequences, alarms)
	}
}

func (d *depot) glob(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(d.dir, pattern))
	must(d.T, err)
	return names
}

func (d *depot) wantCount(pattern string, want int) {
	d.Helper()
	if got := d.glob(pattern); len(got) != want {
		d.Errorf("got %v, want %d of %s", got, want, pattern)
	}
}

// password returns that of the only repository, as a user gets it.
func (d *depot) password() string {
	f, err := os.Open(d.glob("restic_*/password.age")[0])
	must(d.T, err)
	defer f.Close()
	plain, err := archive.Decrypt(f, testKey)
	must(d.T, err)
	text, err := io.ReadAll(plain)
	must(d.T, err)
	return strings.TrimSpace(string(text))
}

func (d *depot) restic(args ...string) string {
	d.Helper()
	cmd := exec.Command(hosttest.NeedProgram(d.T, "restic"), append([]string{"--no-cache", "-r", d.glob("restic_*")[0]}, args...)...)
	cmd.Env = []string{"RESTIC_PASSWORD=" + d.password()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.Fatalf("restic %v: %v: %s", args, err, out)
	}
	return string(out)
}

func (d *depot) largestPack() string {
	size := func(name string) int {
		info, err := os.Stat(name)
		must(d.T, err)
		return int(info.Size())
	}
	return slices.MaxFunc(d.glob("restic_*/data/*/*"), func(a, b string) int { return size(a) - size(b) })
}

// latest returns the sequence number of the backup that a restore takes, or 0 if it asks.
func (d *depot) latest() int64 {
	takeovers, err := d.store().Takeovers(d.Context())
	must(d.T, err)
	o, _ := Latest(d.list(), takeovers, "own")
	return o.Sequence
}

// check takes a round in which no backup is due by the interval.
func (d *depot) check() {
	s := d.schedule
	s.Settings.Interval = math.MaxInt64 / 4
	_, err := s.step(d.Context())
	must(d.T, err)
}

// clone returns the schedule of a server that has a copy of the disk.
func (d *depot) clone() Schedule {
	all, err := d.schedule.Etcd.Get(d.Context(), recordKey, clientv3.WithPrefix())
	must(d.T, err)
	clone := d.schedule
	clone.Etcd = namespace.NewKV(d.schedule.Etcd, recordKey+"-clone/")
	for _, kv := range all.Kvs {
		_, err := clone.Etcd.Put(d.Context(), string(kv.Key), string(kv.Value))
		must(d.T, err)
	}
	return clone
}

func (d *depot) wantLatest(want int64, alarm string) {
	d.Helper()
	d.check()
	st, _ := d.schedule.Status(d.Context())
	if got := strings.Join(st.Problems, "\n"); d.latest() != want || !strings.Contains(got, alarm) || (alarm == "") != (got == "") {
		d.Errorf("a restore takes backup %d, and the alarms are %q; want %d and %q", d.latest(), got, want, alarm)
	}
}

// readBackAll makes a backup that reads everything back.
func (d *depot) readBackAll() {
	d.schedule.Settings.Interval = readBackCycle
	d.now = d.now.Add(readBackCycle)
	d.backUp()
}

// flip damages a file, or repairs that damage. As with a failing disk, no listing shows that.
func (d *depot) flip(name string) {
	info, statErr := os.Stat(name)
	data, err := os.ReadFile(name)
	must(d.T, errors.Join(statErr, err))
	data[100] ^= 1
	data[len(data)*9/10] ^= 1
	data[len(data)/2] ^= 1
	must(d.T, errors.Join(os.WriteFile(name, data, 0o600), os.Chtimes(name, info.ModTime(), info.ModTime())))
}

// keptDamage is the story of a file of the first backup, after the schedule has moved on from that.
func keptDamage(moveOn func(*depot), file func(*depot) string, isLost bool) func(*depot) {
	return func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		d.backUp()
		name := file(d)
		moveOn(d)
		d.backUp()
		if isLost {
			must(d.T, os.Rename(name, name+".away"))
		} else {
			d.flip(name)
		}
		d.content[1] = ""
		d.readBackAll()
		d.want("1 2 3", "BackupDamaged")

		d.schedule.Settings.Interval = time.Hour // it is not the file's turn
		d.backUp()
		d.want("1 2 3 4", "BackupDamaged")
		if isLost {
			must(d.T, os.Rename(name+".away", name))
		} else {
			d.flip(name)
		}
		d.backUp()
		d.want("1 2 3 4 5", "")
	}
}

func (d *depot) reincarnate()        { d.schedule.Origin.Incarnation++ }
func (d *depot) retire()             { d.retirements++ }
func (d *depot) firstObject() string { return d.glob("proa_*")[0] }

func (d *depot) restoreInPlace() {
	d.schedule.Predecessors = append(d.schedule.Predecessors, d.schedule.Origin.Incarnation)
	d.reincarnate()
}

// otherServer returns a schedule that differs in its node and key.
func (d *depot) otherServer() Schedule {
	other := d.schedule
	other.Node = "other"
	other.Key = newKey(d.T)
	return other
}

// rollBack leaves in etcd what a leader does that runs a release without a ledger.
func (d *depot) rollBack() {
	r, err := d.schedule.beginRound(d.Context())
	must(d.T, err)
	clear(r.ledger)
	r.record.Storage = findings{}
	r.last().Examined = ""
	must(d.T, r.save(d.Context()))
}

// forgetfulMedium leaves files out of its listings, by their base names.
type forgetfulMedium struct {
	medium
	hidden map[string]bool
}

func (m forgetfulMedium) List(ctx context.Context) ([]Object, error) {
	all, err := m.medium.List(ctx)
	return slices.DeleteFunc(all, func(o Object) bool { return m.hidden[o.Name()] }), err
}

func (m forgetfulMedium) listFiles(ctx context.Context, dir string) (listing, error) {
	files, err := m.medium.listFiles(ctx, dir)
	maps.DeleteFunc(files, func(name string, _ fileInfo) bool { return m.hidden[filepath.Base(name)] })
	return files, err
}

type otherMount struct{ medium }

func (otherMount) mountPoint(context.Context) (string, error) { return "/other", nil }

var repositoryStories = map[string]func(*depot){
	"only changes are uploaded, and restic reads what is kept": func(d *depot) {
		for range 5 {
			d.backUp()
		}
		d.want("4 5", "")
		d.wantCount("restic_*/snapshots/*", 2)
		d.wantCount("restic_*/locks/*", 0)
		if st, _ := d.schedule.Status(d.Context()); st.Uploaded < 300<<10 || st.Uploaded > 320<<10 || st.Size < 1<<20+300<<10 {
			d.Errorf("got %d of %d bytes uploaded, want only the changed file", st.Uploaded, st.Size)
		}
		d.restic("check", "--read-data")
		if d.restic("dump", "latest", "/node/pv/file") != d.content[5] {
			d.Error("restic reads other data")
		}
	},
	"a backup of 90c1b20a lists, restores and expires": func(d *depot) {
		released, _ := filepath.Glob("testdata/proa_*")
		data, err := os.ReadFile(released[0])
		must(d.T, errors.Join(err, os.WriteFile(filepath.Join(d.dir, filepath.Base(released[0])), data, 0o600)))
		d.schedule.Origin = OriginOf("E2K536OPGDEHYOUWRHF6ZQNWKE", 0)
		d.content[1] = ""
		d.backUp()
		d.want("1 2", "")

		dir, err := d.restore(d.list()[1], "worker-1")
		must(d.T, err)
		if order, _ := os.ReadFile(dir + "/pvc-f954e4d7-1250-4b00-8471-e9d9d3e38144/order"); string(order) != "saved-db-1\n" {
			d.Errorf("its volume has %q", order)
		}
		d.backUp()
		d.want("2 3", "")
	},
	"damage raises an alarm, and the data is uploaded again": func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		d.backUp()
		pack := d.largestPack()
		d.flip(pack) // also in the constant file, on which the next backup relies

		d.content[1] = ""
		d.schedule.Settings.Interval = readBackCycle
		d.now = d.now.Add(readBackCycle)
		d.backUp()
		d.want("1 2 3", "BackupDamaged")
		if _, err := os.Stat(pack); err == nil {
			d.Error("the damaged pack is still there")
		}
	},
	"lost files raise an alarm until the backups that need them expire": func(d *depot) {
		d.backUp()
		for _, name := range slices.Concat(d.glob("restic_*/[cp]*"), d.glob("restic_*/keys/*"), []string{d.largestPack()}) {
			must(d.T, os.Remove(name))
		}
		d.content[1] = ""
		d.backUp()
		d.want("1 2", "BackupDamaged")
		if st, _ := d.schedule.Status(d.Context()); !strings.Contains(st.Problems[0], "[000001]") {
			d.Errorf("got %v, want the first backup to be named", st.Problems)
		}

		d.now = d.now.Add(damageAlarm)
		d.backUp()
		d.want("2 3", "")
		d.restic("check", "--read-data")
	},
	"a backup whose snapshot is lost keeps its data, and gets another": func(d *depot) {
		d.schedule.Settings.Keep.Last = 3
		d.backUp()
		must(d.T, os.Remove(d.glob("restic_*/snapshots/*")[0]))
		d.backUp()
		d.want("1 2", "")
		if d.restic("dump", "latest", "--tag", filepath.Base(d.firstObject()), "/node/pv/file") != d.content[1] {
			d.Error("restic reads other data")
		}
	},
	"the backups of a release without a ledger are checked and kept": func(d *depot) {
		d.schedule.Settings.Keep.Last = 3
		d.backUp()
		d.backUp()
		d.rollBack()
		d.check()
		d.want("1 2", "")
		d.backUp()
		d.backUp()
		d.want("2 3 4", "")
		d.wantCount("restic_*/snapshots/*", 3)
	},
	"no data is deleted while the tree of such a backup is unknown": func(d *depot) {
		d.schedule.Settings.Keep.Last = 3
		d.backUp()
		first := d.glob("restic_*/snapshots/*")[0]
		d.backUp()
		d.rollBack()
		d.flip(first)
		d.backUp()
		d.want("1 2 3", "BackupDamaged BackupNotPruned")
		d.backUp()
		d.want("2 3 4", "")
		d.wantCount("restic_*/snapshots/*", 3)
	},
	"a listing that lacks files costs no backup its data": func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		d.backUp()
		d.backUp()
		honest := d.schedule.Open
		all := slices.Concat(d.glob("proa_*"), d.glob("restic_*/[is]*/*"), d.glob("restic_*/data/*/*"))
		for round := range 8 {
			hidden := map[string]bool{}
			random := rand.New(rand.NewPCG(uint64(round), 0))
			for _, name := range all {
				hidden[filepath.Base(name)] = round == 0 || random.IntN(2) == 0
			}
			d.schedule.Open = func() (*Store, error) {
				store, err := honest()
				store.medium = forgetfulMedium{store.medium, hidden}
				return store, err
			}
			d.backUp()
		}
		d.schedule.Open = honest
		for _, o := range d.list() {
			dir, err := d.restore(o, "node")
			if data, _ := os.ReadFile(dir + "/pv/file"); err != nil || o.Sequence <= 2 && string(data) != d.content[o.Sequence] {
				d.Errorf("backup %d has other data: %v", o.Sequence, err)
			}
		}
		d.wantCount("proa_*_00000[12]_*", 2)
	},
	"a storage that is rolled back keeps the packs that a prune had deleted": func(d *depot) {
		d.schedule.Settings.Keep.Last = 1
		must(d.T, os.Remove(filepath.Join(d.node.Storage(), "pv", "constant")))
		d.backUp()
		must(d.T, os.CopyFS(d.dir+"-earlier", os.DirFS(d.dir)))
		d.backUp()
		must(d.T, errors.Join(os.RemoveAll(d.dir), os.Rename(d.dir+"-earlier", d.dir)))

		d.schedule.Settings.Keep.Last = 100
		d.backUp()
		d.want("1 3", "BackupDamaged")
	},
	"a corrupt password file is written again": func(d *depot) {
		d.backUp()
		password := d.password()
		d.flip(d.glob("restic_*/password.age")[0])
		d.backUp()
		if d.password() != password {
			d.Error("the file has another password")
		}
	},
	"a damaged backup takes the place of no good one": func(d *depot) {
		d.backUp()
		d.backUp()
		must(d.T, os.Truncate(d.glob("proa_*")[1], 10))
		d.content[2] = ""
		d.check()
		d.want("1 2 3", "BackupDamaged")
	},
	"the mount point of a share receives no backup": func(d *depot) {
		d.backUp()
		mounted, below := d.schedule.Open, d.TempDir()
		d.schedule.Open = func() (*Store, error) {
			store := OpenDirectory(below, diskspace.Reserve{})
			store.medium = otherMount{store.medium}
			return store, nil
		}
		d.check()
		d.want("", "BackupFailed")
		d.backUp()
		if files, _ := os.ReadDir(below); len(files) > 0 {
			d.Errorf("got %v below the mount point", files)
		}

		d.schedule.Open = mounted
		d.check()
		d.want("1 2", "")
	},
	"a clone that knows of it deletes nothing, and a restore asks": func(d *depot) {
		d.backUp()
		original, isClone := d.schedule, true
		d.schedule = d.clone()
		d.schedule.IsClone = func() bool { return isClone }
		d.schedule.AdoptClone = func() error { isClone = false; return nil }
		for range 3 {
			d.backUp()
		}
		d.want("1 2 3 4", "BackupProvisional")
		d.wantLatest(0, "cloned")

		d.schedule = original
		d.wantLatest(0, "cloned")
		must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		d.wantLatest(5, "")
		d.wantCount("proa_*_000001_*", 1)
	},
	"a perfect clone shows in the storage": func(d *depot) {
		d.backUp()
		original := d.schedule
		clone := d.clone()
		d.schedule = clone
		d.backUp()
		d.schedule = original
		d.wantLatest(0, "cloned")

		must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		d.wantLatest(3, "")
		d.schedule = clone // it still runs
		d.wantLatest(0, "cloned")
	},
	"a storage may report that a deleted file does not exist": func(d *depot) {
		d.useBucket()
		d.bucket.fault = func(w http.ResponseWriter, r *http.Request) bool {
			key := strings.TrimPrefix(r.URL.Path, "/bucket/")
			isMissing := d.bucket.files[key] == nil && d.bucket.objects[key] == nil
			return r.Method == http.MethodDelete && isMissing && s3Error(w, http.StatusNotFound, "NoSuchKey")
		}
		d.backUp()
		d.retire()
		d.backUp()
		d.backUp()
		d.want("2 3", "")
	},
	"a bucket that is full gets room again, although it accepts no lock": func(d *depot) {
		d.useBucket()
		d.backUp()
		size := func() (size int) {
			for _, data := range d.bucket.files {
				size += len(data)
			}
			return size
		}
		quota := size() + 3<<20
		d.bucket.fault = func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodPut && size() > quota && s3Error(w, http.StatusForbidden, "QuotaExceeded")
		}
		d.change("dump", 5<<20)
		_, err := d.schedule.step(d.Context())
		must(d.T, err)
		d.want("1", "BackupFailed")

		d.change("dump", 0)
		d.backUp()
		d.want("1 2", "")
	},
	"a lost pack of trees that is put back repairs its backup": func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		must(d.T, os.Remove(filepath.Join(d.node.Storage(), "pv", "constant")))
		d.backUp()
		largest := d.largestPack()
		trees := slices.DeleteFunc(d.glob("restic_*/data/*/*"), func(name string) bool { return name == largest })[0]
		must(d.T, os.Rename(trees, d.dir+"/copy"))
		d.backUp()
		if st, _ := d.schedule.Status(d.Context()); !strings.Contains(fmt.Sprint(st.Problems), "[000001]") {
			d.Errorf("got %v, want the first backup to be named", st.Problems)
		}

		must(d.T, os.Rename(d.dir+"/copy", trees))
		d.now = d.now.Add(damageAlarm)
		d.backUp()
		d.want("1 2 3", "")
		d.restic("check", "--read-data")
	},
	"a restart during a prune is no failure": func(d *depot) {
		d.backUp()
		d.backUp()
		ctx, stop := context.WithCancel(d.Context())
		defer stop()
		stopping := d.schedule
		stopping.Now = func() time.Time { // a sweep begins once the backup is recorded
			if saved, _ := stopping.load(d.Context()); saved.Storage.SweepDue {
				stop()
			}
			return d.now
		}
		if _, err := stopping.step(ctx); !errors.Is(err, context.Canceled) {
			d.Errorf("the round ended with %v, want it to be stopped", err)
		}
		d.want("1 2 3", "")
		d.check()
		d.want("2 3", "")
	},
	"a damaged backup that is deleted holds no data": func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		d.backUp()
		d.backUp()
		for _, name := range d.glob("restic_*/snapshots/*") {
			must(d.T, os.Remove(name))
		}
		d.rollBack()
		d.backUp()
		d.want("1 2 3", "BackupDamaged BackupNotPruned")
		for _, o := range d.list()[1:] {
			must(d.T, os.Remove(filepath.Join(d.dir, o.Name())))
		}
		d.now = d.now.Add(damageAlarm)
		d.backUp()
		d.want("3 4", "")
	},
	"retired keys and other recipients get a new password": func(d *depot) {
		d.backUp()
		first := d.password()
		d.retirements++
		d.backUp()
		d.want("1 2", "")
		d.wantCount("restic_*", 2)

		other, err := age.GenerateX25519Identity()
		must(d.T, err)
		d.schedule.Settings.Recipients = append(d.schedule.Settings.Recipients, other.Recipient().String())
		d.backUp()
		d.backUp()
		d.want("3 4", "")
		if d.wantCount("restic_*", 1); d.password() == first {
			d.Error("the password is the same")
		}
	},
	"a corrupt object is reported":                     keptDamage(func(*depot) {}, (*depot).firstObject, false),
	"so is one from before a restore":                  keptDamage((*depot).restoreInPlace, (*depot).firstObject, false),
	"a corrupt pack from before a restore is reported": keptDamage((*depot).restoreInPlace, (*depot).largestPack, false),
	"so is a lost one":                                 keptDamage((*depot).restoreInPlace, (*depot).largestPack, true),
	"a corrupt pack with retired keys is reported":     keptDamage((*depot).retire, (*depot).largestPack, false),
	"the samples of a cycle find any corrupt object": func(d *depot) {
		d.schedule.Settings.Keep.Last = 100
		d.schedule.Settings.Interval = readBackCycle / 4
		d.backUp()
		d.flip(d.firstObject())
		d.content[1] = ""
		for range 4 {
			d.now = d.now.Add(readBackCycle / 4)
			d.backUp()
		}
		d.want("1 2 3 4 5", "BackupDamaged")
	},
	"the state has no password": func(d *depot) {
		d.backUp()
		all, err := d.schedule.Etcd.Get(d.Context(), "", clientv3.WithPrefix())
		must(d.T, err)
		for _, kv := range all.Kvs {
			if strings.Contains(string(kv.Value), d.password()) {
				d.Errorf("%s has the password", kv.Key)
			}
		}

		copied, err := d.otherServer().loadRepositories(d.Context())
		if must(d.T, err); copied.last().isReadable() {
			d.Error("a server that has only a copy of the state can read the password")
		}
	},
	"the next leader continues the repository": func(d *depot) {
		d.backUp()
		next := d.otherServer()
		must(d.T, next.publish(d.Context(), d.retirements))
		must(d.T, d.schedule.sharePasswords(d.Context()))
		d.schedule = next
		d.backUp()
		d.want("1 2", "")
		d.wantCount("restic_*", 1)
	},
	"a server that has left gets no password once the keys are retired": func(d *depot) {
		left := d.otherServer()
		must(d.T, left.publish(d.Context(), d.retirements))
		d.retire()
		d.backUp()
		seen, err := left.loadRepositories(d.Context())
		if must(d.T, err); seen.last().isReadable() {
			d.Error("it can read the password")
		}
	},
	"a leader without the password begins another repository": func(d *depot) {
		d.backUp()
		old := d.glob("restic_*")[0]
		d.schedule = d.otherServer()
		d.backUp()
		d.want("1 2", "")
		d.backUp()
		d.want("2 3", "BackupNotPruned")
		must(d.T, os.RemoveAll(old))
		d.backUp()
		d.want("3 4", "")
	},
	"clear text gets another repository than encrypted volumes": func(d *depot) {
		d.backUp()
		d.schedule.Settings.Recipients = clearText
		d.backUp()
		if text, err := os.ReadFile(d.glob("restic_*/password")[0]); err != nil || strings.Contains(string(text), d.password()) {
			d.Errorf("got %v, want another password", err)
		}
	},
	"clear text joins volumes in clear text": func(d *depot) {
		d.schedule.Settings.Recipients = clearText
		d.backUp()
		d.backUp()
		d.wantCount("restic_*/password", 1)
		d.wantCount("proa_*.zst", 2)
	},
	"a repository that has moved with its backups expires with them": func(d *depot) {
		d.backUp()
		d.backUp()
		must(d.T, os.Rename(d.dir, d.dir+"-moved"))
		d.dir += "-moved"
		d.schedule.Settings.To.Dir = d.dir
		d.backUp()
		d.want("2 3", "")
		d.backUp()
		d.want("3 4", "")
		d.wantCount("restic_*", 1)
	},
	"a repository that is still being moved is left alone": func(d *depot) {
		d.backUp()
		old := d.glob("restic_*")[0]
		d.dir = d.TempDir()
		d.schedule.Settings.To.Dir = d.dir
		must(d.T, os.CopyFS(filepath.Join(d.dir, filepath.Base(old), "data"), os.DirFS(old+"/data")))
		for range 3 {
			d.backUp()
		}
		d.wantCount(filepath.Base(old)+"/data/*/*", 2)
	},
	"a restore in progress keeps its data": func(d *depot) {
		d.backUp()
		name := filepath.Base(d.glob("restic_*")[0])
		unlock, err := restic.Open(d.store().Repository(name), d.password()).Lock(d.Context(), restic.Restoring)
		must(d.T, err)
		d.backUp()
		d.backUp()
		d.wantCount("restic_*/snapshots/*", 3)
		if st, _ := d.schedule.Status(d.Context()); len(st.Notes) != 1 || len(st.Problems) > 0 {
			d.Errorf("got %+v, want only a note", st)
		}

		unlock()
		d.backUp()
		d.want("3 4", "")
		d.wantCount("restic_*/snapshots/*", 2)
	},
	"a former leader completes no backup": func(d *depot) {
		d.backUp()
		d.merged = func() {
			next, err := d.schedule.loadRepositories(d.Context())
			must(d.T, errors.Join(err, next.commit(d.Context())))
		}
		if _, err := d.schedule.step(d.Context()); !errors.Is(err, errReplaced) {
			d.Errorf("got %v, want %v", err, errReplaced)
		}
		d.check()
		d.want("1", "BackupFailed")
		d.backUp()
		d.backUp()
		d.backUp()
		d.want("3 4", "")
		d.wantCount("restic_*/snapshots/*", 2)
	},
	"a rehearsal deletes nothing, and is not the latest backup": func(d *depot) {
		d.backUp()
		original, files := d.schedule, d.glob("restic_*/*/*")
		d.schedule.Origin.Incarnation++
		d.schedule.Settings.Keep.Last = 1
		d.backUp()
		d.backUp()
		d.want("1 3", "BackupProvisional")
		if lost := slices.DeleteFunc(files, func(name string) bool { _, err := os.Stat(name); return err == nil }); len(lost) > 0 {
			d.Errorf("the rehearsal has deleted %v", lost)
		}

		d.wantLatest(0, "its backups are provisional")

		d.schedule = original
		d.backUp()
		d.wantLatest(0, "another cluster")
		must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		d.wantLatest(4, "")
	},
	"a recovery on a new host is the latest once it has taken over": func(d *depot) {
		d.useBucket()
		d.backUp()
		d.reincarnate()
		d.backUp()
		d.wantLatest(0, "--take-over")
		must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		d.wantLatest(2, "")
	},
	"a recovery is not ignored once a dismissed rehearsal has been deleted": func(d *depot) {
		d.backUp()
		original := d.schedule
		d.reincarnate()
		d.backUp()
		d.backUp()
		must(d.T, d.store().TakeOver(d.Context(), original.Origin))
		for _, o := range d.list()[:2] {
			must(d.T, os.Remove(filepath.Join(d.dir, o.Name())))
		}

		d.reincarnate()
		d.backUp()
		d.wantLatest(0, "its backups are provisional")
	},
	"a recovery is not ignored after a repeated takeover": func(d *depot) {
		d.backUp()
		for range 2 {
			must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		}
		d.reincarnate()
		d.backUp()
		d.wantLatest(0, "its backups are provisional")
	},
	"a takeover with an impossible number stops no backup": func(d *depot) {
		must(d.T, os.WriteFile(filepath.Join(d.dir, Takeover{Origin: d.schedule.Origin, Sequence: 1 << 60}.name()), nil, 0o600))
		d.backUp()
		d.want("1", "")
	},
	"a cluster without backups has no provisional ones": func(d *depot) {
		d.backUp()
		d.reincarnate()
		must(d.T, d.store().TakeOver(d.Context(), d.schedule.Origin))
		all, takeovers, err := d.store().history(d.Context(), d.schedule.Origin.Cluster)
		if contest, _ := contestOf(all, takeovers, d.schedule.Origin); err != nil || contest != "" || d.latest() != 1 {
			d.Errorf("got %q, %v; a restore takes backup %d, want the first", contest, err, d.latest())
		}
	},
	"a restore in place takes over, but not in place of a rehearsal": func(d *depot) {
		d.backUp()
		d.reincarnate()
		d.schedule.Predecessors = []int64{0}
		d.backUp()
		d.backUp()
		d.wantLatest(3, "")
		d.wantCount("takeover_*", 1)

		d.reincarnate()
		d.schedule.Predecessors = nil
		d.backUp()
		d.reincarnate()
		d.schedule.Predecessors = []int64{2}
		d.backUp()
		d.wantLatest(0, "its backups are provisional")
	},
	"a backup that someone has moved away keeps its volumes until it expires": func(d *depot) {
		d.backUp()
		d.backUp()
		name := filepath.Join(d.dir, d.list()[0].Name())
		d.schedule.Settings.Keep.Last = 3
		d.backUp()
		must(d.T, os.Rename(name, name+".away"))
		d.backUp()
		must(d.T, os.Rename(name+".away", name))
		d.want("1 2 3 4", "")
	},
	"a directory that is not mounted is not created": func(d *depot) {
		must(d.T, os.Remove(d.dir))
		_, err := d.schedule.step(d.Context())
		must(d.T, err)
		if st, _ := d.schedule.Status(d.Context()); len(st.Problems) != 1 || !strings.Contains(st.Problems[0], "mount its filesystem") {
			d.Errorf("got %v, want advice to mount it", st.Problems)
		}
	},
	"a bucket with versions keeps no expired data": func(d *depot) {
		d.useBucket()
		d.bucket.versioned = true
		for range 5 {
			d.backUp()
		}
		d.want("4 5", "")
		var size int
		for _, data := range d.bucket.files {
			size += len(data)
		}
		if size > 2<<20 {
			d.Errorf("the bucket has %d bytes in %v, want less than 2 MiB", size, slices.Sorted(maps.Keys(d.bucket.files)))
		}
	},
	"credentials that may not read get full backups": func(d *depot) {
		d.useBucket()
		d.bucket.fault = func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == http.MethodGet && r.URL.RawQuery == "" && s3Error(w, http.StatusForbidden, "AccessDenied")
		}
		d.backUp()
		d.bucket.fault = nil
		d.want("1", "")
		if st, _ := d.schedule.Status(d.Context()); len(st.Notes) != 1 || !strings.Contains(st.Notes[0], "s3:GetObject") {
			d.Errorf("got the notes %v, want one that names the permission", st.Notes)
		}
	},
}

func TestRepositories(t *testing.T) {
	t.Parallel()
	db, err := etcd.Start(t.Context(), etcd.Config{Dir: t.TempDir() + "/etcd", NoFsync: true})
	must(t, err)
	defer db.Close()
	for name, story := range repositoryStories {
		t.Run(name, func(t *testing.T) { story(newDepot(newSite(t, db.Client()))) })
	}
}
