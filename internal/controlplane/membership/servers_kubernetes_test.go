package membership

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/config/kubeversion"
	"github.com/proa-project/proa/internal/controlplane/etcd"
	"github.com/proa-project/proa/internal/kube/etcdrecord"
)

func TestVersionOfEarlierReleases(t *testing.T) {
	ctx := t.Context()
	store, err := etcd.Start(ctx, etcd.Config{Dir: t.TempDir(), NoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	put := func(key, value string) {
		if _, err := store.Client().Put(ctx, key, value); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(state, version string, unrecorded bool) {
		t.Helper()
		if got, err := ReadKubernetes(ctx, store.Client()); err != nil || got.Version != version || got.Unrecorded != unrecorded {
			t.Errorf("%s: got %+v, %v", state, got, err)
		}
	}

	expect("a new cluster", "", false)
	put(etcdrecord.APIPrefix+"/namespaces/default", "")
	expect("objects without a version", "", true)
	put(kubeversion.EtcdKey, `{"version":"1.35"}`)
	expect("a stored version", "1.35", false)

	put(registryPrefix+"old", `{"node":"old","kubernetes":{"version":"1.35"}}`)
	put(registryPrefix+"new", `{"node":"new","latestKubernetes":38}`)
	if err := CheckRaise(ctx, store.Client(), "new", 37); err != nil {
		t.Errorf("a version that all servers have: %v", err)
	}
	if err := CheckRaise(ctx, store.Client(), "new", 38); err == nil || !strings.Contains(err.Error(), "server old") {
		t.Errorf("want an error that names the old server, got %v", err)
	}
	if err := CheckRaise(ctx, store.Client(), "old", 38); err != nil {
		t.Errorf("a server's own entry from before its upgrade: %v", err)
	}
}

func TestOtherServersMustBeRecentAndServeTheSameAPI(t *testing.T) {
	api := kubeversion.Selection{Version: "1.37"}
	for name, test := range map[string]struct {
		entry Server
		want  string // in the error
	}{
		"the previous release":         {Server{Node: "b", Kubernetes: api, LatestKubernetes: 38}, ""},
		"an older build":               {Server{Node: "b", Kubernetes: api}, "to build 280acc12"},
		"a build without versions":     {Server{Node: "b"}, "to build 280acc12"},
		"this server before a restart": {Server{Node: "a"}, ""},
		"another version": {
			Server{Node: "b", Kubernetes: kubeversion.Selection{Version: "1.36"}, LatestKubernetes: 38}, "those of b (1.36)",
		},
	} {
		r := &Registry{own: Server{Node: "a", Kubernetes: api}, servers: map[string]Server{"entry": test.entry}}
		err := r.CheckKubernetes()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got the error %v, want %q", name, err, test.want)
		}
	}
}
