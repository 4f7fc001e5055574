package history

import (
	"os"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/node/podlife"
)

func TestLongTextsAreTruncatedInMemoryAndOnDisk(t *testing.T) {
	f, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	long := strings.Repeat("x", 1<<20)
	var h History
	for _, id := range []string{"written whole", "appended"} {
		entries := []podlife.LogEntry{{What: long, Why: long}}
		h.Add(entries)
		spans := append(h.Observe(at(1), []Span{{ID: id, Note: long}}), h.AddEnded(Span{ID: id + "!", Note: long, To: at(2)})...)
		if err := f.Append("u", "ns", "p", entries, spans, &h); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(f.path("u")); err != nil || info.Size() > 20*maxText || len(h.Log[1].Why) > maxText {
		t.Errorf("file %+v, %v; %d bytes in memory", info, err, len(h.Log[1].Why))
	}
}

func TestReadSkipsAnOverlongLine(t *testing.T) {
	f, err := Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	text := `{"entry":{"why":"` + strings.Repeat("x", 1<<20) + `"}}` + "\n" + `{"gone":"2026-11-22T12:00:00Z"}` + "\n"
	if err := os.WriteFile(f.path("u"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := f.Read("u"); err != nil || !s.GoneAt.Equal(start) || len(s.History.Log) != 0 {
		t.Errorf("gone at %v, %d entries, %v", s.GoneAt, len(s.History.Log), err)
	}
}
