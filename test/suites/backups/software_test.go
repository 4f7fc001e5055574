package backups

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

const restoreShop = "proa restore shop.tar.zst --namespace shop"

// savedShop is a shop with a backup, and with what a restore of it must give.
type savedShop struct {
	*softwareShop
	saved                   restoretest.Objects
	chartsData, clusterData string
	afterRestart            []restoretest.Write
}

func newSavedShop(t *testing.T) *savedShop {
	s := &savedShop{softwareShop: newSoftwareShop(t)}
	s.afterRestart = s.writesDuring(func() {
		s.Must(s.Server, "proa down")
		s.Up(s.Server)
		s.awaitReady(original)
	})

	s.chartsData = s.read(original, readCharts)
	s.clusterData = s.read(original, readCluster)
	s.saved = s.list(original)
	s.Must(s.Server, "proa backup shop.tar.zst")
	return s
}

// TestRestoreOfSoftware deletes and restores a namespace with real operators, and continues with Helm.
func TestRestoreOfSoftware(t *testing.T) {
	s := newSavedShop(t)
	history := map[string]string{}
	for _, chart := range charts {
		history[chart] = s.helm("history %s", chart)
	}

	s.deleteAndRestore(func() string { return s.Must(s.Server, restoreShop) })

	for _, chart := range charts {
		if got := s.helm("history %s", chart); got != history[chart] {
			t.Errorf("the history of %s is\n%s\nwant\n%s", chart, got, history[chart])
		}
		s.helm("upgrade %s %s --reuse-values --set edition=3", chart, shopFile(chart))
	}
	s.verifyEdition(3)
	for _, chart := range charts {
		s.helm("rollback %s 1", chart)
	}
	s.verifyEdition(1)
}

func (s *savedShop) verifyEdition(n int) {
	s.Helper()
	s.AwaitOutput(s.Server, inClient(original, "curl -sSf --cacert /tls/ca.crt https://web/edition"), fmt.Sprint("edition ", n))
	s.verifyData(original)
	if changed := changedCredentials(s.saved, s.list(original)); len(changed) > 0 {
		s.Errorf("in edition %d, the Secrets %v have changed", n, changed)
	}
}

func (s *savedShop) verifyData(namespace string) {
	s.Helper()
	if got, want := s.read(namespace, readCharts)+s.read(namespace, readCluster), s.chartsData+s.clusterData; got != want {
		s.Errorf("the data in %s is\n%s\nwant\n%s", namespace, got, want)
	}
}

// deleteAndRestore judges a function that restores the namespace, and returns the changes that it has named.
func (s *savedShop) deleteAndRestore(restore func() string) {
	s.Helper()
	s.deleteNamespace(original)
	var output string
	writes := s.writesDuring(func() {
		output = restore()
		s.awaitReady(original)
	})

	s.verifyData(original)
	for _, difference := range restoretest.Differences(withoutReports(s.saved), withoutReports(s.list(original)), output) {
		s.Error(difference)
	}
	if unexpected := restoretest.Unexpected(writes, s.afterRestart, original); len(unexpected) > 0 {
		s.Errorf("these writes follow the restore, but no restart: %+v", unexpected)
	}
}

const triggerTime = "metadata>annotations>endpoints.kubernetes.io/last-change-trigger-time"

// reports has the fields, by kind, in which the running software describes its processes. They are new after a restore.
var reports = map[string][]string{
	"Cluster": {
		"status>conditions>lastTransitionTime", "status>instancesReportedState>db-1>ip", "status>instancesReportedState>db-2>ip",
		"status>secretsResourceVersion", "status>configMapResourceVersion",
	},
	"Lease":         {"spec>acquireTime", "spec>renewTime", "spec>leaseTransitions", "metadata>annotations>cnpg.io/position"},
	"Endpoints":     {triggerTime},
	"EndpointSlice": {triggerTime, "metadata>generation"},
	"Pod":           {"status>conditions>message"}, // a finished pod has lost its sandbox
}

// withoutReports also leaves out Events and field managers, which record those reports.
func withoutReports(objects restoretest.Objects) restoretest.Objects {
	kept := restoretest.Objects{}
	for name, o := range objects {
		if o.GetKind() == "Event" {
			continue
		}
		kept[name] = o.DeepCopy()
		for _, path := range append(reports[o.GetKind()], "metadata>managedFields") {
			removeField(kept[name].Object, path)
		}
	}
	return kept
}

// removeField applies the rest of a path to each element of a list, and removes the maps that become empty.
func removeField(value any, path string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			removeField(element, path)
		}
	case map[string]any:
		field, rest, isNested := strings.Cut(path, ">")
		if isNested {
			removeField(value[field], rest)
		}
		if inner, isMap := value[field].(map[string]any); !isNested || isMap && len(inner) == 0 {
			delete(value, field)
		}
	}
}

// TestKilledRestoresOfSoftware kills the command at each step, and the server at those that it finishes alone.
func TestKilledRestoresOfSoftware(t *testing.T) {
	s := newSavedShop(t)
	hasFile := func(pattern string) func() bool {
		return func() bool {
			found, _ := filepath.Glob(s.File(s.Server, "storage/"+pattern)) // the patterns are valid
			return len(found) > 0
		}
	}
	has := func(group, resource, namespace, name string) func() bool {
		objects := s.objects.Resource(schema.GroupVersionResource{Group: group, Version: "v1", Resource: resource})
		return func() bool {
			_, err := objects.Namespace(namespace).Get(s.Context(), name, metav1.GetOptions{})
			return err == nil
		}
	}

	// A repetition names only the changes that it makes itself.
	var changes string
	s.deleteAndRestore(func() string {
		changes = s.Must(s.Server, restoreShop)
		return changes
	})

	for _, step := range []struct {
		name        string
		hasBegun    func() bool
		killsServer bool
	}{
		{"staging", hasFile(relocation.StagingPrefix + "*"), false},
		{"the namespace", has("", "namespaces", "", original), false},
		{"the data", hasFile("pvc-*"), false},
		{"the Secrets", has("", "secrets", original, "db-app"), false},
		{"the Secrets", has("", "secrets", original, "db-app"), true},
		{"the workloads", has("apps", "statefulsets", original, "postgres"), false},
		{"the custom resources", has("postgresql.cnpg.io", "clusters", original, "db"), false},
		{"the custom resources", has("postgresql.cnpg.io", "clusters", original, "db"), true},
	} {
		s.Note("=== a kill at %s; of the server: %v", step.name, step.killsServer)
		s.deleteAndRestore(func() string {
			s.killRestore(step.hasBegun, step.killsServer)
			s.Must(s.Server, restoreShop)
			return changes
		})
	}
	if !waittest.Poll(site.CommandTimeout, func() bool { return !hasFile(relocation.StagingPrefix + "*")() }) {
		t.Error("the staged data of a killed command is left")
	}
}

func (s *savedShop) killRestore(hasBegun func() bool, killsServer bool) {
	s.Helper()
	if !waittest.Poll(time.Minute, func() bool { return !hasBegun() }) {
		s.Fatal("the step seems to have begun before the command")
	}

	// A process that is ready to send the signal is quick enough, and a new one is not.
	trigger := s.Lab.Path(filepath.Join(s.Lab.Shared(), "trigger"))
	killer := s.Start(s.Server, fmt.Sprintf("sh -c 'mkfifo trigger; read signal <trigger; kill -$signal %d'", s.PID(s.Server)))
	killer.Await(time.Millisecond, func() bool {
		_, err := os.Stat(trigger)
		return err == nil
	})

	restore := s.Start(s.Server, restoreShop)
	restore.Await(2*time.Millisecond, hasBegun)
	signal := "KILL"
	if !killsServer {
		signal = "0"
		_ = restore.Cmd.Process.Kill() // if it has exited, that shows below
	}
	s.Check(os.WriteFile(trigger, []byte(signal+"\n"), 0))
	_, err := s.Wait(killer)
	s.Check(err)
	s.Check(os.Remove(trigger))

	if _, err := s.Wait(restore); err == nil {
		s.Fatal("the restore has finished before the kill")
	}
	s.Up(s.Server)
}

var allowMore = regexp.MustCompile(`kubectl -n copy delete networkpolicy .*`)

// TestCopyOfSoftware runs a copy next to its original.
func TestCopyOfSoftware(t *testing.T) {
	const copied = "copy"
	s := newSavedShop(t)
	listener, err := s.Lab.Listen()
	s.Check(err)
	outside := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Minute}
	go func() { _ = outside.Serve(listener) }()
	defer outside.Close()

	ports, _, _ := unstructured.NestedSlice(s.saved["Service web"].Object, "spec", "ports")
	nodePort := net.JoinHostPort(s.Server.Addr.String(), fmt.Sprint(ports[0].(map[string]any)["nodePort"]))
	targets := []string{listener.Addr().String(), nodePort, "web.shop:443", "db-rw.shop:5432", "postgres.shop:5432", "redis.shop:6379"}
	reached := func(namespace string) []string {
		const script = `for t in %s; do if nc -w 2 ${t%%:*} ${t#*:} -e true 2>/dev/null; then echo $t; fi; done`
		return strings.Fields(s.read(namespace, fmt.Sprintf(script, strings.Join(targets, " "))))
	}
	if got := reached(original); !slices.Equal(got, targets) {
		t.Fatalf("the original reaches %v, want %v", got, targets)
	}

	writes := s.writesDuring(func() {
		output := s.Must(s.Server, restoreShop+" --as "+copied)
		if got := s.read(copied, readCharts); got != s.chartsData {
			t.Errorf("the copy has the data\n%s\nwant\n%s", got, s.chartsData)
		}
		if got := reached(copied); len(got) > 0 {
			t.Errorf("the copy reaches %v", got)
		}

		// CloudNativePG's instances need the API server.
		s.Must(s.Server, "kubectl -n copy apply -f "+suite.Path("test/suites/backups/testdata/allow-api-server.yaml"))
		s.awaitReady(copied)
		s.verifyData(copied)
		if got := reached(copied); len(got) > 0 {
			t.Errorf("with access to the API server, the copy reaches %v", got)
		}

		s.Must(s.Server, "kubectl -n copy delete networkpolicy api-server")
		s.Must(s.Server, allowMore.FindString(output))
		if got := reached(copied); !slices.Equal(got, targets) {
			t.Errorf("once it is allowed to, the copy reaches %v, want %v", got, targets)
		}

		s.Must(s.Server, inClient(copied, query("db-rw", "DELETE FROM orders")+
			`; psql -h postgres -U postgres -c "DELETE FROM orders"; redis-cli -e -h redis del cart`))
		s.deleteNamespace(copied)
	})

	s.verifyData(original)
	for _, w := range writes {
		if strings.Contains(w.User, ":"+copied+":") {
			t.Errorf("the copy has written to the original: %+v", w)
		}
	}
	for _, difference := range restoretest.Differences(withoutReports(s.saved), withoutReports(s.list(original)), "") {
		t.Error("in the original,", difference)
	}
}
