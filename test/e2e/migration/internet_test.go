//go:build integration

package migration

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/mail"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The clients are in 10/8 and 203.0.113/24, and the hosts that take mail in 198.51.100/24.
func TestMain(m *testing.M) {
	harness.Isolate(m, harness.LocalResolver)
}

// hosts take mail on the ports 25, 465, 587 and 2526. Only providers offer AUTH.
var (
	providers = []string{"smtp.provider", "out.isp", "smtp.cloud", "bulk", "smtp.pager", "mx.isp"}
	hosts     = slices.Concat([]string{"mbx.corp", "mbx.lab", "gate.partner", "mx.corp", "mx.world"}, providers, []string{"mx.dual"})
)

const zone = `
isp.example.test. MX 10 mx.isp.example.test.
corp.example.test. MX 10 mx.corp.example.test.
lab.corp.example.test. MX 10 mx.corp.example.test.
other.corp.example.test. MX 10 mx.corp.example.test.
gate.partner.example.test. MX 10 mx.world.example.test.
secure.example.test. MX 10 mx.world.example.test.
world.example.test. MX 10 mx.world.example.test.
66.113.0.203.bl.example.test. A 127.0.0.2
67.113.0.203.bl.example.test. A 127.0.0.2
67.113.0.203.wl.example.test. A 127.0.9.2
68.113.0.203.bl.example.test. A 127.0.0.3
inside.example.test. MX 10 mx.inside.example.test.
mx.inside.example.test. A 192.168.7.7
spam.example.test.dbl.example.test. A 127.0.1.2
null.example.test. MX 0 .
backup.example.test. MX 10 primary.backup.example.test.
backup.example.test. MX 20 mx.isp.example.test.
primary.backup.example.test. A 198.51.100.99
partner.example.test. TXT "v=spf1 ip4:203.0.113.20 -all"
out.world.example.test. A 203.0.113.20
20.113.0.203.in-addr.arpa. PTR out.world.example.test.
21.113.0.203.in-addr.arpa. PTR liar.example.test.
dual.example.test. MX 10 mx.dual.example.test.
mx.dual.example.test. AAAA 2001:db8::2
strict.example.test. MX 10 mx.world.example.test.
forged.example.test. MX 10 mx.isp.example.test.
excused.example.test. MX 10 mbx.lab.example.test.
trial.example.test. MX 10 mx.corp.example.test.
`

// worldDomains have the same MX host.
var worldDomains = []string{"elsewhere", "partner", "eu.partner", "shop", "app", "mfp3", "spam", "mail.spam", "old", "brand"}

// delivery is the mail for one recipient, as the next host has got it.
type delivery struct {
	Host, Login, Sender, Recipient string
	Header                         string // of comparedFields
	TLS                            bool
	Shown                          map[string]string // what only some probes compare
}

// internet is every host that mail can go to.
type internet struct {
	mu    sync.Mutex
	mail  map[string][]delivery // by the field X-Probe
	first map[string]time.Time  // when a host got the first mail from each of the two servers
}

func startInternet(t *testing.T) *internet {
	in := &internet{mail: map[string][]delivery{}, first: map[string]time.Time{}}
	ca := newAuthority(t)
	records := zone
	configs := map[string]*tls.Config{}
	for _, domain := range worldDomains {
		records += domain + ".example.test. MX 10 mx.world.example.test.\n"
	}
	for i, host := range hosts {
		records += fmt.Sprint(host, ".example.test. A 198.51.100.", 10+i, "\n")
		configs[host] = &tls.Config{Certificates: []tls.Certificate{ca.issue(t, host+".example.test")}, ClientAuth: tls.RequestClientCert}
	}
	web := &tls.Config{}
	for _, domain := range []string{"strict", "forged", "excused", "trial"} {
		records += fmt.Sprintf("_mta-sts.%[1]s.example.test. TXT \"v=STSv1; id=1\"\nmta-sts.%[1]s.example.test. A 198.51.100.2\n", domain)
		web.Certificates = append(web.Certificates, ca.issue(t, "mta-sts."+domain+".example.test"))
	}
	elsewhere(t, func() error {
		policies, err := tls.Listen("tcp", "198.51.100.2:443", web)
		if err != nil {
			return err
		}
		go http.Serve(policies, http.HandlerFunc(servePolicy))
		for i, host := range hosts {
			for _, port := range []string{"25", "465", "587", "2526"} {
				l, err := net.Listen("tcp", fmt.Sprint("198.51.100.", 10+i, ":", port))
				if err != nil {
					return err
				}
				if port == "465" {
					l = tls.NewListener(l, configs[host])
				}
				server := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
					_, secure := c.TLSConnectionState()
					return &session{in: in, conn: c, provider: slices.Contains(providers, host), delivery: delivery{Host: host + ":" + port, TLS: secure}}, nil
				}))
				server.Domain = host + ".example.test"
				server.TLSConfig = configs[host]
				server.AllowInsecureAuth = true
				server.ErrorLog = log.New(io.Discard, "", 0)
				go server.Serve(l)
				if host == "mx.dual" && port == "25" {
					if l, err = net.Listen("tcp", "[2001:db8::2]:25"); err != nil {
						return err
					}
					go server.Serve(l)
				}
			}
		}
		return nil
	})
	// Postfix asks the name server in resolv.conf, which has no port.
	packets, err := net.ListenPacket("udp", "127.0.0.1:53")
	harness.Must(t, err)
	go (&dns.Server{PacketConn: packets, Handler: harness.StartDNS(t, records)}).ActivateAndServe()
	t.Cleanup(func() { packets.Close() })
	return in
}

func servePolicy(w http.ResponseWriter, r *http.Request) {
	mode := "enforce"
	if strings.Contains(r.Host, "trial") {
		mode = "testing"
	}
	fmt.Fprintf(w, "version: STSv1\r\nmode: %s\r\nmx: mx.world.example.test\r\nmax_age: 86400\r\n", mode)
}

func (in *internet) got(probe string) []delivery {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.SortedFunc(slices.Values(in.mail[probe]), func(a, b delivery) int {
		return strings.Compare(strings.ToLower(a.Recipient), strings.ToLower(b.Recipient))
	})
}

type session struct {
	delivery
	in         *internet
	conn       *smtp.Conn
	provider   bool
	recipients []string
}

func (s *session) AuthMechanisms() []string {
	if s.provider {
		return []string{sasl.Plain}
	}
	return nil
}

func (s *session) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		s.Login = user + " " + password
		return nil
	}), nil
}

func (s *session) Reset()        { s.recipients = nil }
func (s *session) Logout() error { return nil }

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	s.Sender = from
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "gone@") {
		return &smtp.SMTPError{Code: 550, Message: "User unknown"}
	} else if strings.HasPrefix(to, "busy@") {
		return &smtp.SMTPError{Code: 450, Message: "Try again"}
	}
	s.recipients = append(s.recipients, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	m, err := mail.ReadMessage(bytes.NewReader(text))
	if err != nil {
		return err
	}
	d := s.delivery
	d.Header = comparedFields(m.Header)
	trace := strings.Join(m.Header["Received"], " ")
	source, _, _ := net.SplitHostPort(s.conn.Conn().RemoteAddr().String())
	d.Shown = map[string]string{
		"helo": s.conn.Hostname(), "source": source, "batch": fmt.Sprint(len(s.recipients)),
		"trace": fmt.Sprint(regexp.MustCompile(`\[[\d.]+\]`).FindAllString(trace, -1)), "cipher": fmt.Sprint(strings.Contains(trace, "TLS_")),
		"scans": fmt.Sprint(strings.Count(trace, "(amavis")), "signatures": fmt.Sprint(signatures(text)),
		"body":     fmt.Sprint(bytes.Contains(text, []byte("\r\n\r\ntext\r\n"))),
		"folded":   fmt.Sprint(len(strings.Fields(m.Header.Get("X-Folded")))),
		"complete": fmt.Sprint(m.Header.Get("Date") != "" && m.Header.Get("Message-Id") != ""),
	}
	if state, _ := s.conn.TLSConnectionState(); len(state.PeerCertificates) > 0 {
		d.Shown["certificate"] = state.PeerCertificates[0].Subject.CommonName
	}
	id := strings.TrimPrefix(string(regexp.MustCompile(`X-Probe: \S+`).Find(text)), "X-Probe: ") // a journal report has it in an attachment
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	way := path.Dir(id) + d.Host
	s.in.first[way] = cmp.Or(s.in.first[way], time.Now())
	d.Shown["paced"] = fmt.Sprint(time.Since(s.in.first[way]) > 3*time.Second)
	for _, d.Recipient = range s.recipients {
		s.in.mail[id] = append(s.in.mail[id], d)
	}
	return nil
}

// comparedFields has all fields of a header, except those whose values differ between any two messages. The option show compares those.
func comparedFields(h mail.Header, except ...string) (text string) {
	except = append(except, "Received", "Date", "Message-Id", "X-Probe", "X-Folded", "Dkim-Signature")
	except = append(except, "X-Amavis-Alert", "X-Quarantine-Id") // amavis objects to a probe without a Date
	for _, name := range slices.Sorted(maps.Keys(h)) {
		for _, value := range h[name] {
			if !slices.Contains(except, name) {
				text += name + ": " + strings.Join(strings.Fields(value), " ") + "\n"
			}
		}
	}
	return text
}
