package execute

import (
	"os"
	"path/filepath"
	"testing"
)

// Every start of a container rewrites the hosts file that the pod's other containers are reading.
func TestRewritingAFileNeverEmptiesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "etc-hosts")
	for _, content := range []string{"a longer content", "hosts"} {
		if err := writeFile(file, content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	done := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 500 && err == nil; i++ {
			err = writeFile(file, "hosts", 0o644)
		}
		done <- err
	}()
	for len(done) == 0 {
		if got, err := os.ReadFile(file); string(got) != "hosts" {
			t.Errorf("read %q, %v", got, err)
			break
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
