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

	"github.com/proa-project/proa/internal/node/podlife"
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

func TestLastReadMakesOneRequestDuringAnOutage(t *testing.T) {
	var l lastRead[string]
	calls := 0
	read := l.reader(t.Context(), &v1.Pod{}, func(context.Context, string, string) (string, error) {
		calls++
		return "", context.DeadlineExceeded
	})
	for _, name := range []string{"a", "b", "c"} {
		l.store("", types.NamespacedName{Name: name}, name, nil)
		if got, err := read("", name); got != name || err != nil || calls != 1 {
			t.Errorf("%s: got %q, %v after %d requests", name, got, err, calls)
		}
	}
}

func TestARunningPodDoesNotNeedItsRuntimeClass(t *testing.T) {
	r := Request{
		Pod:      &v1.Pod{Spec: v1.PodSpec{RuntimeClassName: new("deleted")}},
		Observed: podlife.Observed{Sandboxes: []podlife.Sandbox{{Handler: "old"}, {Handler: "crun", Ready: true}}},
	}
	if got, err := new(Executor).currentHandler(t.Context(), r); got != "crun" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
