package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/cluster/lifecycle"
	"github.com/proa-project/proa/internal/cluster/state/control"
	"github.com/proa-project/proa/internal/config"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/printable"
	"github.com/proa-project/proa/internal/userdata/archiver"
	"github.com/proa-project/proa/internal/userdata/schedule"
)

// defaultRecipients returns whom a file or stream is encrypted for without --recipients: the cluster's recipients. If
// there are none, it fails unless a backup in clear text would open nothing else.
func defaultRecipients(ctx context.Context, l layout.Layout) ([]age.Recipient, error) {
	running, err := control.Dial(l.Control()).BackupKeys(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot tell whom to encrypt the backup for: %w\nPass --recipients, with a public key or none", err)
	}
	if config.PeekCluster(l).Server != "" { // an agent's backup has no keys
		return schedule.ParseRecipients(running.Recipients)
	}

	// Unreadable settings are an error, because they may require encryption.
	values, loadErr := lifecycle.Describe(ctx, l)
	s, err := settings.Resolve(values)
	if err := cmp.Or(loadErr, err); err != nil {
		return nil, err
	}
	secrets, err := archiver.Secrets(l, values)
	if err != nil {
		return nil, err
	}
	if file := cmp.Or(s.Encryption, l.Encryption()); running.EncryptsAtRest && !slices.Contains(secrets, file) {
		secrets = append(secrets, file) // the backup has the keys in effect, whatever has become of the file
	}
	return chooseRecipients(s.Backup.Recipients, secrets)
}

// chooseRecipients is the decision of defaultRecipients. The cluster's "none" is about its storage, and does not allow a
// file that has the credentials of that storage.
func chooseRecipients(ofCluster, secrets []string) ([]age.Recipient, error) {
	const maxNamed = 5

	recipients, err := schedule.ParseRecipients(ofCluster)
	if err != nil || len(recipients) > 0 || len(secrets) == 0 {
		return recipients, err
	}
	return nil, fmt.Errorf(`a backup in clear text could reveal keys or credentials in %s. Make a key, and keep it elsewhere:
  age-keygen -o key.txt
  age-keygen -y key.txt
Pass the public key that the second command prints to --recipients. To write clear text, pass --recipients %s`,
		printable.Line(strings.Join(secrets[:min(len(secrets), maxNamed)], ", ")), settings.NoEncryption)
}
