package reconcile

import (
	"strings"

	"k8s.io/client-go/util/workqueue"
)

// fairQueue serves namespaces round-robin, and keys within a namespace in FIFO order. The next key of a namespace
// therefore waits for at most one key of each other namespace, however many those have queued. The work queue
// serializes all calls.
type fairQueue struct {
	namespaceOf func(key string) string
	keys        map[string][]string // by namespace; never empty
	turns       []string            // the namespaces in keys, next one first
	length      int
}

var _ workqueue.Queue[string] = (*fairQueue)(nil)

func newFairQueue() *fairQueue {
	return &fairQueue{namespaceOf: namespaceOf, keys: map[string][]string{}}
}

// namespaceOf returns "" for the key of a cluster-scoped object.
func namespaceOf(key string) string {
	if namespace, _, ok := strings.Cut(key, "/"); ok {
		return namespace
	}
	return ""
}

func (q *fairQueue) Touch(string) {}

func (q *fairQueue) Len() int { return q.length }

func (q *fairQueue) Push(key string) {
	namespace := q.namespaceOf(key)
	if len(q.keys[namespace]) == 0 {
		q.turns = append(q.turns, namespace)
	}
	q.keys[namespace] = append(q.keys[namespace], key)
	q.length++
}

func (q *fairQueue) Pop() string {
	namespace := q.turns[0]
	keys := q.keys[namespace]
	q.turns = q.turns[1:]
	if len(keys) > 1 {
		q.keys[namespace], q.turns = keys[1:], append(q.turns, namespace)
	} else {
		delete(q.keys, namespace)
	}
	q.length--
	return keys[0]
}
