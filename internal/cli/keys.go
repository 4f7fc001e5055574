package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/proa-project/proa/internal/cli/command"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/controlplane/credentials"
	"github.com/proa-project/proa/internal/controlplane/pki"
	"github.com/proa-project/proa/internal/sys/advice"
	"github.com/proa-project/proa/internal/sys/pace"
	"github.com/proa-project/proa/internal/sys/printable"
)

func (h owner) KeysRotate(ctx context.Context, opts command.KeysRotateOptions, _ []string) error {
	status, err := h.requestKeys(ctx, credentials.Rotate)
	moving := func() bool {
		return slices.ContainsFunc(status.Holdouts, func(h credentials.Holdout) bool { return h.Automatic })
	}
	if err == nil && moving() {
		fmt.Fprintln(h.progress, "Waiting for servers and nodes to move to the new keys")
	}
	for end := time.Now().Add(opts.Timeout); err == nil && moving() && time.Now().Before(end); {
		time.Sleep(time.Second)
		status, err = h.requestKeys(ctx, credentials.ContinueRotation)
	}
	if err != nil {
		return err
	}
	printKeys(h.out, status, h.reader())
	if moving() {
		return advice.Errorf("the rotation has not completed within %v and continues; %s shows its progress",
			opts.Timeout, advice.Run("keys status"))
	}
	return nil
}

func (h owner) KeysStatus(ctx context.Context, opts command.KeysStatusOptions, _ []string) error {
	status, err := h.requestKeys(ctx, credentials.ContinueRotation)
	if err != nil {
		return err
	}
	if opts.Output == command.JSON {
		return command.WriteJSON(h.out, status)
	}
	printKeys(h.out, status, h.reader())
	return nil
}

func (h owner) KeysRetire(ctx context.Context, opts command.KeysRetireOptions, _ []string) error {
	request := credentials.Retire
	if opts.Force {
		request = credentials.ForceRetire
	}
	status, err := h.requestKeys(ctx, request)
	if err != nil {
		return err
	}
	printKeys(h.out, status, h.reader())
	switch status.Stage {
	case pki.Trusting.String():
		return errors.New("the new keys are not used for signing yet, so the old ones cannot be retired")
	case pki.Signing.String():
		return errors.New("the old keys are still needed, and nothing was changed; " +
			"--force retires them anyway, and everything listed above loses access")
	}
	waiting, cancel := context.WithTimeout(ctx, backupPatience)
	defer cancel()
	return awaitBackupOfNewKeys(waiting, h.progress, control.Dial(h.layout.Control()).Status)
}

// backupPatience is how long `proa keys retire` waits for the scheduled backup that it causes.
const backupPatience = 2 * time.Minute

// awaitBackupOfNewKeys waits until a restore from the scheduled backups would no longer bring the retired keys back.
// Only a status that shows this ends the wait early.
func awaitBackupOfNewKeys(ctx context.Context, progress io.Writer, status func(context.Context) (control.Status, error)) error {
	announce := sync.OnceFunc(func() { fmt.Fprintln(progress, "Waiting for a scheduled backup with the new keys") })
	for {
		if now, err := status(ctx); err == nil && (now.Backup == nil || !now.Backup.RetiredKeys) {
			return nil
		}
		announce()
		if !pace.Sleep(ctx, 500*time.Millisecond) {
			return advice.Errorf("the old keys are retired, but the latest scheduled backup still has them; %s shows when the next one is complete",
				advice.Run("status"))
		}
	}
}

func (h owner) requestKeys(ctx context.Context, r credentials.RotationRequest) (status credentials.RotationStatus, err error) {
	if err = checkServer(h.layout); err == nil {
		err = control.Dial(h.layout.Control()).Keys(ctx, string(r), &status)
	}
	return status, err
}

// unlistedKeyUsers describes the credentials that depend on the old keys but that `proa keys status` cannot list.
const unlistedKeyUsers = "copies of kubeconfig files from before the rotation, and certificates from CertificateSigningRequests"

func printKeys(out io.Writer, s credentials.RotationStatus, reader advice.Reader) {
	fmt.Fprintf(out, "stage: %s\nCA:    %s\n", s.Stage, s.CAHash)
	switch {
	case s.Retired:
		fmt.Fprintf(out, "The old keys are retired. That also invalidates earlier join tokens, %s.\nTake a new backup: earlier ones hold the old keys.\n", unlistedKeyUsers)
		if len(s.Holdouts) > 0 {
			fmt.Fprintln(out, "These can no longer authenticate:")
		}
		for _, h := range s.Holdouts {
			fmt.Fprintf(out, "  %s %s\n", h.Kind, printable.Line(h.Name))
		}
		return
	case s.Stage == pki.Stable.String():
		fmt.Fprintln(out, reader.Sprintf("No rotation is in progress; %s begins one.", advice.Run("keys rotate")))
	case s.Stage == pki.Trusting.String():
		fmt.Fprintln(out, "The new keys will be used for signing once all running servers trust them:")
	case len(s.Holdouts) > 0:
		fmt.Fprintln(out, reader.Sprintf("The new keys are used for signing. These still need the old keys, and would lose access after %s:", advice.Run("keys retire")))
	default:
		fmt.Fprintln(out, reader.Sprintf("The new keys are used for signing, and no known client needs the old ones. Run %s to stop trusting those.", advice.Run("keys retire")))
	}
	for _, h := range s.Holdouts {
		fmt.Fprintf(out, "  %s %s: %s\n", h.Kind, printable.Line(h.Name), printable.Line(h.Advice))
	}
	if s.Stage == pki.Signing.String() {
		fmt.Fprintf(out, "Not listed unless they are in use: %s.\n", unlistedKeyUsers)
	}
}
