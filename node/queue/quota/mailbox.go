package quota

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// The count of an account has the mail of all its mailboxes. Each sender's mailbox has a count of its own too, and one more
// count has their sum. The connector's mailbox has sent the rest, which includes the mail that an older version has counted.

// maxMailboxCounts bounds the counts of senders' mailboxes. A further one replaces the count that has the least mail.
const maxMailboxCounts = 768

// mailboxMark begins the key of a sender's mailbox. The key of an account is in lower case.
const mailboxMark = "Mailbox "

// Mailboxes has the limits of each mailbox of an account. The zero value says that the account is limited only as a whole.
type Mailboxes struct {
	Own                                 string // the connector's mailbox, in lower case
	MessagesPerMinute, RecipientsPerDay int
	// Revision changes if queued mail may now leave through other mailboxes.
	Revision int64
}

// Mailbox returns the limits of one mailbox. The account itself waits for the reports of other servers, so the result has no peers.
func (a *Account) Mailbox(address string) Account {
	m := Account{
		Key: a.mailboxPrefix() + address, Name: "mailbox " + address, Connectors: a.Connectors,
		MessagesPerMinute: a.Mailboxes.MessagesPerMinute, RecipientsPerDay: a.Mailboxes.RecipientsPerDay,
		RecipientsPerMessage: a.RecipientsPerMessage, Reserve: a.Reserve, Self: a.Self, Group: a.Group, OtherGroups: a.OtherGroups,
		Keepalive: a.Keepalive,
	}
	if address == a.Mailboxes.Own {
		m.Key, m.except = a.Key, a.sendersKey()
	}
	return m
}

func (a *Account) mailboxPrefix() string { return mailboxMark + a.Key + " from " }

func (a *Account) sendersKey() string { return "Senders of " + a.Key }

// has reports whether a count adds to the use of an account, or takes from it.
func (a *Account) has(c *count) bool {
	return c.Account == a.Key || a.except != "" && c.Account == a.except
}

// signed returns what an amount in such a count adds to the account's use.
func (a *Account) signed(c *count, u Use) Use {
	if c.Account != a.Key {
		u.Messages, u.Recipients = -u.Messages, -u.Recipients
	}
	return u
}

func (u Use) atLeastZero() Use { return Use{u.At, max(u.Messages, 0), max(u.Recipients, 0)} }

// AddMailbox says through which mailbox the mail of an [Counts.Add] leaves.
func (cs *Counts) AddMailbox(a *Account, address string, who Identity, flying, accepted Use, now int64) {
	if address != a.Mailboxes.Own {
		cs.Add(new(a.Mailbox(address)), who, flying, accepted, now)
		cs.Add(&Account{Key: a.sendersKey(), Self: a.Self, Group: a.Group}, who, flying, accepted, now)
	}
}

// BusiestMailboxes lists the senders' mailboxes of an account by their recipients in the last day.
func (cs *Counts) BusiestMailboxes(a *Account, now int64) []string {
	used, prefix := map[string]int{}, a.mailboxPrefix()
	for _, c := range cs.all {
		if address, is := strings.CutPrefix(c.Account, prefix); is {
			used[address] += c.Day.Since(now - day).Recipients
		}
	}
	maps.DeleteFunc(used, func(_ string, recipients int) bool { return recipients == 0 })
	return slices.SortedFunc(maps.Keys(used), func(x, y string) int { return cmp.Or(used[y]-used[x], cmp.Compare(x, y)) })
}

func (c *Count) ofMailbox() bool { return strings.HasPrefix(c.Account, mailboxMark) }

func (cs *Counts) mailboxCounts() (n int) {
	for _, c := range cs.all {
		if c.ofMailbox() {
			n++
		}
	}
	return n
}

// makeRoom reports whether another server's count may be added. Mailboxes never keep out the count of an account.
func (cs *Counts) makeRoom(news *Count, now int64) bool {
	if news.ofMailbox() {
		return cs.dropLeastMailbox(news.Day.Since(now-day).Recipients, now)
	}
	return len(cs.all)-cs.mailboxCounts() < maxCounts
}

// dropLeastMailbox makes room for a count with so many recipients, and reports whether there is room.
func (cs *Counts) dropLeastMailbox(recipients int, now int64) bool {
	if cs.mailboxCounts() < maxMailboxCounts {
		return true
	}
	least := -1
	for i, c := range cs.all {
		if n := c.Day.Since(now - day).Recipients; c.ofMailbox() && c.flying.Messages == 0 && n < recipients {
			least, recipients = i, n
		}
	}
	if least >= 0 {
		cs.all = slices.Delete(cs.all, least, least+1)
	}
	return least >= 0
}
