package shutdown

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	// dropInDir is the directory for logind settings that last until the next reboot; see logind.conf(5).
	dropInDir = "/run/systemd/logind.conf.d"
	// reloadTimeout bounds the wait for logind to reload its settings.
	reloadTimeout = 3 * time.Second
)

// dropIn is a node's override of logind's InhibitDelayMaxSec. The file's name has the delay before the node's ID,
// because the last file in lexical order wins, and that must be the longest delay of the host's nodes. A numeric
// prefix would lose to the drop-in of unattended-upgrades.
type dropIn struct{ dir, id string }

func (d dropIn) path(seconds string) string {
	return filepath.Join(d.dir, "zz-proa-"+seconds+"-"+d.id+".conf")
}

func (d dropIn) files() []string {
	files, _ := filepath.Glob(d.path("*")) // fails only for a malformed pattern
	return files
}

func (d dropIn) write(delay time.Duration) error {
	if err := errors.Join(d.remove(), os.MkdirAll(d.dir, 0o755)); err != nil {
		return err
	}
	seconds := int64((delay-1)/time.Second) + 1 // rounded up
	text := fmt.Sprintf("# Written by proa for shutdownGracePeriod, and removed by `proa down`.\n[Login]\nInhibitDelayMaxSec=%d\n", seconds)
	return os.WriteFile(d.path(fmt.Sprintf("%010d", seconds)), []byte(text), 0o644)
}

func (d dropIn) remove() (err error) {
	for _, file := range d.files() {
		err = errors.Join(err, os.Remove(file))
	}
	return err
}

// raiseDelay makes logind wait for at least MaxDuration.
func (l Logind) raiseDelay(ctx context.Context, conn *dbus.Conn) error {
	delay, err := inhibitDelay(conn)
	if err != nil {
		return err
	}
	// Do not rely on another node's override, which is removed with that node.
	if delay >= l.MaxDuration && len(dropIn{l.dropIn.dir, "*"}.files()) == 0 {
		return nil
	}
	if err := l.dropIn.write(l.MaxDuration); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	for err = reloadLogind(ctx, conn); err == nil && delay < l.MaxDuration; {
		select {
		case <-ctx.Done():
			return fmt.Errorf("the delay is still %s after a reload", delay)
		case <-time.After(pollInterval):
			delay, err = inhibitDelay(conn)
		}
	}
	return err
}

// RestoreInhibitDelay removes the override of logind's InhibitDelayMaxSec, if the node with this Config.ID has one.
func RestoreInhibitDelay(ctx context.Context, id string) error {
	return Logind{Dial: dialSystemBus, dropIn: dropIn{dropInDir, id}}.restoreDelay(ctx)
}

func (l Logind) restoreDelay(ctx context.Context) error {
	if len(l.dropIn.files()) == 0 {
		return nil
	}
	if err := l.dropIn.remove(); err != nil {
		return err
	}
	_ = os.Remove(l.dropIn.dir) // succeeds only if it is empty
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	conn, err := l.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return reloadLogind(ctx, conn)
}

func inhibitDelay(conn *dbus.Conn) (time.Duration, error) {
	var micros uint64
	if err := conn.Object(login1, login1Path).StoreProperty(login1Manager+".InhibitDelayMaxUSec", &micros); err != nil {
		return 0, fmt.Errorf("read InhibitDelayMaxUSec: %w", err)
	}
	return time.Duration(min(micros, math.MaxInt64/1000)) * time.Microsecond, nil // "infinity" would overflow
}

// reloadLogind asks systemd to send SIGHUP to logind, which then reloads its settings asynchronously.
func reloadLogind(ctx context.Context, conn *dbus.Conn) error {
	call := conn.Object(systemd1, systemd1Path).CallWithContext(ctx, systemd1Manager+".KillUnit", 0, "systemd-logind.service", "main", int32(syscall.SIGHUP))
	if call.Err != nil {
		return fmt.Errorf("reload systemd-logind: %w", call.Err)
	}
	return nil
}
