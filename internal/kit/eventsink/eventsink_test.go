package eventsink

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"
)

type accepting struct{ record.EventSink }

func (accepting) Create(e *v1.Event) (*v1.Event, error) { return e, nil }

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			kind      string
			age, want time.Duration
		}{
			{v1.EventTypeNormal, 0, delay},
			{v1.EventTypeNormal, delay, 0}, // the delays of queued events don't add up
			{v1.EventTypeNormal, -time.Hour, delay},
			{v1.EventTypeWarning, 0, 0},
		} {
			began := time.Now()
			_, err := delayed{accepting{}}.Create(&v1.Event{Type: c.kind, LastTimestamp: metav1.NewTime(began.Add(-c.age))})
			if got := time.Since(began); got != c.want || err != nil {
				t.Errorf("%s event of age %s: stored after %s, want %s; %v", c.kind, c.age, got, c.want, err)
			}
		}
	})
}
