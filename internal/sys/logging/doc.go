// Package logging sends slog and klog output to standard error or to a rotated file, in one format.
package logging
