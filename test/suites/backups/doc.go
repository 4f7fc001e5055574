// Package backups backs up, restores and moves busy databases, and loses their hosts, with real storage and the real restic.
//
// The tests named …OfSoftware restore and copy a namespace with CloudNativePG, cert-manager and three Helm charts.
package backups
