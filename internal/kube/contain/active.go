package contain

import (
	"slices"
	"sync"
	"time"
)

// Call describes an in-progress call to Run or Do.
type Call struct {
	Component string
	Object    string
	Since     time.Time
}

// active tracks all in-progress calls. It is global because it is used to diagnose process-wide
// hangs and memory growth.
var active = struct {
	sync.Mutex
	calls map[*Call]struct{}
}{calls: map[*Call]struct{}{}}

func begin(component, object string) *Call {
	call := &Call{Component: component, Object: object, Since: time.Now()}
	active.Lock()
	defer active.Unlock()
	active.calls[call] = struct{}{}
	return call
}

func end(call *Call) {
	active.Lock()
	defer active.Unlock()
	delete(active.calls, call)
}

// Active returns the calls to Run and Do that are in progress, oldest first, without waiting for them. A watchdog uses
// the result to report the likely cause of a hang or of memory growth.
func Active() []Call {
	active.Lock()
	calls := make([]Call, 0, len(active.calls))
	for call := range active.calls {
		calls = append(calls, *call)
	}
	active.Unlock()
	slices.SortFunc(calls, func(a, b Call) int { return a.Since.Compare(b.Since) })
	return calls
}
