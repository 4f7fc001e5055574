package atomicfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReadJSON(t *testing.T) {
	path, value := filepath.Join(t.TempDir(), "f"), []int{1}
	if err := ReadJSON(path, &value); err != nil || len(value) != 1 {
		t.Errorf("without a file: %v, %v", value, err)
	}
	for text, want := range map[string]int{"[1, 2]": 2, "[": -1} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := ReadJSON(path, &value)
		if want < 0 && err == nil || want >= 0 && (err != nil || len(value) != want) {
			t.Errorf("%s: %v, %v", text, value, err)
		}
	}
}
