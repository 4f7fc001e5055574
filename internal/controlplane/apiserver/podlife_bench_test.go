package apiserver_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
	"github.com/proa-project/proa/internal/kube/informer"
)

// BenchmarkPodWrites has the writes that every pod causes until it runs, by many concurrent clients: it is created and bound in process,
// and a node sets its status over TLS with JSON. An informer sees all changes.
func BenchmarkPodWrites(b *testing.B) {
	s := apitest.Start(b)
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
	if _, err := s.Client.CoreV1().ServiceAccounts("default").Create(b.Context(), account, metav1.CreateOptions{}); err != nil {
		b.Fatal(err)
	}
	node, err := kubernetes.NewForConfig(s.TLSConfig(b, "admin", "system:masters"))
	if err != nil {
		b.Fatal(err)
	}
	pods := informer.Pods(informer.New(s.Client)).Informer()
	go pods.RunWithContext(b.Context())
	if !cache.WaitForCacheSync(b.Context().Done(), pods.HasSynced) {
		b.Fatal("no pods listed")
	}
	var spent [3]atomic.Int64 // time by step
	b.SetParallelism(8)
	b.ReportAllocs()
	b.ResetTimer()
	cpu := cpuTime()
	b.RunParallel(func(pb *testing.PB) {
		api := s.Client.CoreV1().Pods("default")
		for pb.Next() {
			began := time.Now()
			step := func(i int, err error) {
				if err != nil {
					b.Error(err)
				}
				spent[i].Add(int64(time.Since(began)))
				began = time.Now()
			}
			pod, err := api.Create(b.Context(), smallPod(1), metav1.CreateOptions{})
			step(0, err)
			step(1, api.Bind(b.Context(), &corev1.Binding{
				ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace, UID: pod.UID}, Target: corev1.ObjectReference{Kind: "Node", Name: "n"},
			}, metav1.CreateOptions{}))
			_, err = node.CoreV1().Pods("default").Patch(b.Context(), pod.Name, types.StrategicMergePatchType, runningStatus(pod), metav1.PatchOptions{}, "status")
			step(2, err)
		}
	})
	b.ReportMetric(float64((cpuTime()-cpu).Microseconds())/float64(b.N), "cpu-µs/op")
	for i, name := range []string{"create", "bind", "status"} {
		b.ReportMetric(float64(spent[i].Load())/1000/float64(b.N), name+"-µs")
	}
}

// runningStatus returns the patch of a node that has started the only container of a pod.
func runningStatus(pod *corev1.Pod) []byte {
	now := time.Now().UTC().Format(time.RFC3339)
	condition := func(t string) string {
		return fmt.Sprintf(`{"type":%q,"status":"True","lastTransitionTime":%q}`, t, now)
	}
	return fmt.Appendf(nil, `{"metadata":{"uid":%q},"status":{"phase":"Running","hostIP":"10.0.0.1","podIP":"100.64.0.1","podIPs":[{"ip":"100.64.0.1"}],"startTime":%q,`+
		`"conditions":[%s,%s,%s],"containerStatuses":[{"name":"c","image":"example.test/image:1","ready":true,"restartCount":0,"state":{"running":{"startedAt":%q}}}]}}`,
		pod.UID, now, condition("Initialized"), condition("Ready"), condition("ContainersReady"), now)
}
