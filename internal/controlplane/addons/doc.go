// Package addons keeps a directory of manifests applied to the cluster.
//
// A changed file is applied on the next scan. Every file is also reapplied once a minute, which restores deleted or
// modified objects. Server-side apply leaves fields that the manifests do not set untouched. Removing a file does not
// delete its objects.
//
// A built-in addon is a file that proa writes into the directory.
package addons
