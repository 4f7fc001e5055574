package etcd

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// repeats is how often a message may come in a second. While a member that was killed catches up, it
// repeats one some hundred times.
const repeats = 3

// newZapLogger returns a logger that passes etcd's warnings and errors on to l. Lower
// levels are dropped, and messages that come again and again. A fatal error panics, where
// zap would end the process without a word to the user.
func newZapLogger(l *slog.Logger) *zap.Logger {
	core := zapcore.NewSamplerWithOptions(&slogCore{log: l.With("component", "etcd")}, time.Second, repeats, 0)
	return zap.New(core, zap.WithFatalHook(zapcore.WriteThenPanic))
}

type slogCore struct{ log *slog.Logger }

var _ zapcore.Core = (*slogCore)(nil)

func (c *slogCore) Enabled(l zapcore.Level) bool { return l >= zapcore.WarnLevel }

// expectedWarnings are the warnings that etcd logs at every first start of a single
// member without users. They follow from electSelf, and mean nothing to a user.
var expectedWarnings = map[string]bool{
	"simple token is not cryptographically signed": true,
	"Failed to detect schema version":              true,
	"failed to update storage version":             true,
	// Every few seconds while another server is down; "peer became inactive" says it once.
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
