// Package restoring defines how a command has a server write the objects of a namespace back into its storage, and how
// that namespace is held meanwhile (ADR 46).
package restoring

import (
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// HoldAnnotation marks a namespace whose objects are incomplete. The API server rejects writes to them, and the built-in
	// controllers wait. Its value is the ID of the request that holds it, and the time when the hold expires, if it does.
	HoldAnnotation = "proa.dev/restore-hold"
	// FromAnnotation has the time of the backup, on a namespace or volume whose restore is unfinished.
	FromAnnotation = "proa.dev/restoring-from"
	// Gate is the scheduling gate of a restored pod, until all other objects are there.
	Gate = "proa.dev/restore"
)

// Hold is the value of HoldAnnotation.
type Hold struct {
	Holder string
	// Until is zero in a namespace that the restore has created. Nothing runs there, so it can wait for a repetition.
	Until time.Time
}

func (h Hold) String() string {
	if h.Until.IsZero() {
		return h.Holder
	}
	return h.Holder + " " + h.Until.UTC().Format(time.RFC3339)
}

// HoldOf returns the hold of a namespace, and whether it is in effect. None keeps a namespace from being deleted.
func HoldOf(namespace metav1.Object, now time.Time) (h Hold, isHeld bool) {
	holder, until, _ := strings.Cut(namespace.GetAnnotations()[HoldAnnotation], " ")
	h.Holder = holder
	h.Until, _ = time.Parse(time.RFC3339, until) // there may be none

	hasExpired := !h.Until.IsZero() && !now.Before(h.Until)
	return h, holder != "" && !hasExpired && namespace.GetDeletionTimestamp() == nil
}

// IsUnfinished reports whether a restore has created a namespace, and has not released it yet.
func IsUnfinished(namespace *v1.Namespace) bool {
	h, isHeld := HoldOf(namespace, time.Time{})
	return isHeld && h.Until.IsZero()
}
