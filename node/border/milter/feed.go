package milter

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

// maxWaiting is how many deliveries may wait for filters that are known to hang. Each holds one of
// the node's connections, which other mail needs.
const maxWaiting = 8

// Outbound filters mail that leaves by connectors. The stored message never changes: each attempt
// begins with it, so nothing is added twice.
type Outbound struct {
	Set    *Set
	Host   string // this node's host name
	Folder string // for large messages
	// Survey notes in an envelope what a changed content is like.
	Survey func(*mail.Envelope, mail.Content) error
	// Copy accepts a message durably, for recipients that a filter has added.
	Copy func(*mail.Envelope, mail.Content) error

	waiting atomic.Int32
	copies  copies
}

// Feed is a mail.Feed whose transactions can be filtered. Delivery asks for that once it knows that
// the next host is no node.
type Feed struct {
	mail.Feed
	o    *Outbound
	ctx  context.Context
	hop  mail.Hop
	open sync.Map // *attempt by the *mail.Transaction that Filter gave
}

// attempt is a transaction between the filters and its end.
type attempt struct {
	stored   *mail.Transaction
	outcomes []mail.Outcome // for its targets
	left     []int          // targets that the filters have not decided
	draft    *draft.Draft
}

// Feed wraps that of a connection.
func (o *Outbound) Feed(ctx context.Context, hop mail.Hop, feed mail.Feed) *Feed {
	return &Feed{Feed: feed, o: o, ctx: ctx, hop: hop}
}

// NeedsFilter says whether a transaction has yet to pass filters.
func (f *Feed) NeedsFilter(t *mail.Transaction) bool {
	if t.Envelope.System || t.Envelope.Filtered || len(f.o.Set.Of(f.hop.Connector)) == 0 {
		return false
	}
	_, passed := f.open.Load(t)
	return !passed
}

// Filter gives what is to be sent and reported in place of t; nil: nothing, and t is reported.
func (f *Feed) Filter(t *mail.Transaction) *mail.Transaction {
	filters := f.o.Set.Of(f.hop.Connector)
	if len(filters) == 0 {
		return t
	}
	a := &attempt{stored: t, outcomes: make([]mail.Outcome, len(t.Targets))}
	for i := range t.Targets {
		a.left = append(a.left, i)
	}
	var out *mail.Transaction
	m, err := f.judge(a, filters)
	if m != nil {
		out, err = f.rewrite(a, m)
	}
	if err != nil {
		a.decide(mail.Defer(mail.Status{Class: 4, Subject: 3}, "the message cannot be filtered: "+err.Error()))
	}
	if len(a.left) == 0 {
		f.report(a)
		return nil
	}
	f.open.Store(out, a)
	return out
}

func (f *Feed) Done(t *mail.Transaction, outcomes []mail.Outcome) {
	found, ok := f.open.LoadAndDelete(t)
	if !ok {
		f.Feed.Done(t, outcomes)
		return
	}
	a := found.(*attempt)
	for i, target := range a.left {
		a.outcomes[target] = outcomes[i]
	}
	f.report(a)
}

func (f *Feed) report(a *attempt) {
	if a.draft != nil {
		a.draft.Close()
	}
	f.Feed.Done(a.stored, a.outcomes)
}

// decide gives all targets that are left one outcome.
func (a *attempt) decide(o mail.Outcome) {
	for _, i := range a.left {
		a.outcomes[i] = o
	}
	a.left = nil
}

// judge asks the filters, and gives the message if they let it pass.
func (f *Feed) judge(a *attempt, filters []*Filter) (*Message, error) {
	if i := slices.IndexFunc(filters, hangsOnMail); i >= 0 {
		defer f.o.waiting.Add(-1)
		if f.o.waiting.Add(1) > maxWaiting {
			a.decide(refused(unjudged(filters[i].name, 451, nil)))
			return nil, nil
		}
	}
	t := a.stored
	e := a.stored.Envelope
	s := NewSession(f.ctx, filters, f.client(e))
	s.failFast = true
	defer s.Close()
	s.Mail(e, t.Content.Size(), "") // Rcpt repeats a refusal
	a.left = slices.DeleteFunc(a.left, func(i int) bool {
		r := s.Rcpt(recipientOf(t.Targets[i]))
		if r != nil {
			a.outcomes[i] = refused(r)
		}
		return r != nil
	})
	if len(a.left) == 0 {
		return nil, nil
	}
	content, err := t.Content.Open()
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if a.draft, err = draft.Read(content, f.o.Folder); err != nil {
		return nil, err
	}
	m := &Message{From: e.From, Recipients: s.recipients, Draft: a.draft, Above: -1, Binary: e.Body == mail.BodyBinaryMIME, Folder: f.o.Folder}
	switch v := s.Content(m); {
	case v.Refusal != nil:
		a.decide(refused(v.Refusal))
	case v.Discard != "":
		a.decide(discarded(v.Discard))
	case v.Quarantine != "" && !t.Released && !(t.Excused && v.Unfiltered):
		a.decide(mail.Outcome{Result: mail.Deferred, Status: policyStatus(451), Text: v.Quarantine, Quarantine: true, Unfiltered: v.Unfiltered})
	default:
		return m, nil
	}
	return nil, nil
}

func hangsOnMail(f *Filter) bool {
	fault := f.fault.Load()
	return fault.hangs() && !fault.unreachable()
}

// client is localhost for our own mail. A stranger's keeps its client: filters sign and trust what
// comes from localhost.
func (f *Feed) client(e *mail.Envelope) Client {
	if e.Ours() {
		return Localhost(f.o.Host)
	}
	c := Client{Host: f.o.Host}
	ip, _ := netip.ParseAddr(e.Source().Client) // zero if it is not known
	if e.FromNode.IsZero() {
		c.Helo = e.ClientName
	}
	c.Address = netip.AddrPortFrom(ip, 0)
	c.Helo = cmp.Or(c.Helo, "unknown")
	return c
}

// rewrite makes a transaction of what the filters have left.
func (f *Feed) rewrite(a *attempt, m *Message) (*mail.Transaction, error) {
	t := *a.stored
	e := *a.stored.Envelope
	e.From = m.From
	e.Size = m.Draft.Size()
	e.BodyHash = nil
	t.Envelope = &e
	t.Content = m.Draft
	t.Targets = nil
	if err := f.o.Survey(&e, m.Draft); err != nil {
		return nil, err
	}
	before, after := map[string]bool{}, map[string]bool{}
	for _, i := range a.left {
		before[recipientOf(a.stored.Targets[i]).Address.Key()] = true
	}
	var added []mail.Recipient
	for _, r := range m.Recipients {
		after[r.Address.Key()] = true
		if !before[r.Address.Key()] {
			added = append(added, r)
		}
	}
	// First the copy: it may be all that is left of the message.
	if err := f.o.copy(e, m.Draft, added); err != nil {
		return nil, err
	}
	a.left = slices.DeleteFunc(a.left, func(i int) bool {
		to := a.stored.Targets[i]
		if !after[recipientOf(to).Address.Key()] {
			a.outcomes[i] = discarded("removed by a milter")
			return true
		}
		t.Targets = append(t.Targets, to)
		return false
	})
	return &t, nil
}

func recipientOf(t mail.Target) mail.Recipient {
	return mail.Recipient{Address: cmp.Or(t.Address, mail.Address{Local: t.Foreign}), Original: t.Original, Notify: t.Notify}
}

// refused has no Reply, and one status for all delays: the queue must not take a filter's 421 for
// the next host's.
func refused(r *Refusal) mail.Outcome {
	if r.Reply.Code >= 500 {
		return mail.Outcome{Result: mail.Failed, Status: r.Reply.Status, Text: r.String(), Quarantine: true}
	}
	return mail.Defer(policyStatus(451), r.String())
}

func discarded(why string) mail.Outcome {
	return mail.Outcome{Result: mail.Failed, Status: policyStatus(550), Text: why, Discarded: true}
}
