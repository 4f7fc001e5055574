package mover_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	storagehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/controlplane/controllers/volumes"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
	"github.com/proa-project/proa/internal/kube/relocation"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/disk"
	"github.com/proa-project/proa/internal/userdata/mover"
)

// cluster has real nodes and a real controller for fences, on a fake clock. The namespace "shop" has a database, whose pod
// keeps the same rows in two claims. They begin on node a.
type cluster struct {
	*testing.T
	*api
	network
	trial      *datatest.Trial
	nodes      map[string]*node
	background sync.WaitGroup
	existing   mover.Existing // for all moves

	// The API's mutex guards these.
	podsCreated int
	rows        string  // those that the database has acknowledged
	restoring   bool    // it may start with backupRows instead
	otherRows   string  // or with those of another copy
	keepers     []*node // the nodes that may have such a copy
}

// network is the route that copies must take.
type network string

const oneHost, direct, firewall network = "one host", "direct", "firewall"

var claims = []string{"data", "log"}

const firstRows, backupRows = "first\n", "backup\n"

// newCluster needs a bubble of package synctest, which then notices any goroutine that is left.
func newCluster(t *testing.T, trial *datatest.Trial, n network) *cluster {
	c := &cluster{T: t, api: newAPI(), network: n, trial: trial, nodes: map[string]*node{}, rows: firstRows}
	for _, name := range []string{"a", "b", "c"} {
		c.nodes[name] = &node{name: name, layout: layout.Layout{Data: t.TempDir()}}
		c.put("nodes", nodeObject(name), false)
	}
	c.put("namespaces", &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}, false)
	c.put("replicationcontrollers", &v1.ReplicationController{ObjectMeta: inShop("db"), Spec: v1.ReplicationControllerSpec{
		Template: &v1.PodTemplateSpec{},
	}}, false)
	for _, name := range claims {
		c.addClaim(name)
	}
	c.stepPod()

	for _, n := range c.nodes {
		c.start(n)
	}
	client := c.client(nil)
	factory := informer.New(client)
	loop, err := volumes.NewVolumeProtection(client, factory)
	datatest.Check(t, err)
	factory.Start(t.Context().Done())
	c.background.Go(func() { _ = loop.Run(t.Context()) })
	c.background.Go(c.runPods)
	t.Cleanup(func() {
		factory.Shutdown()
		c.background.Wait()
	})
	synctest.Wait()
	return c
}

func inShop(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "shop", Name: name} }

func nodeObject(name string) *v1.Node {
	return &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{v1.LabelHostname: name}},
		Status:     v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}}},
	}
}

func (c *cluster) addClaim(name string) {
	claim := &v1.PersistentVolumeClaim{ObjectMeta: inShop(name), Spec: v1.PersistentVolumeClaimSpec{VolumeName: "pvc-" + name}}
	claim.UID = types.UID(name)
	c.put("persistentvolumeclaims", claim, false)

	volume := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim.Spec.VolumeName}}
	volume.Annotations = map[string]string{storagehelpers.AnnDynamicallyProvisioned: localpath.Provisioner}
	volume.Spec.Local = &v1.LocalVolumeSource{Path: c.nodes["a"].path(volume.Name)}
	volume.Spec.NodeAffinity = localpath.Affinity(nodeObject("a"))
	volume.Spec.ClaimRef = &v1.ObjectReference{Namespace: "shop", Name: name, UID: claim.UID}
	c.put("persistentvolumes", volume, false)
	datatest.Write(c.T, volume.Spec.Local.Path+"/rows", firstRows)
}

// volumeOf returns the volume of a claim and its node, or nil.
func (c *cluster) volumeOf(name string) (*v1.PersistentVolume, *node) {
	if claim := get[v1.PersistentVolumeClaim](c.api, "persistentvolumeclaims/shop/"+name); claim != nil {
		return c.volumeNamed(claim.Spec.VolumeName)
	}
	return nil, nil
}

func (c *cluster) volumeNamed(name string) (*v1.PersistentVolume, *node) {
	if volume := get[v1.PersistentVolume](c.api, "persistentvolumes//"+name); volume != nil {
		return volume, c.nodes[volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values[0]]
	}
	return nil, nil
}

const podKey = "pods/shop/db"

// runPods stands for the controller of the pod, the scheduler and the kubelets. It acts as soon as the API allows it to.
func (c *cluster) runPods() {
	for c.Context().Err() == nil {
		c.mu.Lock()
		isRunning := c.stepPod()
		changed := c.changed
		c.mu.Unlock()

		var poll <-chan time.Time
		if !isRunning {
			poll = time.After(2 * time.Second)
		}
		select {
		case <-changed:
		case <-poll:
		case <-c.Context().Done():
		}
	}
}

func (c *cluster) stepPod() (isRunning bool) {
	pod := get[v1.Pod](c.api, podKey)
	if pod != nil && pod.DeletionTimestamp != nil {
		if n := c.nodes[pod.Spec.NodeName]; n != nil && !n.isOff.Load() {
			c.addRow(n, "stopped")
			n.mounted = nil
		}
		c.put("pods", pod, true)
		pod = nil
	}
	if pod == nil && c.objects["replicationcontrollers/shop/db"] != nil {
		pod = &v1.Pod{ObjectMeta: inShop("db")}
		c.podsCreated++
		pod.UID = types.UID(fmt.Sprint(c.podsCreated))
		pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ReplicationController", Name: "db", Controller: new(true)}}
		for _, name := range claims {
			source := v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: name}}
			pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{VolumeSource: source})
		}
		c.put("pods", pod, false)
	}

	c.releaseClaims()
	return pod != nil && (pod.Spec.NodeName != "" || c.startPod(pod))
}

func (c *cluster) releaseClaims() {
	for _, name := range claims {
		claim := get[v1.PersistentVolumeClaim](c.api, "persistentvolumeclaims/shop/"+name)
		if volume, n := c.volumeOf(name); volume != nil && missingdata.Reason(claim) != "" && disk.Exists(n.path(volume.Name)) {
			missingdata.Release(claim)
			c.put("persistentvolumeclaims", claim, false)
		}
	}
}

// startPod checks the data that the pod finds.
func (c *cluster) startPod(pod *v1.Pod) (started bool) {
	var on *node
	var mounted, found []string
	for _, name := range claims {
		volume, n := c.volumeOf(name)
		if volume == nil || relocation.Holder(volume) != "" || on != nil && on != n || relocation.AwaitsInstall(volume, n.layout.Storage()) {
			return false
		}
		rows, err := os.ReadFile(n.path(volume.Name) + "/rows")
		if err != nil || n.isOff.Load() {
			return false
		}
		on = n
		mounted = append(mounted, volume.Name)
		found = append(found, string(rows))
	}

	if c.restoring && found[0] == backupRows {
		c.rows = backupRows
	}
	if found[0] == c.otherRows {
		c.otherRows = c.rows
		c.rows = found[0]
	}
	if found[0] != c.rows || found[1] != c.rows {
		c.Errorf("the pod starts on node %s with %q, but has acknowledged %q", on.name, found, c.rows)
	}
	on.mounted = mounted
	c.addRow(on, "started")
	pod.Spec.NodeName = on.name
	c.put("pods", pod, false)
	return true
}

func (c *cluster) addRow(n *node, row string) {
	c.rows += row + "\n"
	for _, volume := range n.mounted {
		if err := os.WriteFile(n.path(volume)+"/rows", []byte(c.rows), 0o600); err != nil {
			c.Errorf("the pod has lost its volume: %v", err)
		}
	}
}

// recover restarts the killed nodes, before or after the fences expire, and lets the cluster settle.
func (c *cluster) recover() {
	c.trial.End()
	synctest.Sleep([]time.Duration{time.Second, 2 * relocation.FenceTimeout}[c.trial.Number%2])
	for _, n := range c.nodes {
		if n.process.IsKilled() {
			c.start(n)
		}
	}
	synctest.Sleep(datatest.HangTime + 2*relocation.FenceTimeout)
}

// check has the invariants, and returns the node of the pod. Until a command has finished, its claims may be missing, or have a
// spare copy.
func (c *cluster) check(isFinished bool) (podsNode string) {
	c.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if pod := get[v1.Pod](c.api, podKey); pod != nil {
		if podsNode = pod.Spec.NodeName; podsNode == "" {
			c.Error("the pod cannot start")
		}
	} else if isFinished {
		c.Error("there is no pod")
	}

	expected := map[string]bool{}
	for _, name := range claims {
		volume, n := c.volumeOf(name)
		if volume == nil && !isFinished { // the restore of a namespace fills a volume before it creates the claim
			volume, n = c.volumeNamed("pvc-" + name)
		}
		if volume == nil {
			continue
		}
		expected[n.path(volume.Name)] = true
		for _, keeper := range c.keepers {
			expected[keeper.path(volume.Name)] = true
		}
		spare := c.nodes[volume.Annotations[relocation.SpareCopy]]
		if spare != nil {
			expected[spare.path(volume.Name)] = true
		}
		if relocation.Holder(volume) != "" || isFinished && spare != nil {
			c.Errorf("the volume of claim %s has the annotations %v", name, volume.Annotations)
		}
		rows, _ := os.ReadFile(n.path(volume.Name) + "/rows")
		if podsNode != "" && (n.name != podsNode || string(rows) != c.rows || volume.Spec.Local.Path != n.path(volume.Name)) {
			c.Errorf("claim %s has %q on node %s, but its pod has acknowledged %q on node %s", name, rows, n.name, c.rows, podsNode)
		}
	}

	for _, n := range c.nodes {
		for name := range strings.FieldsSeq(datatest.NamesIn(n.layout.Storage())) {
			if !expected[n.path(name)] {
				c.Errorf("node %s has leaked %s", n.name, name)
			}
		}
	}
	return podsNode
}
