// Package schedule keeps backups in S3-compatible storage or a directory (see docs/adr/0028-off-site-backups.md).
//
// An object is a backup as package archive writes it, encrypted with age unless the user has turned that off. Its name holds
// everything that retention and the choice of the latest backup depend on (see Object), so neither reads an object or trusts
// a clock. An object appears only once it is complete and checked.
//
// A scheduled backup has its volumes in a restic repository next to it (see docs/adr/0041-a-restic-repository.md). They are
// stored before the object, and deleted after it. The backups of a restored or cloned cluster are provisional until its Takeover.
//
// Schedule is a reconciler, which runs on the server that leads the controllers. It takes a round every few minutes:
//
//	observe ─▶ decide ─▶ back up ─▶ observe ─▶ decide ─▶ sweep ─▶ observe
//	survey.go, decide.go   attempt.go                    sweep.go
//	examine.go
//
// An observation lists the storage, and reads only what has changed. etcd has what the storage cannot tell: the attempts
// (record), what each object must contain (ledger), and the passwords and guards (repositories). It also has the last
// findings, from which all servers report the status. Only the latest round can change any of that.
//
// The endpoint and the credentials come from one file, and from nowhere else.
package schedule
