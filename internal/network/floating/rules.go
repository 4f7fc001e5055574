package floating

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/proa-project/proa/internal/network/nft"
)

// rules is the part of the packet filter that changes as the address moves.
type rules struct {
	// open accepts new connections. Otherwise a client with an outdated neighbor entry would keep using this host.
	open bool
	// relay, if set, is the previous holder. It gets the packets of TCP connections that this host does not know.
	relay netip.Addr
}

func tableID(hostID string, address netip.Addr) nft.TableID {
	return nft.TableID{Family: nft.FamilyOf(address).Table, Name: "proa-floating-" + hostID}
}

// compile returns the whole table. Load balancers need no rules here: the proxy of every server translates them at the
// floating IP, so their connections outlast the address on a host.
func (r rules) compile(c Config, l link) *nft.Change {
	address := c.Address
	family := nft.FamilyOf(address)
	toAddress := family.Daddr().In(netip.PrefixFrom(address, address.BitLen()))
	fromLink := nft.FromLink(l.name)
	tcp := nft.Protocol.Is(unix.IPPROTO_TCP)
	drop := nft.Drop.Do()

	change := nft.NewChange(tableID(c.Layout.ID, address))
	base := func(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority, all ...nft.Rule) {
		change.PutChain(nft.Chain{Name: name, Hook: &nft.Hook{Type: kind, Number: *hook, Priority: priority}, Rules: all})
	}

	// The API is translated for the same reason, and because with --bind-address it does not listen at this address.
	api := func(match nft.Statement, do ...nft.Statement) nft.Rule {
		return append(nft.Rule{toAddress, tcp, nft.Dport.Between(c.APIPort, c.APIPort), match}, do...)
	}
	translate := family.DNATTo(netip.AddrPortFrom(l.own.Addr(), c.APIPort))

	// firewalld accepts whatever has been translated, so the copy of the input chains must judge clients other than pods.
	var expose nft.Rule
	for _, pods := range family.Only(c.Pods) {
		expose = append(expose, family.Saddr().NotIn(pods))
	}
	expose = append(expose, nft.SetMark(nft.ExposedMark))

	// This precedes the Services, and nft.ExemptChain, which spares nobody at the host's own address either.
	first := *nftables.ChainPriorityNATDest - 3
	base("api", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, first,
		api(fromLink, expose...), api(fromLink, translate),
		api(nft.ToThisNode(), expose...), api(nft.ToThisNode(), translate))
	base("api_output", nftables.ChainTypeNAT, nftables.ChainHookOutput, first, api(nft.ToThisNode(), translate))

	// Two hosts must not pass a packet back and forth.
	base("untranslated", nftables.ChainTypeFilter, nftables.ChainHookForward, *nftables.ChainPriorityMangle,
		nft.Rule{toAddress, fromLink, nft.Goto("refuse").Do()})
	change.PutChain(nft.Chain{Name: "refuse", Rules: []nft.Rule{{tcp, nft.ResetTCP()}, {drop}}})

	var unknown []nft.Rule
	if !r.open {
		unknown = []nft.Rule{{nft.TCPSyn(), drop}, {tcp, nft.Return.Do()}, {drop}}
	} else if r.relay.IsValid() {
		unknown = []nft.Rule{{nft.TCPSyn(), nft.Return.Do()}, {tcp, duplicateTo(r.relay, l), drop}}
	}
	change.PutChain(nft.Chain{Name: "unknown", Rules: unknown})
	isUnknown := nft.InStates(expr.CtStateBitNEW | expr.CtStateBitINVALID)
	base("arrivals", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, *nftables.ChainPriorityConntrack+1,
		nft.Rule{toAddress, fromLink, isUnknown, nft.Goto("unknown").Do()})
	return change
}

// duplicateTo sends an unchanged copy of the packet to a neighbor.
func duplicateTo(neighbor netip.Addr, l link) nft.Statement {
	return nft.Statement{Text: fmt.Sprintf("dup to %s device %q", neighbor, l.name), Exprs: []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: neighbor.AsSlice()},
		&expr.Immediate{Register: unix.NFT_REG_2, Data: binary.NativeEndian.AppendUint32(nil, uint32(l.index))},
		&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	}}
}

func deleteTable(id nft.TableID) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	conn.DelTable(&nftables.Table{Family: id.Family, Name: id.Name})
	if err := conn.Flush(); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("remove nftables table %s: %w", id, err)
	}
	return nil
}
