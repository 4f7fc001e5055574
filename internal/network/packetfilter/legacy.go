package packetfilter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/proa-project/proa/internal/network/nft"
)

// legacyFilter is the legacy ip_tables packet filter of one IP family. It is invisible to nftables, and is managed with
// the iptables-legacy binaries.
type legacyFilter struct {
	executable string
	tables     string // the file that lists the tables in use
}

var legacyFilters = []legacyFilter{
	{"iptables-legacy", "/proc/thread-self/net/ip_tables_names"},
	{"ip6tables-legacy", "/proc/thread-self/net/ip6_tables_names"},
}

// errNoLegacyBinary means that the host has no iptables binary that can modify ip_tables rules.
var errNoLegacyBinary = errors.New("cannot allow pod traffic through the host's legacy ip_tables rules, because iptables-legacy is not installed: install the iptables package")

// inUse reports whether the legacy filter table is in use.
func (l legacyFilter) inUse() (bool, error) {
	tables, err := os.ReadFile(l.tables)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return strings.Contains(string(tables), "filter\n"), err
}

func (l legacyFilter) run(args ...string) (string, error) {
	cmd := exec.Command(l.executable, append([]string{"--wait", "5"}, args...)...)
	out, err := cmd.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		return "", errNoLegacyBinary
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

func legacyRule(mark string) []string {
	bits := fmt.Sprintf("%#x/%#x", nft.AcceptMark, nft.AcceptMark)
	return []string{"-m", "mark", "--mark", bits, "-m", "comment", "--comment", mark, "-j", "ACCEPT"}
}

var legacyChains = []string{"INPUT", "FORWARD", "OUTPUT"}

// openLegacy inserts the accept rules into the legacy ip_tables filter. It is the counterpart of openFirewalls.
func openLegacy(mark string) error {
	var failed []error
	for _, l := range legacyFilters {
		failed = append(failed, l.open(mark))
	}
	return errors.Join(failed...)
}

func (l legacyFilter) open(mark string) error {
	inUse, err := l.inUse()
	if err != nil || !inUse {
		return err
	}
	rules, err := l.run("-S")
	if err != nil {
		return err
	}
	if !strings.Contains(rules, "DROP") && !strings.Contains(rules, "REJECT") {
		return nil
	}
	for _, chain := range legacyChains {
		if hasLegacyRule(rules, chain, mark) {
			continue
		}
		if _, err := l.run(append([]string{"-I", chain}, legacyRule(mark)...)...); err != nil {
			return err
		}
	}
	return nil
}

func closeLegacy(mark string) error {
	var failed []error
	for _, l := range legacyFilters {
		failed = append(failed, l.close(mark))
	}
	return errors.Join(failed...)
}

func (l legacyFilter) close(mark string) error {
	inUse, err := l.inUse()
	if err != nil || !inUse {
		return err
	}
	rules, err := l.run("-S")
	if errors.Is(err, errNoLegacyBinary) {
		return nil // without the binary, we cannot have installed any rules
	}
	for _, chain := range legacyChains {
		if err == nil && hasLegacyRule(rules, chain, mark) {
			_, err = l.run(append([]string{"-D", chain}, legacyRule(mark)...)...)
		}
	}
	return err
}

// hasLegacyRule reports whether the `iptables -S` output contains a rule in the given chain whose --comment value
// equals mark.
func hasLegacyRule(rules, chain, mark string) bool {
	for line := range strings.Lines(rules) {
		if strings.HasPrefix(line, "-A "+chain+" ") && strings.Contains(line, "--comment "+mark+" ") {
			return true
		}
	}
	return false
}
