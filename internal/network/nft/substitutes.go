package nft

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// SubstitutesEnv is an environment variable that makes IPv4 rules work without CONFIG_NFT_FIB_IPV4 and CONFIG_NFT_NUMGEN,
// which LinuxKit's kernels lack. They then use iptables' matches, and a chain in the table "raw" that is never removed,
// so only the owner of the whole network namespace may set it.
const SubstitutesEnv = "PROA_NFT_SUBSTITUTES"

// reversePathMark marks the packets that pass the reverse path check. If its chain is deleted, none does.
const reversePathMark = 0x0800

// NeedsSubstitutes reports whether the kernel lacks one of the two expressions. It changes nothing.
func NeedsSubstitutes() bool {
	conn := new(nftables.Conn)
	table := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "proa-probe"})
	_, number := random(2)
	conn.AddRule(&nftables.Rule{Table: table, Chain: conn.AddChain(&nftables.Chain{Table: table, Name: "probe"}), Exprs: append(ToThisNode().Exprs, number)})
	conn.DelTable(table)
	err := conn.Flush()
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP)
}

// AddRule queues a rule, with substitutes if SubstitutesEnv is set.
func AddRule(conn *nftables.Conn, chain *nftables.Chain, exprs []expr.Any) {
	if chain.Table.Family == nftables.TableFamilyIPv4 && os.Getenv(SubstitutesEnv) != "" {
		exprs = substitute(conn, exprs)
	}
	conn.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: exprs})
}

// substitute knows the forms that random, addressType and NoReversePath produce.
func substitute(conn *nftables.Conn, exprs []expr.Any) (out []expr.Any) {
	for i := 0; i < len(exprs); i++ {
		switch e := exprs[i].(type) {
		case *expr.Numgen:
			out = append(out, &expr.Meta{Key: expr.MetaKeyPRANDOM, Register: e.Register},
				&expr.Hash{Type: expr.HashTypeJenkins, SourceRegister: e.Register, DestRegister: e.Register, Length: 4, Modulus: e.Modulus})
		case *expr.Fib:
			if i++; e.ResultADDRTYPE { // the comparison that follows is replaced too
				out = append(out, matchLocal(e.FlagSADDR))
			} else {
				out = append(out, matchNoReversePath(conn)...)
			}
		default:
			out = append(out, e)
		}
	}
	return out
}

func matchLocal(source bool) expr.Any {
	info, field := make(xt.Unknown, 8), 2 // struct xt_addrtype_info_v1: source, dest, flags
	if source {
		field = 0
	}
	binary.NativeEndian.PutUint16(info[field:], 1<<unix.RTN_LOCAL)
	return &expr.Match{Name: "addrtype", Rev: 1, Info: &info}
}

// matchNoReversePath queues the chain that sets the mark. The kernel accepts rpfilter only in tables with iptables' names.
func matchNoReversePath(conn *nftables.Conn) []expr.Any {
	table := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "raw"})
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "proa-reverse-path", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRef(*nftables.ChainPriorityRaw - 1),
	})
	conn.FlushChain(chain)
	strict := make(xt.Unknown, 8) // struct xt_rpfilter_info, without flags
	for _, exprs := range [][]expr.Any{
		ClearMark(reversePathMark).Exprs,
		append([]expr.Any{&expr.Match{Name: "rpfilter", Info: &strict}}, SetMark(reversePathMark).Exprs...),
	} {
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: exprs})
	}
	unmarked := Marked(reversePathMark).Exprs
	unmarked[len(unmarked)-1].(*expr.Cmp).Op = expr.CmpOpEq
	return unmarked
}
