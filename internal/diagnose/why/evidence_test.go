package why

import (
	"strings"
	"testing"
)

func TestAStackTraceDoesNotDisplaceItsError(t *testing.T) {
	got := splitLog(strings.Repeat("starting\n", 20) + "UnknownHostException: db\n" + strings.Repeat("\tat a.B.c(B.java:1)\n", 50) + "\t... 9 more\n")
	if len(got) != logLines || got[logLines-2] != "UnknownHostException: db" {
		t.Errorf("%q", got)
	}
}
