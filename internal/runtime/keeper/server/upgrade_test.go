package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sync/errgroup"

	"github.com/proa-project/proa/internal/runtime/keeper"
	"github.com/proa-project/proa/internal/runtime/keeper/keepertest"
	"github.com/proa-project/proa/internal/runtime/keeper/wire"
)

func upgradeRepeatedly(t *testing.T, k *keepertest.Real, times int) {
	t.Helper()
	for range times {
		if err := k.Client.Upgrade(bounded(t), k.Programs.Keeper); err != nil {
			t.Fatal(err)
		}
	}
}

// slowDownResuming opens so many connections that resuming them after an upgrade takes longer than starting a process.
func slowDownResuming(t *testing.T, k *keepertest.Real) []*wire.Conn {
	t.Helper()
	conns := make([]*wire.Conn, 2000)
	for i := range conns {
		u, err := netDialer{}.dial(keeper.Socket(k.RunDir))
		if err != nil {
			t.Fatal(err)
		}
		conns[i] = wire.NewConn(u)
		t.Cleanup(func() { u.Close() })
		// The response shows that the keeper has accepted the connection.
		if err := conns[i].Send(string(keeper.MethodVersion), nil); err != nil {
			t.Fatal(err)
		}
		if _, _, _, err := conns[i].Receive(); err != nil {
			t.Fatal(err)
		}
	}
	return conns
}

func TestConsecutiveUpgradesKeepAllConnections(t *testing.T) {
	k := keepertest.Start(t)
	conns := slowDownResuming(t, k)
	upgradeRepeatedly(t, k, 5)
	lost := 0
	for _, conn := range conns {
		if !conn.Alive() {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("the upgrades closed %d of %d connections", lost, len(conns))
	}
}

func TestClientsThatConnectDuringAnUpgradeAreServed(t *testing.T) {
	k := keepertest.Start(t)
	upgrading, done := context.WithCancel(t.Context())
	defer done()
	var clients errgroup.Group
	for range 4 {
		clients.Go(func() error {
			for upgrading.Err() == nil {
				c, err := keeper.Dial(t.Context(), keeper.Socket(k.RunDir))
				if err != nil {
					return err
				}
				c.Close()
			}
			return nil
		})
	}
	upgradeRepeatedly(t, k, 15)
	done()
	if err := clients.Wait(); err != nil {
		t.Error(err)
	}
}

// untilUpgrade is the start of a script that continues while upgradeAcrossExit replaces the keeper.
const untilUpgrade = "until [ -e /tmp/upgrading ]; do sleep 0.01; done; "

// upgradeAcrossExit upgrades the keeper, and starts the new binary only after the process has exited.
func upgradeAcrossExit(t *testing.T, k *keepertest.Real, pid int) {
	t.Helper()
	script := fmt.Sprintf(`#!/bin/sh
if [ "$1" != -check ]; then
	true >'%s/tmp/upgrading'
	while grep -qs '^State:.[^ZX]' /proc/%d/status; do sleep 0.01; done
fi
exec '%s' "$@"
`, k.Rootfs, pid, k.Programs.Keeper)
	path := filepath.Join(t.TempDir(), "slow-keeper")
	succeed(t, os.WriteFile(path, []byte(script), 0o755))
	succeed(t, k.Client.Upgrade(bounded(t), path))
}

// startWithAdoptedProcesses runs start under a keeper without a reaper, and then upgrades that. The reaper becomes the
// processes' parent, so that the shell in upgradeAcrossExit cannot reap them.
func startWithAdoptedProcesses(t *testing.T, start func(*keepertest.Real)) *keepertest.Real {
	t.Helper()
	k := keepertest.Start(t, func(c *keeper.LaunchConfig) { c.NoReaper = true })
	start(k)
	upgradeRepeatedly(t, k, 1)
	return k
}

func TestExecThatExitsDuringAnUpgradeReportsItsStatus(t *testing.T) {
	var session keeper.ExecSession
	k := startWithAdoptedProcesses(t, func(k *keepertest.Real) {
		c := run(t, k, k.Sandbox(t), "c", "sleep 1000")
		p := &specs.Process{Args: []string{"sh", "-c", untilUpgrade + "exit 21"}, Cwd: "/", Env: []string{"PATH=/bin"}}
		var err error
		session, err = k.Client.Exec(bounded(t), keeper.Exec{ContainerID: c.ID, Process: p})
		succeed(t, err)
	})
	defer session.Close()
	upgradeAcrossExit(t, k, session.PID())
	if exit, err := session.Wait(bounded(t)); err != nil || exit.Code != 21 {
		t.Errorf("exit status %+v, %v", exit, err)
	}
}

func TestAttachedClientReceivesOutputFromDuringAnUpgrade(t *testing.T) {
	var c keeper.Container
	k := startWithAdoptedProcesses(t, func(k *keepertest.Real) { c = run(t, k, k.Sandbox(t), "c", untilUpgrade+"echo meanwhile") })
	session, err := k.Client.Attach(bounded(t), c.ID, false)
	succeed(t, err)
	defer session.Close()
	slowDownResuming(t, k)
	upgradeAcrossExit(t, k, status(t, k, c.ID).PID)
	if got, err := io.ReadAll(session.Stdout()); err != nil || string(got) != "meanwhile\n" {
		t.Errorf("output %q, %v", got, err)
	}
}

// An upgrade follows a restart of proa, which disconnects all attached clients.
func TestInputOfADisconnectedClientSurvivesUpgrades(t *testing.T) {
	k := keepertest.Start(t)
	c := run(t, k, k.Sandbox(t), "c", "until [ -e /tmp/gate ]; do sleep 0.01; done; wc -c >/tmp/count", func(c *keeper.Container) {
		c.Stdin, c.StdinOnce = true, true
	})
	session, err := k.Client.Attach(bounded(t), c.ID, true)
	succeed(t, err)
	_, err = session.Stdin().Write(make([]byte, 100000)) // more than the container's pipe holds
	succeed(t, errors.Join(err, session.Close()))
	upgradeRepeatedly(t, k, 2)
	succeed(t, os.WriteFile(filepath.Join(k.Rootfs, "tmp", "gate"), nil, 0o644))
	wait(t, k, c.ID)
	if got, err := os.ReadFile(filepath.Join(k.Rootfs, "tmp", "count")); err != nil || string(got) != "100000\n" {
		t.Errorf("the container read %q bytes, %v", got, err)
	}
}

func TestUpgradeReportsABinaryThatCannotBeExecuted(t *testing.T) {
	k := keepertest.Start(t)
	before, err := k.Client.Version(bounded(t))
	succeed(t, err)
	// The script passes the check, and is gone when the keeper executes it.
	path := filepath.Join(t.TempDir(), "vanishing-keeper")
	succeed(t, os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\n/bin/rm \"$0\"\nexec '%s' \"$@\"\n", k.Programs.Keeper), 0o755))
	if err := k.Client.Upgrade(bounded(t), path); err == nil || !strings.Contains(err.Error(), "execute "+path) {
		t.Errorf("got %v, want the error from executing %s", err, path)
	}
	if after, err := k.Client.Version(bounded(t)); err != nil || after.PID != before.PID {
		t.Errorf("after the failed upgrade, the keeper has PID %d (%v), want %d", after.PID, err, before.PID)
	}
	upgradeRepeatedly(t, k, 1)
}
