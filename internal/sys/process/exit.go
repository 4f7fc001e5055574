package process

import (
	"errors"
	"fmt"
	"os/exec"
)

// ErrReported causes exit code 1 with no further output, because the command has already printed the error.
var ErrReported = errors.New("")

// ExitCode is an error that sets the process's exit code, for example to pass on kubectl's exit code.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// ExitCodeOf converts a child process's exec.ExitError to an ExitCode, since the child has already printed its error.
// Other errors are returned unchanged.
func ExitCodeOf(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		return ExitCode(exit.ExitCode())
	}
	return err
}
