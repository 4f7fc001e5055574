package reconcile

import (
	"strings"

	"k8s.io/client-go/util/workqueue"
)

// fairQueue serves namespaces round-robin, and keys within a namespace in FIFO order. A namespace's next key
// therefore waits for at most one key from each other namespace, regardless of queue lengths. The work queue
// serializes all calls.
type fairQueue struct {
	namespaceOf func(key string) string
	keys        map[string][]string // queued keys by namespace; empty lists are deleted
	turns       []string            // namespaces with queued keys, in round-robin order
	length      int
}

var _ workqueue.Queue[string] = (*fairQueue)(nil)

func newFairQueue() *fairQueue {
	return &fairQueue{namespaceOf: namespaceOf, keys: map[string][]string{}}
}

// namespaceOf returns the namespace part of a key, or "" for a cluster-scoped object.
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
