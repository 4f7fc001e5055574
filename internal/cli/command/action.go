package command

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/cli/whycmd"
	"github.com/proa-project/proa/internal/cluster/handle"
)

// Host runs the commands that need no privileges, or that check for them later, on a Linux host. Each method gets its
// command's options and operands. Package cli implements it.
type Host interface {
	// Own finds the selected cluster. It fails unless the caller is root or, for a rootless cluster, its user.
	Own() (Owner, error)

	Doctor(context.Context, DoctorOptions, []string) error
	Drill(context.Context, DrillOptions, []string) error
	DrillExplore(context.Context, DrillExploreOptions, []string) error
	Envtest(context.Context, EnvtestOptions, []string) error
	ImageCacheInfo(context.Context, ImageCacheInfoOptions, []string) error
	ImageCachePrune(context.Context, ImageCachePruneOptions, []string) error
	ImageCacheRestore(context.Context, ImageCacheRestoreOptions, []string) error
	ImageCacheSave(context.Context, ImageCacheSaveOptions, []string) error
	ImageImport(context.Context, ImageImportOptions, []string) error
	ImageList(context.Context, ImageListOptions, []string) error
	ImageLoad(context.Context, ImageLoadOptions, []string) error
	ImagePrune(context.Context, ImagePruneOptions, []string) error
	ImagePull(context.Context, ImagePullOptions, []string) error
	ImageRemove(context.Context, ImageRemoveOptions, []string) error
	Kubectl(context.Context, KubectlOptions, []string) error
	Server(context.Context, ServerOptions, []string) error
	Status(context.Context, StatusOptions, []string) error
	Timeline(context.Context, TimelineOptions, []string) error
	UI(context.Context, UIOptions, []string) error
	Up(context.Context, UpOptions, []string) error
	VolumeList(context.Context, VolumeListOptions, []string) error
	Why(context.Context, whycmd.Options, []string) error
}

// Owner is like Host, for the commands that only the owner of a cluster may run.
type Owner interface {
	Agent(context.Context, AgentOptions, []string) error
	Backup(context.Context, BackupOptions, []string) error
	CredentialList(context.Context, CredentialListOptions, []string) error
	CredentialRevoke(context.Context, CredentialRevokeOptions, []string) error
	Down(context.Context, DownOptions, []string) error
	Join(context.Context, JoinOptions, []string) error
	KeysRetire(context.Context, KeysRetireOptions, []string) error
	KeysRotate(context.Context, KeysRotateOptions, []string) error
	KeysStatus(context.Context, KeysStatusOptions, []string) error
	Kubeconfig(context.Context, KubeconfigOptions, []string) error
	NodeAdd(context.Context, NodeAddOptions, []string) error
	NodeExec(context.Context, NodeExecOptions, []string) error
	NodeList(context.Context, NodeListOptions, []string) error
	NodeRemove(context.Context, NodeRemoveOptions, []string) error
	NodeShutdown(context.Context, NodeShutdownOptions, []string) error
	NodeStart(context.Context, NodeStartOptions, []string) error
	NodeStop(context.Context, NodeStopOptions, []string) error
	PodCIDRAdd(context.Context, PodCIDRAddOptions, []string) error
	PodCIDRList(context.Context, PodCIDRListOptions, []string) error
	Quickstart(context.Context, QuickstartOptions, []string) error
	Recover(context.Context, RecoverOptions, []string) error
	Restart(context.Context, RestartOptions, []string) error
	Restore(context.Context, RestoreOptions, []string) error
	Resume(context.Context, ResumeOptions, []string) error
	Runtime(context.Context, RuntimeOptions, []string) error
	Settings(context.Context, SettingsOptions, []string) error
	SupportBundle(context.Context, SupportBundleOptions, []string) error
	TokenCreate(context.Context, TokenCreateOptions, []string) error
	VolumeMove(context.Context, VolumeMoveOptions, []string) error
}

// Action is what a command does, depending on where its cluster is. A nil function means that it cannot run there.
type Action struct {
	OnHost      HostFunc
	InContainer ContainerFunc
}

// HostFunc is a method of Host or Owner, bound to the options of its command.
type HostFunc func(h Host, ctx context.Context, operands []string) error

// ContainerFunc is a method of handle.Container.
type ContainerFunc func(c handle.Container, ctx context.Context, invoked handle.Command) error

// forward has the proa in the container parse the command line again, and run it as on a host.
var forward = handle.Container.Run

// withOptions binds a method of handle.Container to the options that it needs, which exist once the flags are parsed.
func withOptions[O any](method func(handle.Container, context.Context, handle.Command, O) error, opts func() O) ContainerFunc {
	return func(c handle.Container, ctx context.Context, invoked handle.Command) error {
		return method(c, ctx, invoked, opts())
	}
}

// run returns the RunE of a command.
func (t *Tree) run(onHost HostFunc, inContainer ContainerFunc) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error { return t.Run(cmd, args, Action{onHost, inContainer}) }
}

func onHost[O any](method func(Host, context.Context, O, []string) error, opts *O) HostFunc {
	return func(h Host, ctx context.Context, operands []string) error { return method(h, ctx, *opts, operands) }
}

func asOwner[O any](method func(Owner, context.Context, O, []string) error, opts *O) HostFunc {
	return func(h Host, ctx context.Context, operands []string) error {
		owner, err := h.Own()
		if err != nil {
			return err
		}
		return method(owner, ctx, *opts, operands)
	}
}
