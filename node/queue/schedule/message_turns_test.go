package schedule

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/uplink"
)

// invoiceSize is that of a mail with a PDF, which competes with the newsletter for the bulky slots.
const invoiceSize = 200_000

// domains returns n names, beginning with the one numbered from.
func domains(from, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("d", from+i))
	}
	return names
}

// kindsOfWait has the three places at which the links of worldConnector can wait.
func kindsOfWait() map[string]Senders {
	return map[string]Senders{"the uplink": {}, "a connection limit": {Connections: 10}, "a rate": kindsOfLimit()["minute"]}
}

// timeOf returns how long (ms) it takes from now until all the copies are delivered.
func (m *mailing) timeOf(copies ...*mailCopy) int64 {
	m.t.Helper()
	began := m.now
	for _, c := range copies {
		m.wantDelivered(c, 60*minute)
	}
	return m.now - began
}

func TestAnInvoicePassesItsClientsNewsletter(t *testing.T) {
	perMinute := kindsOfLimit()["minute"]
	for name, c := range map[string]struct {
		terms       Senders
		host        mxHost
		fromDisk    bool
		parts, each int // the newsletter has so many messages, each to so many domains
		overlap     bool
		size        int64 // of the newsletter; the invoice is no larger
		to          []string
		within      int64
	}{
		"one message":                   {parts: 1, each: 400, within: 13_000},
		"ten times the size":            {parts: 1, each: 4000, within: 13_000},
		"to a domain with a copy":       {parts: 1, each: 400, to: []string{"d399"}, within: 13_000},
		"to two domains with a copy":    {parts: 1, each: 400, to: []string{"d398", "d399"}, within: 13_000},
		"split by recipients":           {parts: 4, each: 100, within: 20_000},
		"each part to the same domains": {parts: 4, each: 100, overlap: true, to: []string{"d99"}, within: 20_000},
		"after a restart":               {parts: 1, each: 400, fromDisk: true, to: []string{"d399"}, within: 13_000},
		"slow greetings":                {parts: 1, each: 400, host: mxHost{greeting: 3000}, within: 16_000},
		"small mail":                    {parts: 1, each: 2000, size: 50_000, within: 13_000},
		"at a connection limit":         {parts: 1, each: 400, terms: Senders{Connections: 10}, to: []string{"d399"}, within: 13_000},
		"at a limit and the uplink":     {parts: 1, each: 400, terms: Senders{Connections: 30}, host: mxHost{greeting: 3000}, within: 20_000},
		"at a connector's rate":         {parts: 4, each: 100, terms: perMinute, within: 20_000},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailing(t, c.terms)
			m.fromDisk, m.connector = c.fromDisk, worldConnector
			if c.size == 0 {
				c.size = newsletterSize
			}
			if c.to == nil {
				c.to = []string{"customer"}
			}
			for _, d := range domains(0, c.parts*c.each) {
				m.hosts[d] = c.host
			}
			for part := range c.parts {
				if c.overlap {
					part = 0
				}
				m.sendToAll(newsletterApp, domains(part*c.each, c.each), c.size)
			}
			m.pass(5000)
			took := m.timeOf(m.sendToAll(newsletterApp, c.to, min(c.size, invoiceSize))...)
			t.Logf("the invoice takes %d ms", took)
			if took > c.within {
				t.Errorf("that is more than %d ms", c.within)
			}
		})
	}
}

// All connections that a bandwidth allows are in use, so any mail has to wait until one of them ends.
func TestAtABandwidthAnInvoiceWaitsNoLongerThanAnotherClients(t *testing.T) {
	const bandwidth = tenMbit / 5
	took := map[quota.Client]int64{}
	for _, client := range []quota.Client{newsletterApp, alarmApp} {
		m := newMailing(t, Senders{Bandwidths: map[mail.GUID]int64{worldConnector: bandwidth}})
		m.connector, m.rate = worldConnector, bandwidth
		m.sendToAll(newsletterApp, domains(0, 400), newsletterSize)
		m.pass(5000)
		took[client] = m.timeOf(m.send(client, "customer", invoiceSize))
	}
	if took[newsletterApp] > took[alarmApp]+5000 {
		t.Errorf("the invoice takes %d ms, and that of another client %d ms", took[newsletterApp], took[alarmApp])
	}
}

// countBegun counts the transfers that match among some.
func countBegun(among []*mailCopy, matches func(*mailCopy) bool) (n int) {
	for _, c := range among {
		if matches(c) {
			n++
		}
	}
	return n
}

// The oracle sees only the order in which transfers begin. Its bound has the number of messages, and not that of their copies.
func TestAnInvoiceWaitsForMessagesAndNotForCopies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMailing(t, Senders{Connections: rapid.SampledFrom([]int{3, 10, 30, 1000}).Draw(t, "limit")})
		m.fromDisk = rapid.Bool().Draw(t, "from disk")
		greeting := rapid.SampledFrom([]int64{0, 0, 500, 3000})
		hosts := []mxHost{{greeting: greeting.Draw(t, "even hosts")}, {greeting: greeting.Draw(t, "odd hosts")}}
		for i, d := range domains(0, 900) {
			m.hosts[d] = hosts[i%2]
		}
		m.sendToAll(newsletterApp, domains(0, 300), newsletterSize)
		messages := rapid.IntRange(1, 6).Draw(t, "messages")
		for range messages - 1 {
			from, n := rapid.IntRange(0, 600).Draw(t, "first domain"), rapid.SampledFrom([]int{1, 2, 30, 300}).Draw(t, "domains")
			m.sendToAll(newsletterApp, domains(from, n), newsletterSize)
			m.pass(rapid.SampledFrom([]int64{0, 200}).Draw(t, "pause"))
		}
		if !m.fromDisk && rapid.Bool().Draw(t, "another client") {
			m.sendToAll(alarmApp, domains(rapid.IntRange(0, 600).Draw(t, "its first domain"), 300), newsletterSize)
		}
		m.pass(rapid.Int64Range(0, 10_000).Draw(t, "head start"))
		before := len(m.begun)
		invoice := m.send(newsletterApp, fmt.Sprint("d", rapid.IntRange(0, 899).Draw(t, "customer")), invoiceSize)
		m.timeOf(invoice)
		ahead := countBegun(m.begun[before:slices.Index(m.begun, invoice)], func(c *mailCopy) bool { return c.client == newsletterApp })
		// The invoice needs one round to connect and one to send, and a round has two turns for each message. While it connects,
		// and while a copy to its own domain is under way, all slots may change hands.
		if most := 2*2*(messages+1) + 3*uplink.LeastBulkySlots; ahead > most {
			t.Fatalf("%d copies of %d messages begin before the invoice, and at most %d may", ahead, messages, most)
		}
	})
}

func TestANewsletterIsNotStarvedByItsClientsOtherMail(t *testing.T) {
	for name, domain := range map[string]func(i int) string{
		"to other domains": func(i int) string { return fmt.Sprint("customer", i) },
		"to its domains":   func(i int) string { return fmt.Sprint("d", 99-i%100) },
		"to one of them":   func(int) string { return "d50" },
	} {
		for limit, terms := range kindsOfWait() {
			m := newMailing(t, terms)
			m.connector = worldConnector
			newsletter := m.sendToAll(newsletterApp, domains(0, 100), newsletterSize)
			for i := 0; slices.ContainsFunc(newsletter, func(c *mailCopy) bool { return !c.delivered }); i++ {
				if m.delivered > 4*len(newsletter) {
					t.Fatalf("%s, at %s: the newsletter is not finished after %d transfers", name, limit, m.delivered)
				}
				m.send(newsletterApp, domain(i), newsletterSize) // four times what the uplink can carry
				m.pass(100)
			}
		}
	}
}

func TestAClientGainsNothingBySplittingItsMail(t *testing.T) {
	for limit, terms := range kindsOfWait() {
		for _, parts := range []int{1, 20, 400} {
			m := newMailing(t, terms)
			m.connector = worldConnector
			for part := range parts {
				m.sendToAll(newsletterApp, domains(part*400/parts, 400/parts), newsletterSize)
			}
			m.sendToAll(alarmApp, domains(400, 400), newsletterSize)
			m.pass(2 * minute)
			later := m.begun[2*uplink.LeastBulkySlots:] // the first client had the uplink to itself
			own := countBegun(later, func(c *mailCopy) bool { return c.client == newsletterApp })
			if own*100 < len(later)*45 || own*100 > len(later)*55 {
				t.Errorf("at %s, %d messages: the client has %d of %d transfers", limit, parts, own, len(later))
			}
		}
	}
}

func TestMessagesToOneDomainEachKeepTheirOrder(t *testing.T) {
	for name, terms := range kindsOfWait() {
		for _, to := range []int{1, 100} {
			m := newMailing(t, terms)
			m.connector = worldConnector
			m.sendToAll(newsletterApp, domains(0, 200), newsletterSize)
			var queued []*mailCopy
			for i := range 100 {
				queued = append(queued, m.send(newsletterApp, fmt.Sprint("d", 200+i%to), invoiceSize))
			}
			m.timeOf(queued...)
			begun := slices.DeleteFunc(m.begun, func(c *mailCopy) bool { return c.size != invoiceSize })
			if !slices.Equal(begun, queued) {
				t.Errorf("at %s, the messages to %d domains change their order", name, to)
			}
		}
	}
}

func TestAnInvoiceDoesNotPassHigherPriority(t *testing.T) {
	for name, terms := range kindsOfWait() {
		m := newMailing(t, terms)
		m.connector, m.priority = worldConnector, mail.PriorityHigh
		urgent := m.sendToAll(newsletterApp, domains(0, 100), newsletterSize)
		m.priority = 0
		invoice := m.send(newsletterApp, "customer", invoiceSize)
		m.timeOf(invoice)
		if ahead := slices.Index(m.begun, invoice); ahead < len(urgent)-uplink.LeastBulkySlots {
			t.Errorf("at %s, the invoice begins after %d of %d urgent copies", name, ahead, len(urgent))
		}
	}
}

// If each message for a busy domain had a turn of its own, the mail for other domains would wait for them all.
func TestAnInvoicePassesManyMessagesToTheSameDomains(t *testing.T) {
	m := newMailing(t, Senders{})
	for range 200 {
		m.sendToAll(newsletterApp, domains(0, 5), newsletterSize)
	}
	m.pass(5000)
	m.wantDelivered(m.send(newsletterApp, "customer", invoiceSize), 20_000)
}

func TestMessagesThatTakeTurnsFillTheUplink(t *testing.T) {
	// Hosts that greet slowly leave connections that time out before they get a slot, also if no message passes another.
	for _, c := range []struct {
		greeting, ms int64
		dials        int
	}{{0, 168_000, 400}, {3000, 180_000, 820}} {
		for _, parts := range []int{1, 4, 200} {
			m := newMailing(t, Senders{})
			for _, d := range domains(0, 400) {
				m.hosts[d] = mxHost{greeting: c.greeting}
			}
			var all []*mailCopy
			for part := range parts {
				all = append(all, m.sendToAll(newsletterApp, domains(part*400/parts, 400/parts), newsletterSize)...)
			}
			took := m.timeOf(all...) // the octets alone need 160 s
			if took > c.ms || m.dials > c.dials || m.mostSending > 20 {
				t.Errorf("%+v, %d messages: %d ms, %d connections, %d transfers at once", c, parts, took, m.dials, m.mostSending)
			}
		}
	}
}

// A smart host gets all recipients in one transaction, so a newsletter is one turn there.
func TestASmartHostGetsOneCopyBeforeTheInvoice(t *testing.T) {
	for _, limited := range []bool{false, true} {
		o := newOutbox(t)
		o.hop.Kind, o.hop.Hosts = mail.HopSmartHost, []string{"provider"}
		if limited {
			o.limitBandwidth()
		}
		newsletter := o.ref(Ref{Multi: true})
		for _, o.key.Destination.Domain = range domains(0, 400) {
			o.add(newsletter)
		}
		invoice := o.add(Ref{})
		taken := o.take()
		o.want(len(taken), 400)
		for _, c := range taken {
			o.Gone(c.Queue, c.Ref.ID, o.now)
		}
		o.want(o.take()[0].Ref.ID, invoice.ID)
	}
}
