package sickhost

import (
	"crypto/tls"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// Line is a network with a machine in an office, and with smart hosts at a provider. The hosts offer STARTTLS.
type Line struct {
	// Office is the machine for the relay, which takes mail on port 25 of its loopback.
	Office *harness.Machine
	Hosts  []*Host

	t        testing.TB
	network  *wan.Network
	machines []*harness.Machine // Each belongs to the host with the same index.
}

// Usual is a path with a round trip of 50 ms.
var Usual = wan.Path{Delay: 25 * time.Millisecond}

// NewLine starts the network and so many smart hosts, but no relay.
func NewLine(t testing.TB, hosts int, path wan.Path) *Line {
	t.Helper()
	names := []string{"office-relay"}
	for i := range hosts {
		names = append(names, fmt.Sprint("provider-", i))
	}
	l := &Line{t: t, network: wan.New(t)}
	l.SetPath(path)
	machines := harness.Machines(t, l.network, names...)
	l.Office = machines[names[0]]
	for _, name := range names[1:] {
		l.Hosts = append(l.Hosts, newWithTLS(t))
		l.machines = append(l.machines, machines[name])
	}
	l.Listen()
	return l
}

// newWithTLS makes a host that offers STARTTLS.
func newWithTLS(t testing.TB) *Host {
	t.Helper()
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	harness.Certificate(t, "sick.test", cert, key)
	pair, err := tls.LoadX509KeyPair(cert, key)
	harness.Must(t, err)
	h := New(t)
	h.Change(func(b *Behaviour) { b.TLS = &tls.Config{Certificates: []tls.Certificate{pair}} })
	return h
}

// Listen lets the hosts listen again after [Line.Refuse].
func (l *Line) Listen() {
	l.t.Helper()
	for i, m := range l.machines {
		port, err := m.Listen(l.t.Context(), "tcp", m.Addr.String()+":25")
		harness.Must(l.t, err)
		l.Hosts[i].Serve(port)
	}
}

// Refuse stops all hosts, so that their machines refuse connections.
func (l *Line) Refuse() {
	for _, h := range l.Hosts {
		h.Stop()
	}
}

// SetPath says how packets fare in both directions.
func (l *Line) SetPath(p wan.Path) { l.network.Between("office", "provider", p) }

// Carried counts the octets that have reached the provider.
func (l *Line) Carried() int64 { return l.network.Traffic("office", "provider").Octets }

// SmartHosts returns the addresses of the hosts, each in brackets.
func (l *Line) SmartHosts() (all []string) {
	for _, m := range l.machines {
		all = append(all, "["+m.Addr.String()+"]")
	}
	return all
}

// MessageID returns the Message-ID of the message with this name.
func MessageID(name string) string { return name + "@office.test" }

// Send hands the relay a message of about so many octets, and returns the time of the relay's 250.
func (l *Line) Send(name string, octets int) time.Time {
	l.t.Helper()
	return send(l.t, l.Office, name+"@partner.test", octets)
}

func send(t testing.TB, m *harness.Machine, to string, octets int) time.Time {
	t.Helper()
	const from, text = "device@example.test", "A stagecoach carries mail on the post road, change of horses included.\r\n"
	conn, err := m.Dial(t.Context(), "tcp", "127.0.0.1:25")
	harness.Must(t, err)
	c := smtp.NewClient(conn)
	defer c.Close()
	name, _, _ := strings.Cut(to, "@")
	letter := harness.Letter(from, to, MessageID(name), strings.Repeat(text, octets/len(text)))
	harness.Must(t, c.SendMail(from, []string{to}, strings.NewReader(letter)))
	accepted := time.Now()
	_ = c.Quit() // The relay has the message.
	return accepted
}

// Relay is a relay that `postroad init` has made. It has no settings but its smart hosts and its clients.
type Relay struct {
	*Line
	service *harness.Process
}

// Init sets the office's machine up as a relay that sends by the line's hosts, in their order.
func (l *Line) Init() *Relay {
	l.t.Helper()
	r := &Relay{Line: l}
	r.Start()
	if hosts := l.SmartHosts(); len(hosts) > 1 {
		connector := r.Ctl("get SMTPConnector internet -o yaml").OK(l.t).Stdout
		list := regexp.MustCompile(`smartHosts:\s+(- .*|\[.*)`)
		connector = list.ReplaceAllString(connector, `smartHosts: ["`+strings.Join(hosts, `", "`)+`"]`)
		l.Office.Run(l.t, connector, "postroadctl apply -f -").OK(l.t)
		last := l.machines[len(hosts)-1].Addr.String()
		harness.Eventually(l.t, time.Minute, func() error { return r.Ctl("route explain someone@partner.test -o json").Says(0, last) })
	}
	return r
}

// Start runs the relay, also after [Relay.Stop], and waits until it takes mail.
func (r *Relay) Start() {
	r.t.Helper()
	line := fmt.Sprintf("sudo postroad init --foreground --type relay --domain example.test --hostname %s.example.test "+
		"--address %s --smart-host %s --relay-networks 127.0.0.1", r.Office.Name, r.Office.Addr, r.SmartHosts()[0])
	service := harness.StartOn(r.t, r.Office.Host, filepath.Join(r.t.TempDir(), "log"), r.Office.Command(line))
	r.t.Cleanup(func() {
		r.Refuse() // Otherwise the node would wait for the transfers that are under way.
		service.Stop()
	})
	service.Await(2*time.Minute, func() error { return harness.Matches(service.Output(), `host is (already )?set up`) })
	r.service = service
}

// Stop ends the relay as systemd does.
func (r *Relay) Stop() { r.service.Stop() }

// Ctl runs postroadctl with these arguments as the administrator.
func (r *Relay) Ctl(arguments string) harness.Result {
	r.t.Helper()
	return r.Office.Run(r.t, "", "postroadctl "+arguments)
}

// Queued counts the messages that the relay has not finished with, up to 1,000.
func (r *Relay) Queued() int {
	r.t.Helper()
	return strings.Count(r.Ctl("message list --limit 1000 -o json").OK(r.t).Stdout, "@office.test")
}
