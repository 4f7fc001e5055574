package credentials

import (
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/proa-project/proa/internal/controlplane/pki"
)

// The namespace that a user has chosen with "proa kubectl config set-context" holds over restarts.
func TestKubeconfigNamespaceIsPreserved(t *testing.T) {
	keyring, err := pki.OpenKeyring(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	creds, path := &Set{}, filepath.Join(t.TempDir(), "kubeconfig")
	creds.current.Store(&Issued{Keyring: keyring})
	for _, want := range []string{"", "shop"} {
		if err := creds.WriteKubeconfig("https://127.0.0.1:6443", path); err != nil {
			t.Fatal(err)
		}
		config, err := clientcmd.LoadFromFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := config.Contexts["proa"].Namespace; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		config.Contexts["proa"].Namespace = "shop"
		if err := clientcmd.WriteToFile(*config, path); err != nil {
			t.Fatal(err)
		}
	}
}
