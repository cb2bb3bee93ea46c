package review

import (
	"context"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// This file sends made-up mail of trusted clients through one side, to learn what that mail loses at scanners.

const (
	// maxScanMessages bounds the work for a large organisation.
	maxScanMessages = 5_000
	// maxScanSamples bounds the senders, the recipients and the accounts, whose numbers multiply.
	maxScanSamples = 16
	// scanSize is that of an ordinary message, because large ones are often not scanned.
	scanSize = 50 << 10
)

// scanSurvey is the work of [comparison.scanLosses].
type scanSurvey struct {
	senders, recipients, accounts []string
	messagesLeft                  int
}

// scanLosses is not complete if it has tried only some of the clients.
func (c *comparison) scanLosses(ctx context.Context, of *side) (losses map[simulate.ScanLoss]bool, complete bool) {
	if !of.conf.HasOrganization() || !hasScanner(of.objects) || len(of.conf.Rewrites()) == 0 {
		return nil, true
	}
	at, err := newStage(of)
	if err != nil { // [comparison.access] reports it.
		return nil, true
	}
	cluster := simulate.New(at, simulate.Options{Undrained: true, Scans: true})
	s := c.newScanSurvey(at.lasting)
	addresses := cutAddresses(at.lasting)
	tried := map[string]bool{}
	for _, server := range at.lasting.Servers() {
		kind := likeness(at.lasting, server.Name)
		if s.messagesLeft < 0 || tried[kind] && !directory.HasLocalScanner(server.Spec) {
			continue
		}
		tried[kind] = true
		h := &host{stage: at, server: cluster.Server(server.GUID)}
		s.messagesLeft -= sessionsPerServer
		s.sendLocally(h)
		clients := addresses.clientsOf(h.virtualServers())
		for _, binding := range h.bindings() {
			s.sendAt(ctx, h, binding, clients)
		}
	}
	return cluster.ScanLosses, s.messagesLeft >= 0
}

func hasScanner(objects []*directory.Object) bool {
	return slices.ContainsFunc(objects, func(o *directory.Object) bool {
		return o.GetVirtualServer().GetRelay().GetScanner() != 0 || directory.HasLocalScanner(o.GetServer())
	})
}

// newScanSurvey takes the addresses and accounts that rules name, and some that stand for all others.
func (c *comparison) newScanSurvey(conf *directory.Configuration) *scanSurvey {
	samples := map[filter.Field][]string{filter.Sender: {outsider}}
	add := func(field filter.Field, text string) {
		if len(samples[field]) < maxScanSamples {
			samples[field] = withEntry(samples[field], text)
		}
	}
	add(filter.Recipient, outsider)
	for _, domain := range everyNth(conf.Domains(), 2) {
		add(filter.Sender, "postmaster@"+domain)
		add(filter.Recipient, "postmaster@"+domain)
	}
	for _, r := range conf.MailRules() {
		f, _ := directory.RuleFilter(r.Spec) // validation reports a wrong one
		for _, is := range f.Comparisons() {
			text := strings.ReplaceAll(is.Text, "*", "x")
			if strings.HasPrefix(text, "@") {
				text = unknownLocalPart + text
			}
			if _, isAccount := conf.Account(text); is.Field == filter.Account && isAccount {
				add(is.Field, text)
			} else if is.Field != filter.Account && strings.Contains(text, "@") {
				add(is.Field, text)
			}
		}
	}
	for _, to := range c.outsideTargets() {
		if !to.Address.IsZero() {
			add(filter.Recipient, to.Address.String())
		}
	}
	for _, a := range everyNth(conf.Accounts(), 2) {
		add(filter.Account, a.Name)
	}
	return &scanSurvey{samples[filter.Sender], samples[filter.Recipient], samples[filter.Account], maxScanMessages}
}

// sendLocally sends as a program on the host does.
func (s *scanSurvey) sendLocally(h *host) {
	for _, sender := range s.senders {
		env := &mail.Envelope{Local: true, Size: scanSize}
		env.From, _ = mail.ParseAddress(sender) // a pattern that makes no address gives the null sender
		for _, text := range s.recipients {
			if to, err := mail.ParseAddress(text); err == nil {
				env.Recipients = append(env.Recipients, mail.Recipient{Address: to})
			}
		}
		s.messagesLeft -= len(env.Recipients)
		h.server.Accept(env)
	}
}

// sendAt sends as each client of a port that may relay, and as each account.
func (s *scanSurvey) sendAt(ctx context.Context, h *host, binding string, clients []client) {
	for _, k := range clients {
		s.send(ctx, h, k.at(binding), "", s.senders)
	}
	// An account signs in from one address only, and not from a device's if it can help it.
	clients = slices.Clone(clients)
	slices.SortStableFunc(clients, func(a, b client) int { return len(a.cells[0].lists) - len(b.cells[0].lists) })
	for _, name := range s.accounts {
		account, _ := h.stage.lasting.Account(name)
		senders := slices.Concat(s.senders, ownSenders(h.stage.lasting, account))
		for _, k := range clients {
			if s.send(ctx, h, k.at(binding), name, senders) {
				break
			}
		}
	}
}

// ownSenders are addresses of which an account may probably use one.
func ownSenders(conf *directory.Configuration, account directory.Account) (senders []string) {
	for _, entry := range everyNth(account.Spec.GetSendAs(), 2) {
		if entry = strings.ReplaceAll(entry, "*", "x"); strings.HasPrefix(entry, "@") {
			entry = unknownLocalPart + entry
		}
		senders = append(senders, entry)
	}
	for _, domain := range everyNth(conf.Domains(), 1) {
		senders = append(senders, account.Name+"@"+domain)
	}
	return append(senders, account.Name)
}

// send reports whether the client got as far as RCPT with a sender, and is trusted.
func (s *scanSurvey) send(ctx context.Context, h *host, v visit, account string, senders []string) (sent bool) {
	for _, from := range senders {
		// One recipient at a time, because a refuse rule may stop a message for all its recipients.
		for _, to := range s.recipients {
			if s.messagesLeft--; s.messagesLeft < 0 || ctx.Err() != nil {
				return true
			}
			t := h.server.Try(ctx, simulate.Session{Local: v.local, Attempt: vserver.Attempt{Client: v.address, NameKnown: true,
				Hello: "client." + anyDomain, TLS: true, Account: account, Sender: from, Size: scanSize, Recipients: []string{to}}})
			if t.Whole {
				break
			}
			if !t.Envelope.Ours() || t.Envelope.Scanned {
				return false
			}
			sent = true
		}
	}
	return sent
}
