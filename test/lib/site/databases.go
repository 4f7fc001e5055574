package site

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/proa-project/proa/test/lib/cluster"
	"github.com/proa-project/proa/test/lib/harness"
)

// Engine is a database in a pod. Its script in testdata/databases has these verbs:
//
//	run    creates the database if there is none, and accepts statements at $PORT
//	list   prints the IDs in the ledger
//	check  runs the database's own integrity check
type Engine struct {
	Name, script string
	env          string // of the container, in YAML
	// write is a line that adds the ID %d to the ledger. The database responds with ack after the commit.
	write, ack string
}

const insert = "INSERT INTO ledger VALUES (%d); SELECT 'committed';"

var (
	SQLiteWAL     = Engine{"sqlite-wal", "sqlite", "{name: JOURNAL, value: wal}", insert, "committed"}
	SQLiteJournal = Engine{"sqlite", "sqlite", "{name: JOURNAL, value: delete}", insert, "committed"}
	Redis         = Engine{"redis", "redis", "", "SADD ledger %d", ":1"}
)

// Postgres runs pgbench at the given number of transactions per second.
func Postgres(rate int) Engine {
	return Engine{"postgres", "postgres", fmt.Sprintf(`{name: RATE, value: "%d"}`, rate), insert, "committed"}
}

const databaseManifest = `---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %[1]s},
 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: %[1]s},
 spec: {type: NodePort, selector: {app: %[1]s}, ports: [{port: %[2]d, nodePort: %[2]d}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: %[1]s, labels: {app: %[1]s}}
spec:
  nodeSelector: {kubernetes.io/hostname: %[3]s}
  terminationGracePeriodSeconds: 120
  volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]
  containers:
  - name: db
    image: "%[4]s"
    command: [/databases/%[5]s, run]
    env: [{name: PORT, value: "%[2]d"}, %[6]s]
    volumeMounts: [{name: data, mountPath: /data}]
`

// TransactionInterval is the time between two writes to one database.
const TransactionInterval = 50 * time.Millisecond

// Database is an engine on a node, with a client that writes to it all the time.
type Database struct {
	Engine
	node    string
	Port    uint16                     // its own, because after a start a stale endpoint may lead to another database
	Address atomic.Pointer[netip.Addr] // of its host
	writing sync.Mutex                 // held during a write, and to pause the client
	Commits atomic.Int64

	mu       sync.Mutex
	Expected IDSet // the acknowledged writes that no command has declared lost
	epoch    int   // counts the replacements of expected
}

type IDSet map[int]bool

// KeepWriting writes until ctx is cancelled, whatever the state of the cluster.
func (d *Database) KeepWriting(ctx context.Context, lab *cluster.Lab) {
	for id := 0; ctx.Err() == nil; time.Sleep(2 * TransactionInterval) {
		dialing, cancel := context.WithTimeout(ctx, time.Second)
		conn, err := lab.Dial(dialing, "tcp", netip.AddrPortFrom(*d.Address.Load(), d.Port).String())
		cancel()
		if err != nil {
			continue
		}
		responses, tick := bufio.NewReader(conn), time.NewTicker(TransactionInterval)
		for id++; ctx.Err() == nil && d.commit(conn, responses, id); id++ {
			<-tick.C
		}
		tick.Stop()
		conn.Close()
	}
}

// commit reports whether the database has acknowledged the write.
func (d *Database) commit(conn net.Conn, responses *bufio.Reader, id int) bool {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.mu.Lock()
	epoch := d.epoch
	d.mu.Unlock()

	_ = conn.SetDeadline(time.Now().Add(3 * time.Second)) // a failure shows below
	if _, err := fmt.Fprintf(conn, d.write+"\n", id); err != nil {
		return false
	}
	if response, err := responses.ReadString('\n'); err != nil || strings.TrimSpace(response) != d.ack {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.epoch == epoch {
		d.Expected[id] = true
		d.Commits.Add(1)
	}
	return true
}

// Acknowledged returns the writes that the database must have now.
func (d *Database) Acknowledged() IDSet {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.Expected)
}

// expect records that the database, which is stopped, has been taken to the moment at which acknowledged returned ids.
func (d *Database) expect(ids IDSet) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.Expected = maps.Clone(ids)
	d.epoch++
}

// Shop is a site with one server, whose nodes run databases.
type Shop struct {
	*Site
	Server     *Host
	VolumesDir string // of the server; may be empty
	Databases  []*Database
}

// Moment holds each database's acknowledged writes at some time.
type Moment map[*Database]IDSet

// NewShop starts a server with the given flags. Its volumes are on a real filesystem if onDisk is set.
func NewShop(t *testing.T, onDisk bool, flags string) *Shop {
	binary := harness.Binary(t)
	var volumesDir string
	if onDisk {
		volumesDir = t.TempDir() // before the site, so that it is removed after it
	}
	s := &Shop{Site: emptySite(t), VolumesDir: volumesDir}
	archive, err := databasesArchive()
	s.Check(err)
	s.Share("image.tar", archive)

	s.Server = s.AddHost(binary)
	s.Servers = []*Host{s.Server}
	s.Must(s.Server, "proa up "+flags+s.VolumesFlag())
	s.Server.State = Intact
	s.Server.Running = true
	s.ImportImage(s.Server)
	return s
}

func (s *Shop) ImportImage(h *Host) { s.Must(h, "proa image import image.tar") }

func (s *Shop) VolumesFlag() string {
	if s.VolumesDir == "" {
		return ""
	}
	return " --volumes-dir " + s.VolumesDir
}

// Share writes a file into the working directory of all commands.
func (s *Site) Share(name string, content []byte) {
	s.Check(os.WriteFile(s.Lab.Path(filepath.Join(s.Lab.Shared(), name)), content, 0o644))
}

// Deploy starts each engine on the node with the same index.
func (s *Shop) Deploy(engines []Engine, nodes []string) {
	var manifest []byte
	var clients sync.WaitGroup
	s.Cleanup(clients.Wait)
	for i, e := range engines {
		d := &Database{Engine: e, node: nodes[i], Port: uint16(30001 + i), Expected: IDSet{}}
		d.Address.Store(new(s.hostOf(d).Addr))
		s.Databases = append(s.Databases, d)
		manifest = fmt.Appendf(manifest, databaseManifest, d.Name, d.Port, d.node, DatabasesImage, d.script, d.env)
		clients.Go(func() { d.KeepWriting(s.Context(), s.Lab) })
	}
	s.Share("databases.yaml", manifest)
	s.Retry(s.Server, "kubectl apply -f databases.yaml")
	s.AwaitWrites()
}

func (s *Shop) hostOf(d *Database) *Host {
	if s.Agent != nil && d.node == s.Agent.Name {
		return s.Agent
	}
	return s.Server
}

// Now returns the writes that the databases on a host have acknowledged.
func (s *Shop) Now(h *Host) Moment {
	m := Moment{}
	for _, d := range s.Databases {
		if s.hostOf(d) == h {
			m[d] = d.Acknowledged()
		}
	}
	return m
}

func (m Moment) Expect() {
	for d, ids := range m {
		d.expect(ids)
	}
}

// AwaitWrites waits until every database has acknowledged more writes.
func (s *Shop) AwaitWrites() {
	s.Helper()
	before := map[*Database]int64{}
	for _, d := range s.Databases {
		before[d] = d.Commits.Load()
	}
	deadline := time.Now().Add(CommandTimeout / 2)
	for _, d := range s.Databases {
		for d.Commits.Load() < before[d]+3 {
			if time.Now().After(deadline) {
				_, _ = s.Try(s.Server, fmt.Sprintf("sh -c 'kubectl describe pod %s; kubectl logs --tail 30 %[1]s'", d.Name)) // for the log
				s.Fatalf("%s on %s accepts no writes", d.Name, d.node)
			}
			time.Sleep(TransactionInterval)
		}
	}
}

// Verify checks that each database works, has all acknowledged writes, and passes its integrity check.
func (s *Shop) Verify() {
	s.Helper()
	s.AwaitWrites()
	for _, d := range s.Databases {
		func() {
			d.writing.Lock() // Redis's check reads the live files
			defer d.writing.Unlock()
			s.verifyDatabase("proa kubectl", d, d.Acknowledged())
		}()
	}
}

// verifyDatabase checks one database of the cluster that the kubectl command selects.
func (s *Shop) verifyDatabase(kubectl string, d *Database, want IDSet) {
	s.Helper()
	var ids []string
	s.Until(d.Name+" lists its ledger", func() error {
		out, err := s.Quietly(fmt.Sprintf("%s exec %s -- /databases/%s list", kubectl, d.Name, d.script))
		ids = strings.Fields(out)
		return err
	})
	lost := maps.Clone(want)
	for _, text := range ids {
		id, _ := strconv.Atoi(text) // other text matches no write
		delete(lost, id)
	}
	if len(lost) > 0 {
		s.Fatalf("%s on %s has lost %d of %d acknowledged writes: %v", d.Name, d.node, len(lost), len(want), slices.Sorted(maps.Keys(lost)))
	}
	if _, err := s.Quietly(fmt.Sprintf("%s exec %s -- /databases/%s check", kubectl, d.Name, d.script)); err != nil {
		s.Fatalf("%s on %s is corrupt: %v", d.Name, d.node, err)
	}
	s.Note("%s on %s is intact, and has all %d writes", d.Name, d.node, len(want))
}

// Quietly runs a command on the server, and includes its output in the error instead of logging it.
func (s *Shop) Quietly(command string) (string, error) {
	c := s.Start(s.Server, command)
	if <-c.done; c.err != nil {
		return "", fmt.Errorf("%w: %.2000s", c.err, c.Output())
	}
	return c.Output(), nil
}
