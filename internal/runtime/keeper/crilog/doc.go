// Package crilog writes the output of containers to log files in the CRI format,
// one log line for each line of output:
//
//	2026-01-02T15:04:05.000000000Z stdout F text of the line
//
// The third field of a log line is F for a full line, or P for a partial line that continues in the next log line.
//
// A Copier reads a container's output, formats it with a Splitter and writes it to a File, which can be rotated. It
// also sends the output to attached clients through a Tee.
package crilog
