package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/proa-project/proa/internal/cluster/handle"
	"github.com/proa-project/proa/internal/cluster/handle/link"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/filearg"
	"github.com/proa-project/proa/internal/sys/filearg/stream"
	"github.com/proa-project/proa/internal/sys/fspath"
	"github.com/proa-project/proa/internal/sys/trust"
)

// within calls f with a session for the command's cluster.
func (c *cluster) within(ctx context.Context, line handle.Command, f func(*session) error) (err error) {
	defer func() { err = orInterrupted(ctx, err) }()
	if err := c.find(ctx); err != nil {
		return err
	}
	if !c.exists() && line.NeedsCluster {
		return c.errMissing()
	}
	s, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	// The container outlives a restart of this host if its daemon is remote.
	if c.container.State.Running && c.Address != "" && !isForwarded(c.name) {
		if !c.isEphemeral() { // the ports of a lost session must not pass for those of the new one
			_ = s.Call(ctx, link.OpUnpublish, publisher(), nil) // the forwarder does the same
		}
		if err := errors.Join(c.startForwarder(), s.awaitPorts(ctx)); err != nil {
			c.Progress.Warnf("%v", err)
		}
	}
	return f(s)
}

// Run runs a command in the container.
func (c *cluster) Run(ctx context.Context, line handle.Command) error {
	return c.within(ctx, line, func(s *session) error { return s.pass(ctx, line) })
}

// command returns a command that selects the cluster, whether or not it exists.
func (c *cluster) command(words ...string) link.Command {
	return link.Command{Args: append([]string{"--data-dir=" + link.DataDir(c.name)}, words...)}
}

// pass runs a command with copies of the local files that it names, and copies those that it has written back. Local
// streams become the command's standard input and output. backups.go has the rule for directories of backups.
func (s *session) pass(ctx context.Context, line handle.Command, env ...string) error {
	if line.PassesStreams {
		return s.runProgram(ctx, s.cluster.command(line.Words()...))
	}
	if err := checkTakeOver(line); err != nil {
		return err
	}

	var std streams
	var outputStream string
	written := map[string]string{}
	line.Args = slices.Clone(line.Args)
	for i, a := range line.Args {
		switch use := useOf(line, a); {
		case use == handle.NoFile:
		case use == handle.Output && filearg.IsStream(a.Value):
			outputStream, line.Args[i].Value = a.Value, filearg.Dash
		case a.Flag == "" && filearg.IsStream(a.Value):
			in, err := stream.Open(ctx, a.Value, s.cluster.In)
			if err != nil {
				return err
			}
			defer in.Close()
			std.in, line.Args[i].Value = in, filearg.Dash
		case a.Value == filearg.Dash: // the command rejects it
		case line.Path == "restore" && a.Flag == "" && needsDirectory(a.Value):
			remote, err := s.provideBackups(ctx, a.Value, !isEnabled(line, "list"))
			if err != nil {
				return err
			}
			line.Args[i].Value = remote
		default:
			if use == handle.Input && (a.Flag == "kubeconfig" || !readsAnyFile(line)) {
				if err := trust.Check(a.Value); trust.IsUntrusted(err) { // the container cannot tell whose file it has a copy of
					return err
				}
			}
			remote, err := s.provide(ctx, a.Value, use)
			if err != nil {
				return err
			}
			line.Args[i].Value = remote
			if use == handle.Output {
				written[remote] = a.Value
			}
		}
	}

	command := s.cluster.command(line.Words()...)
	command.Env = env
	switch {
	case outputStream != "":
		return stream.Write(ctx, outputStream, s.cluster.Out, func(w io.Writer) error {
			return s.run(ctx, command, streams{in: std.in, out: w})
		})
	case len(written) > 0:
		return s.runAndDownload(ctx, command, std.in, written)
	}
	return s.run(ctx, command, std)
}

// runAndDownload withholds the command's report until its files have arrived. A command that prints a report has written
// them even if it then fails, as a backup does that lacks a hostPath volume.
func (s *session) runAndDownload(ctx context.Context, command link.Command, in io.Reader, files map[string]string) error {
	var report strings.Builder
	runErr := s.run(ctx, command, streams{in: in, out: s.translated(&report)})
	failedAfterWriting := errors.As(runErr, new(handle.ExitCode)) && report.Len() > 0
	if runErr != nil && !failedAfterWriting {
		return runErr
	}

	for remote, local := range files {
		if err := s.downloadKept(ctx, remote, local); err != nil {
			return fmt.Errorf("%s was not replaced, because it could not be kept: %w", local, err)
		}
		if err := s.Download(ctx, remote, local); err != nil {
			return fmt.Errorf("%s was not written: %w", local, err)
		}
	}
	_, err := fmt.Fprint(s.cluster.Out, report.String())
	return cmp.Or(err, runErr)
}

// readsAnyFile reports whether root may name another user's file as an operand, as it may on the host.
func readsAnyFile(l handle.Command) bool { return l.Path == "image import" }

func useOf(l handle.Command, a handle.Argument) handle.FileUse {
	switch {
	case a.Value == "", settings.IsBucket(a.Value):
	case a.Flag != "":
		return a.File
	case l.Path == "restore" && isSnapshot(a.Value):
	case l.ReadsFiles:
		return handle.Input
	case l.WritesFiles:
		return handle.Output
	}
	return handle.NoFile
}

func isSnapshot(name string) bool {
	if name == "latest" { // as on a host, even if a file has that name
		return true
	}
	return name != filearg.Dash && !fspath.Exists(name) && (filepath.Base(name) == name || strings.HasPrefix(name, link.DefaultData))
}

// provide returns the path of a local file's copy for this session. An output that exists is copied too, because a
// command may refuse to replace it.
func (s *session) provide(ctx context.Context, local string, use handle.FileUse) (remote string, err error) {
	remote = "./" + randomSuffix() + "-" + filepath.Base(local)
	s.names = append(s.names, remote, local)
	if use == handle.Output {
		switch info, err := os.Stat(local); {
		case errors.Is(err, fs.ErrNotExist):
			_, err = os.Stat(filepath.Dir(local))
			return remote, err
		case err == nil && info.IsDir():
			return "", fmt.Errorf("%s is a directory: specify the file to write", local)
		case err == nil && !info.Mode().IsRegular():
			return "", fmt.Errorf("%s is not a regular file", local)
		}
	}
	return remote, s.Upload(ctx, local, remote)
}

func (c *cluster) SupportBundle(ctx context.Context, line handle.Command) error {
	if len(line.Values("")) == 0 {
		line = line.With(handle.Operand(time.Now().Format("proa-support-20060102-150405.tar.gz")))
	}
	return c.Run(ctx, line)
}

// Doctor checks the daemon before the container.
func (c *cluster) Doctor(ctx context.Context, line handle.Command) error {
	if err := c.Daemon.Check(ctx); err != nil {
		return orInterrupted(ctx, err)
	}
	return c.Run(ctx, line)
}

// Restore records the cluster, which may be new.
func (c *cluster) Restore(ctx context.Context, line handle.Command, opts handle.Restore) error {
	if filearg.Overwrites(opts.Export, cmp.Or(line.Values("")...)) { // the container sees two copies
		return errors.New("--export would overwrite the backup: specify another file")
	}
	if opts.VolumesDir != "" {
		return fmt.Errorf("--volumes-dir: %w", errVolumesDir)
	}
	release, err := c.acquire(ctx)
	if err != nil {
		return orInterrupted(ctx, err)
	}
	defer release()
	return c.within(ctx, line, func(s *session) error {
		if err := s.pass(ctx, line); err != nil || !s.holdsCluster(ctx) {
			return err
		}
		return c.save(ctx)
	})
}

// holdsCluster reports whether the cluster has been created, or that is unknown.
func (s *session) holdsCluster(ctx context.Context) (exists bool) {
	return s.Call(ctx, link.OpExists, link.DataDir(s.cluster.name)+"/cluster.json", &exists) != nil || exists
}

// Restart first refreshes the copies of the files that settings name.
func (c *cluster) Restart(ctx context.Context, line handle.Command) error {
	return c.within(ctx, line, func(s *session) error {
		if err := s.copyFiles(ctx); err != nil {
			return err
		}
		if err := s.pass(ctx, line); err != nil {
			return err
		}
		return s.awaitPorts(ctx)
	})
}
