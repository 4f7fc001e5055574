package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/userdata/restorer/selective/restoretest"
	"github.com/proa-project/proa/test/lib/site"
	"github.com/proa-project/proa/test/lib/suite"
)

const original = "shop"

var charts = []string{"postgres", "redis", "web"}

// softwareShop is a server whose namespace shop has the software of testdata/shop: a cluster of CloudNativePG,
// certificates of cert-manager, and three Helm releases in their second revision.
type softwareShop struct {
	*site.Shop
	api     kubernetes.Interface
	objects dynamic.Interface
	image   string
}

func newSoftwareShop(t *testing.T) *softwareShop {
	policy := suite.Path("test/suites/backups/testdata/audit-policy.yaml")
	s := &softwareShop{Shop: site.NewShop(t, true, "--audit-policy-file "+policy)}
	config, err := s.Server.ClientConfig()
	s.Check(err)
	config.WarningHandler = rest.NoWarnings{}
	s.api = kubernetes.NewForConfigOrDie(config)
	s.objects = dynamic.NewForConfigOrDie(config)
	t.Cleanup(s.explainFailure)

	s.image = s.InstallCloudNativePG(s.Server)
	s.InstallCertManager(s.Server)
	s.Must(s.Server, "kubectl create namespace "+original)
	s.Retry(s.Server, "kubectl -n shop apply -f "+shopFile("cluster.yaml"))
	for _, chart := range charts {
		s.helm("upgrade --install %s %s --set image=%s,edition=1", chart, shopFile(chart), s.image)
	}
	for _, chart := range charts {
		s.helm("upgrade %s %s --reuse-values --set edition=2", chart, shopFile(chart))
	}

	s.awaitReady(original)
	s.Must(s.Server, "kubectl -n shop exec deploy/web -- sh -c 'head -c 20000000 /dev/urandom >/data/upload'")
	s.Must(s.Server, inClient(original, "redis-cli -h redis set cart $RANDOM"), "OK")
	s.Must(s.Server, inClient(original, query("db-rw", "CREATE TABLE orders AS SELECT random() AS id FROM generate_series(1, 1000)")))
	return s
}

func shopFile(name string) string { return suite.Path("test/suites/backups/testdata/shop/" + name) }

func (s *softwareShop) helm(format string, args ...any) string {
	s.Helper()
	command := fmt.Sprintf(format, args...)
	if !strings.HasPrefix(command, "history") {
		command += " --wait"
	}
	return s.Must(s.Server, suite.Path("bin/helm/bin/helm")+" --kubeconfig /var/lib/proa/kubeconfig -n shop "+command)
}

func inClient(namespace, script string) string {
	return fmt.Sprintf("kubectl -n %s exec client -- sh -ec '%s'", namespace, script)
}

// query verifies the certificate of a Service of CloudNativePG, and logs in with the generated password.
func query(service, sql string) string {
	return fmt.Sprintf(`PGPASSWORD=$DB psql -qAt "host=%s user=app sslmode=verify-full sslrootcert=/db/ca.crt" -c "%s"`, service, sql)
}

const sumOfOrders = "SELECT count(*), md5(array_agg(id ORDER BY id)::text) FROM orders"

// These scripts read all data through the Services.
var (
	readCharts = `psql -qAt -h postgres -U postgres -c "TABLE orders"; redis-cli -e -h redis get cart; ` +
		`curl -sSf --cacert /tls/ca.crt -o /tmp/upload https://web/upload; md5sum /tmp/upload`
	readCluster = query("db-rw", sumOfOrders) + "; " + query("db-ro", sumOfOrders)
)

// read returns the first output of a script that succeeds.
func (s *softwareShop) read(namespace, script string) (out string) {
	s.Helper()
	s.Until("the client in "+namespace+" reads the data", func() (err error) {
		out, err = s.Quietly(inClient(namespace, script))
		return err
	})
	return out
}

func (s *softwareShop) list(namespace string) (objects restoretest.Objects) {
	s.Until("the objects are listed", func() (err error) {
		objects, err = restoretest.List(s.Context(), s.api.Discovery(), s.objects, namespace)
		return err
	})
	return objects
}

// awaitReady waits until the databases respond, and every pod and custom resource reports that it is ready.
func (s *softwareShop) awaitReady(namespace string) {
	s.Helper()
	s.Retry(s.Server, "kubectl -n "+namespace+" wait --timeout=1m --for=condition=Ready clusters,certificates,issuers --all")
	s.read(namespace, query("db-rw", "SELECT 1")+"; "+query("db-ro", "SELECT 1"))
	s.Retry(s.Server, "kubectl -n "+namespace+" wait --timeout=1m --for=condition=Ready pods --field-selector status.phase!=Succeeded")
	s.Retry(s.Server, "kubectl -n "+namespace+" wait --timeout=1m cluster/db --for=jsonpath={.status.readyInstances}=2")
	s.Retry(s.Server, "kubectl -n "+namespace+" wait --timeout=1m cluster/db --for='jsonpath={.status.phase}=Cluster in healthy state'")
}

// deleteNamespace returns when its volumes are gone too.
func (s *softwareShop) deleteNamespace(name string) {
	s.Helper()
	s.Must(s.Server, "kubectl delete namespace "+name)
	s.Until("the volumes are deleted", func() error {
		volumes, err := s.api.CoreV1().PersistentVolumes().List(s.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, v := range volumes.Items {
			if v.Spec.ClaimRef.Namespace == name {
				return fmt.Errorf("%s is %s", v.Name, v.Status.Phase)
			}
		}
		return nil
	})
}

// writesDuring returns the writes that succeed while f runs.
func (s *softwareShop) writesDuring(f func()) (writes []restoretest.Write) {
	file := s.File(s.Server, "log/audit.log")
	before, err := os.Stat(file)
	s.Check(err)
	f()
	log, err := os.ReadFile(file)
	s.Check(err)

	for line := range strings.Lines(string(log[before.Size():])) {
		var e auditv1.Event
		isWhole := json.Unmarshal([]byte(line), &e) == nil // the first and the last line may be cut
		if isWhole && e.ObjectRef != nil && e.ResponseStatus.Code < 300 {
			writes = append(writes, restoretest.Write{
				User: e.User.Username, Verb: e.Verb,
				Namespace: e.ObjectRef.Namespace, Resource: e.ObjectRef.Resource, Subresource: e.ObjectRef.Subresource,
			})
		}
	}
	return writes
}

// secretsOf returns the passwords, keys and certificates, by the names of their Secrets.
func secretsOf(objects restoretest.Objects) map[string]string {
	all := map[string]string{}
	for _, o := range objects {
		if o.GetKind() == "Secret" && o.Object["type"] != "helm.sh/release.v1" {
			data, _, _ := unstructured.NestedStringMap(o.Object, "data")
			all[o.GetName()] = fmt.Sprint(data)
		}
	}
	return all
}

// changedCredentials returns the names of the Secrets that are missing, new or different.
func changedCredentials(saved, now restoretest.Objects) []string {
	before := secretsOf(saved)
	after := secretsOf(now)
	all := maps.Clone(before)
	maps.Copy(all, after)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return before[name] == after[name] })
}

func (s *softwareShop) explainFailure() {
	if !s.Failed() {
		return
	}
	const script = `sh -c 'kubectl get clusters,pods -A; kubectl get events -A --field-selector type=Warning
kubectl -n cnpg-system logs deploy/cnpg-controller-manager --tail 30
for n in shop copy; do kubectl -n $n logs -l cnpg.io/cluster --prefix --tail 15; done'`
	if cmd, err := s.Server.Start(context.WithoutCancel(s.Context()), script, s.Output()); err == nil {
		_ = cmd.Wait() // it is only for the log
	}
}
