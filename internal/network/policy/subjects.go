//go:build linux

package policy

import (
	"maps"
	"reflect"
	"sync"

	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// subject is the part of a NetworkPolicy that selects pods.
type subject struct {
	Namespace string               `json:"namespace"`
	Pods      metav1.LabelSelector `json:"podSelector"`
}

// subjects remembers which pods the policies select, for the time after a reboot in which no API server responds. The
// policies themselves would not do: their peers are pods whose addresses have changed by then.
type subjects struct {
	file       string             // empty if nothing is remembered
	previous   map[string]subject // of the previous run, by the policy's namespace/name
	unreadable bool

	mu      sync.Mutex
	current map[string]subject
	saved   map[string]subject
	changed bool // current may differ from saved
}

func loadSubjects(file string) *subjects {
	s := &subjects{file: file, previous: map[string]subject{}, current: map[string]subject{}, changed: true}
	if file != "" {
		s.unreadable = atomicfile.ReadJSON(file, &s.previous) != nil
	}
	if !s.unreadable {
		s.saved = s.previous
	}
	return s
}

// selected reports whether a policy of the previous run may select a pod.
func (s *subjects) selected(pod Attachment) bool {
	for _, p := range s.previous {
		pods, err := metav1.LabelSelectorAsSelector(&p.Pods)
		if p.Namespace == pod.Namespace && (err != nil || pods.Matches(labels.Set(pod.Labels))) {
			return true
		}
	}
	return s.unreadable
}

func (s *subjects) set(o *networking.NetworkPolicy, exists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed = true
	if key := o.Namespace + "/" + o.Name; exists {
		s.current[key] = subject{o.Namespace, o.Spec.PodSelector}
	} else {
		delete(s.current, key)
	}
}

// save updates the file. It must be called only once all policies are known.
func (s *subjects) save() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != "" && s.changed && !reflect.DeepEqual(s.current, s.saved) {
		if err := atomicfile.WriteJSON(s.file, s.current); err != nil {
			return err
		}
		s.saved = maps.Clone(s.current)
	}
	s.changed = false
	return nil
}
