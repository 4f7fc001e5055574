package podcontrol

import (
	"sync"

	"github.com/proa-project/proa/internal/kube/contain"
)

// maxBatch limits a worker's in-flight writes. It is enough to saturate the API server; more would only queue there and
// delay other clients.
const maxBatch = 16

// SlowStart calls a function n times, in parallel batches of 1, 2, 4, … maxBatch calls. It stops after a batch with an
// error, because the remaining calls would probably fail for the same reason, such as an exceeded quota. It returns the
// number of successful calls and the first error.
func SlowStart(n int, do func(i int) error) (good int, first error) {
	var mu sync.Mutex
	for started, size := 0, min(1, n); size > 0; size = min(2*size, n-started, maxBatch) {
		var batch contain.Group
		for i := started; i < started+size; i++ {
			batch.Go(func() {
				err := do(i)
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err == nil:
					good++
				case first == nil:
					first = err
				}
			})
		}
		batch.Wait()
		if first != nil {
			return good, first
		}
		started += size
	}
	return good, nil
}

// InParallel calls a function on every element, with at most maxBatch calls in flight. It returns the first
// error in slice order.
func InParallel[T any](all []T, do func(T) error) error {
	room := make(chan struct{}, maxBatch)
	errs := make([]error, len(all))
	var calls contain.Group
	for i, one := range all {
		room <- struct{}{}
		calls.Go(func() {
			defer func() { <-room }()
			errs[i] = do(one)
		})
	}
	calls.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
