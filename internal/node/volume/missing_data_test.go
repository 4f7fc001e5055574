package volume

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/workqueue"

	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/sys/fspath"
)

func TestNodeHoldsAClaimUntilItHasItsData(t *testing.T) {
	held := map[string]string{missingdata.Annotation: "not in the backup"}
	startEmpty := map[string]string{missingdata.Annotation: "not in the backup", missingdata.StartEmpty: "true"}
	const none = ""

	for name, c := range map[string]struct {
		static      bool // an administrator's local volume
		annotations map[string]string
		has         string // a directory to create, relative to the volume's
		wantHeld    bool
		wantDir     bool
	}{
		"present":                  {has: ".", wantDir: true},
		"lost":                     {has: none, wantHeld: true},
		"lost again":               {annotations: map[string]string{missingdata.StartEmpty: "true"}, has: none, wantHeld: true},
		"not restored":             {annotations: held, has: none, wantHeld: true},
		"restored":                 {annotations: held, has: ".", wantDir: true},
		"started empty":            {annotations: startEmpty, has: none, wantDir: true},
		"static, never restored":   {static: true, has: ".", wantDir: true},
		"static, without its path": {static: true, annotations: held, has: none, wantHeld: true},
		"static, on a new disk":    {static: true, annotations: held, has: "lost+found", wantHeld: true, wantDir: true},
		"static, with its data":    {static: true, annotations: held, has: "base", wantDir: true},
		"static, started empty":    {static: true, annotations: startEmpty, has: none, wantDir: true},
	} {
		t.Run(name, func(t *testing.T) {
			node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Labels: map[string]string{v1.LabelHostname: "n"}}}
			claim := &v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "u", Annotations: c.annotations}}
			claim.Spec.VolumeName = localpath.VolumeName(claim)
			claim.Status.Phase = v1.ClaimBound
			root := filepath.Join(t.TempDir(), "storage")
			dir := filepath.Join(root, claim.Spec.VolumeName)
			volume := newLocalPathVolume(claim, localpath.StorageClass(), node, dir)
			if c.static {
				volume.Annotations = nil
			}

			volumes, nodes := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil), cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
			err := errors.Join(volumes.Add(volume), nodes.Add(node))
			if c.has != none {
				err = errors.Join(err, os.MkdirAll(filepath.Join(dir, c.has), 0o700))
			}
			p := &Provisioner{
				ProvisionerConfig: ProvisionerConfig{Node: "n", Root: root, Client: fake.NewClientset(claim), HasData: new(Manager).HasData},
				volumes:           corelisters.NewPersistentVolumeLister(volumes),
				nodes:             corelisters.NewNodeLister(nodes),
				queue:             workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]()),
			}
			defer p.queue.ShutDown()
			if err := errors.Join(err, p.checkData(t.Context(), claim)); err != nil {
				t.Fatal(err)
			}

			got, err := p.Client.CoreV1().PersistentVolumeClaims("shop").Get(t.Context(), "db", metav1.GetOptions{})
			if err != nil || (missingdata.Reason(got) != "") != c.wantHeld || got.Annotations[missingdata.StartEmpty] != "" {
				t.Errorf("the claim has %v, want held: %t, and no request to start empty: %v", got.Annotations, c.wantHeld, err)
			}
			if fspath.Exists(dir) != c.wantDir {
				t.Errorf("the directory exists: %t, want %t", !c.wantDir, c.wantDir)
			}
		})
	}
}

func TestANodeThatRegistersLateHoldsTheClaimsThatItLacks(t *testing.T) {
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n", Labels: map[string]string{v1.LabelHostname: "n"}}}
	claim := &v1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "u"}}
	claim.Spec.VolumeName = localpath.VolumeName(claim)
	claim.Status.Phase = v1.ClaimBound
	root := filepath.Join(t.TempDir(), "storage")
	volume := newLocalPathVolume(claim, localpath.StorageClass(), node, filepath.Join(root, claim.Spec.VolumeName))

	synctest.Test(t, func(t *testing.T) {
		client := fake.NewClientset(claim, volume)
		factory := informer.New(client)
		p, err := NewProvisioner(ProvisionerConfig{
			Node: "n", Root: root, Client: client, Informers: factory, Recorder: record.NewFakeRecorder(10),
			InUse: func(string) (bool, error) { return false, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		factory.Start(t.Context().Done())
		go func() { _ = p.Run(t.Context()) }()
		settle := func(d time.Duration, what string, wantHeld bool) {
			time.Sleep(d)
			synctest.Wait()
			got, err := client.CoreV1().PersistentVolumeClaims("shop").Get(t.Context(), "db", metav1.GetOptions{})
			if err != nil || (missingdata.Reason(got) != "") != wantHeld {
				t.Fatalf("%s, the claim has %v, want held: %t: %v", what, got.Annotations, wantHeld, err)
			}
		}
		settle(time.Second, "before the node has registered", false)

		if _, err := client.CoreV1().Nodes().Create(t.Context(), node, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		settle(time.Second, "once it has", true)

		if err := os.MkdirAll(volume.Spec.Local.Path, 0o700); err != nil {
			t.Fatal(err)
		}
		settle(missingPollInterval, "with its directory", false)

		// The binder would do this.
		if _, err := client.CoreV1().PersistentVolumeClaims("shop").Update(t.Context(), claim, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		settle(time.Second, "when it is bound again", false)
		if err := os.Remove(volume.Spec.Local.Path); err != nil {
			t.Fatal(err)
		}
		settle(presentPollInterval, "after the directory was deleted", true)
	})
}
