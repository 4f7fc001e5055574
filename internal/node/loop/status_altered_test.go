package loop

import (
	"context"
	"strconv"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
)

func TestStatusThatTheServerAltersIsSentOnce(t *testing.T) {
	s, stop := sender(t, fake.NewClientset())
	defer stop()
	stored, writes := aPod(), 0
	s.Update = func(context.Context, *v1.Pod, *v1.PodStatus) (*v1.Pod, error) {
		writes++
		stored = aPod()
		stored.ResourceVersion, stored.Status.Message = strconv.Itoa(writes), "altered"
		return stored, nil
	}
	for _, step := range []struct {
		message string
		writes  int
	}{{"first", 1}, {"first", 1}, {"second", 2}} {
		s.Set(stored, v1.PodStatus{Message: step.message}, false)
		if err := s.Flush(t.Context(), "u"); err != nil || writes != step.writes {
			t.Fatalf("after %q: %d writes, want %d; %v", step.message, writes, step.writes, err)
		}
	}
}
