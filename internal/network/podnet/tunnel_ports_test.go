package podnet

import "testing"

func TestHostPortCannotUseTunnelPort(t *testing.T) {
	for _, c := range []struct {
		protocol string
		port     uint16
		rejected bool
	}{{"udp", tunnelPort, true}, {"udp", wireguardPort, true}, {"tcp", tunnelPort, false}, {"udp", wireguardPort + 1, false}} {
		if err := new(Network).CheckHostPorts([]HostPort{{Protocol: c.protocol, HostPort: c.port}}); (err != nil) != c.rejected {
			t.Errorf("%d/%s: %v", c.port, c.protocol, err)
		}
	}
}
