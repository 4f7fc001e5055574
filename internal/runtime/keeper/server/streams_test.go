package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/proa-project/proa/internal/runtime/keeper"
)

func TestReopenRestoresALogThatAdoptionCouldNotOpen(t *testing.T) {
	var st keeper.ContainerStatus
	st.LogPath = filepath.Join(t.TempDir(), "0.log")
	if err := os.Mkdir(st.LogPath, 0o700); err != nil {
		t.Fatal(err)
	}
	s, _ := adoptStreams(t.TempDir(), st, nil)
	defer s.close()
	if s.file.Reopen() == nil {
		t.Error("Reopen succeeded although the log is a directory")
	}
	if err := os.Remove(st.LogPath); err != nil {
		t.Fatal(err)
	}
	if err := s.file.Reopen(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.file.Write([]byte("line\n")); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(st.LogPath); string(got) != "line\n" {
		t.Errorf("log = %q, %v", got, err)
	}
}
