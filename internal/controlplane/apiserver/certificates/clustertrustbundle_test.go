package certificates

import (
	"strings"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestBundleNames(t *testing.T) {
	for _, c := range []struct{ signer, generate, name, want string }{
		{"", "a-", "", ""},
		{"", "AB-", "", "metadata.generateName"},
		{"", "", "a/b", "metadata.name"},
		{"a.b/c", "a.b:c:x-", "", ""},
		{"a.b/c", "x", "a.b:c:x", "metadata.generateName"},
		{"a.b/c", "", "x", "metadata.name"},
	} {
		bundle := &certificatesv1.ClusterTrustBundle{
			ObjectMeta: metav1.ObjectMeta{Name: c.name, GenerateName: c.generate}, Spec: certificatesv1.ClusterTrustBundleSpec{SignerName: c.signer},
		}
		var wrong []string
		for _, err := range checkBundle(bundle, false) {
			wrong = append(wrong, err.Field)
		}
		if got := strings.Join(wrong, " "); got != c.want {
			t.Errorf("%+v: rejected %s", c, got)
		}
	}
}
