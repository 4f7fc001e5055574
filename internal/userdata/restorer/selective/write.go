package selective

import (
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proa-project/proa/internal/kube/restoring"
	"github.com/proa-project/proa/internal/kube/stored"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/mover"
)

// This file has the steps that change a namespace.

// relabel treats a namespace that exists like its objects. Its labels select Pod Security levels, policies and webhooks.
func (n *namespaceRestore) relabel() error {
	if !n.exists || n.isCopy() {
		return nil
	}
	live := n.namespace
	live.TypeMeta = n.saved.TypeMeta
	wanted := live.DeepCopy()
	wanted.Labels = n.saved.Labels
	wanted.Annotations = map[string]string{}
	isOfRestore := func(key string) bool { return key == restoring.HoldAnnotation || key == restoring.FromAnnotation }
	for key, value := range n.saved.Annotations {
		if !isOfRestore(key) {
			wanted.Annotations[key] = value
		}
	}
	for key, value := range live.Annotations {
		if isOfRestore(key) {
			wanted.Annotations[key] = value
		}
	}

	own := &item{Object: n.saved}
	isDifferent := !maps.Equal(live.Labels, wanted.Labels) || !maps.Equal(live.Annotations, wanted.Annotations)
	if isDifferent && !n.Overwrite {
		own.note(isKeptAsItIs)
	} else if live.UID != n.saved.UID {
		own.note(isKeptAsAnother)
	}
	n.result.Changes = append(n.result.Changes, own.report()...)
	if !isDifferent || !n.Overwrite {
		return nil
	}

	if err := n.setAside(live); err != nil {
		return err
	}
	_, err := n.Cluster.API.CoreV1().Namespaces().Update(n.ctx, wanted, metav1.UpdateOptions{FieldManager: mover.FieldManager})
	return err
}

func (n *namespaceRestore) setAside(live stored.Object) error {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(clone(live))
	if err == nil {
		unstructured.RemoveNestedField(fields, "metadata", "managedFields")
		unstructured.RemoveNestedField(fields, "metadata", "resourceVersion")
		err = n.SetAside(&unstructured.Unstructured{Object: fields})
	}
	if err != nil {
		return fmt.Errorf("set %s aside: %w", stored.Title(live), err)
	}
	return nil
}

// begin writes what the claims' data needs: the namespace, and the volumes.
func (n *namespaceRestore) begin() (err error) {
	n.holdClaims()
	wave := restoring.Wave{Patches: n.released}
	for _, it := range n.items {
		if it.volume != nil && it.volume.GetResourceVersion() == "" {
			data, err := stored.Encode(it.volume)
			if err != nil {
				return err
			}
			wave.Values = append(wave.Values, restoring.Value{Data: data})
		}
	}

	request := n.request()
	request.Pause = 0 // the namespace gets no object yet
	if len(wave.Values) > 0 {
		request.Waves = []restoring.Wave{wave}
	}
	if !n.exists {
		if request.Create, err = stored.Encode(n.namespace); err != nil {
			return err
		}
	}
	if request.Create == nil && request.Waves == nil {
		return nil
	}
	result, err := n.send(request)
	if err == nil && result.Conflict != "" {
		return fmt.Errorf("%s has been created meanwhile: repeat the command", result.Conflict)
	}
	return err
}

func (n *namespaceRestore) request() restoring.Request {
	return restoring.Request{Namespace: n.AsNamespace, Backup: n.backup, Pause: n.Pause, Partial: len(n.result.Failed) > 0}
}

func (n *namespaceRestore) send(request restoring.Request) (restoring.Result, error) {
	n.isMarked = true
	result, err := n.Storage.WriteObjects(n.ctx, request)
	if err != nil {
		return result, fmt.Errorf("%w\nThe restore of namespace %s may be unfinished: repeat the command", err, n.AsNamespace)
	}
	n.result.Changes = append(n.result.Changes, result.Changes...)
	return result, nil
}

// configure writes what pods read as they start, if the claims' cutover is about to restart some on the backup's data.
func (n *namespaceRestore) configure() error {
	for _, claim := range n.pending {
		if claim.hasData && claim.Missing == "" {
			return n.write(false)
		}
	}
	return nil
}

// keepOnlyConfiguration postpones the steps that make something run, or need one that does.
func (p *plan) keepOnlyConfiguration() {
	levels := p.levels()
	p.steps = slices.DeleteFunc(p.steps, func(s *step) bool {
		_, isClaim := s.Object.(*v1.PersistentVolumeClaim)
		return !s.isWritten() || levels[s] > 0 || stored.PodSpec(s.Object) != nil || isClaim || p.precedesOwner(s)
	})
}

// finish writes all objects that are left, and releases the namespace.
func (n *namespaceRestore) finish() error {
	if err := n.write(true); err != nil {
		return err
	}
	for _, text := range n.isolation.notices {
		n.Cluster.Notify.Infof("%s", printable.Line(text))
	}
	for _, text := range n.isolation.warnings {
		n.Cluster.Notify.Warnf("%s", printable.Line(text))
	}
	return nil
}

// maxAttempts limits the plans that conflicts end. The namespace stays held after one, so a second is rare.
const maxAttempts = 5

func (n *namespaceRestore) write(isFinal bool) error {
	for attempt := 1; ; attempt++ {
		conflict, err := n.attempt(isFinal)
		if err != nil || conflict == "" {
			return err
		}
		if attempt == maxAttempts {
			return fmt.Errorf("%s keeps changing: repeat the command", conflict)
		}
	}
}

// attempt plans anew, because the namespace may have changed while the data was copied.
func (n *namespaceRestore) attempt(isFinal bool) (conflict string, _ error) {
	p, err := n.plan()
	if err != nil {
		return "", err
	}
	if !isFinal {
		p.keepOnlyConfiguration()
	}
	around, err := n.surroundings(p)
	if err != nil {
		return "", err
	}
	around.adapt(p)

	request := n.request()
	request.Final = isFinal
	if request.Waves, err = p.waves(max(n.eventTTL(), time.Second)); err != nil {
		return "", err
	}
	if err := n.record(p); err != nil {
		return "", err
	}

	if mustRelease := isFinal && n.isMarked; len(request.Waves) == 0 && !mustRelease {
		return "", nil
	}
	result, err := n.send(request)
	return result.Conflict, err
}

// record notes the outcome of each step, and sets aside what it replaces. What an earlier attempt has written keeps its outcome.
func (n *namespaceRestore) record(p *plan) error {
	for _, s := range p.steps {
		name := nameOf(s.Object)
		if earlier := n.outcomes[name]; earlier != nil && earlier.isWritten() && !s.isWritten() && s.isNewer == earlier.isNewer {
			continue
		}
		n.outcomes[name] = s

		if s.action == replace && !isBlankAccount(s.live.Object) {
			if err := n.setAside(s.live.Object); err != nil {
				return err
			}
		}
	}
	return nil
}

// summarize adds the outcomes to the result.
func (n *namespaceRestore) summarize() error {
	for _, it := range n.items {
		s := n.outcomes[nameOf(it.Object)]
		if s.action != omit || s.live.Object == nil {
			n.result.Changes = append(n.result.Changes, s.report()...)
		}

		switch {
		case s.action == create, s.action == replace && isBlankAccount(s.live.Object):
			n.result.Created++
		case s.action == replace:
			n.result.Replaced++
		case s.action == keep:
			n.result.Kept++
		}
		if it.volume != nil && s.isNewer {
			n.result.Failed = append(n.result.Failed, stored.Title(it.Object)+": it was created meanwhile, and may lack the data: add --overwrite")
		}
	}
	return nil
}
