package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	v1 "k8s.io/api/core/v1"
)

// hostPath is the volume type for a file or directory on the host.
type hostPath struct{ *v1.HostPathVolumeSource }

var _ volumeType = hostPath{}

func (hostPath) plugin() string { return "kubernetes.io~host-path" }

func (h hostPath) setUp(context.Context, *Manager, *podVolume, *inputs) error {
	return checkHostPath(h.HostPathVolumeSource)
}

// hostPath returns the volume's path on the host. Like other CRI runtimes, it creates a missing path as a directory. If
// the hostPath's type field is set, setUp has already verified that the path exists.
func (h hostPath) hostPath(*podVolume) (string, error) {
	if _, err := os.Lstat(h.Path); errors.Is(err, fs.ErrNotExist) {
		return h.Path, os.MkdirAll(h.Path, 0o755)
	}
	return h.Path, nil
}

// hostPathKinds maps each hostPath type to the expected kind of file, as worded in error messages.
var hostPathKinds = map[v1.HostPathType]string{
	v1.HostPathDirectoryOrCreate: "directory",
	v1.HostPathDirectory:         "directory",
	v1.HostPathFileOrCreate:      "file",
	v1.HostPathFile:              "file",
	v1.HostPathSocket:            "socket file",
	v1.HostPathCharDev:           "character device",
	v1.HostPathBlockDev:          "block device",
}

// checkHostPath verifies that the path matches the source's type, and creates it if the type ends in OrCreate. An unset
// type is not checked.
func checkHostPath(source *v1.HostPathVolumeSource) error {
	if source.Type == nil || *source.Type == v1.HostPathUnset {
		return nil
	}
	expected, known := hostPathKinds[*source.Type]
	if !known {
		return fmt.Errorf("%s is an invalid volume type", *source.Type)
	}
	info, err := os.Stat(source.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && *source.Type == v1.HostPathDirectoryOrCreate:
		return os.MkdirAll(source.Path, 0o755)
	case errors.Is(err, fs.ErrNotExist) && *source.Type == v1.HostPathFileOrCreate:
		return createFile(source.Path)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("hostPath type check failed: %s is not a %s", source.Path, expected)
	case err != nil:
		return fmt.Errorf("hostPath type check failed, %s is not a %s, unable to determine its type: %w", source.Path, expected, err)
	}
	if have := kindOf(info.Mode()); have != expected {
		return fmt.Errorf("hostPath type check failed: %s is not a %s, it's a %s", source.Path, expected, have)
	}
	return nil
}

func kindOf(mode fs.FileMode) string {
	switch {
	case mode.IsDir():
		return "directory"
	case mode.IsRegular():
		return "file"
	case mode&fs.ModeSocket != 0:
		return "socket file"
	case mode&fs.ModeCharDevice != 0:
		return "character device"
	case mode&fs.ModeDevice != 0:
		return "block device"
	}
	return "other kind of file"
}

// createFile creates an empty file. Its directory must exist: FileOrCreate does not create it.
func createFile(name string) error {
	file, err := os.OpenFile(filepath.Clean(name), os.O_CREATE|os.O_RDONLY, 0o644)
	if err != nil {
		return err
	}
	return file.Close()
}
