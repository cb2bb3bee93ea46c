package queue

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/test/standin"
)

const mailbox = "scan@example.com"

// subsequent is a long retry interval, so that a week has few attempts.
const subsequent = 4 * time.Hour

// microsoftLimits are those of the preset microsoft365-submission.
var microsoftLimits = quota.Account{Connections: 3, MessagesPerMinute: 30, RecipientsPerDay: 10_000, RecipientsPerMessage: 100}

// office has bridgeheads that send all mail to a stand-in, with the real SMTP client.
type office struct {
	t        *testing.T
	provider *standin.Provider
	limits   quota.Account
	hop      mail.Hop
	client   *deliver.Agent
	sent     int
	// untrusted says that further mail comes from the Internet.
	untrusted bool
	// host is the client of further mail, and keepsSenders says that a sender policy permits all senders.
	host         string
	keepsSenders bool
	// These are what a test needs to give the client other options.
	network   *standin.Network
	authority *standin.Authority

	mu    sync.Mutex
	heads []*rig // nil: stopped

	eventsMu sync.Mutex
	events   []mail.Event
}

func newOffice(t *testing.T, p *standin.Provider, limits quota.Account, bridgeheads int) *office {
	network := &standin.Network{Delay: 40 * time.Millisecond}
	authority := standin.NewAuthority(t)
	p.Passwords = map[string]string{mailbox: "secret"}
	p.Serve(t, network.Listen(":587"), authority)
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	o := &office{t: t, provider: p, limits: limits, network: network, authority: authority, heads: make([]*rig, bridgeheads)}
	o.hop = mail.Hop{
		Kind: mail.HopSmartHost, Name: "smart host " + p.Host, Hosts: []string{p.Host + ":587"}, Connector: mail.GUID{0xc}, ConnectorName: "out",
		Options: mail.HopOptions{TLS: mail.TLSVerified, Account: mailbox, PasswordFile: password},
	}
	o.client = deliver.New(deliver.Options{Hostname: "relay.example.com", Dialer: network, TLS: &tls.Config{RootCAs: authority.Roots}})
	for i := range bridgeheads {
		o.start(i, newRig(), schedule.Memory{})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var gossip sync.WaitGroup
	if bridgeheads > 1 {
		gossip.Go(func() { pace.Every(ctx, 5*time.Second, o.keepAlive) })
	}
	t.Cleanup(func() {
		cancel()
		gossip.Wait()
		for i := range o.heads {
			o.stop(i)
		}
	})
	return o
}

func bridgehead(i int) mail.GUID { return mail.GUID{byte(i + 1)} }

func (o *office) start(i int, g *rig, m schedule.Memory) {
	account := o.limits
	account.Key = mailbox
	account.Name = "account " + mailbox
	account.Connectors = []mail.GUID{o.hop.Connector}
	account.Senior = i
	account.Silence, account.Keepalive = time.Minute, 5*time.Second
	account.Self = bridgehead(i)
	for peer := range o.heads {
		if peer != i {
			account.Peers = append(account.Peers, bridgehead(peer))
		}
	}
	for _, domain := range []string{"example.com", "example.net", "example.org"} {
		g.router.set("SMTP:"+domain, o.hop)
	}
	g.reporter.full = true // reports are noted, but not sent
	g.start(func(c *Config) {
		c.Agent = o
		c.Mailbox = o.client.GraphMailbox
		record := c.Events
		c.Events = func(e mail.Event) {
			record(e)
			o.eventsMu.Lock()
			defer o.eventsMu.Unlock()
			o.events = append(o.events, e)
		}
		c.Retry = schedule.DefaultRetryPolicy()
		c.Accounts = []quota.Account{account}
		if account.RecipientsPerMessage == 0 { // every preset and all limits set it
			c.Accounts = nil
		}
		c.Retry.Subsequent = subsequent
	})
	g.Remember(m)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.heads[i] = g
}

func (o *office) stop(i int) {
	o.mu.Lock()
	g := o.heads[i]
	o.heads[i] = nil
	o.mu.Unlock()
	if g != nil {
		if err := g.stop(); err != nil {
			o.t.Error(err)
		}
	}
}

// keepAlive carries the usage between the running bridgeheads, as gossip does.
func (o *office) keepAlive() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, from := range o.heads {
		for j, to := range o.heads {
			if i == j || from == nil || to == nil {
				continue
			}
			counts, _ := from.Counts(0, false)
			to.HearUsage(schedule.Report{Server: bridgehead(i), Usage: from.UsageFor(bridgehead(j)), Counts: counts})
		}
	}
}

// send queues a message on a bridgehead.
func (o *office) send(i int, from string, to ...string) {
	o.sent++
	env := envelope(o.sent, to...)
	env.From.Local, env.From.Domain, _ = strings.Cut(from, "@")
	env.Trusted = !o.untrusted
	env.ClientHost = cmp.Or(o.host, env.ClientHost)
	o.heads[i].store.accept(env)
	o.heads[i].Enqueue(env.ID, env)
}

// received counts how often the provider has accepted mail for each recipient.
func (o *office) received() map[string]int {
	n := map[string]int{}
	for _, m := range o.provider.Accepted() {
		for _, to := range m.To {
			n[to]++
		}
	}
	return n
}

// bounces are the failure reports of a bridgehead.
func (o *office) bounces(i int) []string {
	return slices.DeleteFunc(o.heads[i].reporter.got(), func(r string) bool { return !strings.HasPrefix(r, "failure") })
}

// Serve implements Agent. It supplies the content, which the fake store does not keep.
func (o *office) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	return o.client.Serve(ctx, hop, withContent{feed})
}

type withContent struct{ mail.Feed }

func (f withContent) Next() *mail.Transaction {
	t := f.Feed.Next()
	if t != nil {
		t.Content = scan("From: " + t.Envelope.From.String() + "\r\nSubject: scan\r\n\r\nA page.\r\n")
	}
	return t
}

type scan string

func (s scan) Open() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(s))), nil }
func (s scan) Size() int64                  { return int64(len(s)) }
