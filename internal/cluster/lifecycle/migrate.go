package lifecycle

import (
	"context"
	"log/slog"

	"github.com/proa-project/proa/internal/cluster/service"
	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/fspath"
)

// migrateUnsavedFlags creates settings.json for a server started by an older release, which kept its flags only in the
// process arguments and the systemd unit. It must be called before the server is stopped.
func migrateUnsavedFlags(ctx context.Context, l layout.Layout) {
	if fspath.Exists(persist.Path(l)) || !l.HoldsCluster() {
		return
	}
	current, err := Settings(ctx, l)
	if flags := current.Only(settings.Saved.Has); len(flags) > 0 {
		err = persist.Save(persist.Path(l), flags)
	}
	if err != nil {
		slog.Warn("The settings are not saved for the next start", "err", err)
	}
}

// flagsInUnit returns the flags of a stopped cluster that migrateUnsavedFlags has not seen yet.
func flagsInUnit(l layout.Layout) settings.Values {
	command, _ := persist.ParseCommand(l, service.For(l).Arguments())
	return command.Flags
}
