// Package garbage implements the garbage collector. It deletes objects whose owners no longer exist, and handles the
// finalizers of foreground and orphan deletion.
//
//	owner deleted with     its finalizer          what happens
//	background             none                   the owner is deleted first, its dependents follow
//	foreground             foregroundDeletion     dependents that block the deletion are deleted first
//	orphan                 orphan                 the dependents lose their owner reference and stay
//
// The collector keeps an ownership graph of all objects that can be listed, watched and deleted. The graph is fed by
// shared informers where they exist, and otherwise by uncached metadata watches. New resources, such as custom
// resources, are found through discovery. The graph only selects the objects to check: the collector confirms with the
// API server before it deletes anything.
package garbage
