package packetfilter

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/network/packetfilter/firewall"
)

const (
	firewalldName = "org.fedoraproject.FirewallD1"
	firewalldPath = "/org/fedoraproject/FirewallD1"
	// firewalldTimeout limits a D-Bus session, whose calls block while firewalld reloads.
	firewalldTimeout = 15 * time.Second
)

// firewalld is a session with firewalld's D-Bus interface (firewalld.dbus(5)), the only way to change its table once
// firewalld owns the table. Only the runtime configuration is changed. A reload discards the runtime configuration and
// rewrites the table, which the nftables monitor reports, so Run applies the changes again.
type firewalld struct {
	ctx       context.Context
	object    dbus.BusObject
	clusterID string
}

// errNoFirewalld means that firewalld is not reachable on the system bus.
var errNoFirewalld = errors.New("firewalld does not respond on the system D-Bus")

// errStrictForwardPorts is for a setting that precedes all zones, and that only the administrator may change.
var errStrictForwardPorts = errors.New("firewalld rejects all connections to Services, host ports and the cluster's DNS, because it " +
	"has StrictForwardPorts=yes: set that to no in /etc/firewalld/firewalld.conf, and run `sudo firewall-cmd --reload`")

func withFirewalld(clusterID string, do func(firewalld) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), firewalldTimeout)
	defer cancel()
	conn, err := dbus.ConnectSystemBus(dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("%w: %w", errNoFirewalld, err)
	}
	defer conn.Close()
	d := firewalld{ctx, conn.Object(firewalldName, firewalldPath), clusterID}
	if err := d.call("getDefaultZone").Err; err != nil {
		return fmt.Errorf("%w: %w", errNoFirewalld, err)
	}
	return do(d)
}

func (d firewalld) call(method string, args ...any) *dbus.Call {
	return d.object.CallWithContext(d.ctx, firewalldName+"."+method, dbus.FlagNoAutoStart, args...)
}

// clusterLinks returns the links on which pod traffic arrives. A trailing * matches any suffix.
func clusterLinks(clusterID string) []string {
	return []string{nft.PodLinkPrefix(clusterID) + "*", nft.VXLANLink(clusterID), nft.WireGuardLink(clusterID)}
}

// open configures firewalld to accept pod traffic, and what the rich rules match. A link that the administrator has
// assigned to another zone stays there.
func (d firewalld) open(matches []string) error {
	return errors.Join(d.moveLinks("", "zone.addInterface"), d.setRules(matches))
}

// close removes the cluster's interfaces and rich rules from firewalld.
func (d firewalld) close() error {
	return errors.Join(d.moveLinks(firewall.TrustedZone, "zone.removeInterface"), d.setRules(nil))
}

// moveLinks adds the cluster's interfaces to the trusted zone or removes them from it, depending on the D-Bus method.
// It changes only interfaces whose current zone equals the from argument, where "" means no zone.
func (d firewalld) moveLinks(from, method string) error {
	for _, link := range clusterLinks(d.clusterID) {
		link = strings.Replace(link, "*", "+", 1) // firewalld's wildcard
		var zone string
		err := d.call("zone.getZoneOfInterface", link).Store(&zone)
		if err == nil && zone == from {
			err = d.call(method, firewall.TrustedZone, link).Err
		}
		if err != nil {
			return fmt.Errorf("zone of %s: %w", link, err)
		}
	}
	return nil
}

// setRules replaces the cluster's rich rules. The default zone and all active zones get them, because a peer may be reached
// through any zone. The other zones lose those that they got while they were active.
func (d firewalld) setRules(matches []string) error {
	var fallback string
	var zones []string
	var active map[string]map[string][]string
	err := errors.Join(d.call("getDefaultZone").Store(&fallback), d.call("zone.getZones").Store(&zones),
		d.call("zone.getActiveZones").Store(&active))
	if err != nil {
		return fmt.Errorf("list zones: %w", err)
	}

	for _, zone := range zones {
		var wanted []string
		if _, isActive := active[zone]; isActive || zone == fallback {
			wanted = slices.Clone(matches)
		}
		if len(active[zone]["sources"]) > 0 && d.bans(zone) {
			wanted = slices.DeleteFunc(wanted, isForAnyone)
		}
		if err := d.setRulesIn(zone, wanted); err != nil {
			return fmt.Errorf("rich rules of zone %s: %w", zone, err)
		}
	}
	return nil
}

// bans reports whether a zone has the target DROP or REJECT, which bans its sources. After an error, it returns true.
func (d firewalld) bans(zone string) bool {
	var settings map[string]any
	if d.call("zone.getZoneSettings2", zone).Store(&settings) != nil {
		return true
	}
	target, _ := settings["target"].(string)
	return target == "DROP" || strings.Contains(target, "REJECT")
}

func isForAnyone(match string) bool { return !strings.Contains(match, " source address=") }

func (d firewalld) setRulesIn(zone string, matches []string) error {
	// firewalld's rich rules cannot have comments, so a priority derived from the cluster ID marks the rules as ours.
	// The priority is positive so that the administrator's rules take precedence.
	prefix := fmt.Sprintf(`rule priority="%d" `, 10000+crc32.ChecksumIEEE([]byte(d.clusterID))%20000)
	const suffix = " accept"
	missing := map[string]bool{}
	for _, match := range matches {
		missing[prefix+match+suffix] = true
	}

	var rules []string
	if err := d.call("zone.getRichRules", zone).Store(&rules); err != nil {
		return err
	}
	var failed []error
	for _, rule := range rules {
		if !missing[rule] && strings.HasPrefix(rule, prefix) && strings.HasSuffix(rule, suffix) {
			failed = append(failed, d.call("zone.removeRichRule", zone, rule).Err)
		}
		delete(missing, rule)
	}
	for rule := range missing {
		failed = append(failed, d.call("zone.addRichRule", zone, rule, int32(0)).Err) // 0: no timeout
	}
	return errors.Join(failed...)
}

// openOwned allows pod traffic through a table that another process owns exclusively. Only firewalld is supported; for
// other owners it returns an error with instructions.
func (f *Filter) openOwned(table firewall.Table) error {
	if table.ID.Name != firewall.FirewalldTable {
		inside, outside := firewall.AcceptRules(f.config.ClusterID)
		return fmt.Errorf("another process owns the nftables table %s, which may drop pod traffic: configure it to end its input, "+
			"forward and output chains with `meta mark & %#x != 0 accept`, and start proa with --host-firewalls untouched",
			table.ID, inside.Mark|outside.Mark)
	}
	if err := withFirewalld(f.config.ClusterID, func(d firewalld) error { return d.open(f.richMatches()) }); err != nil {
		return fmt.Errorf("firewalld rejects the packets of pods, and configuring it failed (%w): set NftablesTableOwner=no in /etc/firewalld/firewalld.conf and restart firewalld", err)
	}
	if table.RejectsTranslated() {
		return errStrictForwardPorts
	}
	return nil
}

// openedSets are the sets from which richMatches is made.
var openedSets = []string{nft.TunnelPeers, nft.OtherNodes, nft.EndpointSockets, nft.PublishedSockets}

// richMatches returns what other firewalls accept in their input chains by nft.OutsideMark, in the syntax and order in
// which firewalld lists rich rules. It may have duplicates.
func (f *Filter) richMatches() (matches []string) {
	family := func(a netip.Addr) string {
		if a.Is4() {
			return `family="ipv4"`
		}
		return `family="ipv6"`
	}

	for _, s := range f.sockets(nft.PublishedSockets) {
		matches = append(matches, family(s.addr)+" "+s.match)
	}
	source := func(key string) string {
		addr, _ := netip.AddrFromSlice([]byte(key))
		return fmt.Sprintf(`%s source address="%s" `, family(addr), addr)
	}
	peers := f.keys(nft.TunnelPeers)
	for _, key := range peers {
		matches = append(matches, source(key)+fmt.Sprintf(`port port="%d-%d" protocol="udp"`, nft.VXLANPort, nft.WireGuardPort))
	}

	nodes := append(f.keys(nft.OtherNodes), peers...)
	for _, s := range f.sockets(nft.EndpointSockets) {
		for _, key := range nodes {
			if len(key) == len(s.addr.AsSlice()) {
				matches = append(matches, source(key)+s.match)
			}
		}
	}
	return matches
}

// socket is an element of nft.EndpointSockets or nft.PublishedSockets, with the part of a rich rule that matches it.
type socket struct {
	addr  netip.Addr
	match string
}

var protocolNames = map[byte]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp", unix.IPPROTO_SCTP: "sctp"}

// sockets returns the elements of a set, apart from those that are reached through the tunnels.
func (f *Filter) sockets(set string) (all []socket) {
	for _, key := range f.keys(set) {
		size := len(key) - 8 // the protocol and the port are each padded to 4 bytes
		addr, _ := netip.AddrFromSlice([]byte(key[:size]))
		port := binary.BigEndian.Uint16([]byte(key[size+4:]))
		if !slices.Contains(f.config.NodeAddrs, addr) {
			match := fmt.Sprintf(`destination address="%s" port port="%d" protocol="%s"`, addr, port, protocolNames[key[size]])
			all = append(all, socket{addr, match})
		}
	}
	return all
}

// keys returns the elements of the sets with a name, in all tables.
func (f *Filter) keys(set string) (keys []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.tables {
		for _, e := range t.Elements[set] {
			keys = append(keys, e.Key)
		}
	}
	return keys
}

// closeOwned removes the cluster's runtime settings from firewalld, once: later ones are the administrator's. It succeeds
// if firewalld is not running, because runtime settings are discarded when firewalld stops.
func (f *Filter) closeOwned(table nft.TableID) error {
	if table.Name != firewall.FirewalldTable || f.firewalldClosed {
		return nil
	}
	if err := withFirewalld(f.config.ClusterID, firewalld.close); err != nil && !errors.Is(err, errNoFirewalld) {
		return fmt.Errorf("firewalld: %w", err)
	}
	f.firewalldClosed = true
	return nil
}
