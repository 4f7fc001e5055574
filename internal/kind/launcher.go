package kind

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/proa-project/proa/internal/sys/trust"
)

func (h Host) newEnv() *cobra.Command {
	return &cobra.Command{
		Use: "env", Short: "Print the shell command that puts this kind on PATH", Example: `  eval "$(proa kind env)"`, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			path, err := h.launcher()
			switch dir := filepath.Dir(path); {
			case err != nil:
			case runtime.GOOS == "windows":
				fmt.Fprintf(h.Out, "$env:PATH = '%s;' + $env:PATH\n", strings.ReplaceAll(dir, "'", "''"))
			default: // fish accepts this too
				fmt.Fprintf(h.Out, "export PATH=%s:\"$PATH\"\n", quote(dir))
			}
			return err
		},
	}
}

func (h Host) newPath() *cobra.Command {
	return &cobra.Command{
		Use: "path", Short: "Print the path of an executable called kind that runs proa",
		Example: `  make test-e2e KIND="$(proa kind path)"`, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			path, err := h.launcher()
			if err == nil {
				fmt.Fprintln(h.Out, path)
			}
			return err
		},
	}
}

// launcher provides an executable called kind that runs proa, in a directory that is specific to this binary's path. It
// is never a link, because Makefiles download kind to that path, and would overwrite proa.
func (h Host) launcher() (string, error) {
	dir, err := cachePath("bin", h.Executable)
	if err != nil {
		return "", err
	}

	path := filepath.Join(dir, "kind")
	content := fmt.Appendf(nil, "#!/bin/sh\nexec %s kind \"$@\"\n", quote(h.Executable))
	if runtime.GOOS == "windows" { // where only a shell can start a script
		path += ".exe"
		if content, err = os.ReadFile(h.Executable); err != nil {
			return "", err
		}
	}

	switch present, err := trust.ReadFile(path); {
	case err != nil:
	case bytes.Equal(present, content):
		return path, nil
	case runtime.GOOS != "windows": // there, every upgrade changes the content
		h.log("WARNING: restoring %s, which was overwritten. If a script downloads kind there, set $%s to the version that it wants",
			path, versionEnv)
	}
	return path, writeCached(path, content, 0o755)
}

// quote returns text as one word of a POSIX shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
