//go:build !linux

package link

import "net"

// isOwn admits every local user, as the ports that Docker Desktop publishes do.
func isOwn(net.Conn) bool { return true }
