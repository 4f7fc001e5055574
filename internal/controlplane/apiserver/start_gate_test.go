package apiserver_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

// boatPoliciesYAML lets alice create boats. One policy needs a custom resource as its parameter, and one needs its schema.
const boatPoliciesYAML = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: boats}
rules: [{apiGroups: [sea.example], resources: [boats], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: boats, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: boats}
subjects: [{kind: User, name: alice}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: smaller}
spec:
  paramKind: {apiVersion: sea.example/v1, kind: Boat}
  matchConstraints:
    resourceRules:
    - {apiGroups: [sea.example], apiVersions: [v1], operations: [CREATE], resources: [boats]}
    - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [secrets]}
  validations: [{expression: "object.kind == 'Boat' && object.spec.sails <= params.spec.sails", message: not a smaller boat}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: smaller}
spec: {policyName: smaller, validationActions: [Deny], paramRef: {name: b, namespace: default, parameterNotFoundAction: Deny}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: named}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{apiGroups: [sea.example], apiVersions: [v1], operations: [CREATE], resources: [boats]}]
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{name: 'mutated'}}"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: named}
spec: {policyName: named}
`

func defineBoats(t *testing.T, s *apitest.Server) {
	t.Helper()
	k := newKubectl(t, s)
	k.stdin(crdYAML, "apply", "-f", "-")
	k.awaitServed("boats.sea.example")
	k.stdin(boatYAML, "apply", "-f", "-")
	k.stdin(boatPoliciesYAML, "create", "-f", "-")
}

// createBoat sends one request, without client-go's retries, and returns the status and body.
func createBoat(config *rest.Config) string {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return err.Error()
	}
	defer client.CloseIdleConnections()
	boat := `{"apiVersion": "sea.example/v1", "kind": "Boat", "metadata": {"generateName": "b-"}, "spec": {"sails": 1}}`
	resp, err := client.Post(config.Host+"/apis/sea.example/v1/namespaces/default/boats", "application/json", strings.NewReader(boat))
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(body), err)
}

// A cache stays empty until the server has responded, or has had ample time to.
func TestPermittedRequestWaitsForEveryCache(t *testing.T) {
	t.Parallel()
	s := apitest.Start(t)
	defineBoats(t, s)
	for _, late := range []schema.GroupVersionResource{
		rbacv1.SchemeGroupVersion.WithResource("rolebindings"),
		rbacv1.SchemeGroupVersion.WithResource("clusterroles"),
		admissionregistrationv1.SchemeGroupVersion.WithResource("mutatingadmissionpolicies"),
	} {
		response := make(chan string, 1)
		s.BeforeRun = func(server *apiserver.Server) {
			responded, config := make(chan struct{}), s.TLSConfig(t, "alice")
			go func() {
				response <- createBoat(config)
				close(responded)
			}()
			hold := sync.OnceFunc(func() {
				select {
				case <-responded:
				case <-time.After(time.Second):
				}
			})
			if err := server.DelayInformer(late, hold); err != nil {
				t.Fatal(err)
			}
		}
		s.Restart(t)
		if got := <-response; !strings.HasPrefix(got, "201 ") || !strings.Contains(got, `"name":"mutated"`) {
			t.Errorf("with late %s: got %s, want 201 and a mutated boat", late.Resource, got)
		}
	}
}

func TestPolicyFindsAParameterKindThatWasDefinedLater(t *testing.T) {
	t.Parallel()
	s := apitest.Start(t)
	deniedWith := func(message string) func() bool {
		return func() bool {
			secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{GenerateName: "s-"}}
			_, err := s.Client.CoreV1().Secrets("default").Create(t.Context(), secret, metav1.CreateOptions{})
			return err != nil && strings.Contains(err.Error(), message)
		}
	}
	k := newKubectl(t, s)
	k.stdin(boatPoliciesYAML, "create", "-f", "-")
	k.run("wait", "--for=jsonpath={.status.observedGeneration}=1", "validatingadmissionpolicy/smaller") // its type check reads discovery
	eventually(t, "the policy misses the kind", deniedWith("failed to find resource"))

	k.stdin(crdYAML, "apply", "-f", "-")
	eventually(t, "the policy has the kind", deniedWith("no params found"))
}

// announcingListener closes a channel when the server closes it.
type announcingListener struct {
	net.Listener
	closed chan struct{}
}

func (l announcingListener) Close() error {
	defer close(l.closed)
	return l.Listener.Close()
}

func TestStoppingServerRespondsOnAnAcceptedConnection(t *testing.T) {
	t.Parallel()
	var closed chan struct{}
	s := apitest.Start(t, func(c *apiserver.Config) {
		closed = make(chan struct{})
		c.Listener = announcingListener{c.Listener, closed}
	})
	config, err := rest.TLSConfigFor(s.TLSConfig(t, "alice"))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", s.Address, config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	response := make(chan []byte, 1)
	go func(closed <-chan struct{}) {
		<-closed
		fmt.Fprint(conn, "GET /version HTTP/1.0\r\n\r\n")
		text, _ := io.ReadAll(conn) // the text shows an error
		response <- text
	}(closed)
	s.Restart(t)
	if got := string(<-response); !strings.HasPrefix(got, fmt.Sprint("HTTP/1.0 ", http.StatusOK)) {
		t.Errorf("got %q, want 200", got)
	}
}
