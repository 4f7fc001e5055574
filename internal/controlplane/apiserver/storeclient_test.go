package apiserver

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

func TestRetryUntilResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rejected := errors.New("refused")
		for _, c := range []struct {
			responses []error // the last one is the result
		}{
			{[]error{errors.New("etcdserver: request timed out"), fmt.Errorf("namespaces default: %w", apierrors.NewTooManyRequests("storage is (re)initializing", 1)), nil}},
			{[]error{apierrors.NewTimeoutError("slow", 0), rejected}},
			{[]error{rejected}},
		} {
			calls := 0
			err := retryUntilResponse(t.Context(), func() error {
				calls++
				return c.responses[calls-1]
			})
			if want := c.responses[len(c.responses)-1]; err != want || calls != len(c.responses) {
				t.Errorf("%v: ended with %v after %d calls", c.responses, err, calls)
			}
		}
	})
}
