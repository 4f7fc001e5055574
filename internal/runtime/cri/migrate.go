package cri

import (
	"errors"
	"io/fs"
)

// migratePublicContainerDir restricts the directory of an adopted container, which earlier releases let every user
// traverse.
func (s *Service) migratePublicContainerDir(id string, sb *sandbox) {
	if err := s.restrictContainerDir(id, sb); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Log.Error("Failed to restrict access to a container's root file system", "container", id, "err", err)
	}
}
