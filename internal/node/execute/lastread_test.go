package execute

import (
	"context"
	"errors"
	"syscall"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestLastRead(t *testing.T) {
	down, missing, denied := syscall.ECONNREFUSED, apierrors.NewNotFound(v1.Resource("secrets"), "s"), apierrors.NewForbidden(v1.Resource("secrets"), "s", nil)
	var l lastRead[string]
	for i, step := range []struct {
		pod            types.UID
		response, want string
		err, wantErr   error
	}{
		{"a", "", "", down, down},
		{"a", "one", "one", nil, nil},
		{"a", "two", "two", nil, nil},
		{"a", "", "two", down, nil},
		{"b", "", "", down, down},
		{"a", "", "", denied, denied},
		{"a", "", "", missing, missing},
		{"a", "", "", down, missing},
	} {
		calls := 0
		read := l.reader(t.Context(), &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: step.pod}}, func(context.Context, string, string) (string, error) {
			calls++
			return step.response, step.err
		})
		for range 2 {
			if got, err := read("ns", "s"); got != step.want || !errors.Is(err, step.wantErr) || calls != 1 {
				t.Errorf("step %d: got %q, %v after %d requests", i, got, err, calls)
			}
		}
	}
	if l.forget("a"); len(l.objects) != 0 {
		t.Errorf("kept after the last pod: %v", l.objects)
	}
}
