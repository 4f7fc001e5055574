// Package garbage implements the garbage collector: it deletes objects whose owners
// were deleted, and completes the deletion of owners.
//
//	owner deleted with     its finalizer          what happens
//	background             none                   the owner is deleted first, its dependents follow
//	foreground             foregroundDeletion     dependents that block the deletion are deleted first
//	orphan                 orphan                 the dependents lose their owner reference and stay
//
// A graph contains the metadata of all objects that can be listed, watched and
// deleted. For resources with a shared informer it uses that; for all others it has
// watches that store nothing else. It discovers new resources, such as those of
// CRDs. The graph decides which objects to check. Before anything is deleted, the
// collector asks the API server.
package garbage
