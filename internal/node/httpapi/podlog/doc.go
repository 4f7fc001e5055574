// Package podlog reads container output from current and rotated CRI log files, and follows it until the container has
// exited.
//
//	entry.go    PURE: one line of a log file → Entry
//	format.go   PURE: entries → what a client gets (lines joined, timestamps, limits, one stream or both)
//	files.go    the files of a log in order
//	segments.go parts of files, so that the end of a large one is read without the rest
//	tail.go     where the last N lines begin
//	read.go     reads the files, passes the entries to the formatter, and waits for more
//	watch.go    waits for changes in the directory of a log
//
// Lines that the runtime split into partial ("P") entries are rejoined. The output matches what the container wrote
// byte for byte, even without a trailing newline.
package podlog
