// Package reconcile provides the work queue loop that all controllers share. Informer events add keys to the queue, and
// one function reconciles each key. Namespaces are served round-robin. A key whose reconciliation fails or panics is
// requeued with exponential backoff, or as soon as an object that its error names changes (see Hub).
//
// # Waking
//
// A Hub retries a controller's failed work as soon as the object that it lacks changes, instead of after a
// backoff.
//
// An error of the API server names what is in the way, such as a service account, a quota or a webhook's Service. A key
// is therefore woken by a change of an object that its last error mentions. Other keys, and keys without an error, are
// left alone. A missed wake-up costs only time, because the backoff still applies.
//
// It also keeps back the keys of a namespace that a restore holds, so that no controller sees only some of its objects.
//
// # Gauges
//
// A Gauge counts a controller's cached objects at each scrape.
package reconcile
