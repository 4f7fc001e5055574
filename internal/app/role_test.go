package app

import (
	"net/netip"
	"testing"

	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/settings"
)

func TestRoleFollowsFlagsAndClusterFile(t *testing.T) {

	const url = "https://192.0.2.1:6443"
	nodeToken := config.Config{Settings: settings.Settings{Join: config.Join{Token: "abcdef.0123456789abcdef"}}}
	serverToken := config.Config{Settings: settings.Settings{Join: config.Join{Token: nodeToken.Join.Token + ".key"}}}
	for name, c := range map[string]struct {
		flags config.Config
		saved config.Cluster
		want  Role
	}{
		"first server":              {want: RoleServer},
		"API only":                  {flags: config.Config{Settings: settings.Settings{APIOnly: true}}, want: RoleAPIOnly},
		"joining agent":             {nodeToken, config.Cluster{Server: url}, RoleAgent},
		"joining server":            {serverToken, config.Cluster{Server: url}, RoleJoinedServer},
		"restarted joined server":   {saved: config.Cluster{Joined: url}, want: RoleJoinedServer},
		"agent with a server token": {serverToken, config.Cluster{Server: url, Pods: netip.MustParsePrefix("10.42.1.0/24")}, RoleAgent},
	} {
		if got := roleOf(c.flags, c.saved); got != c.want {
			t.Errorf("%s: role %d, want %d", name, got, c.want)
		}
	}
}
