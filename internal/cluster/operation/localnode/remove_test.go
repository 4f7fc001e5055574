package localnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/nodemeta"
	"github.com/proa-project/proa/internal/kube/outofservice"
)

func TestDeletingANodeSparesPodsThatWereRecreated(t *testing.T) {
	client := fake.NewClientset(&v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "first"}})
	if err := (Config{API: client}).deleteNode(t.Context(), "worker"); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, action := range client.Actions() {
		switch a := action.(type) {
		case clienttesting.ListAction:
			got = append(got, "list "+a.GetListRestrictions().Fields.String())
		case clienttesting.DeleteAction:
			request := "delete " + a.GetName()
			if only := a.GetDeleteOptions().Preconditions; only != nil {
				request += fmt.Sprint(" with UID ", *only.UID)
			}
			got = append(got, request)
		}
	}
	if want := []string{"delete worker", "list spec.nodeName=worker", "delete db-0 with UID first"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestANodeWithAnyDataIsNotRemovedUnasked(t *testing.T) {
	volume := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "db"}}
	volume.Spec.HostPath = &v1.HostPathVolumeSource{Path: "/mnt"}
	volume.Spec.ClaimRef = &v1.ObjectReference{Namespace: "shop", Name: "db"}
	c := Config{API: fake.NewClientset(volume, &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}})}

	for file, want := range map[string]string{
		"storage/pvc-1/table": "pvc-1", "node/host-paths/mnt/table": "claim shop/db", "node/host-paths/data/table": "host path /data",
		"replaced/storage/pvc-1/table": "set aside", "node/host-paths/etc/hostname": "",
	} {
		l := layout.Layout{Data: t.TempDir()}
		path := filepath.Join(l.Data, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("rows"), 0o600)); err != nil {
			t.Fatal(err)
		}
		_, err := c.volumesToDelete(t.Context(), l, control.NodeRemoval{Name: "worker"})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("with %s, got %v, want an error about %q", file, err, want)
		}

		deleted, err := c.volumesToDelete(t.Context(), l, control.NodeRemoval{Name: "worker", DeleteVolumes: true})
		if err = errors.Join(err, c.deleteVolumes(t.Context(), deleted)); err != nil || !strings.Contains(fmt.Sprint(deleted), want) {
			t.Errorf("with %s, deleted %v, want %q: %v", file, deleted, want, err)
		}
	}
}

// agentWithWriter returns the node "worker", and its pod with the claim shop/data and a controller of some kind.
func agentWithWriter(ready v1.ConditionStatus, controller string) (*v1.Node, *v1.Pod) {
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}}
	node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: ready}}
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "db"}, Spec: v1.PodSpec{NodeName: "worker"}}
	pod.OwnerReferences = []metav1.OwnerReference{{Kind: controller, Controller: new(true)}}
	claim := &v1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}
	pod.Spec.Volumes = []v1.Volume{{VolumeSource: v1.VolumeSource{PersistentVolumeClaim: claim}}}
	return node, pod
}

func TestAWriterThatReturnsToALiveAgentDoesNotPreventItsRemoval(t *testing.T) {
	// The second stands for a workload whose template names the node.
	for _, controller := range []string{"DaemonSet", "ReplicaSet"} {
		synctest.Test(t, func(t *testing.T) {
			node, pod := agentWithWriter(v1.ConditionTrue, controller)
			client := fake.NewClientset(node, pod)
			client.PrependReactor("delete", "pods", func(action clienttesting.Action) (isReplaced bool, _ runtime.Object, _ error) {
				if _, err := client.Tracker().Get(v1.SchemeGroupVersion.WithResource("nodes"), "", "worker"); err != nil {
					return false, nil, nil
				}
				pod.UID += "'"
				return true, nil, client.Tracker().Update(action.GetResource(), pod, "shop")
			})

			config := Config{API: client, Revoke: func(context.Context, string) error { return nil }}
			if mayRun, err := config.removeAgent(t.Context(), control.NodeRemoval{Name: "worker"}); err != nil || len(mayRun) > 0 {
				t.Errorf("%s: got %v and the pods %q, want a removal that stops all", controller, err, mayRun)
			}
		})
	}
}

func TestAnAgentThatMayWriteToAClaimIsRemovedOnlyOnceItIsDeclaredOff(t *testing.T) {
	// A node stays Ready for a while after it has been cut off.
	for name, c := range map[string]struct {
		ready      v1.ConditionStatus
		controller string
		cordonErr  error
	}{
		"unreachable":     {ready: v1.ConditionUnknown, controller: "StatefulSet"},
		"still Ready":     {ready: v1.ConditionTrue, controller: "StatefulSet"},
		"a DaemonSet":     {ready: v1.ConditionTrue, controller: "DaemonSet"},
		"a failed cordon": {ready: v1.ConditionTrue, controller: "StatefulSet", cordonErr: errors.New("a webhook denies it")},
	} {
		synctest.Test(t, func(t *testing.T) {
			node, pod := agentWithWriter(c.ready, c.controller)
			client := fake.NewClientset(node, pod)
			client.PrependReactor("patch", "nodes", func(clienttesting.Action) (bool, runtime.Object, error) {
				return c.cordonErr != nil, nil, c.cordonErr
			})
			client.PrependReactor("delete", "pods", func(action clienttesting.Action) (remains bool, _ runtime.Object, _ error) {
				return *action.(clienttesting.DeleteAction).GetDeleteOptions().GracePeriodSeconds > 0, nil, nil
			})
			var isRevoked bool
			config := Config{API: client, Revoke: func(context.Context, string) error { isRevoked = true; return nil }}

			_, err := config.removeAgent(t.Context(), control.NodeRemoval{Name: "worker"})
			left, _ := config.podsOn(t.Context(), "worker")
			if !errors.Is(err, outofservice.Error{Node: "worker", Claim: "shop/data"}) || isRevoked || len(left) != 1 {
				t.Fatalf("%s: got %v and %d pods, want a rejection that keeps the pod and the certificate", name, err, len(left))
			}

			node.Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
			if _, err := client.CoreV1().Nodes().Update(t.Context(), node, metav1.UpdateOptions{}); err != nil {
				t.Fatal(err)
			}
			if _, err := config.removeAgent(t.Context(), control.NodeRemoval{Name: "worker"}); err != nil || !isRevoked {
				t.Errorf("%s: after the declaration, got %v, want a revocation", name, err)
			}
		})
	}
}

func TestAnAgentIsRevokedOnceItsPodsHaveStopped(t *testing.T) {
	const overdue = 2*time.Minute + agentStopTimeout
	for name, c := range map[string]struct {
		ready      v1.ConditionStatus
		stopsAfter time.Duration
		denial     error
		revokedAt  time.Duration
		mayRun     []string
	}{
		"running":     {ready: v1.ConditionTrue, stopsAfter: 100 * time.Second, revokedAt: 100 * time.Second},
		"NotReady":    {ready: v1.ConditionFalse, stopsAfter: 3 * time.Second, revokedAt: 3 * time.Second},
		"stalled":     {ready: v1.ConditionTrue, stopsAfter: time.Hour, revokedAt: overdue, mayRun: []string{"shop/db-0"}},
		"unreachable": {ready: v1.ConditionUnknown, stopsAfter: time.Hour, mayRun: []string{"shop/db-0"}},
		"denied":      {ready: v1.ConditionTrue, denial: errors.New("a webhook denies it")},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}}
			node.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: c.ready}}
			pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Spec: v1.PodSpec{NodeName: "worker"}}
			pod.Spec.TerminationGracePeriodSeconds = new(int64(120))
			client, began := fake.NewClientset(node, pod), time.Now()
			client.PrependReactor("delete", "pods", func(action clienttesting.Action) (remains bool, _ runtime.Object, err error) {
				grace := *action.(clienttesting.DeleteAction).GetDeleteOptions().GracePeriodSeconds
				if grace == 0 {
					return false, nil, nil
				}
				if c.denial != nil {
					return true, nil, c.denial
				}
				pods, nodes := action.GetResource(), v1.SchemeGroupVersion.WithResource("nodes")
				if found, err := client.Tracker().Get(nodes, "", "worker"); grace != 120 || err != nil || !found.(*v1.Node).Spec.Unschedulable {
					t.Errorf("%s: the pod gets %d s on %v, want 120 s on a cordoned node", name, grace, found)
				}

				terminating := pod.DeepCopy()
				terminating.DeletionTimestamp = new(metav1.NewTime(time.Now().Add(2 * time.Minute)))
				stop := time.AfterFunc(c.stopsAfter, func() { _ = client.Tracker().Delete(pods, "shop", "db-0") })
				t.Cleanup(func() { stop.Stop() })
				return true, nil, client.Tracker().Update(pods, terminating, "shop")
			})

			revokedAt := time.Duration(-1)
			config := Config{API: client, Revoke: func(context.Context, string) error { revokedAt = time.Since(began); return nil }}
			mayRun, err := config.removeAgent(t.Context(), control.NodeRemoval{Name: "worker"})
			if !errors.Is(err, c.denial) || !slices.Equal(mayRun, c.mayRun) {
				t.Errorf("%s: got %q, %v; want %q, %v", name, mayRun, err, c.mayRun, c.denial)
			}
			if revokedAt < c.revokedAt || revokedAt > c.revokedAt+time.Second {
				t.Errorf("%s: revoked after %v, want %v", name, revokedAt, c.revokedAt)
			}
			if left, err := config.podsOn(t.Context(), "worker"); err != nil || len(left) > 0 {
				t.Errorf("%s: %d Pods are left: %v", name, len(left), err)
			}
		})
	}
}

func TestOnlyAgentsAreRemovedFromAfar(t *testing.T) {
	for name, c := range map[string]struct {
		want  string
		reads int
	}{
		"theirs": {"local node of another server", 1}, "m2": {"is a server", 1}, "gone": {"there is no node", 1},
		"m1": {"the server's own", 0}, "../pods": {"there is no local node", 0}, "": {"there is no local node", 0},
	} {
		client := fake.NewClientset(
			&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "theirs", Labels: map[string]string{Label: "true"}}},
			&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "m2", Labels: map[string]string{nodemeta.ControlPlaneRole: ""}}})
		config := Config{Layout: layout.Layout{Data: t.TempDir()}, API: client}
		config.Cluster.Node = "m1"

		_, err := Supervise(t.Context(), config).Remove(t.Context(), control.NodeRemoval{Name: name})
		if err == nil || !strings.Contains(err.Error(), c.want) || len(client.Actions()) != c.reads {
			t.Errorf("%q: got %v after %d requests, want %q after %d", name, err, len(client.Actions()), c.want, c.reads)
		}
	}
}

func TestALongGracePeriodDelaysARevocationOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		day, now := new(int64(24*60*60)), time.Now()
		pod := v1.Pod{Spec: v1.PodSpec{TerminationGracePeriodSeconds: day}}
		want := now.Add(maxGraceWait + agentStopTimeout)
		if got := stopDeadline([]v1.Pod{pod}); !got.Equal(want) {
			t.Errorf("before the deletion: got %v, want %v", got, want)
		}

		pod.DeletionTimestamp, pod.DeletionGracePeriodSeconds = new(metav1.NewTime(now.Add(24*time.Hour))), day
		time.Sleep(maxGraceWait)
		if got := stopDeadline([]v1.Pod{pod}); !got.Equal(want) {
			t.Errorf("while the pod terminates: got %v, want %v", got, want)
		}
	})
}
