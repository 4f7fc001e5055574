package bundle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/proa-project/proa/internal/config/layout"
	"github.com/proa-project/proa/internal/config/persist"
	"github.com/proa-project/proa/internal/config/settings"
	"github.com/proa-project/proa/internal/sys/process"
)

func hostParts(s Source) []Part {
	l := s.Layout
	return []Part{
		{"cluster.json", tail(l.Cluster())},
		{"flags.txt", func(_ context.Context, w io.Writer) error { return writeFlags(w, process.Arguments(s.PID)) }},
		{"settings.txt", func(_ context.Context, w io.Writer) error {
			args, err := savedFlags(l)
			return errors.Join(err, writeFlags(w, args))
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

// savedFlags returns the settings with which the cluster would start, including the secret ones.
func savedFlags(l layout.Layout) ([]string, error) {
	saved, err := persist.Load(persist.Path(l))
	return persist.WithOverrides(l, saved).Arguments(), err
}

func writeFlags(w io.Writer, args []string) error {
	shown, _ := splitFlags(args)
	_, err := io.WriteString(w, strings.Join(shown, "\n"))
	return err
}

// splitFlags returns a server's arguments with secret values redacted, and separately the secret values.
func splitFlags(args []string) (shown, hidden []string) {
	previous := ""
	for _, arg := range args {
		flag, value, inline := strings.Cut(arg, "=")
		prefix := flag + "="
		if !inline || !strings.HasPrefix(flag, "--") { // it may be the value of the previous argument
			flag, value, prefix = previous, arg, ""
		}

		switch name, isFlag := strings.CutPrefix(flag, "--"); {
		case isFlag && settings.Secret.Has(name):
			hidden = append(hidden, value)
			value = redacted
		case isFlag && name == "kubelet-settings":
			var found []string
			value, found = splitKubeletSettings(value)
			hidden = append(hidden, found...)
		}
		shown = append(shown, prefix+value)
		previous = arg
	}
	return shown, hidden
}

// splitKubeletSettings redacts the fields that are equivalent to the secret flags --manifest-url and --manifest-url-header.
func splitKubeletSettings(text string) (shown string, hidden []string) {
	var fields map[string]any
	var secret struct {
		StaticPodURL       string
		StaticPodURLHeader map[string][]string
	}
	if errors.Join(yaml.Unmarshal([]byte(text), &fields), yaml.Unmarshal([]byte(text), &secret)) != nil {
		return redacted, nil
	}

	hidden = []string{secret.StaticPodURL}
	for _, values := range secret.StaticPodURLHeader {
		hidden = append(hidden, values...)
	}
	for name := range fields {
		if strings.HasPrefix(name, "staticPodURL") {
			fields[name] = redacted
		}
	}
	encoded, _ := json.Marshal(fields) // they were decoded from JSON
	return string(encoded), hidden
}
