// Package crilog writes the output of containers to log files in the CRI format,
// one log line for each line of output:
//
//	2026-01-02T15:04:05.000000000Z stdout F text of the line
//
// The tag is P instead of F when the line continues in the next log line. Splitter turns bytes into log lines, File is
// the log file and can be rotated, Tee sends the output to attached clients, and Copier reads a stream and feeds the
// other three.
package crilog
