// Package process provides helpers for finding the current process's executable and parent, and for handling inherited
// descriptors and exit codes.
package process
