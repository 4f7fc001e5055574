package selective_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/userdata/restorer/selective"
)

// These tests change the cluster between the backup and the restore.

func wantIn(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func TestOnlyWhatIsTakenChanges(t *testing.T) {
	t.Parallel()
	c := start(t)
	const service = `{apiVersion: v1, kind: Service, metadata: {name: %s, namespace: %s}, spec: {type: LoadBalancer, clusterIP: 10.43.0.%d,
	  externalTrafficPolicy: Local, healthCheckNodePort: %d, ports: [{name: a, port: 1, nodePort: %d}, {name: b, port: 2, nodePort: %d}]},
	  status: {loadBalancer: {ingress: [{ip: 10.42.255.%[3]d}]}}}`
	c.create(fmt.Sprintf(service, "web", "shop", 70, 31000, 31001, 31002), fmt.Sprintf(service, "free", "shop", 71, 31010, 31011, 31012))
	c.addClaim("data", "")
	const foreign = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s},
	  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi},
	  persistentVolumeReclaimPolicy: %s, nfs: {server: nas.test, path: /%[1]s}, claimRef: {namespace: shop, name: %[1]s, uid: %[3]q}}}`
	for name, policy := range map[string]string{"retained": "Retain", "forgotten": "Retain", "destroyed": "Delete", "stolen": "Retain"} {
		claim := c.create(fmt.Sprintf(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s},
		  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, volumeName: %[1]s}}`, name))
		c.create(fmt.Sprintf(foreign, name, policy, claim.GetUID()))
	}
	c.backUp()

	c.delete("v1 Service web", "v1 Service free")
	c.wipe("/shop/", "/persistentvolumes/forgotten/", "/persistentvolumes/destroyed/")
	c.patch("v1 PersistentVolume pvc-data", "{spec: {persistentVolumeReclaimPolicy: Retain}}")
	c.patch("v1 PersistentVolume stolen", "{spec: {claimRef: {namespace: other, uid: other}}}")
	c.create(fmt.Sprintf(service, "rival", "default", 70, 31002, 31000, 31003))

	result, output, err := c.tryRestore(t.Context())
	c.check(err)
	wantIn(t, output, "because 10.43.0.70 is not", "has the health check node port", "because 31000 is not", "because 31002 is not",
		"another has it: Service web", "is taken: PersistentVolumeClaim data")
	if strings.Contains(output, "free") || strings.Contains(output, "31001") {
		t.Errorf("what was free has changed:\n%s", output)
	}
	wantIn(t, fmt.Sprint(len(result.Lacking), result.Lacking), "2 ", "destroyed, which is gone", "stolen, which another claim has")
	for _, name := range []string{"retained", "forgotten"} {
		c.want("v1 PersistentVolume "+name, "spec.claimRef.uid", c.field("v1 PersistentVolumeClaim "+name, "metadata.uid"))
	}
	c.want("v1 PersistentVolume stolen", "spec.claimRef.uid", "other")
	if uid := c.field("v1 PersistentVolume pvc-data", "spec.claimRef.uid"); uid == c.field("v1 PersistentVolumeClaim data", "metadata.uid") {
		t.Error("the retained volume names the restored claim, which has another")
	}

	// The allocators know what the Services have.
	for _, name := range []string{"web", "free"} {
		restored, err := c.Client.CoreV1().Services("shop").Get(t.Context(), name, metav1.GetOptions{})
		c.check(err)
		c.want("networking.k8s.io/v1 IPAddress "+restored.Spec.ClusterIP, "spec.parentRef.name", name)
		for _, port := range []int32{restored.Spec.HealthCheckNodePort, restored.Spec.Ports[0].NodePort, restored.Spec.Ports[1].NodePort} {
			next := restored.DeepCopy()
			next.ObjectMeta = metav1.ObjectMeta{Name: "next"}
			next.Spec.ClusterIP, next.Spec.ClusterIPs, next.Spec.HealthCheckNodePort = "", nil, 0
			next.Spec.Ports = next.Spec.Ports[:1]
			next.Spec.Ports[0].NodePort = port
			if _, err := c.Client.CoreV1().Services("default").Create(t.Context(), next, metav1.CreateOptions{}); !apierrors.IsInvalid(err) {
				t.Errorf("another Service got %v for the port %d of %s, want it rejected", err, port, name)
			}
		}
	}
}

func TestCustomResourcesNeedTheirStoredVersion(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.create("{apiVersion: v1, kind: Secret, metadata: {name: password, " + ownedBy(c.create(database), "x.test/v1", "Db") + "}}")
	saved := c.list("shop")
	c.backUp()
	c.wipe("/shop/")
	const crd = "apiextensions.k8s.io/v1 CustomResourceDefinition dbs.x.test"
	rejects := func(advice string) {
		eventually(t, "the restore advises to "+advice, func() bool {
			_, _, err := c.tryRestore(t.Context(), c.intercept(func(context.Context, restoring.Request) (restoring.Result, error) {
				return restoring.Result{}, context.Canceled // the server's cache of CRDs is behind
			}))
			return strings.Contains(fmt.Sprint(err), advice)
		})
	}
	c.delete(crd)
	rejects("install its CustomResourceDefinition")
	c.define(strings.Replace(definition, "name: v1", "name: v2", 1))
	rejects("add that version")

	// Without its owner, the garbage collector would delete the Secret.
	result, output, err := c.tryRestore(t.Context(), func(config *selective.Config) { config.AllowPartial = true })
	c.check(err)
	wantIn(t, fmt.Sprint(result.Failed, output), "Db.x.test d", "has lost an owner")
	c.want("v1 Secret password", "metadata.ownerReferences", "<nil>")

	const schema = "served: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}"
	c.patch(crd, "{spec: {versions: [{name: v2, storage: true, "+schema+"}, {name: v1, storage: false, "+schema+"}]}}")
	eventually(t, "the restore succeeds", func() bool {
		_, _, err := c.tryRestore(t.Context())
		return err == nil
	})
	c.want(crd, "status.storedVersions", "[v2 v1]")
	c.want("v1 Secret password", "metadata.ownerReferences", string(saved["Db.x.test d"].GetUID()))
	c.want("v1 Namespace shop", "metadata.annotations", "<nil>")
}

func TestAnInterruptedRestoreLosesNoClaimAndLeavesNoVolume(t *testing.T) {
	t.Parallel()
	c := start(t)
	owner := ownedBy(c.create(database), "x.test/v1", "Db")
	c.addClaim("data", owner)
	c.create("{apiVersion: v1, kind: Secret, metadata: {name: owned, " + owner + "}}")
	c.backUp()
	c.wipe("/dbs/shop/", "claims/shop/", "/secrets/shop/")
	c.reclaim()
	c.runControllers()

	// The hold ends after the dependents, as when it expires.
	stopAfter := func(waves int) {
		_, _, err := c.tryRestore(t.Context(), c.intercept(func(ctx context.Context, r restoring.Request) (restoring.Result, error) {
			if !r.Final {
				return c.Storage().WriteObjects(ctx, r)
			}
			r.Final = false
			r.Waves = r.Waves[:waves]
			_, err := c.Storage().WriteObjects(ctx, r)
			c.check(err)
			return restoring.Result{}, context.Canceled
		}))
		wantIn(t, fmt.Sprint(err), "may be unfinished")
	}
	stopAfter(1)
	eventually(t, "the garbage is collected", func() bool { return c.get("v1 Secret owned") == nil })
	c.settle()
	c.want("v1 PersistentVolumeClaim data", "metadata.deletionTimestamp", "<nil>")

	c.restore()
	c.want("v1 PersistentVolume pvc-data", "metadata.ownerReferences", "<nil>")
	annotations := c.field("v1 PersistentVolumeClaim data", "metadata.annotations")
	if rows := c.rowsOf("data"); rows != "monday" || strings.Contains(annotations, restoring.FromAnnotation) {
		t.Errorf("the claim has the rows %q and the annotations %s, want the saved ones", rows, annotations)
	}

	c.delete("v1 Namespace shop")
	c.reclaim()
	stopAfter(0)
	c.want("v1 PersistentVolume pvc-data", "spec.claimRef.name", "data")
	c.delete("v1 Namespace shop")
	eventually(t, "the reserved volume is deleted", func() bool {
		return c.field("v1 PersistentVolume pvc-data", "metadata.deletionTimestamp") != "<nil>"
	})
}

func TestNothingIsWrittenOverWhatTheCommandHasNotSeen(t *testing.T) {
	t.Parallel()
	c := start(t)
	const settings = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {day: %s}}"
	c.create(fmt.Sprintf(settings, "monday"), "{apiVersion: v1, kind: Secret, metadata: {name: password}}",
		"{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, ports: [{port: 80, nodePort: 31000}]}}")
	c.backUp()
	c.delete("v1 ConfigMap settings", "v1 Secret password")
	c.patch("v1 Namespace shop", "{metadata: {labels: {team: b}}}")
	c.patch("v1 Service web", "{spec: {ports: [{port: 80, nodePort: 31001}]}}")

	output := c.restore(c.intercept(func(ctx context.Context, request restoring.Request) (restoring.Result, error) {
		if c.get("v1 ConfigMap settings") == nil {
			c.create(fmt.Sprintf(settings, "tuesday"))
		}
		return c.Storage().WriteObjects(ctx, request)
	}))
	wantIn(t, output, "and is kept: ConfigMap settings", "and is kept: Service web", "and is kept: Namespace shop")
	c.want("v1 ConfigMap settings", "data.day", "tuesday")
	c.want("v1 Secret password", "metadata.name", "password")

	uid, aside := c.field("v1 ConfigMap settings", "metadata.uid"), ""
	c.restore(func(config *selective.Config) {
		config.Overwrite = true
		config.SetAside = func(o *unstructured.Unstructured) error {
			aside += fmt.Sprint(o.Object)
			return nil
		}
	})
	wantIn(t, aside, "tuesday", "31001", "team:b")
	c.want("v1 Namespace shop", "metadata.labels", "team:a")
	c.want("v1 ConfigMap settings", "data.day", "monday")
	c.want("v1 ConfigMap settings", "metadata.uid", uid)
	c.create("{apiVersion: v1, kind: Service, metadata: {name: next}, spec: {type: NodePort, ports: [{port: 80, nodePort: 31001}]}}")

	// No client can hold a namespace, and none is written to while it is being deleted.
	hold := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: "me"}}}`, restoring.HoldAnnotation)
	_, err := c.Client.CoreV1().Namespaces().Patch(t.Context(), "shop", types.MergePatchType, hold, metav1.PatchOptions{})
	if !apierrors.IsForbidden(err) {
		t.Errorf("setting a hold got %v, want 403", err)
	}
	c.delete("v1 Secret password")
	_, _, err = c.tryRestore(t.Context(), c.intercept(func(ctx context.Context, request restoring.Request) (restoring.Result, error) {
		c.check(c.Client.CoreV1().Namespaces().Delete(t.Context(), "shop", metav1.DeleteOptions{}))
		return c.Storage().WriteObjects(ctx, request)
	}))
	wantIn(t, fmt.Sprint(err, c.field("v1 Secret password", "kind")), "is being deleted", "absent")
}
