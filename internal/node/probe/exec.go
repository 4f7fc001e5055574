package probe

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// execSlack is the extra time, beyond the probe timeout, for the runtime to kill the command,
// collect its children's output and respond. The value is the kubelet's runtime request timeout.
const execSlack = 2 * time.Minute

// execProbe runs a command in the container; exit code 0 is success.
func execProbe(ctx context.Context, executor Executor, id string, command []string, limit time.Duration) (attemptResult, error) {
	bounded, cancel := context.WithTimeout(ctx, limit+execSlack)
	defer cancel()
	out, err := executor.ExecSync(bounded, &runtimeapi.ExecSyncRequest{ContainerId: id, Cmd: command, Timeout: int64(limit / time.Second)})
	switch {
	case status.Code(err) == codes.DeadlineExceeded, errors.Is(err, context.DeadlineExceeded):
		return failure(fmt.Sprintf("command timed out: %q timed out after %s", strings.Join(command, " "), limit)), nil
	case err != nil:
		return attemptResult{}, err
	}
	output := truncate(append(append([]byte(nil), out.GetStdout()...), out.GetStderr()...))
	if out.GetExitCode() != 0 {
		return failure(output), nil
	}
	return success(output), nil
}
