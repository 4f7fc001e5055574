// Package objects contains the controllers that act on the objects of every served resource, including custom ones.
// They find those resources through discovery.
//
// # Garbage collection
//
// The garbage collector deletes objects whose owners no longer exist, and handles the finalizers of foreground and
// orphan deletion.
//
//	owner deleted with     its finalizer          what happens
//	background             none                   the owner is deleted first, its dependents follow
//	foreground             foregroundDeletion     dependents that block the deletion are deleted first
//	orphan                 orphan                 the dependents lose their owner reference and stay
//
// A resource without a shared informer is watched only once it has objects; see [GarbageStorage].
//
// The collector keeps an ownership graph of all objects that can be listed, watched and deleted. The graph is fed by
// shared informers where they exist, and otherwise by uncached metadata watches. New resources, such as custom
// resources, are found through discovery. The graph only selects the objects to check: the collector confirms with the
// API server before it deletes anything.
//
// # Namespaces
//
// The namespace controller deletes the content of namespaces that are being deleted, and then removes their finalizer.
//
//	Active ──deleted──▶ Terminating ──empty──▶ finalizer removed, deleted
//	                     │        ▲
//	                     └─ retry ┘  (conditions name the remaining content)
//
// # ResourceQuotas
//
// The quota controller updates the status of ResourceQuotas. The admission plugin enforces the quotas and adds each
// new object to status.used. This controller recalculates status.used when objects are created, changed or deleted.
// It also recalculates after each change of status.used, because an admitted request can still fail, for example with
// AlreadyExists. Before it takes such a charge back, it checks with the API server that its caches miss no object.
// After a deletion it trusts them, as upstream does, so that the quota is free without delay.
//
// # Storage version migration
//
// The migration controller runs StorageVersionMigrations: it makes the API server rewrite every object of a resource in
// the current storage version and with the current encryption key.
package objects
