// Package delta keeps a replica of one volume up to date, for a move or a restore (ADR 43).
//
// A delta is a stream of entries with checksums, and is never stored. Its names are relative to the volume. An entry without
// an operation creates a file, as in a backup. A Source makes one delta per pass of the scanner, and a Replica applies it.
// A restore writes a single delta, whose entries are those of the backup.
//
// If both directories are on one host, there is no stream: the Source applies each entry itself, and has the kernel copy
// or clone large files (local.go). A restore on the replica's host needs none either (direct.go).
package delta
