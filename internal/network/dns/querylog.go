package dns

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/proa-project/proa/internal/kube/corefile"
)

// logQuery logs an exchange if the first log rule for its name selects the response's class.
func (s *Server) logQuery(w peer, q, response *dns.Msg, took time.Duration) {
	name := q.Question[0].Name
	b := s.blocks.Load().find(name)
	if b == nil {
		return
	}
	i := slices.IndexFunc(b.Logs, func(l corefile.Log) bool { return l.Zones.Contain(name) })
	if i < 0 {
		return
	}
	if l := b.Logs[i]; len(l.Classes) == 0 || slices.Contains(l.Classes, "all") || slices.Contains(l.Classes, classOf(response)) {
		values := logValues(w, q, response, took)
		s.log.Info("DNS query", "query", corefile.Placeholder.ReplaceAllStringFunc(l.Format, func(key string) string { return fmt.Sprint(values[key]) }))
	}
}

func logValues(w peer, q, response *dns.Msg, took time.Duration) map[string]any {
	remote, port := splitAddr(w.RemoteAddr())
	local, _ := splitAddr(w.LocalAddr())
	question, edns := q.Question[0], q.IsEdns0()
	return map[string]any{
		"{remote}": remote, "{port}": port, "{local}": local, "{proto}": w.RemoteAddr().Network(),
		"{name}": strings.ToLower(question.Name), "{type}": dns.Type(question.Qtype), "{class}": dns.Class(question.Qclass),
		"{>id}": q.Id, "{>opcode}": q.Opcode, "{>do}": edns != nil && edns.Do(), "{>bufsize}": responseLimit(w, q), "{size}": q.Len(),
		"{rcode}": dns.RcodeToString[response.Rcode], "{>rflags}": flagsOf(response), "{rsize}": response.Len(),
		"{duration}": strconv.FormatFloat(took.Seconds(), 'f', -1, 64) + "s",
	}
}

// splitAddr keeps the brackets of an IPv6 address.
func splitAddr(a net.Addr) (host, port string) {
	text := a.String()
	i := strings.LastIndexByte(text, ':')
	return text[:i], text[i+1:]
}

func flagsOf(m *dns.Msg) string {
	flags, names := "qr", []string{"aa", "tc", "rd", "ra", "ad", "cd"}
	for i, set := range []bool{m.Authoritative, m.Truncated, m.RecursionDesired, m.RecursionAvailable, m.AuthenticatedData, m.CheckingDisabled} {
		if set {
			flags += "," + names[i]
		}
	}
	return flags
}
