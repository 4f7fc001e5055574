//go:build linux

package inventory

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config"
)

func TestSelect(t *testing.T) {
	running, stopped := Cluster{Name: "default", Running: true}, Cluster{Name: "default"}
	dev := Cluster{Name: "dev", DataDir: "/dev-data", Running: true}
	current := Cluster{DataDir: "/tmp/ci", Running: true, Current: true}
	for name, tc := range map[string]struct {
		clusters   []Cluster
		intent     Intent
		dir        string
		wantNotice string
		fails      bool
	}{
		"no clusters":                       {intent: StoreImages},
		"only the default one":              {clusters: []Cluster{stopped}, intent: StoreImages},
		"the running default one wins":      {clusters: []Cluster{running, current}, intent: StoreImages, wantNotice: "add --data-dir /tmp/ci"},
		"but not over an ephemeral one":     {clusters: []Cluster{running, {DataDir: "/e", Current: true, Ephemeral: true}}, intent: StoreImages, dir: "/e", wantNotice: "/e"},
		"reading follows the context":       {clusters: []Cluster{stopped, dev, current}, intent: Read, dir: "/tmp/ci", wantNotice: "Using the cluster in /tmp/ci"},
		"images follow the context":         {clusters: []Cluster{current}, intent: StoreImages, dir: "/tmp/ci", wantNotice: "current context"},
		"changes never follow the context":  {clusters: []Cluster{current}, intent: Change, wantNotice: "Using the default cluster"},
		"a purge does not guess":            {clusters: []Cluster{stopped, current}, intent: Destroy, wantNotice: "/tmp/ci, or --name default", fails: true},
		"nor follow the context":            {clusters: []Cluster{current}, intent: Destroy, wantNotice: "Using the default cluster"},
		"it takes a running default one":    {clusters: []Cluster{running, current}, intent: Destroy, wantNotice: "Using the default cluster"},
		"the only cluster is not a guess":   {clusters: []Cluster{dev}, intent: Change, wantNotice: "--name dev"},
		"images do not go to a stopped one": {clusters: []Cluster{stopped, dev}, intent: StoreImages, wantNotice: "--name dev, or --cluster default", fails: true},
		"unless it is the current context":  {clusters: []Cluster{{Name: "default", Current: true}, dev}, intent: StoreImages, wantNotice: "Using the default"},
		"or nothing is running":             {clusters: []Cluster{{Name: "dev"}}, intent: StoreImages, wantNotice: "Using the default"},
	} {
		dir, notice, err := Select(tc.clusters, tc.intent)
		if err != nil {
			notice = err.Error()
		}
		if dir != tc.dir || (err != nil) != tc.fails || !strings.Contains(notice, tc.wantNotice) || tc.wantNotice == "" && notice != "" {
			t.Errorf("%s: got %q, %q, %v", name, dir, notice, err)
		}
	}
}

func TestImagesAreListedWhereTheyWereStored(t *testing.T) {
	for _, defaultRuns := range []bool{false, true} {
		for _, ephemeral := range []bool{false, true} {
			clusters := []Cluster{{Name: "default", Running: defaultRuns}, {DataDir: "/e", Current: true, Ephemeral: ephemeral}}
			stored, _, storeErr := Select(clusters, StoreImages)
			listed, _, listErr := Select(clusters, ListImages)
			if stored != listed || storeErr != nil || listErr != nil {
				t.Errorf("%+v: stored in %q (%v), listed in %q (%v)", clusters, stored, storeErr, listed, listErr)
			}
		}
	}
}

func TestStaleContextNotice(t *testing.T) {
	gone := filepath.Join(t.TempDir(), "gone")
	for _, tc := range []struct {
		dataDir         string
		current, notice bool
	}{{gone, true, true}, {gone, false, false}, {t.TempDir(), true, false}, {"proa-dev:/data", true, false}, {"", true, false}} {
		got := StaleContextNotice([]kubeconfig.Entry{{Access: kubeconfig.Access{DataDir: tc.dataDir}, Current: tc.current}})
		if (got != "") != tc.notice || tc.notice && !strings.Contains(got, tc.dataDir) {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestListDescribesClustersAndTheirContexts(t *testing.T) {
	home, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PROA_ROOTLESS", "1")
	t.Setenv("XDG_DATA_HOME", home)
	named, unnamed, file := filepath.Join(home, "proa.d", "test-list"), filepath.Join(home, "other"), filepath.Join(home, "config")
	dirs := []string{unnamed, named, filepath.Join(named, "nodes", "worker"), named}
	for i, dir := range dirs[:3] {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := (config.Cluster{Node: "n", APIPort: 7000 + i}).Save(filepath.Join(dir, "cluster.json")); err != nil {
			t.Fatal(err)
		}
	}
	access := kubeconfig.Access{DataDir: named, Server: "https://127.0.0.1:7001", CA: []byte("ca"), Cert: []byte("c"), Key: []byte("k")}
	if _, err := kubeconfig.Add(t.Context(), file, access, []string{"mine"}, kubeconfig.Owner{UID: os.Getuid(), GID: os.Getgid()}); err != nil {
		t.Fatal(err)
	}
	isUser := os.Geteuid() != 0
	want := []Cluster{
		{Name: "test-list", DataDir: named, APIServer: access.Server, Context: "mine", Current: true, Rootless: isUser},
		{DataDir: unnamed, APIServer: "https://127.0.0.1:7000", Rootless: isUser},
	}
	got := describe(append(dirs, home, filepath.Join(home, "gone")), kubeconfig.Entries([]string{filepath.Join(home, "missing"), file}))
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestConcurrentStartsGetDifferentFreePorts(t *testing.T) {
	const stoppedPort = config.DefaultAPIPort + 1
	stopped := []Cluster{{APIServer: fmt.Sprint("https://127.0.0.1:", stoppedPort)}}
	busy, reservation, err := ReservePort(stopped, false)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", busy))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	reservation.Close()
	var taken sync.Map
	for _, port := range []int{config.DefaultAPIPort, stoppedPort, busy} {
		taken.Store(port, nil)
	}
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			port, reservation, err := ReservePort(stopped, false)
			if err != nil {
				t.Error(err)
				return
			}
			t.Cleanup(func() { reservation.Close() })
			if _, twice := taken.LoadOrStore(port, nil); twice {
				t.Errorf("port %d is not free", port)
			}
		})
	}
	wg.Wait()
}
