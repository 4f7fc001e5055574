package rootless

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/sys/resolvconf"
)

const resolverPath = "/etc/resolv.conf"

// readResolver returns a resolv.conf that works in another network namespace, bypassing systemd-resolved's loopback
// stub.
func readResolver() ([]byte, error) {
	text, err := os.ReadFile(resolvconf.Find(resolverPath))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// useResolver mounts text over the host's resolv.conf.
func useResolver(text []byte) error {
	if text == nil {
		return nil
	}
	own := filepath.Join("/run", "resolv.conf")
	if err := os.WriteFile(own, text, 0o644); err != nil {
		return err
	}
	if link, err := os.Readlink(resolverPath); err == nil { // to a directory below /run, which is empty now
		if !filepath.IsAbs(link) {
			link = filepath.Join(filepath.Dir(resolverPath), link)
		}
		if _, err := os.Stat(link); errors.Is(err, os.ErrNotExist) {
			return errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.WriteFile(link, text, 0o644))
		}
	}
	return os.NewSyscallError("mount "+resolverPath, unix.Mount(own, resolverPath, "", unix.MS_BIND, ""))
}
