package selective_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	certificatesv1 "k8s.io/api/certificates/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/userdata/datatest"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
)

const (
	podSpec  = `terminationGracePeriodSeconds: 0, containers: [{name: c, image: "app:1"}]`
	database = `{apiVersion: x.test/v1, kind: Db, metadata: {name: d}, spec: {size: 9007199254740993}, status: {phase: Done}}`
)

func ownedBy(owner metav1.Object, apiVersion, kind string) string {
	return fmt.Sprintf("ownerReferences: [{apiVersion: %s, kind: %s, name: %s, uid: %q, controller: true}]",
		apiVersion, kind, owner.GetName(), owner.GetUID())
}

// addEveryKind creates an object of each namespaced kind, by default the example of the API server's tests.
func (c *cluster) addEveryKind() {
	examples := map[string]string{
		"Db.x.test":   database,
		"Pod":         `{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {nodeName: "n", ` + podSpec + `}, status: {phase: Running}}`,
		"PodTemplate": `{apiVersion: v1, kind: PodTemplate, metadata: {name: p}, template: {spec: {` + podSpec + `}}}`,
		"Event.events.k8s.io": `{apiVersion: events.k8s.io/v1, kind: Event, metadata: {name: new}, regarding: {namespace: shop},
		  eventTime: "2027-01-01T00:00:00.000000Z", reportingController: a.test/c, reportingInstance: i, action: a, reason: r, type: Normal}`,
	}
	kinds, err := restoretest.Kinds(c.Client.Discovery())
	c.check(err)
	c.create("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}")

	var last []string // they would reject others
	for kind, resource := range kinds {
		text := examples[kind.String()]
		if kind.Kind == "PodCertificateRequest" { // only the node of a running pod may create one
			request := &certificatesv1.PodCertificateRequest{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "r", UID: uuid.NewUUID()}}
			request.SetGroupVersionKind(resource.GroupVersion().WithKind(kind.Kind))
			data, err := stored.Encode(request)
			c.check(err)
			_, err = c.etcd.Put(c.Context(), "/registry/podcertificaterequests/shop/r", string(data))
			c.check(err)
			continue
		}
		if text == "" {
			file, err := os.ReadFile("../../../controlplane/apiserver/testdata/kinds/" + kind.Kind + ".txt")
			if err != nil {
				c.Fatalf("%s needs an example: %v", kind, err)
			}
			text, _, _ = strings.Cut(strings.ReplaceAll(string(file), "namespace: default", "namespace: shop"), "\n==")
		}
		if kind.Kind == "LimitRange" || kind.Kind == "ResourceQuota" {
			last = append(last, text)
		} else {
			c.create(text)
		}
	}
	c.create(last...)
}

func (c *cluster) judge(saved restoretest.Objects, output string) {
	c.Helper()
	for _, difference := range restoretest.Differences(saved, c.list("shop"), output) {
		c.Error(difference)
	}
}

func TestEveryKindComesBackAsItWas(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.addClaim("data", "")
	c.create("{apiVersion: v1, kind: ConfigMap, metadata: {name: leaving, finalizers: [x.test/wait]}}")
	c.check(c.Client.CoreV1().ConfigMaps("shop").Delete(t.Context(), "leaving", metav1.DeleteOptions{}))
	c.addEveryKind()
	saved := c.list("shop")
	c.backUp()

	c.wipe("/shop/")
	c.reclaim()
	before := len(c.writes())
	c.judge(saved, c.restore())
	if rows := c.rowsOf("data"); rows != "monday" {
		t.Errorf("the claim has %q, want its saved rows", rows)
	}
	c.want("v1 PersistentVolume pvc-data", "spec.claimRef.uid", string(saved["PersistentVolumeClaim data"].GetUID()))

	kinds, _ := restoretest.Kinds(c.Client.Discovery())
	for _, resource := range kinds {
		want := restoretest.Write{User: "proa:restore", Verb: "create", Namespace: "shop", Resource: resource.Resource}
		if !slices.Contains(c.writes()[before:], want) {
			t.Errorf("the audit log lacks the restore of the %s", resource.Resource)
		}
	}
	values, err := c.etcd.Get(t.Context(), "/registry/", clientv3.WithPrefix())
	c.check(err)
	for _, kv := range values.Kvs {
		key := string(kv.Key)
		isSecret := strings.Contains(key, "/secrets/") || strings.Contains(key, "/dbs/")
		if isSecret != strings.HasPrefix(string(kv.Value), "k8s:enc:") {
			t.Errorf("%s: want it encrypted: %t", key, isSecret)
		}
		if expires := strings.Contains(key, "/events/"); expires != (kv.Lease != 0) && strings.Contains(key, "/shop/") {
			t.Errorf("%s: want it to expire: %t", key, expires)
		}
	}

	t.Run("a repetition writes nothing", func(t *testing.T) {
		c, before := c.in(t), len(c.writes())
		output := c.restore()
		if writes := c.writes()[before:]; len(writes) > 0 || output != "" {
			t.Errorf("got the writes %v and the changes %q", writes, output)
		}
	})

	t.Run("a copy has nothing of the original", func(t *testing.T) {
		c := c.in(t)
		output := c.restore(func(config *selective.Config) { config.AsNamespace = "copy" })
		copied := c.list("copy")
		text := fmt.Sprint(slices.Collect(maps.Values(copied)))
		for name, o := range saved {
			isLeftOut := o.GetKind() == "Event" || o.GetKind() == "PodCertificateRequest" || o.GetKind() == "Namespace"
			if copied[name] == nil && !isLeftOut && !strings.Contains(output, name) {
				t.Errorf("the copy lacks %s, and the command has not named it", name)
			}
			if strings.Contains(text, string(o.GetUID())) {
				t.Errorf("the copy has the UID of %s", name)
			}
		}
		if ip := c.field("v1 Service web", "spec.clusterIP"); strings.Contains(text, "clusterIP:"+ip+" ") || c.rowsOf("copy/data") != "monday" {
			t.Errorf("want another cluster IP than %s, and the saved rows; got %q", ip, c.rowsOf("copy/data"))
		}
	})
}

// startPods stands for the scheduler and the node, until the controllers are idle. Pods of the image "broken" never get ready.
func (c *cluster) startPods() {
	for isIdle := false; !isIdle; {
		c.settle()
		pods, err := c.Client.CoreV1().Pods("shop").List(c.Context(), metav1.ListOptions{FieldSelector: "status.phase=Pending"})
		c.check(err)
		for i, pod := range pods.Items {
			ready := map[bool]string{true: "False", false: "True"}[pod.Spec.Containers[0].Image == "broken"]
			phase := map[bool]string{true: "Succeeded", false: "Running"}[pod.Spec.RestartPolicy == "Never"]
			c.patch("v1 Pod "+pod.Name, fmt.Sprintf(`{status: {phase: %s, podIP: 10.42.0.%d, conditions: [{type: Ready, status: %q}]}}`,
				phase, i+2, ready), "status")
		}
		isIdle = len(pods.Items) == 0
	}
}

func workload(kind, name, spec string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {%s selector: {matchLabels: {app: %[2]s}},
	  template: {metadata: {labels: {app: %[2]s}}, spec: {nodeName: "n", %[4]s}}}}`, kind, name, spec, podSpec)
}

func TestControllersFindTheirWorkDone(t *testing.T) {
	t.Parallel()
	c := start(t)
	owner := ownedBy(c.create(database), "x.test/v1", "Db")
	c.addClaim("data", owner)
	c.runControllers()
	c.create(
		"{apiVersion: v1, kind: Secret, metadata: {name: owned, "+owner+"}}",
		"{apiVersion: v1, kind: Secret, metadata: {name: password}}",
		`{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
		  metadata: {name: token, annotations: {kubernetes.io/service-account.name: default}}}`,
		"{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}",
		workload("Deployment", "web", ""),
		workload("StatefulSet", "held", "replicas: 2, updateStrategy: {rollingUpdate: {partition: 1}},"),
		workload("StatefulSet", "stalled", "replicas: 2,"),
		`{apiVersion: batch/v1, kind: Job, metadata: {name: done}, spec: {template: {spec: {nodeName: "n", restartPolicy: Never, `+podSpec+`}}}}`,
	)
	c.startPods()
	for _, target := range []string{"Deployment web", "StatefulSet held", "StatefulSet stalled"} {
		c.patch("apps/v1 "+target, "{spec: {template: {spec: {containers: [{name: c, image: broken}]}}}}")
	}
	eventually(t, "the rollouts have stalled", func() bool {
		c.startPods()
		return c.field("apps/v1 StatefulSet held", "status.updatedReplicas")+c.field("apps/v1 StatefulSet stalled", "status.updatedReplicas")+
			c.field("apps/v1 Deployment web", "status.replicas")+c.field("batch/v1 Job done", "status.succeeded") == "1121"
	})
	c.create(`{apiVersion: v1, kind: ResourceQuota, metadata: {name: late}, spec: {hard: {pods: "1", requests.storage: 1Mi}}}`,
		`{apiVersion: v1, kind: LimitRange, metadata: {name: late}, spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 1Mi}}]}}`)
	c.settle()
	saved := c.list("shop")
	c.backUp()
	c.delete("v1 Namespace shop")
	c.reclaim()

	// An operator that wakes finds everything, and can change nothing yet.
	resource, _ := c.target("x.test/v1 Db d")
	watch, err := resource.Watch(t.Context(), metav1.ListOptions{})
	c.check(err)
	defer watch.Stop()
	before := len(c.writes())
	pause := c.intercept(func(ctx context.Context, request restoring.Request) (restoring.Result, error) {
		if !request.Final {
			return c.Storage().WriteObjects(ctx, request)
		}
		request.Final = false
		last := request.Waves[len(request.Waves)-1:]
		request.Waves = request.Waves[:len(request.Waves)-1]
		_, err := c.Storage().WriteObjects(ctx, request)
		c.check(err)

		<-watch.ResultChan()
		c.settle()
		if writes := slices.DeleteFunc(c.writes()[before:], func(w restoretest.Write) bool { return w.User == "proa:restore" }); len(writes) > 0 {
			t.Errorf("controllers have acted on the held namespace: %v", writes)
		}
		c.want("v1 Pod held-0", "spec.nodeName", "<nil>")
		err = c.Client.CoreV1().Secrets("shop").Delete(t.Context(), "password", metav1.DeleteOptions{})
		if !apierrors.IsServiceUnavailable(err) {
			t.Errorf("a write in the held namespace got %v, want 503", err)
		}
		before = len(c.writes())
		return c.Storage().WriteObjects(ctx, restoring.Request{Namespace: "shop", Backup: request.Backup, Waves: last, Final: true})
	})
	output := c.restore(pause)
	eventually(t, "the Deployment has a status", func() bool {
		return strings.Contains(c.field("apps/v1 Deployment web", "status.conditions"), "type:Available")
	})
	c.settle()
	if writes := restoretest.Unexpected(c.writes()[before:], nil, "shop"); len(writes) > 0 {
		t.Errorf("the controllers write %v", writes)
	}

	c.startPods()
	for name, o := range c.list("shop") {
		isSame := saved[name] != nil && o.GetUID() == saved[name].GetUID() && o.GetGeneration() == saved[name].GetGeneration()
		if !isSame && o.GetKind() != "Event" && o.GetKind() != "EndpointSlice" {
			t.Errorf("%s is new, or has another spec", name)
		}
	}
	c.want("apps/v1 Deployment web", "status.availableReplicas", "1")
	c.want("v1 PersistentVolumeClaim data", "status.phase", "Bound")
	c.want("x.test/v1 Db d", "status.phase", "Done")
	if !strings.Contains(output, "starts again: Pod held-0") {
		t.Errorf("the changes lack a pod:\n%s", output)
	}

	// The token has come back with its namespace. By itself it does not, because deleting it is what revokes it.
	isValid := func(encoded string) bool {
		token, _ := base64.StdEncoding.DecodeString(encoded)
		config := &rest.Config{Host: "https://" + c.Address, BearerToken: string(token), TLSClientConfig: rest.TLSClientConfig{CAData: c.CA}}
		_, err := kubernetes.NewForConfigOrDie(config).CoreV1().Pods("shop").List(t.Context(), metav1.ListOptions{})
		return apierrors.IsForbidden(err)
	}
	token := saved["Secret token"].Object["data"].(map[string]any)["token"].(string)
	if !isValid(token) {
		t.Error("the saved token is not valid")
	}
	c.delete("v1 Secret token")
	c.restore()
	if issued := c.field("v1 Secret token", "data.token"); issued == token || !isValid(issued) {
		t.Error("want a new and valid token in place of the revoked one")
	}
}

func TestARepetitionCompletesARestoreThatWasKilled(t *testing.T) {
	t.Parallel()
	c := start(t)
	owner := ownedBy(c.create(database), "x.test/v1", "Db")
	c.addClaim("data", owner)
	c.create("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}",
		"{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, clusterIP: 10.43.0.77, ports: [{port: 80}]}}",
		`{apiVersion: v1, kind: Pod, metadata: {name: p, `+owner+`},
		  spec: {nodeName: "n", volumes: [{name: v, persistentVolumeClaim: {claimName: data}}], `+podSpec+`}}`)
	saved := c.list("shop")
	c.backUp()

	for _, hasNamespace := range []bool{true, false} {
		faults := []datatest.Fault{datatest.Kill("server")}
		if !hasNamespace {
			faults = append(faults, datatest.Kill("command"))
		}
		datatest.NewFaults(faults...).Try(t, func(t *testing.T, trial *datatest.Trial) {
			c := c.in(t)
			c.wipe("/dbs/shop/", "/pods/shop/", "/specs/shop/", "claims/shop/", "/ipaddresses/10.43.0.77/", "/nodeports/")
			if !hasNamespace {
				c.wipe("/shop/")
			}
			c.reclaim()

			command, server := trial.Start(t.Context(), "command"), trial.Start(t.Context(), "server")
			_, _, err := c.tryRestore(command.Context, c.intercept(func(ctx context.Context, r restoring.Request) (restoring.Result, error) {
				return datatest.Request(ctx, command, "write", func() (restoring.Result, error) {
					return c.Storage().WriteObjects(context.WithValue(ctx, serverProcess{}, server), r)
				})
			}))
			if err != nil && !trial.HasFault() {
				t.Fatal(err)
			}
			trial.End()

			if c.field("v1 Pod p", "spec.nodeName") == "n" && (c.rowsOf("data") != "monday" || c.get("x.test/v1 Db d") == nil) {
				t.Error("the pod can start without its data or its owner")
			}
			if c.get("v1 Pod p") != nil && c.get("x.test/v1 Db d") == nil {
				if _, isHeld := restoring.HoldOf(c.get("v1 Namespace shop"), time.Now()); !isHeld {
					t.Error("the namespace is incomplete, and not held")
				}
			}

			c.restore()
			for _, difference := range restoretest.Differences(saved, c.list("shop"), "starts again: Pod p") {
				t.Error(difference)
			}
			c.want("v1 PersistentVolume pvc-data", "spec.claimRef.uid", string(saved["PersistentVolumeClaim data"].GetUID()))
			if rows := c.rowsOf("data"); rows != "monday" {
				t.Errorf("the claim has %q, want its saved rows", rows)
			}
		})
	}
}

func TestTenTimesTheObjectsAndClaimsTakeAtMostTwelveTimesTheRequests(t *testing.T) {
	t.Parallel()
	c := start(t)
	var requests []int64
	added := 0
	for _, size := range []int{2, 20} {
		for ; added < size; added++ {
			name := fmt.Sprint("a", added)
			c.addClaim(name, "")
			c.create("{apiVersion: v1, kind: Service, metadata: {name: "+name+"}, spec: {type: NodePort, ports: [{port: 80}]}}",
				"{apiVersion: x.test/v1, kind: Db, metadata: {name: "+name+"}}")
		}
		c.backUp()
		c.wipe("/shop/")
		c.reclaim()
		c.requests.Store(0)
		c.restore()
		requests = append(requests, c.requests.Load())
	}
	if requests[1] > 12*requests[0] || requests[1] < 60 {
		t.Errorf("got %v requests, want them to grow at most 12 times", requests)
	}
}
