package manifest

import (
	"strings"
	"testing"
)

func TestLongLastLine(t *testing.T) {
	for _, length := range []int{10, 4095, 4096, 4097, 8192} {
		documents, err := NewDecoder([]byte("a: 1\n" + "b: " + strings.Repeat("x", length-3)))
		if err != nil {
			t.Fatal(err)
		}
		var object map[string]any
		if err := documents.Decode(&object); err != nil || len(object) != 2 {
			t.Errorf("%d bytes: %d fields, %v", length, len(object), err)
		}
	}
}
