package kind

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
)

func (h Host) newEnv() *cobra.Command {
	return &cobra.Command{
		Use: "env", Short: "Print the shell command that puts this kind on PATH", Example: `  eval "$(proa kind env)"`, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			link, err := h.link()
			switch dir := filepath.Dir(link); {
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
		Use: "path", Short: "Print the path of a link to proa that is called kind", Example: `  make test-e2e KIND="$(proa kind path)"`, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			link, err := h.link()
			if err == nil {
				fmt.Fprintln(h.Out, link)
			}
			return err
		},
	}
}

// link creates a link called kind in a directory that is specific to this binary's path.
func (h Host) link() (string, error) {
	dir, err := cachePath("bin", h.Executable)
	if err != nil {
		return "", err
	}
	path, create := filepath.Join(dir, "kind"), os.Symlink
	if runtime.GOOS == "windows" { // where symbolic links need privileges
		path, create = path+".exe", os.Link
	}
	own, _ := os.Stat(h.Executable)
	if linked, err := os.Stat(path); err == nil && !os.SameFile(own, linked) {
		_ = os.Remove(path) // left by an earlier version, or replaced by a Makefile that installs kind
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if err := create(h.Executable, path); !errors.Is(err, fs.ErrExist) {
		return path, err
	}
	return path, nil
}

// cachePath returns a path for a key in the user's cache directory.
func cachePath(purpose, key string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "proa-kind", fmt.Sprintf("%s-%.6x", purpose, sha256.Sum256([]byte(key)))), err
}

// quote returns text as one word of a POSIX shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
