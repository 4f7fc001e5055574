package apiserver_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/proa-project/proa/internal/controlplane/apiserver"
	"github.com/proa-project/proa/internal/controlplane/apiserver/apitest"
)

func createConfigMap(t *testing.T, config *rest.Config, namespace string) (*corev1.ConfigMap, error) {
	object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "own-"}, Data: map[string]string{"a": "b"}}
	return kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(namespace).Create(t.Context(), object, metav1.CreateOptions{})
}

func TestInProcessWritesAreChecked(t *testing.T) {
	s := apitest.Start(t)
	if made, err := createConfigMap(t, s.LoopbackConfig(), "default"); err != nil || len(made.ManagedFields) != 1 {
		t.Errorf("managed fields of %+v, %v", made, err)
	}
	if _, err := createConfigMap(t, s.LoopbackConfig(), "absent"); !apierrors.IsNotFound(err) {
		t.Errorf("admission to a namespace that does not exist: %v", err)
	}
	impersonating := s.LoopbackConfig()
	impersonating.Impersonate.UserName = "nobody"
	for name, config := range map[string]*rest.Config{"another user": s.ConfigFor("nobody"), "an impersonated user": impersonating} {
		if _, err := createConfigMap(t, config, "default"); !apierrors.IsForbidden(err) {
			t.Errorf("%s without rights: %v", name, err)
		}
	}
}

func TestInProcessWritesAreAudited(t *testing.T) {
	log := filepath.Join(t.TempDir(), "audit.log")
	policy := write(t, "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, verbs: [create], resources: [{resources: [configmaps]}]}]\n")
	s := apitest.Start(t, func(c *apiserver.Config) { c.Audit = apiserver.Audit{PolicyFile: policy, LogFile: log} })
	if _, err := createConfigMap(t, s.LoopbackConfig(), "kube-public"); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(log); !strings.Contains(string(text), "/namespaces/kube-public/configmaps") {
		t.Errorf("the audit log has %q, %v", text, err)
	}
}
