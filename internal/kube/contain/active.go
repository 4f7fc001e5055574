package contain

import (
	"slices"
	"sync"
	"time"
)

// Call is a call of Run or Do that has not returned.
type Call struct {
	Component string
	Object    string
	Since     time.Time
}

// active is process-wide, like the failures that it helps to attribute.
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

// Active returns what is being handled right now, oldest first, so that a watchdog can name the suspect when the
// process hangs or its memory grows. It never waits for a contained function.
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
