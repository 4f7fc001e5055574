// Package contain recovers from panics that occur while one object is handled. All components share one
// process, so an unrecovered panic would also stop the API server, and a stored object would trigger the
// panic again after every restart.
//
// Recovery does not roll back state. A function passed to Run or Do must release its locks with defer, and must finish
// computing before it modifies shared state. Goroutines that it starts need a Group, or their own call to Run or Do.
package contain

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"runtime/pprof"

	"github.com/prometheus/client_golang/prometheus"
)

// PanicError reports a recovered panic.
type PanicError struct {
	Component string
	Object    string
	Value     any // the argument of panic
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("%s panicked while handling %s: %v", e.Component, e.Object, e.Value)
}

var panics = prometheus.NewCounterVec(prometheus.CounterOpts{
	Name: "proa_contained_panics_total", Help: "Number of panics that were recovered while handling one object, by component.",
}, []string{"component"})

// Metric returns the process-wide counter of recovered panics.
func Metric() prometheus.Collector { return panics }

// These pprof labels identify the object being handled in the output of an unrecoverable crash, such as a stack
// overflow. Run sets them on the calling goroutine, and new goroutines inherit them. A nested Run clears the
// labels when it returns.
const (
	ComponentLabel = "component"
	ObjectLabel    = "object"
)

// Run calls fn and returns its error. If fn panics, Run logs the stack, counts the panic and returns a *PanicError; the
// caller should retry with backoff. The component is a metric label, so it must come from a small fixed set. The object
// is usually namespace/name. While fn runs, the call appears in the result of Active.
func Run(component, object string, fn func() error) (err error) {
	defer end(begin(component, object))
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(ComponentLabel, component, ObjectLabel, object)))
	defer pprof.SetGoroutineLabels(context.Background())
	defer func() {
		if value := recover(); value != nil {
			panics.WithLabelValues(component).Inc()
			slog.Error("Recovered from a panic", "component", component, "object", object, "panic", value, "stack", string(debug.Stack()))
			err = &PanicError{Component: component, Object: object, Value: value}
		}
	}()
	return fn()
}

// Do is like Run for a function that cannot fail. It reports whether fn returned without a panic.
func Do(component, object string, fn func()) bool {
	return Run(component, object, func() error { fn(); return nil }) == nil
}
