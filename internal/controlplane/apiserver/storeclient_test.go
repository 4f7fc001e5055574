package apiserver

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestUntilAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		for _, c := range []struct {
			answers []error // the last one is the result
		}{
			{[]error{errors.New("etcdserver: request timed out"), fmt.Errorf("namespaces default: %w", apierrors.NewTooManyRequests("storage is (re)initializing", 1)), nil}},
			{[]error{apierrors.NewTimeoutError("slow", 0), refused}},
			{[]error{refused}},
		} {
			calls := 0
			err := untilAnswered(t.Context(), func() error {
				calls++
				return c.answers[calls-1]
			})
			if want := c.answers[len(c.answers)-1]; err != want || calls != len(c.answers) {
				t.Errorf("%v: ended with %v after %d calls", c.answers, err, calls)
			}
		}
	})
}
