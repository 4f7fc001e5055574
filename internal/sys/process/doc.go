// Package process inspects this process and related ones: the caller, the executable, inherited
// descriptors and exit codes.
package process
