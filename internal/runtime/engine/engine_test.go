package engine

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func script(t *testing.T, text string) Engine {
	path := filepath.Join(t.TempDir(), "engine")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text), 0o755); err != nil {
		t.Fatal(err)
	}
	return Engine{Binary: path}
}

func TestFailuresHaveTheEnginesMessages(t *testing.T) {
	down := script(t, "echo no daemon >&2; exit 1")
	engines := []Engine{{Binary: "absent-engine"}, down, down}
	_, err := Find(t.Context(), engines, "app")
	if err == nil || !strings.Contains(err.Error(), "absent-engine: not installed") || strings.Count(err.Error(), "no daemon") != 1 {
		t.Errorf("without the image: %v", err)
	}
	breaks := script(t, `[ $2 = save ] || exec echo sha256:abc; printf "part of $4"; echo disk full >&2; exit 1`)
	found, err := Find(t.Context(), append(engines, breaks), "app")
	if err != nil {
		t.Fatal(err)
	}
	archive, err := found.Save(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	if data, err := io.ReadAll(archive); string(data) != "part of abc" || err == nil || !strings.Contains(err.Error(), "disk full") {
		t.Errorf("a failed save: %q, %v", data, err)
	}
}
