package doctor

import (
	"errors"
	"fmt"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
	"github.com/proa-project/proa/internal/sys/osthread"
)

// inNewNamespace calls do in a new network namespace that is deleted afterwards.
func inNewNamespace(do func() error) error {
	return osthread.Do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		return do()
	})
}

// feature is a capability of the kernel's network stack that proa uses.
type feature struct {
	name   string // shown to the user if the feature is missing
	module string
	try    func() error
}

// features lists what pod networking, Services and NetworkPolicies require.
var features = []feature{
	{"veth links", "veth", link(func() netlink.Link {
		return &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "a"}, PeerName: "b"}
	})},
	{"bridges", "bridge", link(func() netlink.Link { return &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "c"}} })},
	{"connection tracking", "nft_ct", rule(nftables.ChainTypeFilter, nftables.ChainHookForward, &expr.Ct{Key: expr.CtKeySTATE, Register: 1})},
	{"address types", "nft_fib_ipv4", rule(nftables.ChainTypeFilter, nftables.ChainHookPrerouting, addressType)},
	{"rejecting", "nft_reject_ipv4", rule(nftables.ChainTypeFilter, nftables.ChainHookForward, &expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: 3})},
	{"random numbers", "nft_numgen", rule(nftables.ChainTypeFilter, nftables.ChainHookForward, &expr.Numgen{Register: 1, Modulus: 2, Type: unix.NFT_NG_RANDOM})},
	{"masquerading", "nft_masq", rule(nftables.ChainTypeNAT, nftables.ChainHookPostrouting, &expr.Masq{FullyRandom: true})},
	{"address translation", "nft_nat", rule(nftables.ChainTypeNAT, nftables.ChainHookPrerouting,
		&expr.Immediate{Register: 1, Data: []byte{127, 0, 0, 1}},
		&expr.Immediate{Register: 2, Data: binaryutil.BigEndian.PutUint16(80)},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2, Specified: true})},
}

// tunnels checks for VXLAN support, which a single-node cluster does not need.
func tunnels() error {
	return inNewNamespace(link(func() netlink.Link {
		return &netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "d"}, VxlanId: 1, Port: 8472}
	}))
}

func link(wanted func() netlink.Link) func() error {
	return func() error { return netlink.LinkAdd(wanted()) }
}

// ipv6 checks the nftables route lookups that IPv6 and dual-stack clusters need. Some WSL2 kernels lack them.
func ipv6() error {
	err := inNewNamespace(ruleOf(nftables.TableFamilyIPv6, nftables.ChainTypeFilter, nftables.ChainHookPrerouting, addressType))
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EAFNOSUPPORT) {
		return errors.New("the kernel lacks CONFIG_NFT_FIB_IPV6")
	}
	return nil // other errors are reported by the network check
}

var addressType = &expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true}

// rule returns a function that adds an IPv4 nftables rule with the expressions.
func rule(kind nftables.ChainType, hook *nftables.ChainHook, exprs ...expr.Any) func() error {
	return ruleOf(nftables.TableFamilyIPv4, kind, hook, exprs...)
}

func ruleOf(family nftables.TableFamily, kind nftables.ChainType, hook *nftables.ChainHook, exprs ...expr.Any) func() error {
	return func() error {
		c, err := nftables.New()
		if err != nil {
			return err
		}
		table := c.AddTable(&nftables.Table{Family: family, Name: "proa-doctor"})
		chain := c.AddChain(&nftables.Chain{Table: table, Name: fmt.Sprint(kind, *hook), Type: kind, Hooknum: hook, Priority: nftables.ChainPriorityFilter})
		nft.AddRule(c, chain, exprs)
		return c.Flush()
	}
}

// network tries the features in a new network namespace and names all that are missing.
func network() error {
	var missing, modules []string
	var reasons []error
	err := inNewNamespace(func() error {
		for _, f := range features {
			if err := f.try(); err != nil {
				missing, modules = append(missing, f.name), append(modules, f.module)
				reasons = append(reasons, err)
			}
		}
		return nil
	})
	if err != nil || len(missing) == 0 {
		return err
	}
	if errors.Is(reasons[0], unix.EPERM) {
		return fmt.Errorf("not permitted to configure it: %w", reasons[0])
	}
	return remedied{
		fmt.Errorf("the kernel lacks %s (%w)", strings.Join(missing, ", "), reasons[0]),
		"Load the modules with `modprobe -a " + strings.Join(modules, " ") + "`; a kernel without them cannot run pods",
	}
}
