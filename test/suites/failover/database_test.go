package failover

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proa-project/proa/test/lib/harness"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

// TestDatabase follows the guide's section on databases, with CloudNativePG on the three servers and a client on the agent.
func TestDatabase(t *testing.T) {
	d := newReplicated(t)

	// A primary that cannot renew its lease for 10 s stops itself, so its own host's outage is shorter.
	d.rideOut(d.primary().host, 5*time.Second)
	for _, h := range d.others(d.primary().host)[:2] {
		d.rideOut(h, 25*time.Second)
	}

	// The operator must not act before the node is NotReady: 50 s after its last heartbeat, which is at most 10 s old.
	if took := d.failOver("a power failure", powerOff); took < 40*time.Second {
		t.Errorf("the failover took %v, so it began before the node's grace period was over", took)
	}
	d.failOver("proa down", down)

	for command := range strings.Lines(guideBlock(t, "node-monitor-grace-period")) {
		d.Must(d.Servers[0], strings.TrimPrefix(strings.TrimSpace(command), "sudo "))
	}
	d.awaitHealthy()
	d.failOver("a partition, with the guide's settings", drop(100, 100))
}

// guideBlock returns the guide's code block that has the given text.
func guideBlock(t *testing.T, text string) string {
	page, err := os.ReadFile(suite.Path("docs/guides/high-availability.md"))
	harness.Check(t, err)
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("no code block of the guide has %q", text)
	return ""
}

// replicated is a scene with the guide's database, and a client that writes to its primary all the time.
type replicated struct {
	*scene
	client *site.Database
}

// gateway passes lines of SQL from a node port to the primary's Service.
const gateway = `{apiVersion: v1, kind: Service, metadata: {name: gateway},
 spec: {type: NodePort, selector: {app: gateway}, ports: [{port: 30432, nodePort: 30432}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: gateway, labels: {app: gateway}}
spec:
  nodeName: %s
  containers:
  - name: psql
    image: "%s"
    command: [nc, -ll, -p, "30432", -e, psql, -qAtX, -v, ON_ERROR_STOP=1, -h, db-rw, -U, app]
    env:
    - {name: PGCONNECT_TIMEOUT, value: "2"}
    - {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-app, key: password}}}
`

func newReplicated(t *testing.T) *replicated {
	d := &replicated{scene: newScene(t)}
	m1 := d.Servers[0]
	d.Must(m1, "kubectl cordon "+d.Agent.Name)
	image := d.InstallCloudNativePG(d.Members()...)
	d.Must(m1, guideBlock(t, "cnpg-controller-manager"))
	d.apply(guideBlock(t, "kind: Cluster"))
	d.apply(fmt.Sprintf(gateway, d.Agent.Name, image))
	d.awaitReplicas()
	d.sql("CREATE TABLE ledger (id bigint PRIMARY KEY)")

	d.client = &site.Database{Engine: site.Postgres(0), Port: 30432, Expected: site.IDSet{}}
	d.client.Address.Store(&d.Agent.Addr)
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() { d.client.KeepWriting(t.Context(), d.Lab) })
	d.awaitHealthy()
	return d
}

func (d *replicated) sql(statement string) (out string) {
	d.Helper()
	d.Until(statement, func() error {
		c := d.Start(d.WorkingServer(nil), fmt.Sprintf(`kubectl exec gateway -- psql -qAtX -h db-rw -U app -c "%s"`, statement))
		var err error
		out, err = d.Wait(c)
		return err
	})
	return out
}

// instance identifies a primary. Its start time changes if PostgreSQL restarts.
type instance struct {
	host    *site.Host
	started string
}

// primary returns the instance that accepts writes, whatever the operator reports.
func (d *replicated) primary() instance {
	d.Helper()
	ip, started, _ := strings.Cut(strings.TrimSpace(d.sql("SELECT host(inet_server_addr()), pg_postmaster_start_time()")), "|")
	node := d.Retry(d.WorkingServer(nil), "kubectl get pods -o jsonpath={.items[0].spec.nodeName} "+
		"--field-selector status.phase=Running,status.podIP="+ip)
	return instance{d.Servers[slices.IndexFunc(d.Servers, func(h *site.Host) bool { return h.Name == node })], started}
}

// awaitReplicas waits until two replicas stream from the primary, and the operator has nothing left to do.
func (d *replicated) awaitReplicas() {
	d.Helper()
	for _, condition := range []string{"{.status.readyInstances}=3", "{.status.phase}=Cluster in healthy state"} {
		d.Retry(d.Servers[0], "kubectl wait --timeout=1m cluster/db --for='jsonpath="+condition+"'")
	}
	d.Until("two replicas stream", func() error {
		if count := d.sql("SELECT count(*) FROM pg_stat_replication"); count != "2\n" {
			return fmt.Errorf("there are %s", count)
		}
		return nil
	})
}

// awaitHealthy also checks that the primary has every write that the client has seen acknowledged.
func (d *replicated) awaitHealthy() {
	d.Helper()
	d.AwaitOutput(d.Servers[0], "proa status", "1 may fail")
	d.awaitReplicas()
	d.awaitWrites()

	var ids []string
	for id := range d.client.Acknowledged() {
		ids = append(ids, strconv.Itoa(id))
	}
	d.Share("lost.sql", fmt.Appendf(nil, "SELECT unnest('{%s}'::bigint[]) EXCEPT TABLE ledger", strings.Join(ids, ",")))
	const findLost = `sh -c 'kubectl exec -i gateway -- psql -qAtX -v ON_ERROR_STOP=1 -h db-rw -U app <lost.sql'`
	if lost := strings.Fields(d.Retry(d.Servers[0], findLost)); len(lost) > 0 {
		d.Fatalf("%d of %d acknowledged writes are lost: %v", len(lost), len(ids), lost)
	}
	d.Note("the database has all %d acknowledged writes", len(ids))
}

// awaitWrites waits for several, because one may have been under way.
func (d *replicated) awaitWrites() {
	d.Helper()
	want := d.client.Commits.Load() + 3
	d.Until("the database accepts writes", func() error {
		if got := d.client.Commits.Load(); got < want {
			return fmt.Errorf("it has acknowledged %d, not %d", got, want)
		}
		return nil
	})
}

// rideOut unplugs a host for a short time, after which the same PostgreSQL must be the primary.
func (d *replicated) rideOut(h *site.Host, outage time.Duration) {
	d.Helper()
	before := d.primary()
	d.Note("=== %s is unplugged for %v; the primary is on %s", h.Name, outage, before.host.Name)
	heal := drop(100, 100)(d.scene, h)
	commits := d.client.Commits.Load()
	d.watch(outage)
	commits = d.client.Commits.Load() - commits
	heal()
	if h != before.host && time.Duration(commits)*site.TransactionInterval < outage/2 {
		d.Errorf("without the replica on %s, only %d writes succeed in %v", h.Name, commits, outage)
	}

	d.watch(20 * time.Second) // the operator would act within the primary's lease
	d.awaitHealthy()
	if after := d.primary(); after != before {
		d.Errorf("the primary has run on %s since %s, want the one on %s since %s",
			after.host.Name, after.started, before.host.Name, before.started)
	}
}

// failOver takes the primary's host away until another accepts writes, and returns how long that took.
func (d *replicated) failOver(what string, event func(*scene, *site.Host) func()) time.Duration {
	d.Helper()
	lost := d.primary().host
	d.Note("=== the primary on %s is lost: %s", lost.Name, what)
	began := time.Now()
	undo := event(d.scene, lost)
	d.watch(time.Second)
	d.awaitWrites()

	took := time.Since(began).Round(time.Second)
	d.Note("%s: writes resume after %v; load %s", what, took, load())

	undo()
	d.awaitHealthy()
	if d.primary().host == lost {
		d.Errorf("the primary is on %s again", lost.Name)
	}
	return took
}
