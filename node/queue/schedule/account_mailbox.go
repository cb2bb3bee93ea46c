package schedule

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/quota"
)

// Microsoft Graph sends from each permitted sender's own mailbox, and limits each mailbox separately. A mailbox is therefore an
// account within the account. It does not pause the link. Like a client limit (reserve.go), it moves its own waiting entries to the
// time at which it has room, and they have lanes of their own.
//
// Only the header tells a message's mailbox. Fills read it. New mail first waits in its client's plain lane, which no mailbox holds
// back, and is sorted when a connection has taken it. The lane is only a forecast: AdmitFrom and ChooseMailbox enforce the limits.

const (
	// maxMailboxes bounds the mailboxes of an account that are paused, or have sent mail in the last minute.
	maxMailboxes = 2000
	// refusedFor is how long (ms) a mailbox gets no call after it was found full, over its quota or blocked.
	refusedFor = 5 * minute
)

type mailbox struct {
	*account
	address string
	spacing budget
	// until is when its waiting entries may go (Unix ms).
	until int64
	// refusal says why it gets no call before refusedUntil (Unix ms). Unlike notBefore, an administrator can end that wait.
	refusal      string
	refusedUntil int64
	// unusableUntil is set (Unix ms) while its mail waits for the connector's mailbox. Asking for it again would cost the mail its turn there.
	unusableUntil int64
}

// call is a connection's use of a mailbox. turn is the mailbox whose spacing has counted the connection's message.
type call struct {
	turn, from *mailbox
	flight
}

func (a *account) byMailbox() bool { return a.Mailboxes.Own != "" }

func (a *account) newMailbox(address string, now int64) *mailbox {
	m := &mailbox{account: newAccount(a.counts, now), address: address}
	m.follow(a)
	return m
}

func (m *mailbox) follow(a *account) {
	m.Account, m.sharers, m.rank, m.running = a.Mailbox(m.address), max(a.sharers, 1), a.rank, a.running
}

// mailbox finds or adds a mailbox. The result is nil if too many are in use.
func (a *account) mailbox(address string, now int64) *mailbox {
	id := quota.MailboxOf(address)
	if a.mailboxes[id] != nil {
		return a.mailboxes[id]
	}
	if len(a.mailboxes) >= maxMailboxes {
		a.dropIdleMailboxes(nil, now)
	}
	if len(a.mailboxes) >= maxMailboxes && address != a.Mailboxes.Own {
		return nil
	}
	if a.mailboxes == nil {
		a.mailboxes = map[quota.Mailbox]*mailbox{}
	}
	a.mailboxes[id] = a.newMailbox(address, now)
	return a.mailboxes[id]
}

// dropIdleMailboxes forgets the mailboxes that have no state beside their counts, unless they are wanted.
func (a *account) dropIdleMailboxes(wanted map[*mailbox]string, now int64) {
	maps.DeleteFunc(a.mailboxes, func(_ quota.Mailbox, m *mailbox) bool {
		_, has := wanted[m]
		recent := m.minute.Since(now-minute).Plus(m.flying).Messages + len(m.clientLimits)
		return !has && recent == 0 && max(m.until, m.unusableUntil) <= now && m.address != a.Mailboxes.Own
	})
}

func (a *account) sortedMailboxes() []*mailbox {
	return slices.SortedFunc(maps.Values(a.mailboxes), func(x, y *mailbox) int { return strings.Compare(x.address, y.address) })
}

// sending returns the mailbox that sends the mail of m, which may be nil.
func (a *account) sending(m *mailbox) *mailbox {
	if m != nil && m.unusableUntil != 0 {
		return a.mailboxes[quota.MailboxOf(a.Mailboxes.Own)]
	}
	return m
}

// mailboxOf returns the mailbox for which the mail of a lane waits, or nil.
func (q *queue) mailboxOf(client quota.Client) *mailbox {
	if q.account == nil || client.Mailbox() == 0 {
		return nil
	}
	a := q.account.account
	return a.sending(a.mailboxes[client.Mailbox()])
}

func (m *mailbox) pausedUntil() int64 { return max(m.notBefore, m.refusedUntil) }

func (m *mailbox) takeTurn(now int64) {
	if n := m.rate(now); n > 0 {
		m.spacing.spend(time.Minute/time.Duration(n), now)
	}
}

// admits reports whether a connection may send a client's message from the mailbox now. reviewMailboxes must follow.
func (m *mailbox) admits(c *conn, who quota.Identity, recipients int, now int64) bool {
	if m.shareHindrance(who, recipients, now) != unhindered {
		m.limitClient(who, recipients)
		return false
	}
	m.next = recipients
	if now < m.pausedUntil() || m.hindrance(now) != unhindered || c.call.turn != m && now < m.spacing.free() {
		return false
	}
	m.next = 1
	if r := m.clientLimits[who.Client()]; r != nil {
		r.next = 1
	}
	return true
}

func (m *mailbox) step(by, now int64) {
	m.account.step(by, now)
	m.spacing += budgetAt(by)
	m.until, m.refusedUntil = m.until+by, m.refusedUntil+by
	if m.unusableUntil != 0 {
		m.unusableUntil += by
	}
}

// reviewMailboxes must follow each change of the mailboxes' limits or use. It moves their mail to the time at which they have room.
func (s *Scheduler) reviewMailboxes(st *site, now int64, list ...*mailbox) {
	changed := map[*mailbox]bool{}
	for _, m := range list {
		m.follow(st.account)
		was := m.until
		if m.until = max(m.free(now), m.spacing.free(), m.refusedUntil); m.until <= now {
			m.until = min(was, now)
		}
		if m.updateClientLimits(now) || m.until != was {
			changed[m] = true
		}
	}
	if len(changed) > 0 {
		s.moveLanes(st, func(q *queue, client quota.Client) bool { return changed[q.mailboxOf(client)] }, now)
	}
}

// moveLanes gives the entries of an account their times anew, in the queues that have one of the lanes.
func (s *Scheduler) moveLanes(st *site, moves func(*queue, quota.Client) bool, now int64) {
	found := queues{}
	for name, q := range s.queues {
		if q.account != st || q.lanes == nil {
			continue
		}
		for client := range q.lanes.of {
			if moves(q, client) {
				found[name] = q
				break
			}
		}
	}
	list := found.sorted()
	for _, q := range list {
		q.followClientLimits()
	}
	for _, q := range list {
		s.refresh(q, now)
	}
}

// sortAnew must follow a change of an account's [quota.Mailboxes]. Its mail returns to the plain lanes, because it may now leave
// through other mailboxes.
func (s *Scheduler) sortAnew(st *site, now int64) {
	if a := st.account; !a.byMailbox() {
		a.mailboxes = nil
	}
	for _, q := range s.queues.sorted() {
		if q.account != st || q.lanes == nil {
			continue
		}
		for _, e := range slices.Clone(q.window.all()) {
			if e.Client.Mailbox() != 0 {
				s.leaveWindow(e)
				e.Client = e.Client.Whole()
				e.setTime(e.ownAt)
				s.enterWindow(e)
			}
		}
		s.refresh(q, now)
	}
}

// MailboxHop returns the next hop of a queue if its mail is limited by mailbox, and otherwise nil.
func (m *entries) MailboxHop(name string) *mail.Hop {
	if q := m.queues[name]; q != nil && q.account != nil && q.account.account.byMailbox() {
		return new(q.hop)
	}
	return nil
}

// TakeMailboxTurn must follow Take on a [connections.Limited] connection, so that no other connection takes the same turn of the
// message's mailbox. It reports whether the connection has to call AdmitFrom in place of Admit.
func (s *Scheduler) TakeMailboxTurn(id ConnID, taken []Taken, now int64) bool {
	c := s.conns[id]
	if len(taken) == 0 || !c.account.account.byMailbox() {
		return false
	}
	a := c.account.account
	c.call.turn = nil
	if m := a.sending(a.mailboxes[taken[0].Ref.Client.Mailbox()]); m != nil && m.until <= now {
		c.call.turn = m
		m.takeTurn(now)
		s.reviewMailboxes(c.account, now, m)
	}
	return true
}

// AdmitFrom is Admit for a message from the author's mailbox. If the result is 0, it has returned the entries.
func (s *Scheduler) AdmitFrom(id ConnID, who quota.Identity, author string, taken []Taken, recipients int, now int64) (n int) {
	c := s.conns[id]
	if c != nil && !c.account.account.byMailbox() { // the connector has just been changed
		c = nil
	}
	if c != nil {
		a := c.account.account
		author = cmp.Or(author, a.Mailboxes.Own)
		m := a.sending(a.mailbox(author, now))
		if m == nil {
			for _, t := range taken {
				s.Postpone(t.Queue, t.Ref.ID, "too many mailboxes are in use at once", now+minute, now)
			}
			return 0
		}
		if m.admits(c, who, recipients, now) {
			n = s.Admit(id, who, m.piece(recipients), now)
		} else {
			c.paid = true // the connector's turn passes to the next message
		}
		if n > 0 {
			c.beginCall(m, flight{who, quota.Use{Messages: 1, Recipients: n}}, now)
		}
		s.reviewMailboxes(c.account, now, m)
	}
	if n == 0 {
		s.LeaveForMailbox(who, author, taken, now)
		return 0
	}
	for _, t := range taken {
		if e := s.queues.inFlight(t.Queue, t.Ref.ID); e != nil {
			e.Client = who.Client().Through(quota.MailboxOf(author))
		}
	}
	return n
}

// LeaveForMailbox puts entries in flight back unchanged, into the lanes of the author's mailbox.
func (s *Scheduler) LeaveForMailbox(who quota.Identity, author string, taken []Taken, now int64) {
	client := who.Client().Through(quota.MailboxOf(author))
	for _, t := range taken {
		e := s.queues.inFlight(t.Queue, t.Ref.ID)
		if e == nil {
			continue
		}
		e.Client = client
		if t.Ref.Client == client || e.queue.lanes == nil || e.failover != nil {
			s.Return(t.Queue, t.Ref.ID, false, now)
			continue
		}
		s.land(e, now)
		s.admit(e, now) // which leaves it on disk if the lane is full
		s.refresh(e.queue, now)
	}
}

func (c *conn) beginCall(m *mailbox, f flight, now int64) {
	if c.call.turn != m {
		m.takeTurn(now)
	}
	c.call = call{from: m, flight: f}
	m.fly(f.who, f.Use)
	m.counts.AddMailbox(&c.account.account.Account, m.address, f.who, f.Use, quota.Use{}, now)
}

// endCall counts the end of a connection's call, if it has one.
func (s *Scheduler) endCall(c *conn, accepted quota.Use, now int64) {
	m, f := c.call.from, c.call.flight
	if m == nil {
		return
	}
	c.call = call{}
	landed := quota.Use{Messages: -f.Messages, Recipients: -f.Recipients}
	m.fly(f.who, landed)
	f.At = now
	m.minute = m.minute.With(f.Use, minute, quota.MinuteGrain)
	s.counts.AddMailbox(&c.account.account.Account, m.address, f.who, landed, accepted, now)
	s.reviewMailboxes(c.account, now, m)
}

// ChooseMailbox answers [mail.Mailboxes] for a connection's transaction, and counts the transaction for the chosen mailbox.
func (s *Scheduler) ChooseMailbox(id ConnID, author string, unusable bool, now int64) string {
	c := s.conns[id]
	if c == nil || c.call.from == nil || !c.account.account.byMailbox() {
		return ""
	}
	st, a, f := c.account, c.account.account, c.call.flight
	own := a.mailbox(author, now)
	if own == nil {
		return ""
	}
	m, chosen := a.sending(own), author
	if unusable || m != own {
		m, chosen = a.mailbox(a.Mailboxes.Own, now), a.Mailboxes.Own
	}
	if m == c.call.from {
		if now < m.pausedUntil() {
			return ""
		}
		return chosen
	}
	if m.admits(c, f.who, f.Recipients, now) {
		s.endCall(c, quota.Use{}, now)
		c.beginCall(m, f, now)
	} else {
		chosen = ""
	}
	s.reviewMailboxes(st, now, m)
	if chosen == "" && unusable {
		own.unusableUntil = now + minute
		s.moveLanes(st, func(q *queue, client quota.Client) bool { return client.Mailbox() == quota.MailboxOf(author) }, now)
	}
	return chosen
}

// concernsMailbox reports whether an outcome's pause or refusal holds for only one mailbox of a link.
func (l *link) concernsMailbox(o *mail.Outcome) bool {
	return o.OfMailbox != "" && l.account != nil && l.account.account.byMailbox()
}

// ofOneMailbox returns the fault for an outcome that [link.concernsMailbox]. The link neither slows down nor fails over,
// unless the provider reports an error of its own.
func (f fault) ofOneMailbox(address string) fault {
	if f.culprit == codes.TheHost { // The other mailboxes may be down too, so only the pause is limited to this one.
		f.ofMailbox = true
		return f
	}
	if f.refusal.LocksOut() { // in words that prove neither that the mailbox is missing, nor that the application is locked out
		f.culprit, f.refusal = codes.Unexplained, Refusal{}
	}
	own := fault{culprit: f.culprit, refusal: f.refusal, ofMailbox: true}
	if f.refusal.All {
		own.refusal, own.stopsMailbox = f.refusal.OfMailbox(address), true
	}
	return own
}

// pauseMailbox stops the calls for a mailbox that the provider has throttled or refused.
func (s *Scheduler) pauseMailbox(c *conn, a *Attempt, faults []fault, fates []Fate, now int64) {
	i := slices.IndexFunc(faults, func(f fault) bool { return f.ofMailbox })
	if i < 0 {
		return
	}
	o, f, st := &a.Outcomes[i], faults[i], c.link.account
	m := st.account.mailbox(o.OfMailbox, now)
	if m == nil {
		return
	}
	m.notBefore = max(m.notBefore, now+o.RetryAfter.Milliseconds())
	if f.stopsMailbox {
		m.refusal, m.refusedUntil = f.refusal.Text, now+refusedFor
	}
	s.reviewMailboxes(st, now, m)
	if o.RetryAfter == 0 || f.stopsMailbox {
		return
	}
	// A retry comes one interval after the stored failure. With this time it comes when the pause ends, even from disk.
	for n, p := range a.Parts {
		held := &fates[n].Held
		held.Failed = min(m.notBefore-c.link.by.Retry.Interval(p.Ref.Attempts+1).Milliseconds(), now)
		held.Due, fates[n].Troubled = cmp.Or(held.Due, p.Ref.Due), false
	}
}

// retryMailboxes lets the queues of a forced retry try the mailboxes that were refused. A pause that the provider has asked for stays.
func (s *Scheduler) retryMailboxes(list []*queue, now int64) {
	for _, st := range s.accounts {
		if !slices.ContainsFunc(list, func(q *queue) bool { return q.account == st }) {
			continue
		}
		all := st.account.sortedMailboxes()
		for _, m := range all {
			m.refusedUntil = 0
		}
		s.reviewMailboxes(st, now, all...)
	}
}

// sweepMailboxes forgets outdated state. It returns a connector whose mail waits for the daily limit of a mailbox, or "".
func (s *Scheduler) sweepMailboxes(st *site, now int64) (connector string) {
	a := st.account
	if len(a.mailboxes) == 0 {
		return ""
	}
	wanted := map[*mailbox]string{}
	for _, q := range s.queues.sorted() {
		if q.account == st && q.lanes != nil {
			for client := range q.lanes.of {
				wanted[q.mailboxOf(client)] = q.hop.ConnectorName
			}
		}
	}
	lapsed := false
	for _, m := range a.sortedMailboxes() {
		if m.unusableUntil != 0 && m.unusableUntil <= now {
			m.unusableUntil, lapsed = 0, true
		}
		name, has := wanted[m]
		if !has {
			m.next = 1
		} else if m.hindrance(now) >= messagesUsedUp || m == a.usedUp && connector == "" {
			a.usedUp, connector = m, name
		}
	}
	a.dropIdleMailboxes(wanted, now)
	if lapsed {
		s.moveLanes(st, func(_ *queue, client quota.Client) bool { return client.Mailbox() != 0 }, now)
	}
	return connector
}

// waitCause says what the mail of a mailbox waits for.
func (m *mailbox) waitCause(now int64) Cause {
	switch {
	case now < m.refusedUntil && m.refusedUntil >= m.until:
		return Cause{Text: "the next attempt with " + m.Name + " at " + TimeText(m.refusedUntil) + ", because " + m.refusal}
	case m.hindrance(now) == askedToWait:
		return Cause{Wait: WaitProviderPause, Text: m.waitText(m.until, now), Name: m.Name, Until: m.notBefore}
	}
	return Cause{Text: m.waitText(m.until, now)}
}

// SavedMailbox is the state of a mailbox that survives a restart.
type SavedMailbox struct {
	Account, Address        string
	Minute                  quota.Uses
	NotBefore, RefusedUntil int64
	Refusal                 string `json:",omitempty"`
}

func (a *account) savedMailboxes() (all []SavedMailbox) {
	for _, m := range a.sortedMailboxes() {
		all = append(all, SavedMailbox{a.Key, m.address, slices.Clone(m.minute), m.notBefore, m.refusedUntil, m.refusal})
	}
	return all
}

func (a *account) restoreMailboxes(all []SavedMailbox, now int64) {
	if !a.byMailbox() {
		return
	}
	if len(all) == 0 { // an older version has not told the mailboxes apart
		a.mailbox(a.Mailboxes.Own, now).minute = slices.Clone(a.minute)
	}
	for _, saved := range all {
		if saved.Account != a.Key {
			continue
		}
		if m := a.mailbox(saved.Address, now); m != nil {
			m.minute, m.refusal = saved.Minute, saved.Refusal
			m.minute.Shift(0, now)
			// The clock may have been set back meanwhile. No provider is granted a pause of more than an hour.
			m.notBefore, m.refusedUntil = min(saved.NotBefore, now+60*minute), min(saved.RefusedUntil, now+refusedFor)
		}
	}
}
