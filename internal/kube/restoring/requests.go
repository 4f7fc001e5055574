package restoring

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// Storage is a server's storage of API objects. Objects are encoded as package stored does, and are not encrypted.
type Storage interface {
	ReadObjects(context.Context, Query) (Found, error)
	// WriteObjects continues if its caller goes away. After an error the namespace stays held.
	WriteObjects(context.Context, Request) (Result, error)
}

// Query selects the objects of some kinds in a namespace.
type Query struct {
	Namespace string
	Kinds     []schema.GroupVersionKind
}

// Found is the response to a Query.
type Found struct {
	Objects []Value
	// Unserved has the reason, by the kind's String, why the server could not read an object that is stored as that kind.
	Unserved map[string]string
}

// Value is an object. In a Wave, Revision is that of the object that it replaces, or 0 if there must be none.
type Value struct {
	Data     []byte
	Revision int64
	TTL      time.Duration // only in a Wave; 0 if the object does not expire
}

// Request writes objects of one namespace, and PersistentVolumes, while it holds that namespace.
type Request struct {
	Namespace string
	Backup    string // its time
	// Create is the Namespace, if that is to be created. It then stays held until a Final request.
	Create []byte
	Waves  []Wave
	// Pause is how long the watchers outside the server get to receive the hold, and each wave, before the next is written.
	Pause time.Duration
	// Final ends the restore. With Partial, the namespace keeps its FromAnnotation.
	Final, Partial bool
}

// Wave is a part of a Request. Its patches follow its values.
type Wave struct {
	Values  []Value
	Patches []Patch
	// Ordered has the values written one after the other.
	Ordered bool
}

// Patch is a JSON merge patch. It does nothing unless the object exists, and has that UID.
type Patch struct {
	Kind  schema.GroupVersionKind
	Name  string
	UID   types.UID
	Merge []byte
}

// Result is the response to a Request.
type Result struct {
	// Changes are those that the server has made to the written objects.
	Changes []Change
	// Conflict names an object that did not have the expected revision. The request has ended there.
	Conflict string
}

// Change is a way in which an object differs from the backup's.
type Change struct {
	Object string // such as "Service web"
	Text   string
}
