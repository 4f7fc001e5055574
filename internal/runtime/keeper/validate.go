package keeper

import (
	"fmt"
	"strings"
)

// Protocol is the version of the protocol between proa and the keeper.
const Protocol = 1

// validateID checks that id is valid for libcontainer and safe to use as a file or cgroup name. It avoids regexp,
// because this binary is re-executed as each container's init process, which would compile the pattern every time.
func validateID(kind, id string) error {
	ok := id != "" && len(id) <= 128 && id[0] != '.' && id[0] != '-'
	for i := 0; ok && i < len(id); i++ {
		c := id[i]
		ok = c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' ||
			c == '_' || c == '+' || c == '-' || c == '.'
	}
	if !ok {
		return fmt.Errorf("%s ID %q: %w", kind, id, ErrInvalid)
	}
	return nil
}

func validateCgroup(path string) error {
	if path == "" {
		return nil
	}
	if !strings.HasPrefix(path, "/") || path == "/" {
		return fmt.Errorf("cgroup %q is not an absolute path below the root: %w", path, ErrInvalid)
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return fmt.Errorf("cgroup %q is not a clean path: %w", path, ErrInvalid)
		}
	}
	return nil
}

// Validate returns an error that wraps ErrInvalid if the request is not valid.
func (s *Sandbox) Validate() error {
	if err := validateID("sandbox", s.ID); err != nil {
		return err
	}
	if err := validateCgroup(s.Cgroup); err != nil {
		return err
	}
	if len(s.Hostname) > 64 {
		return fmt.Errorf("hostname %q is longer than 64 characters: %w", s.Hostname, ErrInvalid)
	}
	if s.HostPID && s.SharePID {
		return fmt.Errorf("HostPID and SharePID are mutually exclusive: %w", ErrInvalid)
	}
	if (len(s.UIDMappings) == 0) != (len(s.GIDMappings) == 0) {
		return fmt.Errorf("a user namespace requires both UID and GID mappings: %w", ErrInvalid)
	}
	if s.ShmSize < 0 {
		return fmt.Errorf("size of /dev/shm %d: %w", s.ShmSize, ErrInvalid)
	}
	return nil
}

// Validate returns an error that wraps ErrInvalid if the request is not valid.
func (c *Container) Validate() error {
	if err := validateID("container", c.ID); err != nil {
		return err
	}
	if err := validateID("sandbox", c.SandboxID); err != nil {
		return err
	}
	switch {
	case c.Spec == nil, c.Spec.Process == nil, c.Spec.Root == nil, c.Spec.Linux == nil:
		return fmt.Errorf("container %s: spec needs process, root and linux: %w", c.ID, ErrInvalid)
	case len(c.Spec.Process.Args) == 0:
		return fmt.Errorf("container %s: no command specified: %w", c.ID, ErrInvalid)
	}
	return validateCgroup(c.Spec.Linux.CgroupsPath)
}

// Validate returns an error that wraps ErrInvalid if the request is not valid.
func (e *Exec) Validate() error {
	if err := validateID("container", e.ContainerID); err != nil {
		return err
	}
	if e.Process == nil || len(e.Process.Args) == 0 {
		return fmt.Errorf("exec in %s: no command specified: %w", e.ContainerID, ErrInvalid)
	}
	return nil
}
