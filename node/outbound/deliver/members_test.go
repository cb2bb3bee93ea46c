package deliver

import (
	"bytes"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
)

// organization knows its nodes by their certificates.
type organization struct {
	own   tls.Certificate
	nodes []tls.Certificate
	self  bool
}

func (o organization) TLSFor(name string) *tls.Config {
	if name != "fake.example" {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, Certificates: []tls.Certificate{o.own},
		VerifyConnection: func(s tls.ConnectionState) error {
			for _, n := range o.nodes {
				if bytes.Equal(n.Certificate[0], s.PeerCertificates[0].Raw) {
					return nil
				}
			}
			return errors.New("no node")
		},
	}
}

func (o organization) IsSelf(tls.ConnectionState) bool { return o.self }

// Behind a connector that leads to a group there may be a node. It alone gets what travels
// between nodes, and the sender's real domain; any other host is met as one outside.
func TestNodeBehindAConnector(t *testing.T) {
	ours := certificate(t, "paris-1")
	node := certificate(t, "oslo-1")
	stranger := certificate(t, "stranger")
	far := mail.GUID{7}
	const passport, hidden = "MAIL FROM:<a@a.example> XPOSTROAD=cGFzcw", "MAIL FROM:<a@masked.example>"
	for name, c := range map[string]struct {
		cert    tls.Certificate
		auth    string
		options mail.HopOptions
		travel  mail.GUID
		self    bool
		secure  bool
		want    string // the MAIL command, or words of the error
	}{
		"node":                          {node, "AUTH EXTERNAL", mail.HopOptions{Joins: true}, far, false, true, passport},
		"node, verified":                {node, "AUTH EXTERNAL", mail.HopOptions{Joins: true, TLS: mail.TLSVerified}, far, false, true, passport},
		"node, no TLS for others":       {node, "AUTH EXTERNAL", mail.HopOptions{Joins: true, TLS: mail.TLSNone}, far, false, true, passport},
		"connector that joins no group": {node, "AUTH EXTERNAL", mail.HopOptions{}, far, false, true, hidden},
		"stranger":                      {stranger, "AUTH EXTERNAL", mail.HopOptions{Joins: true}, far, false, true, hidden},
		"stranger, no TLS":              {stranger, "AUTH EXTERNAL", mail.HopOptions{Joins: true, TLS: mail.TLSNone}, far, false, false, hidden},
		"stranger, verified":            {stranger, "AUTH EXTERNAL", mail.HopOptions{Joins: true, TLS: mail.TLSVerified}, far, false, true, "failed to verify certificate"},
		"this node":                     {node, "AUTH EXTERNAL", mail.HopOptions{Joins: true}, far, true, true, "loop back"},
		// A listener for strangers takes mail for its mailboxes; it would return the rest.
		"takes no nodes":                     {node, "AUTH PLAIN", mail.HopOptions{Joins: true}, mail.GUID{}, false, true, hidden},
		"takes no nodes, mail for elsewhere": {node, "AUTH PLAIN", mail.HopOptions{Joins: true}, far, false, true, "does not offer AUTH EXTERNAL"},
	} {
		t.Run(name, func(t *testing.T) {
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{c.cert}, ClientAuth: tls.RequestClientCert}, auth: c.auth}
			hop := mail.Hop{Kind: mail.HopSmartHost, Name: "oslo", Hosts: []string{"192.0.2.2:25"}, Travel: c.travel, Options: c.options}
			feed := newFeed(t, many(1)...)
			err := serveBy(t, &pipeDialer{server: f.serve, tcp: true}, hop, feed, func(o *Options) {
				o.Members = organization{ours, []tls.Certificate{node}, c.self}
				o.Passport = func(*mail.Transaction, mail.Hop) string { return "cGFzcw" }
				o.Settings = func(mail.Hop) Settings {
					return Settings{Masquerade: Masquerade{Domain: "masked.example", Ours: func(d string) bool { return d == "a.example" }}}
				}
			})
			if !strings.HasPrefix(c.want, "MAIL") {
				if e := connectError(t, err); !strings.Contains(e.Error(), c.want) || len(f.bodies) != 0 {
					t.Errorf("%v; want %q", e, c.want)
				}
				return
			}
			if err != nil || len(f.bodies) != 1 || f.secure != c.secure {
				t.Fatalf("error %v, %d messages, TLS %v", err, len(f.bodies), f.secure)
			}
			if i := slices.IndexFunc(f.lines, func(l string) bool { return strings.HasPrefix(l, "MAIL") }); f.lines[i] != c.want {
				t.Errorf("%q, want %q", f.lines[i], c.want)
			}
			if (c.want == passport) != slices.Equal(f.sasl, []string{"EXTERNAL ="}) {
				t.Errorf("AUTH %q", f.sasl)
			}
			switch {
			case !c.secure:
				feed.expectTLS(1, mail.ClearText)
			case c.options.Joins && c.cert.Leaf == node.Leaf:
				feed.expectTLS(1, "verified 1.3 cluster-ca oslo-1")
			default:
				feed.expectTLS(1, "encrypted 1.3")
			}
		})
	}
}

// A bounce points at our own settings only if a node has refused.
func TestRefusalOfANodeIsMarked(t *testing.T) {
	ours, node, stranger := certificate(t, "paris-1"), certificate(t, "oslo-1"), certificate(t, "stranger")
	for _, refused := range []string{"MAIL", "RCPT"} {
		for want, cert := range map[bool]tls.Certificate{true: node, false: stranger} {
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert}, auth: "AUTH EXTERNAL"}
			f.script = func(_, line string) string {
				return map[bool]string{true: "550 5.7.1 no"}[strings.HasPrefix(line, refused)]
			}
			hop := mail.Hop{Kind: mail.HopSmartHost, Name: "oslo", Hosts: []string{"192.0.2.2:25"}, Options: mail.HopOptions{Joins: true}}
			feed := newFeed(t, many(1)...)
			err := serveBy(t, &pipeDialer{server: f.serve, tcp: true}, hop, feed, func(o *Options) {
				o.Members = organization{ours, []tls.Certificate{node}, false}
				o.Passport = func(*mail.Transaction, mail.Hop) string { return "cGFzcw" }
			})
			if err != nil || len(feed.got) != 1 {
				t.Fatalf("%s: %v, outcomes %v", refused, err, feed.got)
			}
			for _, o := range feed.got {
				if o.Result != mail.Failed || (o.Via == mail.HopNode) != want {
					t.Errorf("%s, node %v: %+v", refused, want, o)
				}
			}
		}
	}
}

// A node always offers STARTTLS, so something on the path has removed it.
func TestNoClearTextForANodeBehindAConnector(t *testing.T) {
	const ours, masked = "250 fake.example", "250-fake.example\r\n250 XXXXXXXA"
	for name, c := range map[string]struct {
		hello    string
		explicit bool // the connector has a tls setting
		useHELO  bool
		want     phrase.Phrase // "": the mail is sent
	}{
		"STARTTLS is missing": {hello: ours, want: phrase.NodeWithoutTLS},
		"STARTTLS is masked":  {hello: masked, want: phrase.InspectsESMTP},
		"STARTTLS is refused": {hello: "250-fake.example\r\n250 STARTTLS", want: phrase.NodeWithoutTLS},
		"EHLO is refused":     {hello: "500 5.5.1 unrecognized command", want: phrase.NodeWithoutTLS},
		"a gateway":           {hello: "250 gateway.example"},
		"tls is set":          {hello: masked, explicit: true},
		"useHelo is set":      {useHELO: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{script: func(verb, _ string) string {
				return map[string]string{"EHLO": c.hello, "HELO": ours, "STARTTLS": "500 5.5.1 unrecognized command"}[verb]
			}}
			hop := mail.Hop{Kind: mail.HopSmartHost, Name: "oslo", ConnectorName: "to-oslo", Hosts: []string{"192.0.2.2:25"},
				Options: mail.HopOptions{Joins: true, UseHELO: c.useHELO}}
			err := serveBy(t, &pipeDialer{server: f.serve, tcp: true}, hop, newFeed(t, many(1)...), func(o *Options) {
				o.Members = organization{own: certificate(t, "paris-1")}
				o.Settings = func(mail.Hop) Settings { return Settings{NodesNeedTLS: !c.explicit} }
			})
			if c.want == "" {
				if err != nil || len(f.bodies) != 1 {
					t.Errorf("error %v, %d messages", err, len(f.bodies))
				}
				return
			}
			if len(f.bodies) != 0 {
				t.Fatal("the message was sent in clear text")
			}
			e := connectError(t, err)
			if e.Outcome.Result != mail.Deferred || !c.want.In(e.Outcome.Text) || e.fix.Command != "postroadctl patch SMTPConnector to-oslo tls=opportunistic" {
				t.Errorf("%+v, with the fix %+v", e.Outcome, e.fix)
			}
		})
	}
}
