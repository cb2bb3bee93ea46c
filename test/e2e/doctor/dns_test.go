//go:build integration

package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// insideNames are the records that the nodes need to find each other.
const insideNames = `
mail.example.com.     A ` + mailAddress + `
paris-1.example.com.  A ` + parisAddress + `
oslo-1.example.com.   A ` + osloAddress + `
`

// publicNames are the records of docs/internet-mail.md, and those of a provider and a partner.
const publicNames = `
example.com.            MX  10 mail.example.com.
1.2.0.192.in-addr.arpa. PTR mail.example.com.
example.com.            TXT "v=spf1 mx include:example.net -all"
_dmarc.example.com.     TXT "v=DMARC1; p=none; rua=mailto:postmaster@example.com"
example.net.            TXT "v=spf1 ip4:` + internetAddress + ` -all"
smtp.example.net.       A   ` + internetAddress + `
example.org.            MX  10 mx.example.org.
mx.example.org.         A   ` + internetAddress + `
one.example.org.        MX  10 one.example.org.
one.example.org.        A   203.0.113.1
two.example.org.        MX  10 two.example.org.
two.example.org.        A   203.0.113.2
`

const namedConf = `options {
  directory %q; pid-file none; session-keyfile none; listen-on { any; }; notify no;
  allow-query { any; }; allow-recursion { any; }; dnssec-validation no; empty-zones-enable no;
};
controls { };
zone "." { type primary; file "root"; allow-update { any; }; check-integrity no; };
`

// startBind runs bind9 as every host's resolver, and as the authority for all names.
func (s *site) startBind(records string) {
	s.t.Helper()
	s.write("root", "$TTL 1\n. SOA ns. root. 1 60 60 60 1\n. NS ns.\nns. A "+resolverAddress+"\n"+records)
	s.write("named.conf", fmt.Sprintf(namedConf, s.dir))
	s.start(s.host["dns"], "named", harness.Program(s.t, "/usr/sbin/named"), "-g", "-4", "-n", "1", "-c", s.path("named.conf"))
	harness.Eventually(s.t, time.Minute, func() error {
		_, err := s.exchange(new(dns.Msg).SetQuestion(".", dns.TypeSOA))
		return err
	})
}

func (s *site) exchange(ask *dns.Msg) (*dns.Msg, error) {
	c, err := s.host["dns"].Dial(s.ctx, "tcp", resolverAddress+":53")
	if err != nil {
		return nil, err
	}
	defer c.Close()
	m, _, err := (&dns.Client{Timeout: time.Minute}).ExchangeWithConn(ask, &dns.Conn{Conn: c})
	if err == nil && m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError {
		err = fmt.Errorf("bind9 answers %s", dns.RcodeToString[m.Rcode])
	}
	return m, err
}

// records returns the lines of a text that are records of a zone file.
func records(text string) (found []dns.RR) {
	for line := range strings.Lines(text) {
		if rr, err := dns.NewRR(strings.TrimSpace(line)); err == nil && rr != nil {
			found = append(found, rr)
		}
	}
	return found
}

// replace puts records in place of those that the name has of this type, and returns the old ones.
func (s *site) replace(name string, kind uint16, with ...dns.RR) []dns.RR {
	s.t.Helper()
	old, err := s.exchange(new(dns.Msg).SetQuestion(name, kind))
	harness.Must(s.t, err)
	update := new(dns.Msg).SetUpdate(".")
	update.RemoveRRset([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: name, Rrtype: kind}}})
	update.Insert(with)
	if _, err := s.exchange(update); err != nil {
		s.t.Fatalf("%v\n%v", err, update)
	}
	return slices.DeleteFunc(old.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype != kind })
}

// publish gives a name these records of a type, or none, until the next repair.
func (s *site) publish(name string, kind uint16, values ...string) {
	s.t.Helper()
	var with []dns.RR
	for _, v := range values {
		rr, err := dns.NewRR(fmt.Sprintf("%s 1 %s %s", name, dns.Type(kind), v))
		harness.Must(s.t, err)
		with = append(with, rr)
	}
	s.replaceForNow(name, kind, with...)
}

// replaceForNow is replace until the next repair.
func (s *site) replaceForNow(name string, kind uint16, with ...dns.RR) {
	s.t.Helper()
	old := s.replace(name, kind, with...)
	s.later(func() { s.replace(name, kind, old...) })
}
