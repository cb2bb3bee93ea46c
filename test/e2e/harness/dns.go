package harness

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"
)

// DNS stands for all of the Internet's names. It signs nothing.
type DNS struct {
	// Address is "127.0.0.1:port", for outbound.dnsServers.
	Address string

	t       testing.TB
	mu      sync.Mutex
	records []dns.RR
}

// StartDNS serves the records of a zone file until the test ends.
func StartDNS(t testing.TB, zone string) *DNS {
	t.Helper()
	return StartDNSAt(t, Ports(t, 1), zone)
}

// StartDNSAt serves them on a given port.
func StartDNSAt(t testing.TB, port int, zone string) *DNS {
	t.Helper()
	d := &DNS{t: t, Address: "127.0.0.1:" + strconv.Itoa(port)}
	d.Add(zone)
	for _, network := range []string{"udp", "tcp"} {
		started := make(chan error, 2)
		s := &dns.Server{Addr: d.Address, Net: network, Handler: d, NotifyStartedFunc: func() { started <- nil }}
		go func() { started <- s.ListenAndServe() }()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Shutdown() })
	}
	return d
}

// Add publishes the records of a zone file; without a TTL they have one second.
func (d *DNS) Add(zone string) {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	p := dns.NewZoneParser(strings.NewReader(zone), ".", "")
	p.SetDefaultTTL(1)
	for rr, ok := p.Next(); ok; rr, ok = p.Next() {
		d.records = append(d.records, rr)
	}
	if err := p.Err(); err != nil {
		d.t.Fatal(err)
	}
}

// Remove takes all records of a name away.
func (d *DNS) Remove(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.records = slices.DeleteFunc(d.records, func(rr dns.RR) bool { return strings.EqualFold(rr.Header().Name, dns.Fqdn(name)) })
}

// TXT returns the text records of a name, as net.LookupTXT does.
func (d *DNS) TXT(name string) (texts []string, _ error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, rr := range d.records {
		if txt, ok := rr.(*dns.TXT); ok && strings.EqualFold(txt.Hdr.Name, dns.Fqdn(name)) {
			texts = append(texts, strings.Join(txt.Txt, ""))
		}
	}
	return texts, nil
}

// ServeDNS implements dns.Handler.
func (d *DNS) ServeDNS(w dns.ResponseWriter, ask *dns.Msg) {
	d.mu.Lock()
	defer d.mu.Unlock()
	m := new(dns.Msg).SetRcode(ask, dns.RcodeNameError)
	q := ask.Question[0]
	m.RecursionAvailable = true
	for _, rr := range d.records {
		h := rr.Header()
		if dns.IsSubDomain(q.Name, h.Name) {
			m.Rcode = dns.RcodeSuccess
		}
		if strings.EqualFold(h.Name, q.Name) && (h.Rrtype == q.Qtype || h.Rrtype == dns.TypeCNAME) {
			m.Answer = append(m.Answer, rr)
		}
	}
	if len(m.Answer) == 0 {
		m.Ns = []dns.RR{&dns.SOA{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: 1}, Ns: ".", Mbox: ".", Minttl: 1}}
	}
	if _, udp := w.RemoteAddr().(*net.UDPAddr); udp {
		size := dns.MinMsgSize
		if o := ask.IsEdns0(); o != nil {
			size = int(o.UDPSize())
		}
		m.Truncate(size)
	}
	_ = w.WriteMsg(m) // who has gone needs no answer
}
