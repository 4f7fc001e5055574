package doctor

import (
	"os"
	"strings"
	"testing"
)

func TestWithoutRootCRIUsReleaseIsNotBlamed(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/criu", nil, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)

	var out strings.Builder
	Print(&out, criuChecks(false))
	if got := out.String(); !strings.HasPrefix(got, "info  CRIU: needs the host's root") || strings.Contains(got, "Install") {
		t.Errorf("got %q, want only a note that CRIU needs root", got)
	}
}
