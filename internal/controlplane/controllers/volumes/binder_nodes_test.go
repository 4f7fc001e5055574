package volumes

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/record"

	"github.com/proa-project/proa/internal/kube/fake"
	"github.com/proa-project/proa/internal/kube/informer"
	"github.com/proa-project/proa/internal/kube/localpath"
	"github.com/proa-project/proa/internal/kube/missingdata"
)

func TestDeletingANodeHoldsTheClaimsOfItsOwnPaths(t *testing.T) {
	node := func(name, hostname string) *v1.Node {
		return &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{v1.LabelHostname: hostname}}}
	}
	local := v1.PersistentVolumeSource{Local: &v1.LocalVolumeSource{Path: "/srv/db"}}
	hostPath := v1.PersistentVolumeSource{HostPath: &v1.HostPathVolumeSource{Path: "/srv/db"}}
	cases := map[string]struct {
		source                v1.PersistentVolumeSource
		hostname, provisioner string
		held                  bool
	}{
		"local":      {source: local, hostname: "lost", held: true},
		"host-path":  {source: hostPath, hostname: "lost", held: true},
		"built-in":   {source: local, hostname: "lost", provisioner: localpath.Provisioner},
		"nfs":        {source: v1.PersistentVolumeSource{NFS: &v1.NFSVolumeSource{}}, hostname: "lost"},
		"shared":     {source: local, hostname: "pair"},
		"not-joined": {source: local, hostname: "future"},
		"anywhere":   {source: hostPath},
	}
	objects := []runtime.Object{node("lost", "lost"), node("twin", "pair"), node("survivor", "pair")}
	for name, c := range cases {
		bound := claim(name, asks(name), complete)
		v := volume(name, "5Gi", refersTo(bound), madeBy(c.provisioner))
		v.Spec.PersistentVolumeSource = c.source
		if c.hostname != "" {
			v.Spec.NodeAffinity = localpath.Affinity(node(c.hostname, c.hostname))
		}
		objects = append(objects, bound, v)
	}

	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			if t.Helper(); err != nil {
				t.Fatal(err)
			}
		}
		client := fake.NewClientset(objects...)
		factory := informer.New(client)
		loop, err := NewBinder(client, factory, new(record.FakeRecorder), false)
		must(err)
		factory.Start(t.Context().Done())
		go func() { _ = loop.Run(t.Context()) }()
		get := func(name string) *v1.PersistentVolumeClaim {
			time.Sleep(time.Second)
			got, err := client.CoreV1().PersistentVolumeClaims("ns").Get(t.Context(), name, metav1.GetOptions{})
			must(err)
			return got
		}

		time.Sleep(time.Second)
		must(client.CoreV1().Nodes().Delete(t.Context(), "lost", metav1.DeleteOptions{}))
		must(client.CoreV1().Nodes().Delete(t.Context(), "twin", metav1.DeleteOptions{}))
		for name, c := range cases {
			if got := get(name); (missingdata.Reason(got) != "") != c.held || (got.Status.Phase == v1.ClaimBound) == c.held {
				t.Errorf("claim %s is %s with %v, want held: %t", name, got.Status.Phase, got.Annotations, c.held)
			}
		}

		released := get("local")
		missingdata.Release(released)
		_, err = client.CoreV1().PersistentVolumeClaims("ns").Update(t.Context(), released, metav1.UpdateOptions{})
		must(err)
		if got := get("local"); got.Status.Phase != v1.ClaimBound {
			t.Errorf("the released claim is %s with %v", got.Status.Phase, got.Annotations)
		}
	})
}
