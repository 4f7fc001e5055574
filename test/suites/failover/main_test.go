package failover

import (
	"testing"

	"github.com/proa-project/proa/test/lib/suite"
)

func TestMain(m *testing.M) {
	suite.Main(m, suite.Needs{Tools: []string{"traefik"}, Targets: append(suite.Cluster, suite.PreviousTarget), Isolation: true})
}
