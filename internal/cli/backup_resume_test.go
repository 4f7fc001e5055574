package cli

import (
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/cluster/isolation/container"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestARestoreInAContainerPromisesNoBackupsToADirectory(t *testing.T) {
	t.Setenv(link.NameEnv, "dev")
	var b settings.Backup
	b.To.Dir = "/mnt/nas"
	for inContainer, want := range map[string]string{"": "the cluster resumes its backups to /mnt/nas", "1": "cannot resume"} {
		t.Setenv(container.Env, inContainer)
		var out strings.Builder
		reportResumedBackups(&out, layout.Layout{Data: t.TempDir()}, b)
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "--take-over") != (inContainer == "") {
			t.Errorf("got %q, want %q, and --take-over only on a host", &out, want)
		}
	}
}
