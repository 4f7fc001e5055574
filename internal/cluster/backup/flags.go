package backup

import (
	"slices"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/settings"
)

// portableFlags lists the saved flags that can be restored on any host. All other flags are secret or refer to
// host-specific files or addresses.
var portableFlags = []string{
	"audit-log-maxage", "audit-log-maxbackup", "audit-log-maxsize", "controllers", "eviction-hard", "localhost-ports",
	"max-pods", "node-labels", "register-with-taints", "registry", "snapshot-interval",
}

func isPortable(name string) bool { return slices.Contains(portableFlags, name) }

// savedFlags returns a cluster's saved flags with secrets masked. It ignores read errors, which must not prevent a
// backup.
func savedFlags(l layout.Layout) settings.Values {
	saved, _ := settings.Load(settings.Path(l))
	// This flag is not needed after a restore, which puts the encryption configuration at the default path.
	delete(saved, "encryption-provider-config")
	return saved.Masked()
}

// stageFlags writes a backup's host-independent flags to the staging directory, unless the data directory already has
// saved flags.
func stageFlags(flags settings.Values, l, staging layout.Layout) error {
	// Ignore a load error, so that the backup's flags replace a corrupt settings file.
	if own, _ := settings.Load(settings.Path(l)); own != nil || len(flags) == 0 {
		return nil
	}
	return flags.Only(isPortable).Save(settings.Path(staging))
}

// missingFlags returns the backup's flags that are not among the data directory's saved flags.
func missingFlags(flags settings.Values, l layout.Layout) settings.Values {
	saved := savedFlags(l)
	return flags.Only(func(name string) bool { return saved[name] == nil })
}
