package sandbox

import (
	"fmt"
	"os"
	"testing"
)

func TestDropKeepsTheOtherDescriptorsOfAFullStore(t *testing.T) {
	s, err := newFDStore()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	stored := 0
	for s.Put(fmt.Sprintf("c%d/stdout", stored), int(null.Fd())) == nil {
		stored++
	}
	if err := s.Drop("c1/"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		files, err := s.Files()
		if err != nil || len(files) != stored-1 || files["c1/stdout"] != nil {
			t.Errorf("%d of %d descriptors are left, %v", len(files), stored, err)
		}
		for _, f := range files {
			_ = f.Close()
		}
	}
}
