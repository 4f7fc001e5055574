package register

import (
	"errors"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestPersistentStatusRejections(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	webhook := apierrors.NewInternalError(errors.New(`failed calling webhook "all.example.com"`))
	slow := apierrors.NewInternalError(errors.New("etcdserver: request timed out"))
	var f rejection
	for _, step := range []struct {
		after time.Duration
		err   error
		want  bool
	}{
		{0, webhook, false},
		{10 * time.Second, webhook, false},
		{20 * time.Second, webhook, true},
		{21 * time.Second, errors.New("connection refused"), false},
		{22 * time.Second, webhook, false},
		{50 * time.Second, webhook, true},
		{51 * time.Second, nil, false},
		{52 * time.Second, slow, false},
		{80 * time.Second, slow, false},
	} {
		now := start.Add(step.after)
		f = f.next(step.err, now)
		if err := f.lasting(now); (err != nil) != step.want || err != nil && !errors.Is(err, webhook) {
			t.Errorf("after %s: %v", step.after, err)
		}
	}
}
