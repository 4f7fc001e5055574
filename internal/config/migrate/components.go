package migrate

import (
	"errors"
	"io/fs"
	"os"
)

// These migrations concern a component's private state. Each takes the operation with which the component writes it.

// UnsavedFlags saves the flags that are only in a server's arguments and its systemd unit. It must be called before the
// server is stopped.
func UnsavedFlags(settingsFile string, save func() error) error { return ifMissing(settingsFile, save) }

// UnrecordedLayers records which cached layers an adopted container has mounted.
func UnrecordedLayers(layersFile string, record func() error) error {
	return ifMissing(layersFile, record)
}

func ifMissing(path string, write func() error) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return write()
	}
	return nil
}

// StaleSolitary removes an etcd member's "never had peers" marker if the member does have peers.
func StaleSolitary(members int, removeMarker func() error) error {
	if members > 1 {
		return removeMarker()
	}
	return nil
}

// PublicContainerDir closes an adopted container's directory to other users, if it still exists.
func PublicContainerDir(restrict func() error) error {
	if err := restrict(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
