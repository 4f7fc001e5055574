package etcd

import (
	"net"
	"path"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// etcd marks a peer as inactive when a single message to it fails, and as active when a stream connects. After a
// partition or an address change, an old message may time out after the streams have reconnected. The healthy peer then
// stays inactive, and etcd rejects every membership change. Reconnecting a stream corrects that. etcd reports an
// inactive peer only in its log, so this file hooks into the logger.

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
