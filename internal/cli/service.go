package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/sys/atomicfile"
	"github.com/proa-project/proa/internal/sys/systemd"
)

const (
	// unitFolder holds the units that this machine's administrator has; they override
	// those of packages, in packageUnits.
	unitFolder   = "/etc/systemd/system"
	packageUnits = "/usr/lib/systemd/system"
	// unitMark begins a unit that is ours to replace and to remove.
	unitMark = "# Written by proa"
	// argumentsKey is for proa alone: systemd ignores what begins with X-.
	argumentsKey = "X-ProaArguments="
)

// service is a cluster as a unit of systemd.
type service struct {
	layout  layout.Layout
	manager systemd.Manager
	unit    string // its name
	folder  string // of the unit's file
}

// serviceOf returns the unit of a cluster: one of the machine's, or for an ordinary user one of the user's.
func serviceOf(l layout.Layout) service {
	s := service{layout: l, manager: systemd.System, unit: "proa-" + l.ID + ".service", folder: unitFolder}
	if isDefaultFolder(l.Data) {
		s.unit = "proa.service"
	}
	if userFolder() != "" {
		s.manager, s.folder = systemd.User, userUnitFolder()
	}
	return s
}

// userUnitFolder returns the folder of the units that a user has written.
func userUnitFolder() string {
	config, err := os.UserConfigDir()
	if err != nil {
		return "" // without a home; systemd refuses to run there
	}
	return filepath.Join(config, "systemd", "user")
}

func (s service) path() string { return filepath.Join(s.folder, s.unit) }

// name returns the unit's name as a user types it.
func (s service) name() string { return strings.TrimSuffix(s.unit, ".service") }

// possible reports whether systemd can run the cluster.
func (s service) possible() bool {
	if s.manager == systemd.User {
		return systemd.UserManages()
	}
	return systemd.Manages()
}

// systemctl runs a command of systemctl(1) for the manager that has the unit.
func (s service) systemctl(ctx context.Context, args ...string) (string, error) {
	return s.manager.Systemctl(ctx, args...)
}

// unitFile returns the text of the unit that runs program with the arguments.
func (s service) unitFile(program string, args []string) (string, error) {
	encoded, err := json.Marshal(args)
	if err != nil {
		return "", err
	}
	of := machineUnit(s.layout.Data)
	if s.manager == systemd.User {
		of = userUnit(program)
	}
	data, conditions := escapeSpecifiers(s.layout.Data), of.conditions
	// An empty folder is a mount point whose disk is not there: a new cluster must not take the place of the one on it.
	if s.layout.Data == layout.DefaultData {
		conditions += "ConditionPathExists=|!" + data + "\nConditionDirectoryNotEmpty=|" + data + "\n"
	} else { // a folder below /tmp is gone after a reboot, and its cluster with it
		conditions += "ConditionDirectoryNotEmpty=" + data + "\n"
	}
	return fmt.Sprintf(`%s: proa up puts it into %s, proa down removes it there.
# For settings of your own: %s %s
[Unit]
Description=proa, Kubernetes Pods (%s)
%sStartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=%s
%s%s
EnvironmentFile=-%s
Restart=always
RestartSec=1
TimeoutStartSec=infinity
# Containers run in cgroups of their own and go on when proa stops; when the machine
# does, proa gives them their grace periods first.
KillMode=process
TimeoutStopSec=5min
%s
[Install]
WantedBy=%s
`, unitMark, of.folder, of.edit, s.unit, data, conditions, systemd.Command(program, args...), argumentsKey, encoded,
		escapeSpecifiers(s.layout.ServiceEnvironment()), of.limits, of.wantedBy), nil
}

// unitKind is what the machine's units and those of its users differ in.
type unitKind struct {
	folder, edit string // as users know them
	conditions   string // lines of the section [Unit]
	limits       string // lines of the section [Service]
	wantedBy     string
}

func machineUnit(data string) unitKind {
	return unitKind{
		folder:     unitFolder,
		edit:       "systemctl edit",
		conditions: "Wants=network-online.target\nAfter=network-online.target remote-fs.target\nRequiresMountsFor=" + systemd.Quote(data) + "\n",
		limits:     "OOMScoreAdjust=-999\nLimitNOFILE=1048576\nLimitNPROC=infinity\nLimitCORE=infinity\nTasksMax=infinity\n",
		wantedBy:   "multi-user.target",
	}
}

// userUnit starts with the user's manager: at boot if the user lingers, or else with the first login. It may
// outlive the package that brought the program.
func userUnit(program string) unitKind {
	return unitKind{
		folder:     "~/.config/systemd/user",
		edit:       "systemctl --user edit",
		conditions: "ConditionFileIsExecutable=" + escapeSpecifiers(program) + "\n",
		wantedBy:   "default.target",
	}
}

// escapeSpecifiers is for values that are not split into words.
func escapeSpecifiers(value string) string { return strings.ReplaceAll(value, "%", "%%") }

// install writes the unit, unless there is one that does the same. Without flags among
// the arguments those of the last start hold on.
func (s service) install(program string, args []string) error {
	flags := len(args) > 3 // COMMAND --data-dir FOLDER
	old, err := os.ReadFile(s.path())
	switch {
	case err == nil && !strings.HasPrefix(string(old), unitMark):
		if flags {
			return fmt.Errorf("%s was not written by proa: put the flags into its ExecStart", s.path())
		}
		return nil
	case err == nil && !flags:
		args = argumentsOf(string(old), args)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("read unit: %w", err)
	}
	text, err := s.unitFile(program, args)
	if err != nil {
		return err
	}
	if len(old) == 0 && s.manager == systemd.System {
		old, _ = os.ReadFile(filepath.Join(packageUnits, s.unit)) // unless a package brought it
	}
	if string(old) == text {
		return nil
	}
	if err := os.MkdirAll(s.folder, 0o755); err != nil {
		return fmt.Errorf("write unit: %w", err)
	}
	return atomicfile.Write(s.path(), []byte(text), 0o644)
}

// argumentsOf returns the arguments that a unit of ours was written with.
func argumentsOf(unit string, otherwise []string) []string {
	_, rest, _ := strings.Cut(unit, "\n"+argumentsKey)
	line, _, _ := strings.Cut(rest, "\n")
	var args []string
	if json.Unmarshal([]byte(line), &args) != nil || len(args) == 0 {
		return otherwise
	}
	return args
}

// forwardedVariables are the variables that a server started from a terminal would see, and needs.
var forwardedVariables = []string{
	"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "ALL_PROXY", "http_proxy", "https_proxy", "no_proxy", "all_proxy",
	"SSL_CERT_FILE", "SSL_CERT_DIR", "PROA_DEBUG",
}

// writeEnvironment gives the service the variables of this process, if it has any, and the
// token to join with, if there is one. The file is for root alone: proxies have passwords.
func (s service) writeEnvironment(token string) error {
	var lines []string
	for _, name := range forwardedVariables {
		if value := os.Getenv(name); value != "" {
			lines = append(lines, name+"="+quoteVariable(value))
		}
	}
	path := s.layout.ServiceEnvironment()
	if len(lines) == 0 && token == "" {
		old, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(old), tokenEnv+"=") {
			return nil // what an earlier start was given holds on
		}
	}
	if token != "" {
		lines = append(lines, tokenEnv+"="+quoteVariable(token))
	}
	return atomicfile.Write(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

// quoteVariable writes a value as systemd's EnvironmentFile= reads it.
func quoteVariable(value string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`).Replace(value) + `"`
}

// startService has systemd run the server, now and from every boot on, and waits until
// its node is Ready, or returns what went wrong.
func startService(ctx context.Context, progress io.Writer, c ServerConfig, args []string) error {
	if err := c.Layout.Make(); err != nil {
		return err
	}
	s := serviceOf(c.Layout)
	wasThere := fileExists(s.path())
	if err := errors.Join(s.install(ownProgram(), args), s.writeEnvironment(c.Join.Token)); err != nil {
		return err
	}
	err := s.start(ctx, progress)
	ctx = context.WithoutCancel(ctx)
	if c.Join.Token != "" { // it is needed once
		err = errors.Join(err, s.writeEnvironment(""))
	}
	if err == nil {
		return nil
	}
	var stopErr error
	if wasThere {
		_, stopErr = s.systemctl(ctx, "stop", s.unit)
	} else {
		stopErr = s.remove(ctx)
	}
	return errors.Join(fmt.Errorf("%w\nThe server's log: %s", err, s.log()), stopErr)
}

// log returns the command or the file by which a user reads what the server wrote.
func (s service) log() string {
	if s.manager == systemd.User { // a user may read no journal, or has none
		return s.layout.ServerLog()
	}
	return "journalctl -u " + s.name()
}

// start follows what the server tells of its start on a socket, where it looks for one.
func (s service) start(ctx context.Context, progress io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	socket := s.layout.Progress()
	_ = os.Remove(socket) // of a command that was killed
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return fmt.Errorf("listen to the server's progress: %w", err)
	}
	context.AfterFunc(ctx, func() { listener.Close() }) // removes the socket, too
	if _, err := s.systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	// Not with --now, which systemctl refuses in the namespaces of a user since systemd 257.
	if _, err := s.systemctl(ctx, "enable", s.unit); err != nil {
		return err
	}
	started := make(chan error, 1)
	go func() {
		_, err := s.systemctl(ctx, "start", s.unit)
		started <- err
	}()
	connected := make(chan net.Conn, 1)
	go func() {
		if conn, err := listener.Accept(); err == nil {
			connected <- conn
		}
	}()
	var failure error
	select {
	case conn := <-connected:
		return followSocket(ctx, progress, conn)
	case failure = <-started:
	case <-ctx.Done():
		return ctx.Err()
	}
	select { // the reason may have been told at the last moment
	case conn := <-connected:
		return followSocket(ctx, progress, conn)
	case <-time.After(time.Second):
		return failure // none: it runs since a moment ago
	}
}

func followSocket(ctx context.Context, progress io.Writer, conn net.Conn) error {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	return followProgress(progress, conn)
}

// known reports whether systemd has a unit for the cluster.
func (s service) known(ctx context.Context) bool {
	state, err := s.systemctl(ctx, "show", "--property=LoadState", "--value", s.unit)
	return err == nil && state != "not-found"
}

// knownService returns the cluster's unit, if systemd has one.
func knownService(ctx context.Context, l layout.Layout) (s service, known bool) {
	s = serviceOf(l)
	return s, s.possible() && s.known(ctx)
}

// stopService ends the cluster's unit, if there is one.
func stopService(ctx context.Context, l layout.Layout) error {
	if s, known := knownService(ctx, l); known {
		return s.remove(ctx)
	}
	return nil
}

// remove stops the unit and keeps it from starting at the next boot. Its file is deleted
// if proa wrote it.
func (s service) remove(ctx context.Context) error {
	for _, command := range []string{"stop", "disable"} {
		if _, err := s.systemctl(ctx, command, s.unit); err != nil {
			return err
		}
	}
	text, err := os.ReadFile(s.path())
	if errors.Is(err, fs.ErrNotExist) || err == nil && !strings.HasPrefix(string(text), unitMark) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read unit: %w", err)
	}
	if err := os.Remove(s.path()); err != nil {
		return fmt.Errorf("remove unit: %w", err)
	}
	if err := os.Remove(s.layout.ServiceEnvironment()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the unit's environment: %w", err)
	}
	_, err = s.systemctl(ctx, "daemon-reload")
	return err
}
