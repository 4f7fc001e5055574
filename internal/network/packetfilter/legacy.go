package packetfilter

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
	"github.com/proa-project/proa/internal/sys/osthread"
)

// legacyFilter is the legacy ip_tables packet filter of one IP family. It is invisible to nftables, and is managed with
// the iptables-legacy binaries.
type legacyFilter struct {
	family     *nft.Family
	executable string
	tables     string // the file that lists the tables in use
}

var legacyFilters = [...]legacyFilter{
	{nft.IPv4, "iptables-legacy", "/proc/thread-self/net/ip_tables_names"},
	{nft.IPv6, "ip6tables-legacy", "/proc/thread-self/net/ip6_tables_names"},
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

// read returns the filter table, which has no chains unless it is in use.
func (l legacyFilter) read() (t firewall.Table, err error) {
	if inUse, err := l.inUse(); err != nil || !inUse {
		return t, err
	}
	listing, err := l.run("-S")
	if err != nil {
		return t, err
	}
	return firewall.ParseLegacy(l.family, listing), nil
}

// syncLegacy updates the cluster's rules in the legacy filter tables, and returns those that are in use. A table that
// cannot be listed, for example while another program holds the lock, is returned as last seen, so that its bans stay.
func (f *Filter) syncLegacy() (tables []firewall.Table, err error) {
	syncAll := func() (failed error) {
		for i, l := range legacyFilters {
			t, err := l.sync(f.config.ClusterID, !f.config.LeaveFirewalls)
			failed = errors.Join(failed, err)
			if err == nil || t.Chains != nil {
				f.legacy[i] = t
			}
			if f.legacy[i].Chains != nil {
				tables = append(tables, f.legacy[i])
			}
		}
		return failed
	}

	if f.config.NetNS == 0 {
		err = syncAll()
	} else {
		err = osthread.Do(func() error {
			if err := unix.Setns(f.config.NetNS, unix.CLONE_NEWNET); err != nil {
				return fmt.Errorf("enter the firewall's network namespace: %w", err)
			}
			return syncAll()
		})
	}
	return tables, err
}

// maxLegacyEdits ends a sync that competes with another program for a rule's place.
const maxLegacyEdits = 100

// sync applies the table's Plan. It lists the rules again after each edit, because their numbers change.
func (l legacyFilter) sync(clusterID string, open bool) (t firewall.Table, err error) {
	for range maxLegacyEdits {
		listed, err := l.read()
		if errors.Is(err, errNoLegacyBinary) && !open {
			return t, nil // without the binary, we cannot have installed any rules
		}
		if err != nil {
			return t, err
		}

		t = listed
		edits := t.Plan(clusterID, open)
		if len(edits) == 0 {
			return t, nil
		}
		if _, err := l.run(legacyArguments(edits[0])...); err != nil {
			return t, err
		}
	}
	return t, fmt.Errorf("%s: another program keeps changing the rules for pod traffic", l.executable)
}

func legacyArguments(e firewall.Edit) []string {
	command := []string{"-I", e.Chain, strconv.FormatUint(e.Handle, 10)}
	if e.Delete {
		command = []string{"-D", e.Chain} // not by number, which may be another rule's by now
	} else if e.Handle == 0 {
		command = []string{"-A", e.Chain}
	}
	return append(command, "-m", "mark", "--mark", fmt.Sprintf("%#x/%#[1]x", e.Mark), "-m", "comment", "--comment", e.Comment, "-j", "ACCEPT")
}
