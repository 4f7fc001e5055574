// Package inventory finds the clusters on this host, decides which one a command without --name or --data-dir is
// for, and chooses the API server port of a new one.
package inventory
