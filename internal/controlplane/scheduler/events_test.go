package scheduler_test

import (
	"fmt"
	"slices"
	"testing"

	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/controlplane/scheduler"
)

// events returns the events that have the reason.
func (c cluster) events(reason string) []eventsv1.Event {
	list, err := c.Client.EventsV1().Events(ns).List(c.t.Context(), metav1.ListOptions{FieldSelector: "reason=" + reason})
	c.must(err)
	return list.Items
}

func TestEventsHaveActions(t *testing.T) {
	c := start(t)
	c.addNode("n", "1")
	c.addPod("low", "1")
	c.eventuallyOn("low", "n")
	c.addPod("high", "1", c.addHighPriority())
	for reason, action := range map[string]string{"Scheduled": "Binding", "FailedScheduling": "Scheduling", "Preempted": "Preempting"} {
		c.eventually(reason+" is reported", func() bool { return len(c.events(reason)) > 0 })
		if e := c.events(reason)[0]; e.Action != action || e.ReportingController != scheduler.Name || e.EventTime.IsZero() {
			t.Errorf("got %+v, want action %s", e, action)
		}
	}
	if e := c.events("Preempted")[0]; e.Regarding.Name != "low" || e.Related == nil || e.Related.Name != "high" {
		t.Errorf("the event regards %v and relates to %v", e.Regarding, e.Related)
	}
}

func TestRepeatedFailuresFormASeries(t *testing.T) {
	c := start(t)
	c.addNode("n", "1")
	c.addClaim("classless", "")
	c.addPod("p", "1", using("classless"))
	changes := 0
	c.eventually("an event has a series", func() bool {
		changes++
		c.addClaim(fmt.Sprint("other", changes), "") // causes another attempt
		return slices.ContainsFunc(c.events("FailedScheduling"), func(e eventsv1.Event) bool { return e.Series != nil && e.DeprecatedCount == 0 })
	})
}
