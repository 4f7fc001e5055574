package mover

import (
	"context"
	"fmt"
	"io"
	"net"

	v1 "k8s.io/api/core/v1"

	"github.com/proa-project/proa/internal/cluster/state/control"
)

// route is the way that a copy's data takes.
type route int

const (
	// withinHost means that the target reads the source's directory, or that the command writes to its disk or its socket.
	withinHost route = iota + 1
	// direct is one TLS connection to the target's HTTPS server.
	direct
	// relayed passes through the command and the API server. It is for firewalls that let only the servers reach the nodes.
	relayed
)

func (c *newCopy) peer() control.Peer {
	return control.Peer{Node: c.to.Name, Address: addressOf(c.to), Permit: c.permit}
}

// addressOf returns the address of a node's HTTPS server, or "".
func addressOf(node *v1.Node) string {
	for _, address := range node.Status.Addresses {
		if address.Type == v1.NodeInternalIP {
			return net.JoinHostPort(address.Address, fmt.Sprint(node.Status.DaemonEndpoints.KubeletEndpoint.Port))
		}
	}
	return ""
}

// overNetwork returns the route from a sender, which is a node or else "" for the command. It calls probe once for each
// pair of a sender and a target.
func (c *command) overNetwork(sender, target string, probe func() (control.TransferState, error)) route {
	pair := [2]string{sender, target}
	if _, isKnown := c.reachable[pair]; !isKnown {
		_, err := probe()
		if c.reachable[pair] = err == nil; err != nil {
			c.Notify.Infof("The data takes a slower route through the API server, because node %s cannot be reached directly: %v", target, err)
		}
	}
	if c.reachable[pair] {
		return direct
	}
	return relayed
}

// routeMove sets the route of a staged copy from its source.
func (o *operation) routeMove(c *newCopy) {
	if c.route = withinHost; !c.target.CanPull {
		c.route = o.overNetwork(c.from, c.to.Name, func() (control.TransferState, error) {
			return o.do(c.from, control.ProbePeer, control.TransferRequest{Volume: c.volume.Name, Peer: c.peer()})
		})
	}
}

// routeRestore sets the route of a staged copy from the command.
func (o *operation) routeRestore(c *newCopy) {
	if c.route = withinHost; !o.IsOnHost(c.to.Name) {
		c.route = o.overNetwork("", c.to.Name, func() (control.TransferState, error) { return o.Deliver(o.ctx, c.peer(), nil) })
	}
}

// pass brings the copy of a move up to date.
func (o *operation) pass(c *newCopy, last bool) (control.TransferState, error) {
	request := control.TransferRequest{Session: o.id, Volume: c.volume.Name, Last: last}
	switch c.route {
	case withinHost:
		return o.do(c.to.Name, control.PullVolume, request)
	case direct:
		request.Peer = c.peer()
		return o.do(c.from, control.PushVolume, request)
	}
	return control.Pipe(o.ctx,
		func(ctx context.Context, w io.Writer) error { return o.Node(c.from).SendVolume(ctx, request, w) },
		func(ctx context.Context, delta io.Reader) (control.TransferState, error) {
			return o.deliver(ctx, c, delta)
		})
}

// deliver passes a delta from the command to the target.
func (o *operation) deliver(ctx context.Context, c *newCopy, delta io.Reader) (state control.TransferState, err error) {
	if c.route == direct {
		state, err = o.Deliver(ctx, c.peer(), delta)
	} else {
		state, err = o.Node(c.to.Name).Transfer(ctx, control.ReceiveVolume, control.TransferRequest{Session: o.id, Volume: c.volume.Name}, delta)
	}
	return state, onNode(c.to.Name, err)
}
