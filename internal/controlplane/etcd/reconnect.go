package etcd

import (
	"net"
	"path"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// This file works around an etcd race that leaves a healthy peer marked as inactive, which blocks all membership
// changes. etcd marks a peer as active when a raft stream connects, and as inactive when a message fails. After a
// partition or an address change, an old message can fail after the streams have reconnected. The workaround watches
// etcd's log, the only place where this is reported, and forces a stream to reconnect.

// connKey is the context key of a request's connection.
type connKey struct{}

// reconnectInactivePeers returns a logger option that makes a peer reconnect when a single message to it has failed.
func (s *streams) reconnectInactivePeers() zap.Option {
	return zap.WrapCore(func(core zapcore.Core) zapcore.Core { return inactivePeerCore{core, s} })
}

// appendStream returns the path of the stream on which a peer receives log entries. While that stream reconnects, the
// entries use the peer's other stream.
func appendStream(peerID string) string {
	return path.Join(rafthttp.RaftStreamPrefix, "msgapp", peerID)
}

type inactivePeerCore struct {
	zapcore.Core
	streams *streams
}

func (c inactivePeerCore) With(fields []zapcore.Field) zapcore.Core {
	return inactivePeerCore{c.Core.With(fields), c.streams}
}

func (c inactivePeerCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if strings.HasPrefix(e.Message, "peer became inactive") {
		checked = checked.AddCore(e, c)
	}
	return c.Core.Check(e, checked)
}

func (c inactivePeerCore) Write(_ zapcore.Entry, fields []zapcore.Field) error {
	values := map[string]string{}
	for _, a := range attrs(fields) {
		values[a.Key] = a.Value.String()
	}
	if conn, ok := c.streams.conns.Load(appendStream(values["peer-id"])); ok && strings.Contains(values["error"], "pipeline") {
		conn.(net.Conn).Close()
	}
	return nil
}
