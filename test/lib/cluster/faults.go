package cluster

import (
	"context"
	"fmt"
	"net"
)

// Drop makes the switch lose that percentage of the frames to the host and from it, ARP included, until Heal. The host's
// link stays up. The host must be on.
func (h *Host) Drop(inbound, outbound int) error {
	rule := func(percent int) string {
		if percent >= 100 { // nft rejects a bound that the random number cannot reach
			return "drop"
		}
		return fmt.Sprintf("numgen random mod 100 < %d drop", percent)
	}
	return h.lab.Shell(fmt.Sprintf(`nft 'table netdev drop-%[1]s {
	chain inbound { type filter hook egress device "to-%[1]s" priority 0; %[2]s; }
	chain outbound { type filter hook ingress device "to-%[1]s" priority 0; %[3]s; }
}'`, h.Name, rule(inbound), rule(outbound)))
}

// Heal undoes Drop.
func (h *Host) Heal() error { return h.lab.Shell("nft delete table netdev drop-" + h.Name) }

// Dial connects from the host to an IP address and port. The host must stay on meanwhile.
func (h *Host) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	err = inNamespace(h.init.proc("ns/net"), func() (err error) {
		conn, err = (&net.Dialer{KeepAlive: -1}).DialContext(ctx, network, addr)
		return err
	})
	return conn, err
}
