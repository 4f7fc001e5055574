package csi

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/proa-project/proa/internal/kube/fake"
)

const volumeInUse v1.UniqueVolumeName = "kubernetes.io/csi/disks^h"

// use records that a pod uses the volume, as Mount does, and returns the record's directory.
func (n *limitedNode) use(pod string, attached bool) string {
	n.t.Helper()
	v := &Volume{Name: "data", Persistent: &v1.PersistentVolume{}}
	v.Persistent.Spec.CSI = &v1.CSIPersistentVolumeSource{Driver: "disks", VolumeHandle: "h"}
	dir := filepath.Join(n.cfg.Pods, pod, "volumes", PluginDir, v.Name)
	n.check(n.saveRecord(n.t.Context(), v, dir, labelling{}, attached))
	return dir
}

func (n *limitedNode) object() *v1.Node {
	n.t.Helper()
	node, err := n.cfg.Client.CoreV1().Nodes().Get(n.t.Context(), "n1", metav1.GetOptions{})
	n.check(err)
	return node
}

func (n *limitedNode) replaceNode() {
	n.t.Helper()
	nodes := n.cfg.Client.CoreV1().Nodes()
	n.check(nodes.Delete(n.t.Context(), "n1", metav1.DeleteOptions{}))
	_, err := nodes.Create(n.t.Context(), &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", UID: "new"}}, metav1.CreateOptions{})
	n.check(err)
}

func (n *limitedNode) wantInUse(want ...v1.UniqueVolumeName) {
	n.t.Helper()
	if got := n.object().Status.VolumesInUse; !slices.Equal(got, want) {
		n.t.Errorf("volumesInUse is %q, want %q", got, want)
	}
}

// startReports runs KeepReported until stop is called, and waits for its first report. It needs a synctest bubble.
func (n *limitedNode) startReports() (stop func()) {
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { n.KeepReported(ctx) })
	synctest.Wait()
	return func() {
		cancel()
		running.Wait()
	}
}

func TestAReplacedNodeGetsItsDriversAndVolumesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLimitedNode(t)
		n.use("a", true)
		defer n.startReports()()

		n.replaceNode()
		n.ReportAgain()
		synctest.Wait()

		n.wantInUse(volumeInUse)
		node := n.object()
		if got, want := node.Annotations[nodeIDs], `{"disks":"n1"}`; got != want {
			t.Errorf("the node IDs are %q, want %q", got, want)
		}
		got, err := n.cfg.Client.StorageV1().CSINodes().Get(t.Context(), "n1", metav1.GetOptions{})
		n.check(err)
		if !ownedBy(got, node) || len(got.Spec.Drivers) != 1 {
			t.Errorf("got the CSINode %v, want one that has the driver and belongs to the new Node", got)
		}
	})
}

// A driver may be upgraded while the agent is down, so that its old entry stays. The API server lets only its limit change.
func TestADriverReplacesItsOutdatedEntry(t *testing.T) {
	for name, c := range map[string]struct {
		old     storagev1.CSINodeDriver
		updates int
	}{
		"node ID":       {storagev1.CSINodeDriver{Name: "disks", NodeID: "old"}, 2},
		"topology keys": {storagev1.CSINodeDriver{Name: "disks", NodeID: "n1", TopologyKeys: []string{"example.com/rack"}}, 2},
		"limit":         {storagev1.CSINodeDriver{Name: "disks", NodeID: "n1"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := newLimitedNode(t)
			object, err := n.csiNode(t.Context())
			n.check(err)
			object.Spec.Drivers = []storagev1.CSINodeDriver{c.old}
			_, err = n.cfg.Client.StorageV1().CSINodes().Update(t.Context(), object, metav1.UpdateOptions{})
			n.check(err)

			stored, updates := object.Spec.Drivers, 0
			n.cfg.Client.(*fake.Clientset).PrependReactor("update", "csinodes", func(a clienttesting.Action) (bool, runtime.Object, error) {
				sent := a.(clienttesting.UpdateAction).GetObject().(*storagev1.CSINode).Spec.Drivers
				isKept := len(stored) > 0 && len(sent) > 0
				if isKept && (sent[0].NodeID != stored[0].NodeID || !slices.Equal(sent[0].TopologyKeys, stored[0].TopologyKeys)) {
					return true, nil, errors.New("field is immutable")
				}
				stored, updates = sent, updates+1
				return false, nil, nil
			})

			n.check(n.reportDriver(t.Context(), n.driver))
			want := storagev1.CSINodeDriver{Name: "disks", NodeID: "n1", Allocatable: allocatable(3)}
			if len(stored) != 1 || !sameDriver(stored[0], want) || updates != c.updates {
				t.Errorf("got %v after %d updates, want %v after %d", stored, updates, want, c.updates)
			}
		})
	}
}

func TestAMountListsItsVolumeOnAReplacedNode(t *testing.T) {
	n := newLimitedNode(t)
	n.use("a", true)
	n.replaceNode()
	n.use("b", true)
	n.wantInUse(volumeInUse)
}

func TestAVolumeThatNoLongerNeedsAnAttachmentIsNotInUse(t *testing.T) {
	n := newLimitedNode(t)
	n.use("a", true)
	n.wantInUse(volumeInUse)
	n.use("a", false)
	n.wantInUse()
}

func TestAFailedReportOfAnUnmountIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLimitedNode(t)
		var down atomic.Bool
		n.cfg.Client.(*fake.Clientset).PrependReactor("patch", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
			return down.Load(), nil, errors.New("no API")
		})
		dir := n.use("a", true)
		defer n.startReports()()

		down.Store(true)
		n.check(removeRecord(dir))
		if err := n.reportInUse(t.Context()); err == nil {
			t.Fatal("the report succeeded, want the API's error")
		}
		synctest.Wait()
		n.wantInUse(volumeInUse)

		down.Store(false)
		time.Sleep(maxRetry)
		synctest.Wait()
		n.wantInUse()
	})
}
