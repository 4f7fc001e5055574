package hosts

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/proa-project/proa/test/lib/harness"
)

// The neighbour is the Lab's switch. All ports that the rules name are in testedPorts.
const (
	neighbour4, neighbour6 = "198.18.7.254", "2001:db8:7::fe"
	testedPorts            = "30000-30099"
	strangersMAC           = "02:00:00:00:00:99"
)

// product is a firewall from Debian. Its scripts run only on isolated hosts, which have a private /etc.
type product struct {
	name                string
	start, reload, stop string
	reset               string // restores the configuration of start
	rules               []ruleSet
}

// ruleSet is a change of a firewall's default configuration, with what the neighbour then reaches.
type ruleSet struct {
	name, script string
	// listener is for a plain listener of the host, and so for all ports but the published ones.
	listener, published bool
	// bySource is set if other clients than the neighbour get through, so that the status lists every port as exposed.
	bySource bool
	// unknown is set if the rules have a condition that proa cannot evaluate.
	unknown bool
	// limited is set if the kernel's verdict for a socket changes with the number of attempts.
	limited bool
}

func products(s harness.Shell) []product {
	s.Helper()
	unpacked := filepath.Join(filepath.Dir(harness.Binary(s)), "firewalld")
	return []product{
		ufw("nft"),
		firewalld("firewalld", "", "firewalld"),
		firewalld("firewalld-2", fmt.Sprintf(overlayFirewalld, unpacked), fmt.Sprintf(unpackedFirewalld, unpacked)),
		ufw("legacy"), // last, because its tables cannot be deleted
	}
}

func ufw(backend string) product {
	ports := strings.Replace(testedPorts, "-", ":", 1)
	each := func(action string) string { return fmt.Sprintf("ufw %s %s/tcp; ufw %[1]s %[2]s/udp\n", action, ports) }
	fromNeighbour := func(action string) string {
		return fmt.Sprintf("ufw %s from %s; ufw %[1]s from %[3]s\n", action, neighbour4, neighbour6)
	}
	byMAC := fmt.Sprintf(`sed -i 's/^COMMIT/-A ufw-before-input -m mac --mac-source %s -j ACCEPT\n&/' /etc/ufw/before.rules
		sed -i 's/^COMMIT/-A ufw6-before-input -m mac --mac-source %[1]s -j ACCEPT\n&/' /etc/ufw/before6.rules; ufw reload`, strangersMAC)

	return product{
		name: "ufw-" + backend,
		start: fmt.Sprintf(`for tool in iptables ip6tables; do
				for variant in "" -restore -save; do ln -sf /usr/sbin/$tool-%s$variant /etc/alternatives/$tool$variant; done
			done
			[ -d /run/ufw.new ] || cp -a /etc/ufw /run/ufw.new
			ufw allow from 198.18.7.0/25 to any port 6443 proto tcp; ufw --force enable
			cp -a /etc/ufw /run/ufw.started`, backend),
		reset:  "cp -a /run/ufw.started/. /etc/ufw; ufw default allow outgoing; ufw reload",
		reload: "ufw reload",
		stop: `ufw default allow outgoing; ufw disable; /lib/ufw/ufw-init flush-all
			cp -a /run/ufw.new/. /etc/ufw; rm -r /run/ufw.started`,
		rules: []ruleSet{
			{name: "allow", script: each("allow"), listener: true, published: true},
			{name: "deny", script: each("deny")},
			{name: "allow-the-neighbour", script: fromNeighbour("allow"), listener: true, published: true},
			{name: "ban", script: fromNeighbour("deny") + each("allow"), bySource: true},
			{name: "allow-a-mac-address", script: byMAC, published: true, unknown: true},
			{name: "limit", script: each("limit"), unknown: true, limited: true},
		},
	}
}

// Debian 13's firewalld owns its table. It runs with its own libraries, and replaces the files of the host's.
const (
	overlayFirewalld = `python=usr/lib/python3/dist-packages
		for dir in usr/lib/firewalld $python/firewall $python/nftables usr/bin/firewall-cmd; do
			mount --bind %[1]s/$dir /$dir
		done
		rm -r /etc/firewalld; cp -a %[1]s/etc/firewalld /etc`
	unpackedFirewalld = `%[1]s/usr/lib/*-linux-gnu/ld-linux-*.so.? --library-path %[1]s/usr/lib/*-linux-gnu \
		/usr/bin/python3 %[1]s/usr/sbin/firewalld`
)

func firewalld(name, prepare, daemon string) product {
	rich := func(format string, args ...any) string {
		return "firewall-cmd --add-rich-rule='rule " + fmt.Sprintf(format, args...) + "'\n"
	}
	each := func(rule string) string { return rich(rule, testedPorts, "tcp") + rich(rule, testedPorts, "udp") }
	allow := fmt.Sprintf("firewall-cmd --add-port=%s/tcp --add-port=%[1]s/udp\n", testedPorts)
	byMAC := each("source mac=" + strangersMAC + " port port=%s protocol=%s accept")
	inZone := func(zone string) string {
		return fmt.Sprintf("firewall-cmd --zone=%s --add-source=%s --add-source=%s\n", zone, neighbour4, neighbour6)
	}
	const newZone = `firewall-cmd --permanent --new-zone=banned; firewall-cmd --permanent --zone=banned --set-target=REJECT
		firewall-cmd --reload
		`

	return product{
		name: name,
		start: prepare + `
			[ -d /run/dbus ] || { mkdir /run/dbus; dbus-daemon --system --fork --nopidfile; }
			` + daemon + ` --nofork --nopid --log-target file </dev/null >/dev/null 2>&1 &
			echo $! >/run/firewalld.pid; eventually firewall-cmd --state
			firewall-cmd --permanent --add-rich-rule='rule family=ipv4 source address=198.18.7.0/25 port port=6443 protocol=tcp accept'
			firewall-cmd --reload; cp -a /etc/firewalld /run/firewalld.started`,
		reset:  "rm -f /etc/firewalld/zones/*; cp -a /run/firewalld.started/. /etc/firewalld; firewall-cmd --reload",
		reload: "firewall-cmd --reload",
		stop: `kill $(cat /run/firewalld.pid); eventually fails nft list table inet firewalld; eventually fails firewall-cmd --state
			rm -r /run/firewalld.started /etc/firewalld/zones/*`,
		rules: []ruleSet{
			{name: "allow", script: allow, listener: true, published: true},
			{name: "deny", script: allow + each("port port=%s protocol=%s reject")},
			{name: "trust-the-neighbour", script: inZone("trusted"), listener: true, published: true},
			{name: "the-neighbour-in-another-zone", script: allow + inZone("internal"), published: true, bySource: true},
			{name: "ban", script: allow + inZone("drop"), bySource: true},
			{name: "ban-in-a-new-zone", script: newZone + allow + inZone("banned"), bySource: true},
			{name: "drop-by-default", script: "firewall-cmd --zone=drop --change-interface=eth0", published: true},
			{name: "allow-a-mac-address", script: byMAC, published: true, unknown: true},
		},
	}
}
