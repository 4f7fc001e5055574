package objects

import (
	"context"
	"log/slog"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proa-project/proa/internal/kube/fidelity"
)

// keepDifferences repeats a namespace's events about what works only on proa as events of the Namespace, which outlive it.
// Tests delete their namespaces right before `proa why --strict` runs, so it returns only when the copies are stored.
func (c *namespaceController) keepDifferences(ctx context.Context, namespace string) error {
	events, err := c.client.CoreV1().Events(namespace).List(ctx, metav1.ListOptions{FieldSelector: "reason=" + fidelity.Reason})
	if err != nil {
		return err
	}

	kept := map[fidelity.Difference]bool{}
	for _, e := range events.Items {
		d := fidelity.Of(e.Message)
		if kept[d] || d.Remedy() == "" {
			continue
		}
		kept[d] = true

		_, err := c.differences.Create(ctx, eventOfNamespace(&e, metav1.NewTime(c.clock.Now())), metav1.CreateOptions{})
		switch {
		case err == nil || apierrors.IsAlreadyExists(err):
		case mayBeAdmission(err): // a retry could block the deletion forever
			slog.Warn("Cannot keep a deleted namespace's warning for proa why --strict", "namespace", namespace, "difference", d, "err", err)
		default:
			return err
		}
	}
	return nil
}

// eventOfNamespace returns the copy of an event. Its name is fixed, so that a retry creates no second one.
func eventOfNamespace(e *v1.Event, now metav1.Time) *v1.Event {
	return &v1.Event{
		ObjectMeta:          metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: e.Namespace + "." + string(e.UID)},
		InvolvedObject:      v1.ObjectReference{APIVersion: "v1", Kind: "Namespace", Name: e.Namespace},
		Type:                v1.EventTypeWarning,
		Reason:              fidelity.Reason,
		Message:             fidelity.Of(e.Message).Message(e.InvolvedObject.Kind + " " + e.InvolvedObject.Name),
		Source:              v1.EventSource{Component: fidelity.Component},
		ReportingController: fidelity.Component,
		FirstTimestamp:      now,
		LastTimestamp:       now,
		Count:               1,
	}
}

// mayBeAdmission reports whether a quota, a policy or a webhook, working or not, may have caused an error.
func mayBeAdmission(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) || apierrors.IsInternalError(err)
}
