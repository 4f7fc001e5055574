package process

import (
	"errors"
	"fmt"
	"os/exec"
)

// ErrReported causes exit code 1 with no further output, because the command has already printed the error.
var ErrReported = errors.New("")

// ExitCode is an error that sets the exit code, such as that of kubectl.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// ExitCodeOf converts the failure of a child, which has printed its own error, to an ExitCode.
func ExitCodeOf(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		return ExitCode(exit.ExitCode())
	}
	return err
}
