package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"

	"github.com/proa-project/proa/internal/sys/atomicfile"
)

// HostKeys returns the private keys in a file that is in no backup, the current one first. It adds a new one whenever the
// cluster has retired its keys, so that a leaked disk opens nothing later. The others only decrypt earlier data.
//
// The file is in the format of age-keygen, and changes in one step. Calls for one file must not overlap.
func HostKeys(file string, retirements int) ([]*age.HybridIdentity, error) {
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	var keys []*age.HybridIdentity
	var earlier strings.Builder
	for line := range strings.Lines(string(text)) {
		if key, err := age.ParseHybridIdentity(strings.TrimSpace(line)); err == nil {
			keys = append(keys, key)
			fmt.Fprintln(&earlier, key)
		}
	}
	if len(keys) > 0 && strings.HasPrefix(string(text), HostKeyText(keys[0], retirements)) {
		return keys, nil
	}

	key, err := age.GenerateHybridIdentity()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return nil, err
	}
	if err := atomicfile.Write(file, []byte(HostKeyText(key, retirements)+earlier.String()), 0o600); err != nil {
		return nil, err
	}
	return append([]*age.HybridIdentity{key}, keys...), nil
}

// HostKeyText returns a file for HostKeys whose key dates from that number of retirements.
func HostKeyText(key *age.HybridIdentity, retirements int) string {
	return fmt.Sprintf("# retirements: %d\n%s\n", retirements, key)
}
