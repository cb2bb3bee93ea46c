package schedule

import (
	"fmt"
	"slices"
	"sort"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/fair"
	"github.com/postroad/postroad/node/queue/quota"
)

// An account at a provider acts as a second site for the links of its connectors. The site limits the connections, spaces
// the messages and slows down. The account adds the provider's sliding windows, and keeps the site paused while a window is
// full.
//
// A transaction counts from its start until a whole window after its reply, because the provider may record it at any moment in between.
//
// The running bridgeheads divide the connections equally, and lend each other their shares of the messages per minute
// (account_rate.go). They share the daily limits and report their usage to each other (usage.go). Those reports are seconds old,
// so each bridgehead assumes that every other has sent as much in the last minute as it has itself. No bridgehead then takes more
// than its share of the day's remainder.

// awaitPeers is how long (ms) a new account waits to hear from other servers before it sends,
// unless two keep-alives take longer.
const awaitPeers = 10_000

type account struct {
	quota.Account
	began  int64 // Unix ms
	counts *quota.Counts
	minute quota.Uses // this server's attempts
	others map[mail.GUID]*peerUsage
	// flying has the transactions without an answer, and flyingOf has them by client.
	flying       quota.Use
	flyingOf     map[quota.Identity]quota.Use
	clientLimits map[quota.Client]*clientLimit
	// sharers is the number of running bridgeheads, and rank is this server's place among them. running has the others, by rank.
	sharers, rank int
	running       []*peerUsage
	next          int // recipients of the transaction that is waiting for the limit
	// notBefore is the time (Unix ms) until which the provider has asked for no mail.
	notBefore int64
	// exhausted names a connector whose mail is waiting for a daily limit. It is empty while there is no such alarm.
	exhausted string
	// mailboxes has the mailboxes in use, if the provider limits them separately; see account_mailbox.go. usedUp is one whose mail
	// waits for a daily limit.
	mailboxes map[quota.Mailbox]*mailbox
	usedUp    *mailbox
}

func newAccount(counts *quota.Counts, now int64) *account {
	return &account{
		began: now, next: 1, counts: counts, others: map[mail.GUID]*peerUsage{}, flyingOf: map[quota.Identity]quota.Use{},
		clientLimits: map[quota.Client]*clientLimit{},
	}
}

// share is this server's part of a limit. Each server gets at least one, or its mail would never leave.
func (a *account) share(limit int) int { return a.shareAt(a.rank, limit) }

func (a *account) shareAt(rank, limit int) int {
	if limit == 0 {
		return 0
	}
	return max((limit+a.sharers-1-rank)/a.sharers, 1)
}

// countSharers finds out which peers are running. A new account assumes that all are.
func (a *account) countSharers(now int64) {
	a.sharers, a.rank, a.running = 1, 0, nil
	for i, g := range a.Peers {
		p := a.peer(g)
		if now-max(a.began, p.heard) >= a.Silence.Milliseconds() {
			continue
		}
		a.sharers++
		a.running = append(a.running, p)
		if i < a.Senior {
			a.rank++
		}
	}
}

func (a *account) peer(g mail.GUID) *peerUsage {
	if a.others[g] == nil {
		a.others[g] = &peerUsage{}
	}
	return a.others[g]
}

// A hindrance is the reason why an account takes no transaction.
type hindrance uint8

const (
	unhindered hindrance = iota
	peersUnheard
	minuteFull
	askedToWait
	messagesUsedUp
	recipientsUsedUp
)

// hindrance returns the limit that would stop a transaction at the given time, if no other starts before.
func (a *account) hindrance(at int64) hindrance {
	recent := a.minute.Since(at - minute).Plus(a.flying)
	lastDay := a.counts.Used(&a.Account, at-day)
	exceeds := func(limit, used, recent, wanted int) bool {
		return limit > 0 && used+wanted+(a.sharers-1)*(recent+wanted) > max(limit, a.sharers)
	}
	switch {
	case exceeds(a.MessagesPerDay, lastDay.Messages, recent.Messages, 1):
		return messagesUsedUp
	case exceeds(a.RecipientsPerDay, lastDay.Recipients, recent.Recipients, a.piece(a.next)):
		return recipientsUsedUp
	case at < a.notBefore:
		return askedToWait
	case !a.minuteHasRoom(at):
		return minuteFull
	case at < a.began+max(awaitPeers, 2*a.Keepalive.Milliseconds()) && a.uninformed():
		return peersUnheard
	}
	return unhindered
}

// uninformed reports whether a server that may know of mail sent with the account has yet to report. A peer above its share
// may not have noticed this server yet, so its first report is not enough.
func (a *account) uninformed() bool {
	if a.overdrawn() || slices.ContainsFunc(a.Peers, func(g mail.GUID) bool { return a.peer(g).heard == 0 }) {
		return true
	}
	if a.MessagesPerDay+a.RecipientsPerDay+a.Mailboxes.RecipientsPerDay == 0 {
		return false
	}
	return a.Cluster && len(a.counts.Heard) == 0 || slices.ContainsFunc(a.Members, func(g mail.GUID) bool { return a.counts.Heard[g] < a.began })
}

// free returns when the next transaction may start (Unix ms). If that depends on outstanding replies, the result is a day
// from now, and each reply corrects it.
func (a *account) free(now int64) int64 {
	if a.hindrance(now) == unhindered {
		return now
	}
	return now + int64(sort.Search(int(day+1), func(ms int) bool { return a.hindrance(now+int64(ms)) == unhindered }))
}

// piece is how many of a message's recipients one transaction takes.
func (a *account) piece(recipients int) int {
	most := a.RecipientsPerMessage
	if limit := a.RecipientsPerDay; limit > 0 {
		if a.Reserve {
			limit = unreserved(limit)
		}
		most = lesser(most, max(limit/a.sharers, 1))
	}
	return max(lesser(recipients, most), 1)
}

// waitText says which limit the mail waits for, and until when.
func (a *account) waitText(until, now int64) string {
	var text string
	switch a.hindrance(now) {
	case peersUnheard:
		return "the other servers to say how much has been sent with " + a.Name
	case askedToWait:
		return "the end of the pause that the provider has asked of " + a.Name + ", at " + TimeText(a.notBefore)
	case messagesUsedUp:
		text = fmt.Sprintf("the limit of %s (messages in 24 hours: %d)", a.Name, a.MessagesPerDay)
	case recipientsUsedUp:
		text = fmt.Sprintf("the limit of %s (recipients in 24 hours: %d)", a.Name, a.RecipientsPerDay)
	default:
		if a.MessagesPerMinute == 0 {
			return "its turn with " + a.Name // only a slowdown limits the rate
		}
		return fmt.Sprintf("its turn with %s (messages a minute: %d%s)", a.Name, a.MessagesPerMinute, a.shareText(now))
	}
	if a.flying.Messages > 0 {
		return text
	}
	return text + ", which allows more mail at " + TimeText(until)
}

func (a *account) shareText(now int64) string {
	if a.sharers == 1 {
		return ""
	}
	return fmt.Sprintf(", of which this bridgehead has %d", a.rate(now))
}

// setAccounts applies the configured accounts. An account whose key is unchanged keeps its usage.
func (s *Scheduler) setAccounts(now int64) {
	var kept []*site
	s.accountOf = map[mail.GUID]*site{}
	for _, terms := range s.senders.Accounts {
		st := s.accountByKey(terms.Key)
		if st == nil {
			st = &site{account: newAccount(&s.counts, now)}
			st.timer = timer{index: -1, site: st}
			st.limit.arbiter = fair.NewArbiter[*link]()
		}
		st.name = terms.Name
		before := st.account.Mailboxes
		st.account.Account = terms
		if before != terms.Mailboxes {
			s.sortAnew(st, now)
		}
		for _, g := range terms.Connectors {
			s.accountOf[g] = st
		}
		kept = append(kept, st)
		s.applyAccount(st, now)
	}
	for _, st := range s.accounts {
		if !slices.Contains(kept, st) {
			s.timers.set(&st.timer, 0)
		}
	}
	s.accounts = kept
}

func (p *policies) accountByKey(key string) *site {
	if i := slices.IndexFunc(p.accounts, func(st *site) bool { return st.account.Key == key }); i >= 0 {
		return p.accounts[i]
	}
	return nil
}

// accountFor returns the account whose limits hold for a hop, or nil.
func (p *policies) accountFor(h mail.Hop) *site {
	if len(p.accountOf) == 0 || h.Kind != mail.HopSmartHost && h.Kind != mail.HopMX {
		return nil
	}
	return p.accountOf[h.Connector]
}

// applyAccount gives the site of an account this server's share of the limits, and pauses it
// for as long as the windows require.
func (s *Scheduler) applyAccount(st *site, now int64) {
	a := st.account
	a.countSharers(now)
	st.rule.Connections = a.share(a.Connections)
	st.rule.PerHour = 60 * a.rate(now)
	s.applyRule(st, now)
	if a.hindrance(now) != unhindered {
		s.pause(st, now)
	}
	s.reviewClientLimits(st, now)
	s.reviewMailboxes(st, now, st.account.sortedMailboxes()...)
	s.serveWaitLists([]*connLimit{&st.limit}, now)
}

// Limited reports whether a connection has to call Admit before each transaction.
func (cs *connections) Limited(id ConnID) bool {
	c := cs.conns[id]
	return c != nil && c.account != nil && !c.handedOver && c.link.sends()
}

// Admit returns how many recipients a connection may send a client's message to now. If the result is 0, the caller returns the
// entries. Otherwise it calls Spent after the reply.
func (s *Scheduler) Admit(id ConnID, who quota.Identity, recipients int, now int64) int {
	c := s.conns[id]
	if c == nil {
		return 0
	}
	a := c.account.account
	if a.shareHindrance(who, recipients, now) != unhindered {
		if n := len(c.underway); n > 0 {
			c.underway[n-1].entry.Client = who.Client() // a fill may not have read the envelope, and the entry must not come again
		}
		a.limitClient(who, recipients)
		s.reviewClientLimits(c.account, now)
		return 0
	}
	if r := a.clientLimits[who.Client()]; r != nil {
		r.next = 1
	}
	n := 0
	a.next = recipients
	if a.hindrance(now) == unhindered {
		n = a.piece(recipients)
		a.next = 1
		use := quota.Use{Messages: 1, Recipients: n}
		a.fly(who, use)
		c.flights = append(c.flights, flight{who, use})
		s.counts.Add(&a.Account, who, use, quota.Use{}, now)
	} else {
		c.account.limit.arbiter.Owe(c.link)
	}
	if a.hindrance(now) != unhindered {
		s.pause(c.account, now)
	}
	return n
}

// Spent records a finished transaction: its number of recipients, and how many the provider may have accepted.
func (s *Scheduler) Spent(id ConnID, who quota.Identity, recipients, accepted int, now int64) {
	c := s.conns[id]
	if c == nil {
		return
	}
	f := flight{who, quota.Use{Messages: 1, Recipients: recipients}}
	if i := slices.Index(c.flights, f); i >= 0 {
		c.flights = slices.Delete(c.flights, i, i+1)
	}
	s.book(c, f, quota.Use{Messages: min(accepted, 1), Recipients: accepted}, now)
	s.reviewClientLimits(c.account, now)
}

// pauseAsAsked stops all mail of a link's account for as long as any of the outcomes asks.
func (p *policies) pauseAsAsked(l *link, outcomes []mail.Outcome, now int64) {
	for i := range outcomes {
		if pause := outcomes[i].RetryAfter; pause > 0 && l.account != nil && !l.concernsMailbox(&outcomes[i]) {
			a := l.account.account
			a.notBefore = max(a.notBefore, now+pause.Milliseconds())
			p.pause(l.account, now)
			return
		}
	}
}

func (s *Scheduler) book(c *conn, tried flight, accepted quota.Use, now int64) {
	a := c.account.account
	landed := quota.Use{Messages: -tried.Messages, Recipients: -tried.Recipients}
	a.fly(tried.who, landed)
	tried.At = now
	a.minute = a.minute.With(tried.Use, minute, quota.MinuteGrain)
	s.counts.Add(&a.Account, tried.who, landed, accepted, now)
	if c.account.limit.paused {
		s.pause(c.account, now)
	}
	s.endCall(c, accepted, now)
}

// sweepAccounts gives the shares of silent peers to the others, ends outdated slowdowns, and raises or ends the alarm of a daily limit.
func (s *Scheduler) sweepAccounts(now int64) {
	s.counts.Sweep(now)
	for _, st := range s.accounts {
		a := st.account
		waiting := len(st.limit.waitList) > 0
		if !waiting {
			a.next = 1
		}
		if st.slowdown.lapse(now) {
			s.changeSpeed(st, true, now)
		}
		connector := s.sweepMailboxes(st, now)
		s.applyAccount(st, now)
		if waiting && a.hindrance(now) >= messagesUsedUp {
			connector = st.limit.waitList[0].hop.ConnectorName
		}
		// The limit frees up in small steps, so the alarm lasts until no mail is waiting.
		switch {
		case a.exhausted == "" && connector != "":
			a.exhausted = connector
			s.announce(st.alarm(now), false)
		case a.exhausted != "" && !waiting && connector == "":
			s.announce(st.alarm(now), true)
			a.exhausted, a.usedUp = "", nil
		}
	}
}

func (st *site) alarm(now int64) Alarm {
	al := Alarm{Refusal: Refusal{Cause: CauseDailyLimit, All: true,
		Cure: "send less, spread the mail over more accounts, or raise the connector's limits if the provider allows more"}}
	al.Connector = st.account.exhausted
	al.Text = "the daily limit of " + st.name + " is reached"
	if st.limit.paused && st.account.hindrance(now) >= messagesUsedUp {
		al.Text = "mail waits for " + st.waitText(now)
	} else if m := st.account.usedUp; m != nil {
		al.All, al.Text = false, "the daily limit of "+m.Name+" is reached"
	}
	return al
}

// stepAccounts keeps the age of all usage when the clock steps.
func (p *policies) stepAccounts(by, now int64) {
	p.counts.Step(by, now)
	for _, st := range p.accounts {
		st.account.step(by, now)
	}
}

func (a *account) step(by, now int64) {
	a.began += by
	a.notBefore += by
	for _, r := range a.clientLimits {
		r.until += by
	}
	a.minute.Shift(by, now)
	for _, peer := range a.others {
		peer.minute.Shift(by, now)
		shiftTimes(by, &peer.heard, &peer.doubtedUntil)
	}
	for _, m := range a.mailboxes {
		m.step(by, now)
	}
}
