package reach

import (
	"context"
	"net"
	"strings"

	"github.com/miekg/dns"
)

// Resolver answers with the addresses that Dial would use. It is for a library that takes no
// dialer, as etcd takes none for the connections between its members. It knows addresses only:
// other questions, such as those for the name of an address, get an empty answer at once.
func (d *Dialer) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			conn := dns.Conn{Conn: server}
			if question, err := conn.ReadMsg(); err == nil && len(question.Question) == 1 {
				_ = conn.WriteMsg(d.answer(ctx, question)) // it fails if the client has given up
			}
		}()
		return client, nil
	}}
}

func (d *Dialer) answer(ctx context.Context, question *dns.Msg) *dns.Msg {
	m := new(dns.Msg).SetReply(question)
	q := question.Question[0]
	m.RecursionAvailable = true
	if q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA {
		return m
	}
	addrs, doubt := d.addresses(ctx, strings.TrimSuffix(q.Name, "."))
	switch {
	case len(addrs) > 0:
	case denied(doubt):
		m.Rcode = dns.RcodeNameError
	default:
		m.Rcode = dns.RcodeServerFailure
	}
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}
	for _, a := range addrs {
		switch {
		case q.Qtype == dns.TypeA && a.Is4():
			m.Answer = append(m.Answer, &dns.A{Hdr: header, A: a.AsSlice()})
		case q.Qtype == dns.TypeAAAA && a.Is6():
			m.Answer = append(m.Answer, &dns.AAAA{Hdr: header, AAAA: a.AsSlice()})
		}
	}
	return m
}
