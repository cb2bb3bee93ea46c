package schedule

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

// Allowance is a limit, and how much of it is used. A limit of 0 means none.
type Allowance struct{ Limit, Used int }

// AccountStatus has the limits of an account as they hold for this server now.
type AccountStatus struct {
	Name       string
	Connectors []mail.GUID
	// Divided says that other routing groups have parts of the account's limits.
	Divided bool
	// The first two are this server's share, with the rate that it borrows. The daily limits are those of its routing group.
	Connections, MessagesPerMinute, MessagesPerDay, RecipientsPerDay Allowance
	Reserve                                                          bool
	// Clients have sent mail through this server or have mail waiting here. The busiest is first.
	Clients []ClientStatus
	// WaitingUnknown says that Clients lacks the waiting mail.
	WaitingUnknown bool
	// Mailboxes has the limits of the busiest sending mailboxes. Their mail is part of the account's.
	Mailboxes []AccountStatus
}

// ClientStatus is one client's use of an account.
type ClientStatus struct {
	Identity quota.Identity
	// Here is its mail of the last 24 hours through this server, and All that of the routing group.
	Here, All quota.Use
	Waiting   quota.Use
	// Needs is the least time that the account's limits need for the waiting mail.
	Needs time.Duration
	// Reached says that the client has reached its share of a daily limit, with or without a reserve.
	Reached   bool
	HeldUntil int64 // the end of its client limit (Unix ms); 0 if its mail is not held
}

// Backlogs has the waiting mail by the key of its account and by client.
type Backlogs map[string]map[quota.Identity]quota.Use

// mostListed bounds the clients in an [AccountStatus].
const mostListed = 100

// Accounts returns the same counts by which the scheduler admits mail. The scheduler knows only a part of the waiting mail,
// so the caller counts it. nil means that it is not known.
func (p *policies) Accounts(waiting Backlogs, now int64) (all []AccountStatus) {
	for _, st := range p.accounts {
		a := st.account
		whole := a.status(st.limit.open, waiting, a.Key, now)
		for _, m := range a.listedMailboxes(now) {
			whole.Mailboxes = append(whole.Mailboxes, m.status(m.flying.Messages, waiting, MailboxBacklog(a.Key, m.address), now))
		}
		all = append(all, whole)
	}
	return all
}

// MailboxBacklog returns the key in [Backlogs] for the part of an account's mail that waits for one mailbox.
func MailboxBacklog(account, mailbox string) string { return account + " from " + mailbox }

func (a *account) status(connections int, waiting Backlogs, key string, now int64) AccountStatus {
	lastDay := a.counts.Used(&a.Account, now-day)
	return AccountStatus{
		Name: a.Name, Connectors: a.Connectors, Divided: len(a.OtherGroups) > 0, Reserve: a.Reserve,
		Connections:       Allowance{a.share(a.Connections), connections},
		MessagesPerMinute: Allowance{a.rate(now), a.lastMinute(now)},
		MessagesPerDay:    Allowance{a.MessagesPerDay, lastDay.Messages},
		RecipientsPerDay:  Allowance{a.RecipientsPerDay, lastDay.Recipients},
		Clients:           a.clientStatus(waiting[key], now), WaitingUnknown: waiting == nil,
	}
}

// listedMailboxes returns the connector's mailbox, and the others that have sent most.
func (a *account) listedMailboxes(now int64) (all []*mailbox) {
	const most = 20
	if !a.byMailbox() {
		return nil
	}
	addresses := append([]string{a.Mailboxes.Own}, a.counts.BusiestMailboxes(&a.Account, now)...)
	for _, m := range a.sortedMailboxes() {
		if !slices.Contains(addresses[:min(len(addresses), most)], m.address) {
			addresses = append(addresses, m.address)
		}
	}
	for _, address := range addresses[:min(len(addresses), most)] {
		all = append(all, cmp.Or(a.mailboxes[quota.MailboxOf(address)], a.newMailbox(address, now)))
	}
	return all
}

func (a *account) clientStatus(waiting map[quota.Identity]quota.Use, now int64) (all []ClientStatus) {
	clients := a.counts.Clients(&a.Account)
	for who := range waiting {
		clients[who] = true
	}
	for who := range clients {
		c := ClientStatus{Identity: who, Waiting: waiting[who]}
		if c.All, c.Here = a.counts.UsedBy(&a.Account, who, now-day); c.Here.Messages+c.Waiting.Messages > 0 {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(x, y ClientStatus) int {
		return cmp.Or(cmp.Compare(y.Here.Plus(y.Waiting).Recipients, x.Here.Plus(x.Waiting).Recipients), cmp.Compare(x.Identity, y.Identity))
	})
	all = all[:min(len(all), mostListed)]
	used := a.counts.Used(&a.Account, now-day)
	for i := range all {
		c := &all[i]
		next := quota.Use{Messages: 1, Recipients: 1}
		if r := a.clientLimits[c.Identity.Client()]; r != nil && r.until > now {
			c.HeldUntil = r.until
			next = a.atWorst(quota.Use{}, quota.Use{}, r.next)
		}
		c.Reached = a.beyondShare(c.All, used.Plus(next)) != unhindered
		c.Needs = span(a.needs(c.Waiting, now))
	}
	return all
}

// needs returns the least time (ms) in which the limits let a backlog leave. A daily limit counts only for a backlog that
// is larger than its reserve, so that a client is not blamed for a quota that others have used up.
func (a *account) needs(waiting quota.Use, now int64) (ms int64) {
	if a.MessagesPerMinute > 0 {
		ms = int64(waiting.Messages) * minute / int64(a.backlogRate(now))
	}
	daily := func(limit int, amount func(quota.Use) int) int64 {
		reserve, n := limit-unreserved(limit), amount(waiting)
		if reserve == 0 || n <= reserve {
			return 0
		}
		days := (n - 1) / limit
		fits := func(ms int) bool { return amount(a.counts.Used(&a.Account, now+int64(ms)-day))+n-days*limit <= limit }
		return int64(days)*day + int64(sort.Search(int(day), fits))
	}
	return max(ms, daily(a.MessagesPerDay, func(u quota.Use) int { return u.Messages }), daily(a.RecipientsPerDay, func(u quota.Use) int { return u.Recipients }))
}

// AccountQueues returns the key of the account for each queue whose mail leaves with one.
func (s *Scheduler) AccountQueues() map[string]string {
	keys := map[string]string{}
	if len(s.accounts) == 0 {
		return keys
	}
	for name, q := range s.queues {
		if q.account != nil {
			keys[name] = q.account.account.Key
		}
	}
	return keys
}
