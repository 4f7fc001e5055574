package selective_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
	"github.com/proa-project/proa/internal/controlplane/apiserver/core/podspec"
	"github.com/proa-project/proa/internal/controlplane/controllers"
	"github.com/proa-project/proa/internal/controlplane/controllers/accounts"
	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/sys/diskspace"
	"github.com/proa-project/proa/internal/sys/waittest"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/mover"
	"github.com/proa-project/proa/internal/userdata/mover/transfer"
	"github.com/proa-project/proa/internal/userdata/repository"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
)

var eventually = waittest.Within(time.Minute)

// cluster is a real API server with encryption at rest and an audit log, and the storage of one node, "n". No pod runs.
type cluster struct {
	*testing.T
	*apitest.Server
	objects   dynamic.Interface
	etcd      *clientv3.Client
	layout    layout.Layout
	transfers *transfer.Node
	auditLog  string
	saved     []byte        // the backup
	requests  *atomic.Int64 // those of restores, to the API and to etcd
}

const encryption = `---
{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: [{resources: [secrets, dbs.x.test],
  providers: [{aesgcm: {keys: [{name: k, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}]}]}`

const auditPolicy = `---
{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived],
  rules: [{level: Metadata, verbs: [create, update, patch, delete], namespaces: [shop]}]}`

const definition = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: dbs.x.test},
  spec: {group: x.test, scope: Namespaced, names: {plural: dbs, kind: Db}, versions: [{name: v1, served: true, storage: true,
  subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

const node = `{apiVersion: v1, kind: Node,
  metadata: {name: "n", labels: {kubernetes.io/hostname: "n"}, annotations: {proa.dev/internal-ip: x}},
  status: {conditions: [{type: Ready, status: "True"}], nodeInfo: {containerRuntimeVersion: "proa://1"}}}`

func start(t *testing.T) *cluster {
	dir := t.TempDir()
	c := &cluster{T: t, layout: datatest.Layout(t), transfers: new(transfer.Node), auditLog: dir + "/audit.log", requests: new(atomic.Int64)}
	datatest.Write(t, dir+"/encryption.yaml", encryption)
	datatest.Write(t, dir+"/policy.yaml", auditPolicy)
	c.Server = apitest.Start(t, func(config *apiserver.Config) {
		config.EncryptionFile = dir + "/encryption.yaml"
		config.Audit = apiserver.Audit{PolicyFile: dir + "/policy.yaml", LogFile: c.auditLog}
		c.etcd = config.Etcd
		c.etcd.KV = faultyKV{c.etcd.KV, c.requests}
	})
	c.objects = dynamic.NewForConfigOrDie(c.quietConfig())
	datatest.Fill(t, c.layout)

	run := c.transfers.Start(transfer.Config{
		Name: "n", Layout: c.layout, Client: c.Client, FS: datatest.Healthy(t.Context()).FS(), Log: slog.New(slog.DiscardHandler),
		Reserve: func() diskspace.Reserve { return diskspace.Reserve{} },
		InUse:   func(string) (bool, error) { return false, nil },
	})
	var background sync.WaitGroup
	background.Go(func() { run(t.Context()) })
	t.Cleanup(background.Wait)

	c.create(node, "{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {team: a}}}")
	c.define(definition)
	return c
}

func (c *cluster) quietConfig() *rest.Config {
	config := c.LoopbackConfig()
	config.WarningHandler = rest.NoWarnings{}
	return config
}

func (c *cluster) define(crd string) {
	version := c.create(crd).Object["spec"].(map[string]any)["versions"].([]any)[0].(map[string]any)["name"]
	eventually(c, "the custom resource is served", func() bool {
		kinds, _ := restoretest.Kinds(c.Client.Discovery()) // it is tried again
		return strings.Contains(fmt.Sprint(kinds), fmt.Sprint("x.test/", version))
	})
}

// runControllers starts all controllers. They share the server's informers, as in the product.
func (c *cluster) runControllers() {
	informers := c.Server.Server.Informers()
	loops, err := controllers.All(c.Context(), controllers.Deps{
		API: c.ComponentConfig, Informers: informers, Clock: clock.RealClock{}, CA: accounts.StaticCA(c.CA), Storage: c.Server,
		NodeGracePeriod: time.Hour, DefaultTemplate: podspec.DefaultTemplate,
	})
	c.check(err)
	informers.Start(c.Context().Done())
	var running sync.WaitGroup
	for _, loop := range loops {
		running.Go(func() { _ = loop.Run(c.Context()) })
	}
	c.Cleanup(running.Wait)
	eventually(c, "the default account exists", func() bool { return c.get("v1 ServiceAccount default") != nil })
}

// in returns the cluster for a subtest.
func (c *cluster) in(t *testing.T) *cluster {
	sub := *c
	sub.T = t
	return &sub
}

func (c *cluster) check(err error) {
	c.Helper()
	datatest.Check(c.T, err)
}

func (c *cluster) resourceOf(o *unstructured.Unstructured) dynamic.ResourceInterface {
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	if strings.Contains(" Node Namespace PersistentVolume CustomResourceDefinition IPAddress ", " "+o.GetKind()+" ") {
		return c.objects.Resource(resource)
	}
	if o.GetNamespace() == "" {
		o.SetNamespace("shop")
	}
	return c.objects.Resource(resource).Namespace(o.GetNamespace())
}

// create creates objects with their statuses, by default in the namespace "shop". It returns the last.
func (c *cluster) create(texts ...string) (created *unstructured.Unstructured) {
	c.Helper()
	for _, text := range texts {
		o := new(unstructured.Unstructured)
		c.check(yaml.Unmarshal([]byte(text), o))
		var err error
		created, err = c.resourceOf(o).Create(c.Context(), o, metav1.CreateOptions{})
		c.check(err)
		if status := o.Object["status"]; status != nil {
			patch, _ := json.Marshal(map[string]any{"status": status})
			c.patch(o.GetAPIVersion()+" "+o.GetKind()+" "+path.Join(o.GetNamespace(), o.GetName()), string(patch), "status")
		}
	}
	return created
}

// target parses "APIVERSION KIND [NAMESPACE/]NAME".
func (c *cluster) target(text string) (_ dynamic.ResourceInterface, name string) {
	words := strings.Fields(text)
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": words[0], "kind": words[1]}}
	namespace, name := path.Split(words[2])
	o.SetNamespace(strings.TrimSuffix(namespace, "/"))
	return c.resourceOf(o), name
}

// get returns nil if there is no such object.
func (c *cluster) get(target string) *unstructured.Unstructured {
	c.Helper()
	resource, name := c.target(target)
	o, err := resource.Get(c.Context(), name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	c.check(err)
	return o
}

// field returns the text of a field, whose path has dots.
func (c *cluster) field(target, path string) string {
	c.Helper()
	o := c.get(target)
	if o == nil {
		return "absent"
	}
	value, _, _ := unstructured.NestedFieldNoCopy(o.Object, strings.Split(path, ".")...)
	return fmt.Sprint(value)
}

func (c *cluster) want(target, path, want string) {
	c.Helper()
	if got := c.field(target, path); !strings.Contains(got, want) {
		c.Errorf("%s has %s in %s, want %s", target, got, path, want)
	}
}

func (c *cluster) patch(target, patch string, subresource ...string) {
	c.Helper()
	data, err := yaml.YAMLToJSON([]byte(patch))
	c.check(err)
	resource, name := c.target(target)
	_, err = resource.Patch(c.Context(), name, types.MergePatchType, data, metav1.PatchOptions{}, subresource...)
	c.check(err)
}

func (c *cluster) delete(targets ...string) {
	c.Helper()
	for _, target := range targets {
		resource, name := c.target(target)
		c.check(resource.Delete(c.Context(), name, metav1.DeleteOptions{}))
		eventually(c, target+" is gone", func() bool { return c.get(target) == nil })
	}
}

// addClaim creates a bound claim whose volume has a file.
func (c *cluster) addClaim(name, metadata string) {
	volume := "pvc-" + name
	claim := c.create(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim,
	  metadata: {name: %s, annotations: {pv.kubernetes.io/bind-completed: "yes"}, %s},
	  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: %s}}`, name, metadata, volume))
	c.create(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolume,
	  metadata: {name: %s, annotations: {pv.kubernetes.io/provisioned-by: proa.dev/local-path}},
	  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, storageClassName: local-path, persistentVolumeReclaimPolicy: Delete,
	    local: {path: %q}, claimRef: {namespace: shop, name: %s, uid: %q},
	    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: ["n"]}]}]}}}}`,
		volume, filepath.Join(c.layout.Storage(), volume), name, claim.GetUID()))
	datatest.Write(c.T, filepath.Join(c.layout.Storage(), volume, "rows"), "monday")
}

func (c *cluster) rowsOf(claim string) string {
	rows, _ := os.ReadFile(filepath.Join(c.layout.Storage(), c.field("v1 PersistentVolumeClaim "+claim, "spec.volumeName"), "rows"))
	return string(rows)
}

// wipe removes the keys that have a part, as if their objects had been deleted. It needs no controller.
func (c *cluster) wipe(parts ...string) {
	all, err := c.etcd.Get(c.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	c.check(err)
	for _, part := range parts {
		for _, kv := range all.Kvs {
			if strings.Contains(string(kv.Key)+"/", part) {
				_, err := c.etcd.Delete(c.Context(), string(kv.Key))
				c.check(err)
			}
		}
	}
}

// reclaim does what the node does with the volumes of deleted claims.
func (c *cluster) reclaim() {
	c.wipe("/persistentvolumes/pvc-")
	c.check(os.RemoveAll(c.layout.Storage()))
}

func (c *cluster) list(namespace string) restoretest.Objects {
	c.Helper()
	objects, err := restoretest.List(c.Context(), c.Client.Discovery(), c.objects, namespace)
	c.check(err)
	return objects
}

func (c *cluster) backUp() {
	snapshot, err := c.etcd.Snapshot(c.Context())
	c.check(err)
	database, err := io.ReadAll(snapshot)
	c.check(err)
	c.check(snapshot.Close())

	source := datatest.Source(c.layout)
	source.Database = datatest.Database(string(database))
	source.Encryption = []byte(encryption)
	var backup bytes.Buffer
	c.check(archiver.Write(c.Context(), &backup, source, archiver.VolumeOptions{}))
	c.saved = backup.Bytes()
}

// tryRestore restores the namespace "shop", and returns the changes as the command prints them.
func (c *cluster) tryRestore(ctx context.Context, change ...func(*selective.Config)) (selective.Result, string, error) {
	api := c.quietConfig()
	api.Wrap(func(next http.RoundTripper) http.RoundTripper { return counted{next, c.requests} })
	var output strings.Builder
	config := selective.Config{
		Namespace: "shop", Objects: c.objects, Storage: c.Storage(),
		SetAside: func(*unstructured.Unstructured) error { return nil },
		Cluster: mover.Cluster{
			API: kubernetes.NewForConfigOrDie(api), FS: datatest.Healthy(ctx).FS(),
			Node:     func(string) control.Transfers { return c.transfers },
			IsOnHost: func(string) bool { return true },
			Fit:      func(context.Context, control.FitRequest) (control.Fit, error) { return control.Fit{Known: true}, nil },
		},
	}
	for _, f := range change {
		f(&config)
	}

	result, err := selective.Restore(context.WithValue(ctx, isRestore{}, true), repository.Backup{Archive: bytes.NewReader(c.saved)}, config)
	for _, change := range result.Changes {
		fmt.Fprintf(&output, "%s: %s\n", change.Text, change.Object)
	}
	return result, output.String(), err
}

func (c *cluster) restore(change ...func(*selective.Config)) (output string) {
	c.Helper()
	result, output, err := c.tryRestore(c.Context(), change...)
	c.check(err)
	if len(result.Failed)+len(result.Lacking) > 0 {
		c.Errorf("the restore is incomplete: %+v", result)
	}
	return output
}

func (c *cluster) writes() (writes []restoretest.Write) {
	log, err := os.ReadFile(c.auditLog)
	c.check(err)
	for line := range bytes.Lines(log[:bytes.LastIndexByte(log, '\n')+1]) {
		var entry struct {
			Verb      string
			User      struct{ Username string }
			ObjectRef restoretest.Write
		}
		c.check(json.Unmarshal(line, &entry))
		entry.ObjectRef.User = entry.User.Username
		entry.ObjectRef.Verb = entry.Verb
		writes = append(writes, entry.ObjectRef)
	}
	return writes
}

// settle returns once nothing has been written in the namespace for a while.
func (c *cluster) settle() {
	eventually(c, "the controllers are idle", func() bool {
		before := len(c.writes())
		return !waittest.Poll(300*time.Millisecond, func() bool { return len(c.writes()) > before })
	})
}

type counted struct {
	next     http.RoundTripper
	requests *atomic.Int64
}

func (c counted) RoundTrip(r *http.Request) (*http.Response, error) {
	c.requests.Add(1)
	return c.next.RoundTrip(r)
}

// The keys of a context: one marks a restore, and the other has the process of which the server's transactions are steps.
type (
	isRestore     struct{}
	serverProcess struct{}
)

type faultyKV struct {
	clientv3.KV
	requests *atomic.Int64
}

func (kv faultyKV) Txn(ctx context.Context) clientv3.Txn {
	if ctx.Value(isRestore{}) != nil {
		kv.requests.Add(1)
	}
	if server, ok := ctx.Value(serverProcess{}).(*datatest.Process); ok {
		return &faultyTxn{Txn: kv.KV.Txn(ctx), server: server}
	}
	return kv.KV.Txn(ctx)
}

type faultyTxn struct {
	clientv3.Txn
	server *datatest.Process
	key    string
}

func (t *faultyTxn) If(conditions ...clientv3.Cmp) clientv3.Txn {
	t.Txn.If(conditions...)
	return t
}

func (t *faultyTxn) Then(operations ...clientv3.Op) clientv3.Txn {
	t.key = strings.TrimPrefix(string(operations[0].KeyBytes()), "/registry/")
	t.Txn.Then(operations...)
	return t
}

func (t *faultyTxn) Else(operations ...clientv3.Op) clientv3.Txn {
	t.Txn.Else(operations...)
	return t
}

func (t *faultyTxn) Commit() (*clientv3.TxnResponse, error) {
	return datatest.Request(context.Background(), t.server, "put "+t.key, t.Txn.Commit)
}

// interceptedStorage passes each request to a function, which may send it.
type interceptedStorage struct {
	restoring.Storage
	write func(context.Context, restoring.Request) (restoring.Result, error)
}

func (s interceptedStorage) WriteObjects(ctx context.Context, request restoring.Request) (restoring.Result, error) {
	return s.write(ctx, request)
}

func (c *cluster) intercept(write func(context.Context, restoring.Request) (restoring.Result, error)) func(*selective.Config) {
	return func(config *selective.Config) { config.Storage = interceptedStorage{c.Storage(), write} }
}
