// Package logrotate limits the size of container logs. A log above the limit is renamed and the runtime opens a new one; old logs are
// compressed, and removed when there are too many.
//
// The rotator gets the running containers and their log paths from the runtime, and maintains these files:
//
//	0.log                        the runtime writes this
//	0.log.20261122-225243        the last one renamed, not compressed: the runtime may still write to it
//	0.log.20261122-224500.gz     older ones
//
// The pure code in plan.go decides which old logs to remove and compress, and rotate.go applies that plan. Package httpapi/podlog
// depends on these file names.
package logrotate
