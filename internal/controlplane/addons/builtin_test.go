package addons

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/proa-project/proa/internal/config/migrate"
)

func TestTheCurrentManifestIsListedAsShipped(t *testing.T) {
	if sum := digest(ingressManifest); !migrate.ShippedIngress(sum) {
		t.Errorf("append %s to migrate.shippedIngress, or the next release will not update this manifest", sum)
	}
}

// earlierManifest is that of the last release in which the options were in args.
func earlierManifest(t *testing.T) []byte {
	content, err := os.ReadFile("testdata/ingress-traefik-v3.7.13.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestAnUpgradeUpdatesOnlyAnUneditedAddon(t *testing.T) {
	earlier := earlierManifest(t)
	edited := slices.Concat(earlier, []byte("# mine\n"))
	for name, c := range map[string]struct {
		before, after []byte
		warns         bool
		names         []string
	}{
		"not installed": {},
		"current":       {before: ingressManifest, after: ingressManifest},
		"earlier":       {before: earlier, after: ingressManifest},
		"edited":        {before: edited, after: edited, warns: true},
		"new":           {names: []string{Ingress}, after: ingressManifest},
		"requested":     {names: []string{Ingress}, before: edited, after: edited, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			b := Builtin{Dir: t.TempDir(), GatewayAPI: func() ([]byte, error) { return nil, nil }, Applier: &Applier{}, Log: slog.New(slog.NewTextHandler(&log, nil))}
			isPurged := false
			b.Names = c.names
			b.Wrote = func(string) { isPurged = true }
			path := filepath.Join(b.Dir, ingressFile)
			if c.before != nil {
				if err := os.WriteFile(path, c.before, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			b.Sync(t.Context())
			if got, _ := os.ReadFile(path); !bytes.Equal(got, c.after) || (log.Len() > 0) != c.warns {
				t.Errorf("log: %s\nmanifest:\n%s", &log, got)
			}
			if want := bytes.Equal(c.after, ingressManifest); isPurged != want {
				t.Errorf("a purge deletes the manifest: %t, want %t", isPurged, want)
			}
		})
	}
}

func TestRemovingTheAddonKeepsTheUsersEdits(t *testing.T) {
	b := Builtin{Names: []string{None}, Dir: t.TempDir(), Applier: newFleet(t, 1).servers[0].Applier, Log: slog.Default()}
	path := filepath.Join(b.Dir, ingressFile)
	if err := os.WriteFile(path, []byte("# mine\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Sync(t.Context())
	if kept, err := os.ReadFile(path + ".edited"); string(kept) != "# mine\n" || Installed(b.Dir) != nil {
		t.Errorf("kept %q (%v) with the addons %q, want the edits and no addon", kept, err, Installed(b.Dir))
	}

	if err := os.WriteFile(path, []byte("# later\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.Sync(t.Context())
	second := path + "." + digest([]byte("# later\n"))[:8] + ".edited"
	for file, want := range map[string]string{path + ".edited": "# mine\n", second: "# later\n"} {
		if got, err := os.ReadFile(file); string(got) != want {
			t.Errorf("after a second removal, %s has %q (%v), want %q", file, got, err, want)
		}
	}
}

// applyIngress applies a manifest of the addon, without the objects of the Gateway API.
func (f *fleet) applyIngress(manifest []byte) {
	f.Helper()
	f.must(utilerrors.FilterOut(f.servers[0].Applier.Apply(f.Context(), manifest), meta.IsNoMatchError))
}

func TestRemovingTheAddonDeletesOnlyWhatItCreated(t *testing.T) {
	f := newFleet(t, 1)
	ctx, get := t.Context(), metav1.GetOptions{}
	class := &networking.IngressClass{
		ObjectMeta: metav1.ObjectMeta{Name: "traefik"}, Spec: networking.IngressClassSpec{Controller: "traefik.io/ingress-controller"},
	}
	_, err := f.client.NetworkingV1().IngressClasses().Create(ctx, class, metav1.CreateOptions{})
	f.must(err)
	edited := slices.Concat(ingressManifest, []byte("---\n{apiVersion: v1, kind: Secret, metadata: {name: mine, namespace: proa-ingress}}\n"))
	f.write(0, ingressFile, string(edited))
	f.applyIngress(edited)

	Builtin{Names: []string{None}, Dir: f.servers[0].Dir, Applier: f.servers[0].Applier, Log: slog.Default()}.Sync(ctx)

	if namespace, err := f.client.CoreV1().Namespaces().Get(ctx, "proa-ingress", get); err != nil || namespace.DeletionTimestamp != nil {
		t.Errorf("the namespace is deleted with all that it holds (%v)", err)
	}
	if _, err := f.client.CoreV1().Secrets("proa-ingress").Get(ctx, "mine", get); err != nil {
		t.Errorf("an object that the user has added to the manifest: %v", err)
	}
	if _, err := f.client.NetworkingV1().IngressClasses().Get(ctx, "traefik", get); err != nil {
		t.Errorf("an object that is older than the addon: %v", err)
	}
	if _, err := f.client.AppsV1().Deployments("proa-ingress").Get(ctx, "traefik", get); !apierrors.IsNotFound(err) {
		t.Errorf("the addon's Deployment: got %v, want NotFound", err)
	}
}

func TestTheUsersArgumentsStayAndRevertedChangesAreReported(t *testing.T) {
	f := newFleet(t, 1)
	ctx, deployments := t.Context(), f.client.AppsV1().Deployments("proa-ingress")
	traefik := func() v1.Container {
		d, err := deployments.Get(ctx, "traefik", metav1.GetOptions{})
		f.must(err)
		return d.Spec.Template.Spec.Containers[0]
	}
	f.applyIngress(earlierManifest(t))
	f.applyIngress(ingressManifest)
	if args := traefik().Args; len(args) > 0 {
		t.Errorf("after the upgrade, args is %q, want none", args)
	}

	patch := `{"spec": {"template": {"spec": {"containers": [{"name": "traefik", "image": "mine", "args": ["--accessLog"]}]}}}}`
	_, err := deployments.Patch(ctx, "traefik", types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{})
	f.must(err)
	later := bytes.Replace(ingressManifest, []byte("--log.level=INFO"), []byte("--log.level=WARN"), 1)
	f.applyIngress(later)
	f.applyIngress(later)
	if c := traefik(); !slices.Equal(c.Args, []string{"--accessLog"}) || !slices.Contains(c.Command, "--log.level=WARN") || c.Image == "mine" {
		t.Errorf("got the image %s with %q and %q, want the later release with the user's args", c.Image, c.Command, c.Args)
	}

	events, err := f.client.CoreV1().Events("proa-ingress").List(ctx, metav1.ListOptions{})
	f.must(err)
	if len(events.Items) != 1 || !strings.HasSuffix(events.Items[0].Message, `containers[name="traefik"].image`) {
		t.Errorf("got the events %v, want one about the image", events.Items)
	}
}

func TestPruningAfterTheAddonsRemovalDeletesOnlyWhatItCreated(t *testing.T) {
	f := newFleet(t, 1)
	ctx, get := t.Context(), metav1.GetOptions{}
	f.servers[0].Prune = true
	const class = "{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: a.io/b}, " +
		"metadata: {name: traefik, labels: {app.kubernetes.io/managed-by: Helm}}}"
	const role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: proa:ingress, labels: {a: b}}}"
	f.write(0, ingressFile, class, role, configMap("mine", "x"))
	f.scan(0)
	_, err := f.client.RbacV1().ClusterRoles().Get(ctx, "proa:ingress", get)
	f.must(err)

	f.must(os.Remove(f.path(0, ingressFile)))
	f.scan(0, 0)

	f.expect("mine", "x")
	if _, err := f.client.NetworkingV1().IngressClasses().Get(ctx, "traefik", get); err != nil {
		t.Errorf("an object of a Helm chart: %v", err)
	}
	if _, err := f.client.RbacV1().ClusterRoles().Get(ctx, "proa:ingress", get); !apierrors.IsNotFound(err) {
		t.Errorf("the addon's ClusterRole: got %v, want NotFound", err)
	}
}

func TestRemovingTheAddonDeletesARenamedTraefik(t *testing.T) {
	f := newFleet(t, 1)
	ctx, get := t.Context(), metav1.GetOptions{}
	const deployment = "kind: Deployment\nmetadata:\n  name: "
	edited := strings.Replace(string(ingressManifest), deployment+"traefik", deployment+"edge", 1) +
		"---\n{apiVersion: v1, kind: Service, metadata: {name: metrics, namespace: proa-ingress}, " +
		"spec: {selector: {app.kubernetes.io/name: traefik}, ports: [{port: 9100}]}}\n"
	f.write(0, ingressFile, edited)
	f.applyIngress([]byte(edited))
	_, err := f.client.AppsV1().Deployments("proa-ingress").Get(ctx, "edge", get)
	f.must(err)

	Builtin{Names: []string{None}, Dir: f.servers[0].Dir, Applier: f.servers[0].Applier, Log: slog.Default()}.Sync(ctx)

	if _, err := f.client.AppsV1().Deployments("proa-ingress").Get(ctx, "edge", get); !apierrors.IsNotFound(err) {
		t.Errorf("the renamed Deployment: got %v, want NotFound", err)
	}
	if _, err := f.client.CoreV1().Services("proa-ingress").Get(ctx, "metrics", get); err != nil {
		t.Errorf("a Service that the user has added: %v", err)
	}
}
