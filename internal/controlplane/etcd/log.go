package etcd

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// repeats is how many times per second a message may be logged. A member that catches up after being killed repeats one
// message hundreds of times.
const repeats = 3

// newZapLogger returns a logger that forwards etcd's warnings and errors to l, and drops lower levels and repeated
// messages. A fatal error panics, because zap would otherwise exit the process with no message for the user.
func newZapLogger(l *slog.Logger) *zap.Logger {
	core := zapcore.NewSamplerWithOptions(&slogCore{log: l.With("component", "etcd")}, time.Second, repeats, 0)
	return zap.New(core, zap.WithFatalHook(zapcore.WriteThenPanic))
}

type slogCore struct{ log *slog.Logger }

var _ zapcore.Core = (*slogCore)(nil)

func (c *slogCore) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

// expectedWarnings lists harmless etcd warnings that are omitted from the log. The first three appear whenever a new
// single-member cluster starts.
var expectedWarnings = map[string]bool{
	"simple token is not cryptographically signed": true,
	"Failed to detect schema version":              true,
	"failed to update storage version":             true,
	// These repeat every few seconds while another server is down; "peer became inactive" reports that once.
	"failed to reach the peer URL": true,
	"failed to get version":        true,
}

func isExpectedWarning(message string) bool {
	return expectedWarnings[message] || strings.Contains(message, " cannot campaign at term ") || strings.Contains(message, " is unpromotable and can not campaign")
}

func (c *slogCore) With(f []zapcore.Field) zapcore.Core {
	return &slogCore{log: slog.New(c.log.Handler().WithAttrs(attrs(f)))}
}

func (c *slogCore) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) && !isExpectedWarning(e.Message) {
		return ce.AddCore(e, c)
	}
	return ce
}

func (c *slogCore) Write(e zapcore.Entry, f []zapcore.Field) error {
	level := slog.LevelWarn
	if e.Level >= zapcore.ErrorLevel {
		level = slog.LevelError
	}
	c.log.LogAttrs(context.Background(), level, e.Message, attrs(f)...)
	return nil
}

func (c *slogCore) Sync() error { return nil }

func attrs(f []zapcore.Field) []slog.Attr {
	enc := zapcore.NewMapObjectEncoder()
	out := make([]slog.Attr, 0, len(f))
	for i := range f {
		f[i].AddTo(enc)
		if v, ok := enc.Fields[f[i].Key]; ok {
			out = append(out, slog.Any(f[i].Key, v))
		}
	}
	return out
}
