package etcd

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

// TestRepeatedMessages checks that a message that etcd repeats without a pause doesn't fill the log.
func TestRepeatedMessages(t *testing.T) {
	var out bytes.Buffer
	log := newZapLogger(slog.New(slog.NewTextHandler(&out, nil)))
	for range 1000 {
		log.Warn("again")
	}
	log.Warn("another")
	// The messages may be on both sides of a second's end.
	if n := strings.Count(out.String(), "again"); n == 0 || n > 2*repeats {
		t.Errorf("the message was logged %d times", n)
	}
	if !strings.Contains(out.String(), "another") {
		t.Error("another message is missing")
	}
}
