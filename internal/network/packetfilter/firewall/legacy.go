package firewall

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

var (
	legacyWord  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\S+`)
	legacyHooks = map[string]nftables.ChainHook{
		"INPUT": *nftables.ChainHookInput, "FORWARD": *nftables.ChainHookForward, "OUTPUT": *nftables.ChainHookOutput,
	}
	legacyMatches   = strings.Fields("tcp udp multiport conntrack state comment mark connmark set limit addrtype pkttype rt")
	legacyProtocols = map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "sctp": unix.IPPROTO_SCTP}
	legacyStates    = map[string]uint32{
		"NEW": expr.CtStateBitNEW, "ESTABLISHED": expr.CtStateBitESTABLISHED, "RELATED": expr.CtStateBitRELATED,
	}
)

// ParseLegacy parses the filter table of ip_tables, as `iptables -S` prints it.
func ParseLegacy(f *nft.Family, listing string) Table {
	t := Table{ID: nft.TableID{Family: f.Table, Name: "filter"}, Chains: map[string]*Chain{}, legacy: true}
	for line := range strings.Lines(listing) {
		words := legacyWord.FindAllString(line, -1)
		if len(words) < 2 {
			continue
		}

		switch name, c := words[1], t.Chains[words[1]]; {
		case words[0] == "-P":
			hook := &nft.Hook{Type: nftables.ChainTypeFilter, Number: legacyHooks[name]}
			t.Chains[name] = &Chain{Name: name, Hook: hook, PolicyDrop: slices.Contains(words, "DROP")}
		case words[0] == "-N":
			t.Chains[name] = &Chain{Name: name}
		case words[0] == "-A" && c != nil:
			r := t.parseRule(words[2:])
			r.handle = uint64(len(c.rules) + 1)
			c.rules = append(c.rules, r)
		}
	}
	return t
}

func (t Table) parseRule(words []string) (r rule) {
	if i := slices.Index(words, "rt"); i > 0 && words[i-1] == "-m" && !slices.Contains(words, "--rt-type") {
		r.opaque = true // it matches any routing header
	}
	for i := 0; i+1 < len(words); i++ {
		option, value, negated := words[i], words[i+1], i > 0 && words[i-1] == "!"
		switch {
		case option == "!":
		case option == "-g":
			r.verdict, r.target = goTo, value
			return r
		case option == "-j" && t.Chains[value] != nil:
			r.verdict, r.target = jump, value
			return r
		case option == "-j":
			r.verdict = targetVerdict(value)
			return r
		case option == "--match-set" && i+2 < len(words) && words[i+2] == "src":
			r.addList(source, negated, listID{name: value, size: addressSize(t.ID.Family)})
			i += 2
		case option == "--tcp-flags" && i+2 < len(words):
			r.setFlags(parseFlags(value), parseFlags(words[i+2]), negated)
			i += 2
		case r.parseOption(option, value, negated):
			i++
		default:
			r.opaque = true
		}
	}
	return r
}

// parseOption adds a condition to the rule, and reports whether it is modelled.
func (r *rule) parseOption(option, value string, negated bool) bool {
	switch option {
	case "-m":
		return slices.Contains(legacyMatches, value)
	case "--limit", "--limit-burst":
		r.add(rate, false)
	case "--dst-type":
		r.require(slices.Contains(strings.Split(value, ","), "LOCAL") != negated)
	case "--pkt-type":
		r.require((value == "unicast") != negated)
	case "--rt-type":
		if value != "0" || negated {
			return false
		}
		r.require(false) // see selectsSourceRouting
	case "--comment":
		r.comment = strings.Trim(value, `"`)
	case "--mark":
		r.tagged = true
	case "-s", "-d":
		p, err := netip.ParsePrefix(value)
		if err != nil {
			return false
		}
		r.add(map[string]field{"-s": source, "-d": destination}[option], negated, prefixSpan(p))
	case "-i", "-o":
		name := strings.TrimSuffix(value+"\x00", "+\x00")
		r.add(map[string]field{"-i": inName, "-o": outLink}[option], negated, exactly([]byte(name)...))
	case "-p":
		r.add(protocol, negated, exactly(legacyProtocols[value])) // Services have no other protocols, so 0 stands for those
	case "--dport", "--dports":
		return r.parsePorts(value, negated)
	case "--ctstate", "--state":
		var bits uint32
		for name := range strings.SplitSeq(value, ",") {
			bits |= cmp.Or(legacyStates[name], expr.CtStateBitINVALID)
		}
		r.setStates(bits, negated)
	default:
		return false
	}
	return true
}

func parseFlags(list string) (bits byte) {
	for name := range strings.SplitSeq(list, ",") {
		if i := slices.Index([]string{"FIN", "SYN", "RST", "PSH", "ACK", "URG"}, name); i >= 0 {
			bits |= 1 << i
		}
	}
	return bits
}

func (r *rule) parsePorts(list string, negated bool) bool {
	var spans []span
	for item := range strings.SplitSeq(list, ",") {
		from, to, _ := strings.Cut(item, ":")
		first, errFirst := strconv.ParseUint(from, 10, 16)
		last, errLast := strconv.ParseUint(cmp.Or(to, from), 10, 16)
		if errFirst != nil || errLast != nil {
			return false
		}
		spans = append(spans, portSpan(uint16(first), uint16(last)))
	}
	r.add(port, negated, spans...)
	return true
}
