package bundle

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/process"
)

func hostParts(s Source) []Part {
	l := s.Layout
	return []Part{
		{"cluster.json", tail(l.Cluster())},
		{"flags.txt", func(_ context.Context, w io.Writer) error {
			shown, _ := splitFlags(process.Arguments(s.PID))
			_, err := io.WriteString(w, strings.Join(shown, "\n"))
			return err
		}},
		{"log/proa.log", reducedLog(l.ServerLog())},
		{"log/proa.log.1", reducedLog(l.ServerLog() + ".1")},
		{"log/keeper.log", reducedLog(l.KeeperLog())},
		{"host.txt", commands("uname -a", "cat /etc/os-release /proc/loadavg /proc/meminfo")},
		{"routes.txt", commands("ip address", "ip rule", "ip -6 rule", "ip route show table all", "cat /proc/net/route")},
		{"firewall.txt", commands("nft list ruleset", "iptables-legacy-save", "ip6tables-legacy-save")},
	}
}

// tail copies the last lines of a file, if it exists.
func tail(path string) func(context.Context, io.Writer) error {
	return func(_ context.Context, w io.Writer) error {
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		defer f.Close()
		size, err := f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(io.NewSectionReader(f, max(0, size-fileLimit), min(size, fileLimit)))
		if size > fileLimit {
			_, text, _ = bytes.Cut(text, []byte("\n"))
		}
		_, writeErr := w.Write(text)
		return errors.Join(err, writeErr)
	}
}

// commands returns a function that runs the command lines and writes their output. The function fails only if every
// command fails, because the installed tools vary between hosts.
func commands(lines ...string) func(context.Context, io.Writer) error {
	return func(ctx context.Context, w io.Writer) error {
		var failed []error
		for _, line := range lines {
			fmt.Fprintln(w, "$", line)
			words := strings.Fields(line)
			cmd := exec.CommandContext(ctx, words[0], words[1:]...)
			cmd.Stdout, cmd.Stderr = w, w
			if err := cmd.Run(); err != nil {
				fmt.Fprintln(w, err)
				failed = append(failed, err)
			}
		}
		if len(failed) < len(lines) {
			return nil
		}
		return errors.Join(failed...)
	}
}

// splitFlags returns a server's arguments with secret values redacted, and separately the secret values.
func splitFlags(args []string) (shown, hidden []string) {
	valueFollows := false
	for _, arg := range args {
		name, value, inline := strings.Cut(arg, "=")
		secret := name == "--token" || strings.HasPrefix(name, "--") && settings.Secret.Has(name[2:])
		switch {
		case valueFollows:
			arg, hidden = redacted, append(hidden, arg)
		case secret && inline:
			arg, hidden = name+"="+redacted, append(hidden, value)
		}
		shown, valueFollows = append(shown, arg), secret && !inline
	}
	return shown, hidden
}
