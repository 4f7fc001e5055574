// Package eventsink stores events in the API after the work that they tell of.
package eventsink

import (
	"time"

	v1 "k8s.io/api/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/record"
)

// delay is the age at which a new event of type Normal is stored. The four events of a pod's start are half of its
// writes, and would compete with it for the CPU and for etcd's log. Most pods run by then.
const delay = 50 * time.Millisecond

// New returns a sink for the events of all namespaces.
func New(client corev1client.EventsGetter) record.EventSink {
	return delayed{&corev1client.EventSinkImpl{Interface: client.Events("")}}
}

type delayed struct{ record.EventSink }

func (s delayed) Create(e *v1.Event) (*v1.Event, error) {
	if e.Type == v1.EventTypeNormal {
		time.Sleep(min(delay-time.Since(e.LastTimestamp.Time), delay))
	}
	return s.EventSink.Create(e)
}
