package devices

import (
	"path/filepath"
	"strings"
	"testing"

	pb "k8s.io/kubelet/pkg/apis/dra/v1"

	"github.com/proa-project/proa/internal/node/plugins"
)

func TestDriverNeedsAValidNameAndEndpoint(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "dra.sock") // never dialed, because connections are lazy
	for _, c := range []struct{ name, endpoint, want string }{
		{gpus, socket, ""},
		{"GPU.example.com", socket, ""},
		{strings.Repeat("a", 63), socket, ""},
		{strings.Repeat("a", 64), socket, "invalid DRA driver name"},
		{"", socket, "invalid DRA driver name"},
		{"example.com/gpu", socket, "invalid DRA driver name"},
		{gpus, "dra.sock", "absolute path"},
	} {
		d, err := connectDriver(plugins.Plugin{Name: c.name, Endpoint: c.endpoint, Versions: []string{pb.DRAPluginService}})
		got := ""
		if err != nil {
			got = err.Error()
		} else {
			must(t, d.conn.Close())
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("name %q, endpoint %q: got the error %q, want %q", c.name, c.endpoint, got, c.want)
		}
	}
}
