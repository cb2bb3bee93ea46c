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

func TestUplinkIsFilledAndNotChoked(t *testing.T) {
	for name, c := range map[string]struct {
		host        mxHost
		fromDisk    bool
		limit, open int
		idle        int // seconds for which the uplink waits for the hosts
	}{
		"healthy hosts":   {open: 50},
		"after a restart": {fromDisk: true, open: 120},
		"a limit is set":  {limit: 20, open: 20},
		"slow greetings":  {host: mxHost{greeting: 3000}, open: 250, idle: 6},
		"slow filters":    {host: mxHost{dot: 3000}, open: 80, idle: 3},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailing(t, alone(Limits{Connections: c.limit}, testPolicy))
			m.fromDisk = c.fromDisk
			m.batch(1000, newsletterSize, c.host)
			m.pass(110_000)
			if possible := (110 - c.idle) * tenMbit / newsletterSize; m.delivered < possible*9/10 || m.mostSending > 20 || m.mostOpen > c.open {
				t.Errorf("%d of %d delivered, %d transfers and %d connections at once", m.delivered, possible, m.mostSending, m.mostOpen)
			}
			if c.host.greeting == 0 && m.dials > m.delivered+c.open {
				t.Errorf("%d connections for %d messages", m.dials, m.delivered)
			}
		})
	}
}

func TestUplinkLimitsSmallMailToo(t *testing.T) {
	m := newMailing(t, Senders{})
	m.wantDelivered(m.batch(1000, 50_000, mxHost{}), 46_000)
	if m.mostSending > 100 {
		t.Errorf("%d transfers at once", m.mostSending)
	}
}

func TestUplinkThatIsFastGetsMoreTransfers(t *testing.T) {
	m := newMailing(t, Senders{})
	m.rate = 100 * tenMbit
	m.wantDelivered(m.batch(1000, newsletterSize, mxHost{}), 10_000)
}

func TestUplinkLetsOtherMailPassABatch(t *testing.T) {
	for name, c := range map[string]struct {
		terms       Senders
		client      quota.Client
		to          string
		batch, size int64
	}{
		"an alarm":                        {Senders{}, alarmApp, "pager", newsletterSize, 2000},
		"to a domain of the batch":        {Senders{}, alarmApp, "d999", newsletterSize, 2000},
		"behind small mail":               {Senders{}, alarmApp, "d999", 50_000, 2000},
		"with a picture, behind scans":    {Senders{}, alarmApp, "d999", 20_000_000, 200_000},
		"at the virtual server's limit":   {alone(Limits{Connections: 10}, testPolicy), alarmApp, "d999", newsletterSize, 2000},
		"at the node's limit":             {Senders{Connections: 100}, alarmApp, "pager", 50_000, 2000},
		"small mail of the same client":   {Senders{}, newsletterApp, "d999", newsletterSize, 2000},
		"the batch's mail to a node":      {Senders{}, newsletterApp, "node", newsletterSize, newsletterSize},
		"the batch's mail to a mailbox":   {Senders{}, newsletterApp, "local", newsletterSize, newsletterSize},
		"the batch's mail to a smarthost": {Senders{}, newsletterApp, "relay", newsletterSize, newsletterSize},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailing(t, c.terms)
			m.batch(1000, c.batch, mxHost{})
			m.hosts["node"], m.hosts["local"] = mxHost{kind: mail.HopNode}, mxHost{kind: mail.HopLocal}
			m.hosts["relay"] = mxHost{kind: mail.HopSmartHost}
			m.pass(5000)
			m.wantDelivered(m.send(c.client, c.to, c.size), 10_000)
		})
	}
}

func TestUplinkIsNotBlockedByBadHosts(t *testing.T) {
	for name, c := range map[string]struct {
		host   mxHost
		size   int64
		within int64 // for the last domain of the same batch
	}{
		"dead":                {mxHost{greeting: day}, 2000, 4000},
		"dead, bulky mail":    {mxHost{greeting: day}, newsletterSize, 6000},
		"tarpits":             {mxHost{rcpt: day}, 2000, 4000},
		"tarpits, bulky mail": {mxHost{rcpt: day}, newsletterSize, 11_000},
		"hung filters":        {mxHost{dot: day}, 2000, 4000},
		"trickling":           {mxHost{trickles: true}, newsletterSize, 10_000},
		"MTU black holes":     {mxHost{blackHole: true}, 2000, 12_000},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMailing(t, Senders{})
			m.batch(300, c.size, c.host)
			last := m.batch(1, c.size, mxHost{})
			m.wantDelivered(m.send(alarmApp, "pager", c.size), 2000)
			m.wantDelivered(last, c.within)
		})
	}
}

func TestUplinkLetsAClientPassItsOwnTricklingMail(t *testing.T) {
	m := newMailing(t, Senders{})
	m.batch(300, newsletterSize, mxHost{trickles: true})
	m.pass(4 * minute)
	for i := range 20 {
		m.wantDelivered(m.send(newsletterApp, fmt.Sprint("partner", i), newsletterSize), 7000)
	}
}

// On a slow uplink, healthy hosts look as if they trickled.
func TestUplinkThatIsSlowGetsFewProbes(t *testing.T) {
	m := newMailing(t, Senders{})
	m.rate = tenMbit / 10
	m.batch(300, 5_000_000, mxHost{})
	m.pass(5 * minute)
	if m.mostSending > 52 {
		t.Errorf("%d transfers at once", m.mostSending)
	}
}

func TestUplinkUnusedConnectionYieldsToAnotherClient(t *testing.T) {
	m := newMailing(t, Senders{Connections: 100})
	m.batch(1000, 20_000_000, mxHost{greeting: 2000})
	m.pass(5000)
	before := m.dials
	m.wantDelivered(m.send(alarmApp, "pager", 2000), 2000)
	m.pass(5000)
	if m.dials > before+3 || m.mostOpen > 100 {
		t.Errorf("%d new connections, and %d at once", m.dials-before, m.mostOpen)
	}
}

func TestUplinkUnusedConnectionMayBeDropped(t *testing.T) {
	m := newMailing(t, Senders{})
	m.batch(100, 20_000_000, mxHost{greeting: 2000})
	m.pass(5000)
	id := m.conns[slices.IndexFunc(m.conns, func(c *mxConn) bool { return c.sleptAt != 0 })].id
	l := m.s.conns[id].link
	m.s.Closed(id, Ending{Err: "421 4.4.2 idle for too long"}, m.now)
	if !l.serving(m.now) {
		t.Errorf("the link backs off for %d ms", l.nextTry-m.now)
	}
}

func TestUplinkServesHighPriorityFirst(t *testing.T) {
	for _, limit := range []int{0, 10} {
		m := newMailing(t, Senders{Connections: limit})
		m.batch(1000, 50_000, mxHost{})
		m.pass(1000)
		m.priority = 1
		m.wantDelivered(m.send(newsletterApp, "pager", 2000), 6000)
	}
}

func TestUplinkWaitIsExplainedAndIsNoStall(t *testing.T) {
	m := newMailing(t, Senders{})
	last := m.batch(200, 50_000_000, mxHost{})
	for range 7 {
		m.pass(minute)
		if stalls := m.s.Watch(false, m.now); len(stalls) > 0 {
			t.Fatalf("the watchdog finds %v", stalls[0])
		}
	}
	i, _ := m.s.Info(last.queue, m.now)
	if i.WaitingFor != "a free connection: the uplink is busy with mail to other domains" || i.HeldUp.For != 0 || m.mostSending != 48 {
		t.Errorf("behind %d transfers it waits for %q, and is held up by %v", m.mostSending, i.WaitingFor, i.HeldUp)
	}
}

func TestUplinkSurvivesAClockStep(t *testing.T) {
	m := newMailing(t, Senders{})
	m.batch(50, newsletterSize, mxHost{greeting: day})
	last := m.batch(1, newsletterSize, mxHost{})
	m.now -= 10 * minute
	m.s.ClockStep(-10*minute, m.now)
	m.wantDelivered(last, 3000)
}

// Whatever the mail, the hosts and the limit, all mail leaves, the limit holds, and nothing is left behind.
func TestUplinkProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.SampledFrom([]int{1, 3, 10, 1000}).Draw(t, "limit")
		m := newMailing(t, Senders{Connections: limit})
		u := &m.s.uplink
		*u = newUplink(rapid.IntRange(1, 5).Draw(t, "small slots"))
		delay := rapid.SampledFrom([]int64{0, 0, 500, 4000})
		for i := range 40 {
			m.hosts[fmt.Sprint(i)] = mxHost{greeting: delay.Draw(t, "greeting"), rcpt: delay.Draw(t, "rcpt"), dot: delay.Draw(t, "dot")}
		}
		var all []*mailCopy
		for range 120 {
			m.fromDisk = rapid.IntRange(0, 5).Draw(t, "from disk") == 5
			client, domain := rapid.IntRange(7, 10).Draw(t, "client"), rapid.IntRange(0, 39).Draw(t, "domain")
			size := rapid.SampledFrom([]int64{2000, 60_000, newsletterSize, 3_000_000}).Draw(t, "size")
			to := []string{fmt.Sprint(domain)}
			for i := range rapid.SampledFrom([]int{0, 0, 0, 0, 1, 8}).Draw(t, "further domains") {
				to = append(to, fmt.Sprint((domain+i+1)%40))
			}
			all = append(all, m.sendToAll(quota.Client(client), to, size)...)
			m.pass(rapid.SampledFrom([]int64{0, 0, 0, 200}).Draw(t, "pause"))
		}
		for _, c := range all {
			m.wantDelivered(c, 40*minute)
		}
		m.pass(minute)
		if m.mostOpen > limit || m.s.Next() != 0 || len(m.s.links) != 0 {
			t.Fatalf("%d connections at once; a timer at %d and %d links are left", m.mostOpen, m.s.Next(), len(m.s.links))
		}
		for p := range uplink.Pools {
			if claims := u.Claims(p); u.Used(p)+claims.Len()+claims.CountClients() != 0 {
				t.Fatalf("pool %d is left with %d slots and the claims %+v", p, u.Used(p), claims)
			}
		}
	})
}
