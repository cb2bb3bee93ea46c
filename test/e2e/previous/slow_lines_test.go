//go:build integration

package previous

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

var slowLines = flag.Bool("slow-lines", false, "upgrade three sites under load over slow lines, with and without firewalls, which takes minutes")

const (
	note = 2 << 10
	scan = 1 << 20
	// doubledByRestart is the number of unanswered messages that docs/limits.md allows a broken connection.
	doubledByRestart = 16
)

// Five hosts in three sites are upgraded one after the other. Mail flows all the time, and a scan is sent to and from each host just before it stops.
func TestUpgradeUnderLoadOverSlowLines(t *testing.T) {
	if !*slowLines {
		t.Skip("`make test-all PART=upgrade` runs this test")
	}
	o := threeSites(t)
	founder, oslo := o.hosts[0], o.hosts[4]
	l := &load{organization: o}
	stop := l.flow()
	defer stop()

	var restarts []harness.Fault
	for _, h := range o.hosts {
		far := oslo
		if h == oslo {
			far = founder
		}
		l.prepareStop(h, far)

		began := time.Now()
		if code := h.service.Stop(); code != 0 {
			t.Fatalf("%s has stopped with the exit code %d", h.Name, code)
		}
		o.start(h, current)
		restarts = append(restarts, harness.Fault{From: began, To: time.Now()})
		t.Logf("%s was upgraded in %v", h.Name, time.Since(began).Round(time.Second))
		o.checkVersions(3)
	}
	stop()

	l.finish()
	l.account(restarts)
	for _, h := range o.hosts {
		// The advice is about the hosts' internal certificates.
		const well = `(?s)^(All is well|Nothing is broken, but there is standing advice).*Nodes +5 of 5 +all up.*Connectors +7 of 7 +all up`
		harness.Eventually(t, 3*within, func() error { return o.ask(h, "status").Matches(0, well) })
	}
	o.shows(founder, "doctor --all --check etcd-outdated,filter-ignored,mail-lost,ledger-unbalanced", "0 failed, 0 warnings")
}

// threeSites runs the previous release on all hosts. Each site has a member of etcd and a line to each other site.
func threeSites(t *testing.T) *organization {
	o := found(t, previous, "paris-1", "paris-2", "berlin-1", "berlin-2", "oslo-1")
	o.serveNames()
	for i, flags := range []string{"--group paris", "--group berlin --connect paris --etcd", "--group berlin", "--group oslo --connect paris --etcd"} {
		o.join(o.hosts[i+1], previous, flags)
	}
	o.change(o.hosts[0], "group connect berlin oslo --cost 15")
	o.apply(o.hosts[0], waitingMail)
	o.checkVersions(3)

	o.network.Between("paris", "berlin", wan.Path{Delay: 40 * time.Millisecond, Rate: 2 * wan.Mbit})
	o.network.Between("paris", "oslo", wan.Path{Delay: 150 * time.Millisecond, Rate: 2 * wan.Mbit, Loss: 0.002})
	o.network.Between("berlin", "oslo", wan.Path{Delay: 100 * time.Millisecond, Rate: 1 * wan.Mbit})
	o.network.OneWay("paris", "desk", wan.Path{Delay: 50 * time.Millisecond, Rate: 4 * wan.Mbit}) // The provider is slow to reach, and the clients are not.
	return o
}

// serveNames gives each host a resolver that knows all hosts, because doctor checks their names.
func (o *organization) serveNames() {
	t := o.t
	names := harness.StartDNS(t, "example.test. MX 10 paris-1.example.test.\n. NS paris-1.example.test.\n")
	for _, h := range o.hosts {
		names.Add(fmt.Sprintf("%s.example.test. A %s\n", h.Name, h.Addr))
		questions, err := h.ListenPacket(t.Context(), "udp", "127.0.0.1:53")
		harness.Must(t, err)
		go func() { _ = dns.ActivateAndServe(nil, questions, names) }()
		t.Cleanup(func() { _ = questions.Close() })
	}
}

// load sends messages whose content follows from their Message-ID, so that each copy can be compared with what was sent.
type load struct {
	*organization
	clients harness.Clients
}

// content cannot be compressed. The Message-ID begins with the size.
func content(id string) string {
	var size int
	_, _ = fmt.Sscanf(id, "%d-", &size) // Mail that no client has sent gets no content, and so differs.
	random := rand.NewChaCha8(sha256.Sum256([]byte(id)))
	var text strings.Builder
	for line := make([]byte, 57); text.Len() < size; {
		_, _ = random.Read(line)
		text.WriteString(base64.StdEncoding.EncodeToString(line) + "\r\n")
	}
	return text.String() + "The end."
}

func (l *load) send(at *host, name string, size int, to ...string) (id string, acknowledged bool) {
	id = fmt.Sprintf("%d-%s@desk.test", size, name)
	conn, err := l.desk.Dial(l.t.Context(), "tcp", at.Addr.String()+":25")
	return id, err == nil && l.clients.Send(conn, "ada", id, content(id), to...)
}

func (l *load) mustSend(at *host, name string, size int, to ...string) (id string) {
	l.t.Helper()
	id, acknowledged := l.send(at, name, size, to...)
	if !acknowledged {
		l.t.Fatalf("%s has not accepted %s", at.Name, id)
	}
	return id
}

// flow gives each host a message a second, for each mailbox in turn and for the provider, until stop is called.
// A host that is restarting refuses, and such a message does not count.
func (l *load) flow() (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var sending sync.WaitGroup
	for n, h := range l.hosts {
		sending.Go(func() {
			for i := 0; pace.Sleep(ctx, time.Second); i++ {
				size := note
				if (i+7*n)%31 == 0 {
					size = scan / 4
				}
				l.send(h, fmt.Sprintf("flow-%s-%d", h.Name, i), size, l.hosts[i%len(l.hosts)].Name, "pat")
			}
		})
	}
	return func() { cancel(); sending.Wait() }
}

// prepareStop queues mail on a host and waits until it may stop. It returns while scans are in transfer to and from far, a host of an adjacent site.
func (l *load) prepareStop(h, far *host) {
	t, o, founder := l.t, l.organization, l.hosts[0]
	held := l.mustSend(h, "held-"+h.Name, note, "held")
	l.mustSend(h, "later-"+h.Name, note, "later")
	if h.Site != "oslo" { // Oslo has no other host for a second copy.
		o.shows(founder, "message show "+held, "second copy on "+h.Site)
	}
	// The administrator has upgraded postroadctl first.
	o.ctl(current, founder, "", "doctor --may-stop "+h.Name+" --restart --wait").OK(t)
	out, in := o.network.Traffic(h.Site, far.Site).Octets, o.network.Traffic(far.Site, h.Site).Octets
	l.mustSend(h, "from-"+h.Name, scan, far.Name, "pat")
	l.mustSend(far, "to-"+h.Name, scan, h.Name, "pat")
	harness.Eventually(t, within, func() error {
		// A third of a scan is more than the largest message of the steady flow.
		sent, received := o.network.Traffic(h.Site, far.Site).Octets-out, o.network.Traffic(far.Site, h.Site).Octets-in
		if min(sent, received) < scan/3 {
			return fmt.Errorf("the line from %s to %s has carried only %d octets, and %d back", h.Site, far.Site, sent, received)
		}
		return nil
	})
}

// finish sends mail through each upgraded host, releases the mail that had to wait, and waits until all queues are empty.
func (l *load) finish() {
	t, o, founder := l.t, l.organization, l.hosts[0]
	o.settle()
	for _, h := range o.hosts {
		l.mustSend(h, "after-"+h.Name, scan/8, "oslo-1", "berlin-2", "pat")
	}
	if early := len(o.provider.Mailbox("held@partner.test")); early > 0 {
		t.Errorf("%d held messages have left", early)
	}
	o.change(founder, "delete MailRule look-first")
	// A retry would hide mail that the upgrade has left stuck, so only the mail that the provider defers gets one.
	harness.Eventually(t, 5*within, func() error {
		return o.ask(founder, "queue messages --filter recipient!=later@partner.test").Says(0, "!@")
	})
	o.drain()
}

// account finds each acknowledged message whole in each of its mailboxes, and no bounce. Only the provider may have a message twice.
// It returns the number of deliveries that a mailbox hides, because they overwrote the first copy.
func (l *load) account(restarts []harness.Fault) (repeated int) {
	t, founder := l.t, l.hosts[0]
	mailboxes := map[string][]string{}
	doubled := 0
	for _, name := range []string{"pat", "later", "held"} {
		mailboxes[name] = nil // Account compares only the mailboxes that it is given, so an empty one must be there too.
		seen := map[string]bool{}
		for _, m := range l.provider.Mailbox(name + "@partner.test") {
			id := harness.MessageID(m)
			l.checkWhole(name, m)
			switch {
			case !seen[id]:
				mailboxes[name] = append(mailboxes[name], m)
			case name == "held" || strings.Contains(id, "-after-"):
				t.Errorf("%s left after the last restart, and has arrived twice", id)
			default:
				doubled++
			}
			seen[id] = true
		}
	}
	t.Logf("the provider has got %d messages twice", doubled)
	if most := doubledByRestart * len(restarts); doubled > most {
		t.Errorf("the provider has got %d messages twice, want at most %d", doubled, most)
	}

	var folders []string
	for _, h := range l.hosts {
		folders = append(folders, h.Path("/var/lib/postroad"))
		mailboxes[h.Name] = l.mail(h)
		for _, m := range mailboxes[h.Name] {
			l.checkWhole(h.Name, m)
		}
	}
	for _, m := range harness.Maildir(t, founder.Path("/var/lib/postroad/maildir/ada@example.test")) {
		if strings.Contains(m, "@desk.test") {
			t.Errorf("the sender has got a report:\n%.3000s", m)
		}
	}
	l.clients.Account(t, mailboxes, func(id string) string { return l.ask(founder, "track follow %s", id).Stdout })
	repeated, _ = l.clients.Repeated(t, folders, restarts)
	return repeated
}

func (l *load) checkWhole(mailbox, message string) {
	id := harness.MessageID(message)
	_, body, _ := strings.Cut(strings.ReplaceAll(message, "\r\n", "\n"), "\n\n")
	if want := strings.ReplaceAll(content(id), "\r\n", "\n") + "\n"; body != want {
		l.t.Errorf("%s has %s with a body of %d octets that is not the body of %d octets that was sent", mailbox, id, len(body), len(want))
	}
}
