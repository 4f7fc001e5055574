package handle

import (
	"context"
	"fmt"
	"io"

	"github.com/proa-project/proa/internal/cluster/state/kubeconfig"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/config/target"
	"github.com/proa-project/proa/internal/kube/dockerconfig"
	"github.com/proa-project/proa/internal/sys/notice"
)

// Driver has the clusters in containers. Package driver implements it, and main gives it to the command line, so that
// neither imports the other.
type Driver interface {
	// Probe returns the driver's part of what target.Resolve needs for a query. It contacts no daemon.
	Probe(q target.Query) target.Host
	// Open returns the handle of a target in a container. It contacts no daemon.
	Open(t target.Target) (Container, error)
	// List returns the clusters in containers.
	List(ctx context.Context) []target.Cluster
	// Candidates returns the names that a command line of shell completion prints in a target's container.
	Candidates(ctx context.Context, t target.Target, words []string) []string
}

// NewDriver returns the driver that serves a caller.
type NewDriver func(Caller) Driver

// Caller is what a Driver needs of the command line.
type Caller struct {
	// HostClusters returns the clusters that run without a container. It is nil on a system that cannot have any.
	HostClusters func() []target.Cluster
	// CheckRanges returns an error if the ranges in the settings lead to one of those clusters. It is nil if HostClusters is.
	CheckRanges func(settings.Settings) error
	// Sudo is set if root runs the command for another user.
	Sudo *SudoUser
	// Kubectl runs the built-in kubectl, and returns its exit code.
	Kubectl func(args []string) int
	// OutlastInterrupt returns the context of a command that waits for pods, and calls hurry to have them killed.
	OutlastInterrupt func(ctx context.Context, progress notice.Func, hurry func()) (context.Context, context.CancelFunc)

	In       io.Reader
	Out, Err io.Writer // get the output of commands in the container
	Progress notice.Func
}

// SudoUser is the user whose kubeconfig, registry logins and desktop a Driver uses instead of root's.
type SudoUser struct {
	Kubeconfig  string   // the file that gets the context
	Kubeconfigs []string // those that the user's kubectl reads
	Owner       kubeconfig.Owner
	DockerLogin func(ctx context.Context, warnings notice.Func, image string) dockerconfig.Entry
	OpenBrowser func(url string) (done func())
}

// ExitCode is the failure of a command that has printed its error.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprint("exit code ", int(e)) }
