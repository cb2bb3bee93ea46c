package deliver

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/signin"
	"github.com/postroad/postroad/test/standin"
)

const mailbox = "a@a.example" // the sender of message

type oneAddress struct{ Resolver }

func (o oneAddress) SmartHost(ctx context.Context, name string, byMX bool) ([]mail.Host, error) {
	return inDNS(ctx, o, name, byMX)
}

func (oneAddress) Addrs(context.Context, string) ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
}

// toProvider returns an agent and its hop to a stand-in, all in memory.
func toProvider(t *testing.T, p *standin.Provider) (*Agent, mail.Hop, *standin.Authority) {
	network := new(standin.Network)
	authority := standin.NewAuthority(t)
	p.Tokens = new(standin.Tokens)
	p.Tokens.Serve(t, network.Listen(":443"), authority)
	p.Serve(t, network.Listen(":587"), authority)
	trust := &tls.Config{RootCAs: authority.Roots}
	tokens := signin.NewTokens(&http.Transport{DialContext: network.DialContext, TLSClientConfig: trust.Clone(), DisableKeepAlives: true}, nil)
	t.Cleanup(tokens.Close)
	return New(Options{Hostname: "me.example", Dialer: network, Resolver: oneAddress{}, TLS: trust, Tokens: tokens}),
		mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{p.Host + ":587"}, Options: mail.HopOptions{TLS: mail.TLSVerified}}, authority
}

func secretOf(t *testing.T) *mail.OAuth {
	o := &mail.OAuth{Tenant: standin.Tenant, ClientID: standin.ClientID, SecretFile: filepath.Join(t.TempDir(), "secret")}
	if err := os.WriteFile(o.SecretFile, []byte(standin.Secret), 0o600); err != nil {
		t.Fatal(err)
	}
	return o
}

// sendOne returns "" if a message is delivered, and otherwise the outcome in words.
func sendOne(t *testing.T, a *Agent, hop mail.Hop) string {
	feed := newFeed(t, message(body, "u@x.example"))
	err := a.Serve(t.Context(), hop, feed)
	o := feed.got["u@x.example"]
	if c, ok := err.(*ConnectError); ok {
		o = c.Outcome
	}
	if o.Result == mail.Delivered {
		return ""
	}
	return fmt.Sprintf("%v: %s", o.Result, o.Text)
}

func TestTokens(t *testing.T) {
	onlyBearer := standin.Gmail()
	onlyBearer.Mechanisms = []string{"OAUTHBEARER"}
	for name, c := range map[string]struct {
		p             *standin.Provider
		refusal, cure string
	}{
		"microsoft":   {standin.Microsoft365Submission(), standin.MicrosoftBadLogin, "role Application SMTP.SendAsApp"},
		"old token":   {standin.Microsoft365Submission(), standin.HVETokenExpired, "this host's clock"},
		"auth is off": {standin.Microsoft365Submission(), standin.MicrosoftAuthDisabled, "Set-CASMailbox " + mailbox},
		"google":      {standin.Gmail(), standin.GoogleBadLogin, "has Gmail"},
		"oauthbearer": {onlyBearer, standin.GoogleBadLogin, "has Gmail"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, hop, _ := toProvider(t, c.p)
				service := c.p.Tokens
				hop.Options.Account, hop.Options.OAuth = mailbox, secretOf(t)
				if c.refusal == standin.GoogleBadLogin {
					hop.Options.OAuth = &mail.OAuth{ServiceAccountFile: service.ServiceAccountFile(t)}
				}
				expect := func(step string, requests int, texts ...string) {
					t.Helper()
					got := sendOne(t, a, hop)
					for _, text := range texts {
						if !strings.Contains(got, text) {
							t.Errorf("%s: %q lacks %q", step, got, text)
						}
					}
					if (got == "") != (len(texts) == 0) || service.Requests() != requests {
						t.Errorf("%s: %q after %d requests, want %d", step, got, service.Requests(), requests)
					}
				}
				expect("first", 1)
				expect("second", 1)
				service.Revoke()
				expect("revoked", 2)
				c.p.Refuse(standin.AtAuth, c.refusal)
				expect("refused again", 2, "deferred: ", c.refusal, c.cure)
				c.p.Refuse(standin.AtAuth, "")
				service.Refuse(standin.SecretExpired)
				if checked := a.Check(t.Context(), hop, nil); checked.Failed != PhaseAuth || checked.Cure == "" {
					t.Errorf("a check with an expired secret: %+v", checked)
				}
				expect("with the token from before the expiry", 3)
			})
		})
	}
}

// A short token fits into the AUTH command. The challenge that follows is no request to repeat it.
func TestRefusedTokenStaysSecret(t *testing.T) {
	for mechanism, acknowledgement := range map[string]string{"XOAUTH2": "\r\n", "OAUTHBEARER": "AQ==\r\n"} {
		near, far := net.Pipe()
		go func() {
			buf := make([]byte, 512)
			_, _ = far.Read(buf)
			_, _ = fmt.Fprint(far, "334 e30=\r\n")
			n, _ := far.Read(buf)
			_, _ = fmt.Fprintf(far, "535 %v s3cret is wrong\r\n", string(buf[:n]) == acknowledgement)
		}()
		a := New(Options{})
		hop := smartHost()
		p := newPeer(hop, endpoint{}, near, outsideTimeouts, a.record(t.Context(), &Settings{}, hop, endpoint{}))
		p.ext = parseExtensions(mustRead(t, "250-host\r\n250 AUTH "+mechanism+"\r\n"))
		err := p.showToken("s3cret", outsideTimeouts.Greeting)
		if err == nil || !strings.Contains(err.Error(), "535 true") || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", mechanism, err)
		}
	}
}

func mustRead(t *testing.T, text string) *reply {
	r, err := (&replyReader{br: bufio.NewReader(strings.NewReader(text))}).read()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestClientCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := standin.Microsoft365Connector("a.example")
		a, hop, authority := toProvider(t, p)
		var arrived *tls.Certificate
		a.opts.ACME = func(string) (*tls.Certificate, string) { return arrived, "" }
		expect := func(c *mail.ClientCertificate, want string) {
			t.Helper()
			hop.Options.Certificate = c
			got := sendOne(t, a, hop)
			all := p.Accepted()
			if got == "" {
				got = "accepted from " + all[len(all)-1].Certificate
			}
			if !strings.Contains(got, want) {
				t.Errorf("%+v: got %q, want %q", c, got, want)
			}
		}
		expect(nil, "5.7.64")

		files := new(mail.ClientCertificate)
		files.CertificateFile, files.KeyFile = standin.Files(t, authority.Issue("old.a.example"))
		expect(files, "accepted from old.a.example")
		certificateFile, keyFile := standin.Files(t, authority.Issue("new.a.example"))
		_ = os.Rename(certificateFile, files.CertificateFile)
		expect(files, "deferred: the connector's client certificate cannot be used")
		// Only the status of a failed sign-in hands the mail to another server, which may have the files.
		if e, ok := a.Serve(t.Context(), hop, newFeed(t, message(body, "u@x.example"))).(*ConnectError); !ok || e.Outcome.Status.String() != "4.7.8" {
			t.Errorf("without its certificate, the server defers with %v, want 4.7.8", e)
		}
		_ = os.Rename(keyFile, files.KeyFile)
		expect(files, "accepted from new.a.example")

		byACME := &mail.ClientCertificate{ACMEName: "acme.a.example"}
		expect(byACME, "deferred: the client certificate for acme.a.example has not arrived")
		arrived = new(authority.Sign(&x509.Certificate{DNSNames: []string{"acme.a.example"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}, nil))
		expect(byACME, "accepted from acme.a.example")
	})
}

func TestAlertAboutTheCertificate(t *testing.T) {
	authority := standin.NewAuthority(t)
	foreign := new(mail.ClientCertificate)
	foreign.CertificateFile, foreign.KeyFile = standin.Files(t, standin.NewAuthority(t).Issue("a.example"))
	host := &tls.Config{Certificates: []tls.Certificate{authority.Issue("x.example")}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: authority.Roots}
	for c, want := range map[*mail.ClientCertificate]string{nil: "demands a client certificate", foreign: "refuses the client certificate"} {
		hop := smartHost()
		hop.Options = mail.HopOptions{ImplicitTLS: true, Certificate: c}
		d := &pipeDialer{tcp: true, server: func(_ int, c net.Conn) {
			_ = tls.Server(c, host).Handshake()
			_, _ = io.Copy(io.Discard, c)
		}}
		if err := serveBy(t, d, hop, newFeed(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestHighVolumeEmailHasItsOwnCures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, hop, _ := toProvider(t, standin.Microsoft365HVE())
		hop.Options.Account = mailbox
		hop.Options.OAuth = secretOf(t) // with the scope of a mailbox
		if got := a.Check(t.Context(), hop, nil); !strings.Contains(got.Cure, "Mail.Send") || strings.Contains(got.Cure, "SendAsApp") {
			t.Errorf("a token without the permission: %+v", got)
		}
		withScope := *hop.Options.OAuth
		withScope.Scope = "https://outlook.office.com/.default"
		hop.Options.OAuth = &withScope
		if got := a.Check(t.Context(), hop, nil); got.Failed == PhaseAuth {
			t.Errorf("a token with the right scope: %+v", got)
		}
	})
}
