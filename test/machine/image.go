package main

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

//go:embed image.sh
var imageScript string

// image is a directory with the files that QEMU boots from: vmlinuz, initrd, disk, and
// the SSH key of the machine's user.
type image struct{ dir string }

// openImage returns the cached image of a Debian release, and builds it first if none matches the current recipe.
func openImage(ctx context.Context, suite string) (image, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return image{}, err
	}
	machines := filepath.Join(cache, "proa", "machines")
	recipe := sha256.Sum256([]byte(imageScript))
	i := image{dir: filepath.Join(machines, fmt.Sprintf("%s-%x", suite, recipe[:4]))}
	if _, err := os.Stat(i.file("disk")); err == nil {
		return i, nil
	}
	fmt.Printf("making a machine of Debian %s in %s (some minutes, once)\n", suite, i.dir)
	outdated, err := filepath.Glob(filepath.Join(machines, suite+"-*"))
	if err != nil {
		return image{}, err
	}
	for _, dir := range outdated {
		if err := os.RemoveAll(dir); err != nil {
			return image{}, err
		}
	}
	if err := os.MkdirAll(i.dir, 0o700); err != nil {
		return image{}, err
	}
	cmd := exec.CommandContext(ctx, "bash", "-s", suite, i.dir)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(imageScript), os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return image{}, fmt.Errorf("make the image of Debian %s: %w", suite, err)
	}
	return i, nil
}

func (i image) file(name string) string { return filepath.Join(i.dir, name) }
