package ocicli

import (
	"os"
	"testing"
)

func TestAFailureDoesNotReportAnEarlierError(t *testing.T) {
	const logsOnce = `[ -e "$3" ] || echo '{"level": "error", "msg": "first"}' >"$3"; exit 7`
	r := Runtime{Root: t.TempDir(), Command: []string{"sh", "-c", logsOnce}}
	if err := os.Mkdir(r.bundle("c"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"sh: first", "sh: exit status 7"} {
		if err := r.Start("c"); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
