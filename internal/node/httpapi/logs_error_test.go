package httpapi

import (
	"io"
	"strings"
	"testing"

	"github.com/proa-project/proa/internal/runtime/crifake"
)

func TestLogErrorsEndWithoutNewline(t *testing.T) {
	r := newRig(t, crifake.Program{})
	response, err := r.client(identities.client).Get(r.base + "/containerLogs/ns/p/late")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || !strings.HasSuffix(string(body), "ContainerCreating") {
		t.Errorf("body = %q, %v", body, err)
	}
}
