package backups

import (
	"testing"

	"github.com/proa-project/proa/test/lib/suite"
)

func TestMain(m *testing.M) {
	tools := []string{"seaweedfs", "current-restic", "helm", "operators"}
	suite.Main(m, suite.Needs{Tools: tools, Targets: append(suite.Cluster, suite.PreviousTarget), Isolation: true})
}
