package proatest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
)

// eventDelay allows for the events of a test's last action, which components write in the background.
const eventDelay = 500 * time.Millisecond

// Strict fails a test, when it ends, for everything that worked only because the cluster is proa: each event with the
// reason OnlyOnProa.
// except names the differences to accept, as in the brackets of their messages: Strict("VolumeUpdate").
// With [Main], only the test's namespace is checked. The events come from nodes and controllers, which [APIOnly] omits.
func Strict(except ...string) Option {
	return func(o *options) { o.strict = &strictness{except: except} }
}

type strictness struct{ except []string }

func (s *strictness) enforce(c *Cluster) {
	c.t.Helper()
	namespace := c.namespace
	if namespace == metav1.NamespaceDefault { // the cluster is not shared
		namespace = metav1.NamespaceAll
	}
	client, err := corev1.NewForConfig(c.server.config)
	if err != nil {
		c.t.Fatal(err)
	}
	finish, err := collectDifferences(client.Events(namespace))
	if err != nil {
		c.t.Fatalf("proatest: watch events: %v", err)
	}

	c.t.Cleanup(func() {
		time.Sleep(eventDelay)
		events, err := finish()
		if err != nil {
			c.t.Errorf("proatest: list events: %v", err)
		}
		if lines := s.violations(events); len(lines) > 0 {
			c.t.Errorf("proatest: this works only on proa:\n%s", strings.Join(lines[:min(len(lines), linesShown)], "\n"))
		}
	})
}

// collectDifferences watches the events, because they disappear with a namespace that the test deletes. finish adds
// those that still exist, in case the watch has ended early.
func collectDifferences(client corev1.EventInterface) (finish func() ([]v1.Event, error), err error) {
	only := metav1.ListOptions{FieldSelector: "reason=OnlyOnProa"}
	watcher, err := client.Watch(context.Background(), only)
	if err != nil {
		return nil, err
	}

	watched := make(chan []v1.Event, 1)
	go func() {
		var events []v1.Event
		for change := range watcher.ResultChan() {
			if event, ok := change.Object.(*v1.Event); ok {
				events = append(events, *event)
			}
		}
		watched <- events
	}()

	return func() ([]v1.Event, error) {
		ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
		defer cancel()
		list, err := client.List(ctx, only)
		watcher.Stop()
		if err != nil {
			return <-watched, err
		}
		return append(<-watched, list.Items...), nil
	}, nil
}

func (s *strictness) violations(events []v1.Event) (lines []string) {
	for _, event := range events {
		o := event.InvolvedObject
		lines = append(lines, fmt.Sprintf("%s %s/%s: %s", o.Kind, o.Namespace, o.Name, event.Message))
	}
	for _, name := range s.except {
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasSuffix(line, "["+name+"]") })
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
