package app

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes"

	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/controlplane/apiserver/auth"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/userdata/archive"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

// retirements returns how often the cluster has retired its keys.
func (s *system) retirements() int {
	return len(s.controlPlane.credentials.get().Keyring().RetiredTokenKeys)
}

// snapshotRecipients returns whom a snapshot is encrypted for: nobody, or the cluster's recipients and this host.
func (s *system) snapshotRecipients(sequence int64) ([]age.Recipient, error) {
	recipients, err := schedule.ParseRecipients(s.config.Backup.Recipients)
	if err != nil || len(recipients) == 0 {
		return nil, err
	}
	keys, err := archive.HostKeys(s.layout.SnapshotKeys(), s.retirements())
	if err != nil {
		return nil, err
	}
	return archive.ForSnapshot(recipients, keys[0].Recipient(), s.cluster.Node, sequence), nil
}

// serveRecipients tells agents whom to encrypt their backups for.
func (s *system) serveRecipients(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(s.config.Backup.Recipients) // the agent reports a truncated response
}

// backupKeys returns what `proa backup` cannot learn from the files of this host.
func (s *system) backupKeys(ctx context.Context) (keys control.BackupKeys, err error) {
	if s.role == RoleAgent {
		keys.Recipients, err = s.agentRecipients(ctx)
	} else if api := s.controlPlane.api.get(); api != nil {
		keys.EncryptsAtRest = archiver.TextHasCredentials(api.Encryption())
	}
	return keys, err
}

// agentRecipients returns the cluster's recipients or, while no server responds, those of the previous backup.
func (s *system) agentRecipients(ctx context.Context) (recipients []string, _ error) {
	const timeout = 3 * time.Second

	known := filepath.Join(s.layout.Backups(), "recipients.json")
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	recipients, err := s.fetchRecipients(ctx)
	if err != nil && (!fspath.Exists(known) || atomicfile.ReadJSON(known, &recipients) != nil) {
		return nil, err
	}
	if err == nil && os.MkdirAll(s.layout.Backups(), 0o700) == nil {
		_ = atomicfile.WriteJSON(known, recipients) // a full disk must not prevent a backup
	}
	return recipients, nil
}

func (s *system) fetchRecipients(ctx context.Context) (recipients []string, _ error) {
	member := s.node.member.get()
	if member == nil {
		return nil, errStarting
	}
	api, err := kubernetes.NewForConfig(member.Config())
	if err != nil {
		return nil, err
	}

	body, err := api.Discovery().RESTClient().Get().AbsPath(auth.RecipientsPath).DoRaw(ctx)
	switch {
	case apierrors.IsNotFound(err) || apierrors.IsForbidden(err): // the server runs an earlier release
		return nil, nil
	case err != nil:
		return nil, err
	}
	err = json.Unmarshal(body, &recipients)
	return recipients, err
}
