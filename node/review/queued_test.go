package review

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// queuedOn answers only the question about queues.
type queuedOn struct {
	Nodes
	queues  map[string]Queues
	missing map[string]string
	asked   int
}

func (n *queuedOn) Queued(context.Context) (map[string]Queues, map[string]string) {
	n.asked++
	return n.queues, n.missing
}

// waiting is a message in the queues of the server mail. The default is 2 MiB from ada to pat@partner.test.
type waiting struct {
	on, from string
	to       []string
	weight   float64
	unrouted bool
	adjust   func(*mail.Envelope, *queuev1.SampledQueue, *queuev1.SampledEntry)
}

// queueUp plans the messages with the stored configuration.
func queueUp(t *testing.T, stored objects, list []waiting) map[string]Queues {
	t.Helper()
	s, err := newSide(stored.inMemory(), stored.inMemory().Configured(), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	address := func(text string) mail.Address {
		a, _ := mail.ParseAddress(text)
		return a
	}
	all := map[string]Queues{"mail": {Sample: new(queuev1.SampleResponse)}, "branch": {Sample: new(queuev1.SampleResponse)}}
	for _, w := range list {
		if w.on == "" {
			w.on = "mail"
		}
		if w.from == "" {
			w.from = "ada@example.test"
		}
		if w.to == nil {
			w.to = []string{"pat@partner.test"}
		}
		env := &mail.Envelope{From: address(w.from), Size: 2 << 20, Trusted: true, Created: time.Now()}
		for _, to := range w.to {
			env.Recipients = append(env.Recipients, mail.Recipient{Address: address(to)})
		}
		server, _ := s.conf.Server(w.on)
		plan, err := categorize.New(s, server.GUID).Resolve(env)
		if err != nil || len(plan.Targets) != len(w.to) {
			t.Fatalf("%v: %+v, %v", w.to, plan, err)
		}
		sample, m := all[w.on].Sample, &queuev1.SampledMessage{Weight: max(w.weight, 1)}
		for len(plan.Targets) > 0 && !w.unrouted {
			dest := plan.Targets[0].Destination
			here := slices.DeleteFunc(slices.Clone(plan.Targets), func(o mail.Target) bool { return o.Destination != dest })
			plan.Targets = slices.DeleteFunc(plan.Targets, func(o mail.Target) bool { return o.Destination == dest })
			q := &queuev1.SampledQueue{SenderEntries: plan.Sender.IDs()}
			e := &queuev1.SampledEntry{Queue: int32(len(sample.Queues)), Plan: codec.EncodePlan(here), AgeMs: 2 * time.Hour.Milliseconds(), Attempts: 3}
			if w.adjust != nil {
				w.adjust(env, q, e)
			}
			sample.Queues, m.Entries = append(sample.Queues, q), append(m.Entries, e)
		}
		m.Envelope = codec.EncodeEnvelope(env)
		sample.Messages = append(sample.Messages, m)
	}
	return all
}

func TestQueuedMail(t *testing.T) {
	type (
		env   = *mail.Envelope
		queue = *queuev1.SampledQueue
		entry = *queuev1.SampledEntry
	)
	const everywhere = `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]`
	internet := func(more string) string { return connector("internet", everywhere+", "+more) }
	rule := func(name, match, action string) string {
		return fmt.Sprintf("{kind: MailRule, name: %s, spec: {match: '%s', action: %s}}\n", name, match, action)
	}
	mx := func(spec string) string {
		return "{kind: VirtualServer, name: mx, spec: {server: mail, " + spec + "}}\n"
	}
	var (
		inside    = connector("internet", `addressSpaces: ["SMTP:example.org"], smartHosts: [smtp.provider.test]`)
		small     = internet("restrictions: {maxMessageSize: 1MiB}")
		shop      = connector("shop", everywhere+`, senders: ["@shop.test"]`)
		partner   = connector("partner", `addressSpaces: ["SMTP:partner.test"], smartHosts: [mx.partner.test]`)
		fromAda   = "sender = ada@example.test"
		one       = []waiting{{}}
		fromShop  = []waiting{{from: "orders@shop.test"}}
		with      = func(adjust func(env, queue, entry)) []waiting { return []waiting{{adjust: adjust}} }
		heldByOld = with(func(_ env, q queue, _ entry) { q.HoldRule = "old" })
	)
	for name, c := range map[string]struct {
		setup, change string
		queued        []waiting
		silent        string
		want          []string // the beginning of each warning; ! marks a loss
		mayBounce     bool
	}{
		"outside mail loses its route": {change: inside + mx("connectorsOnly: true"), queued: []waiting{{to: []string{"a@x.test", "b@x.test", "c@y.test"}}},
			want: []string{"!this change holds 1 queued message without a working route, such as mail from ada@example.test to a@x.test ("}, mayBounce: true},
		"inside mail keeps its route":   {change: inside + mx("connectorsOnly: true"), queued: []waiting{{to: []string{"pat@example.org"}}}},
		"local mail needs no connector": {change: inside + mx("connectorsOnly: true"), queued: []waiting{{to: []string{"bo@example.test"}}}},
		"mail is sent by DNS instead": {change: inside + mx("connectorsOnly: false"), queued: one,
			want: []string{"!this change sends 1 queued message directly to the recipient's domain instead of through SMTPConnector/internet"}},
		"a disabled connector keeps mail": {change: internet("disabled: true"), queued: one,
			want: []string{"!this change holds 1 queued message without a working route"}},
		"and then no longer serves it": {setup: internet("disabled: true"), change: inside + mx("connectorsOnly: true"), queued: one,
			want: []string{"!this change holds 1 queued message without a working route"}, mayBounce: true},
		"a connector is enabled": {setup: internet("disabled: true"), change: internet("disabled: false"), queued: one,
			want: []string{"this change sends 1 queued message through SMTPConnector/internet instead of waiting for a route"}},
		"a drain ends": {setup: internet("drain: hard"), change: connector("internet", everywhere), queued: one},
		"an undo saves mail": {setup: small, change: connector("internet", everywhere), queued: one,
			want: []string{"this change sends 1 queued message through SMTPConnector/internet instead of waiting for a route"}},
		"a rule waits for a thaw": {change: rule("r", fromAda, "redirect, to: 'scan.test:25'") + rule("h", fromAda, "hold"),
			queued: with(func(_ env, q queue, _ entry) { q.FrozenMessages = true }),
			want:   []string{"this change sends 1 queued message through the host scan.test:25 instead of SMTPConnector/internet on release from hold"}},
		"a hard drain":             {change: internet("drain: hard"), queued: one, want: []string{"this change holds 1 queued message until a drain ends"}},
		"another smart host":       {change: connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.other.test]`), queued: one},
		"a size limit above":       {change: internet("restrictions: {maxMessageSize: 9MiB}"), queued: one},
		"a size limit below":       {change: small, queued: []waiting{{}, {on: "branch"}}, want: []string{"!this change holds 2 queued messages without a working route, "}, mayBounce: true},
		"mail before routing":      {change: small, queued: []waiting{{unrouted: true}}, want: []string{"!this change bounces 1 queued message, "}, mayBounce: true},
		"mail that waits already":  {setup: small, change: internet("restrictions: {maxMessageSize: 1KiB}"), queued: one},
		"mail that goes to a host": {change: small, queued: with(func(_ env, q queue, _ entry) { q.Via = "other.test:25" })},
		"frozen mail": {change: small, queued: with(func(_ env, q queue, _ entry) { q.FrozenMessages = true }),
			want: []string{"!this change holds 1 queued message without a working route on release from hold"}, mayBounce: true},

		"a limit for the second tenant": {setup: shop, change: connector("shop", everywhere+`, senders: ["@shop.test"], restrictions: {maxMessageSize: 1MiB}`),
			queued: append(fromShop, waiting{}), want: []string{"!this change holds 1 queued message without a working route, such as mail from orders@shop.test"}, mayBounce: true},
		"the second tenant is deleted": {setup: shop, change: "delete SMTPConnector shop", queued: append(fromShop, waiting{}),
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/shop, such as mail from orders@shop.test to pat@partner.test"}},
		"a new tenant takes its mail": {change: shop, queued: append(fromShop, waiting{}),
			want: []string{"this change sends 1 queued message through SMTPConnector/shop instead of SMTPConnector/internet"}},
		"a new tenant takes no forged mail": {change: shop, queued: []waiting{{from: "orders@shop.test", adjust: func(e env, _ queue, _ entry) { e.Trusted = false }}}},
		"a connector is outbid": {change: partner, queued: one,
			want: []string{"this change sends 1 queued message through SMTPConnector/partner instead of SMTPConnector/internet"}},
		"a new acceptFrom misses queued mail": {change: internet("restrictions: {acceptFrom: [ada@example.test]}") + mx("connectorsOnly: true"), queued: one,
			want: []string{"!this change holds 1 queued message without a working route, "}, mayBounce: true},
		"a new rejectFrom spares queued mail": {change: internet("restrictions: {rejectFrom: [ada@example.test]}"), queued: one},
		"a new rejectFrom on the next server": {change: internet("restrictions: {rejectFrom: [ada@example.test]}") + mx("connectorsOnly: true"),
			queued: []waiting{{on: "branch"}}, want: []string{"!this change holds 1 queued message without a working route, "}, mayBounce: true},

		"a mailbox on another server is deleted": {setup: domains("{domain: example.test}"), change: "delete Recipient bo",
			queued: []waiting{{on: "branch", from: "x@y.test", to: []string{"bo@example.test"}}},
			want:   []string{"!this change bounces 1 queued message, such as mail from x@y.test to bo@example.test (5.1.1"}, mayBounce: true},
		"a mailbox on this server is deleted": {setup: domains("{domain: example.test}"), change: "delete Recipient bo", queued: []waiting{{to: []string{"bo@example.test"}}}},

		"a rule holds":            {change: rule("r", fromAda, "hold"), queued: append(fromShop, waiting{}), want: []string{"!this change holds 1 queued message by MailRule/r"}},
		"a rule discards":         {change: rule("r", "attempts > 2", "discard"), queued: one, want: []string{"!this change discards 1 queued message by MailRule/r"}},
		"a rule bounces by age":   {change: rule("r", "age > 1h", "bounce"), queued: one, want: []string{"!this change bounces 1 queued message by MailRule/r"}},
		"a rule for older mail":   {change: rule("r", "age > 3h", "bounce"), queued: one},
		"a rule refuses":          {change: rule("r", fromAda, "refuse"), queued: with(func(e env, _ queue, _ entry) { e.Screened = 7 }), want: []string{"!this change bounces 1 "}},
		"only the first node":     {change: rule("r", fromAda, "refuse"), queued: with(func(e env, _ queue, _ entry) { e.FromNode = mail.GUID{1} })},
		"a rule spares a thaw":    {change: rule("r", fromAda, "hold"), queued: []waiting{{on: "branch", adjust: func(_ env, _ queue, e entry) { e.Thawed = true }}}},
		"a rule spares a bounce":  {change: rule("r", "size > 1", "discard"), queued: with(func(e env, _ queue, _ entry) { e.System, e.From = true, mail.Address{} })},
		"a rule spares held mail": {setup: rule("old", fromAda, "hold"), change: rule("a", fromAda, "discard"), queued: heldByOld},
		"a hold ends":             {setup: rule("old", fromAda, "hold"), change: "delete MailRule old", queued: heldByOld},
		"a hold ends in a discard": {setup: rule("old", fromAda, "hold") + rule("z", fromAda, "discard"), change: "delete MailRule old", queued: heldByOld,
			want: []string{"!this change discards 1 queued message by MailRule/z"}},
		"any rule wakes the others": {setup: rule("old", "age > 1h", "bounce"), change: rule("r", "sender = x@y.test", "hold"), queued: one,
			want: []string{"!this change bounces 1 queued message by MailRule/old"}},
		"a connector wakes no rule": {setup: rule("old", "age > 1h", "bounce"), change: internet("restrictions: {maxMessageSize: 9MiB}"), queued: one},
		"a rule judges the entry":   {change: rule("r", "recipient != a@x.test", "hold"), queued: []waiting{{to: []string{"a@x.test", "b@x.test"}}}},
		"a rule names an address": {change: rule("r", fromAda, "redirect, to: bo@example.test"), queued: one,
			want: []string{"!this change redirects 1 queued message to bo@example.test by MailRule/r"}},
		"a rule names a host": {change: rule("r", fromAda, "redirect, to: 'scan.test:25'"), queued: one,
			want: []string{"this change sends 1 queued message through the host scan.test:25 instead of SMTPConnector/internet"}},
		"a rule tests a header":  {change: rule("r", "header.subject ~ *x*", "hold"), queued: one, want: []string{"MailRule/r may also act on queued mail"}},
		"a header and no queues": {change: rule("r", "header.subject ~ *x*", "hold")},

		"a shorter expiration": {setup: mx(""), change: mx("retry: {delayNotice: 30m, expiration: 1h}"), queued: one,
			want: []string{"!this change bounces 1 queued message older than the expiration of 1h"}},
		"an expiration with time left": {setup: mx(""), change: mx("retry: {delayNotice: 30m, expiration: 3h}"), queued: one},
		"a provider's hold outlasts it": {setup: mx(""), change: mx("retry: {delayNotice: 30m, expiration: 1h}"),
			queued: with(func(_ env, q queue, _ entry) { q.ExtendedExpirationMs = 99 * time.Hour.Milliseconds() })},

		"a sample": {change: small, queued: []waiting{{weight: 99_999.6}}, mayBounce: true,
			want: []string{"!this change holds about 100000 queued messages", "queued mail was checked with a sample of 1 of about 100000 messages"}},
		"a sample and a harmless change": {change: internet("restrictions: {maxMessageSize: 9MiB}"), queued: []waiting{{weight: 100_000}}},
		"a silent node may have such mail": {change: small, silent: "branch", mayBounce: true,
			want: []string{"!this change may leave queued mail waiting, because it takes a route away and there is no answer from branch"}},
		"a silent node may have more": {change: small, silent: "branch", queued: one, mayBounce: true,
			want: []string{"!this change holds at least 1 queued message", "some queued mail was not checked, because there is no answer from branch"}},
		"a silent node loses no route":     {change: partner, silent: "branch", want: []string{"some queued mail was not checked"}},
		"a silent node and a higher limit": {setup: small, change: internet("restrictions: {maxMessageSize: 2MiB}"), silent: "branch"},
		"a silent node and a tenant's limit": {setup: shop, change: connector("shop", everywhere+`, senders: ["@shop.test"], restrictions: {maxMessageSize: 1MiB}`),
			silent: "branch", want: []string{"!this change may leave queued mail waiting"}, mayBounce: true},
	} {
		t.Run(name, func(t *testing.T) {
			stored := objects{}
			stored.apply(t, relay+"\n"+c.setup)
			nodes := &queuedOn{queues: queueUp(t, stored, c.queued)}
			if c.silent != "" {
				delete(nodes.queues, c.silent)
				nodes.missing = map[string]string{c.silent: "timeout"}
			}
			changes := stored.apply(t, c.change)
			req := Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes, Undo: func() string { return "UNDO" }}
			report := review(t.Context(), req, []check{{run: (*comparison).queuedMail}})
			matches := slices.EqualFunc(report.Texts(), c.want, func(got, want string) bool {
				want, lost := strings.CutPrefix(want, "!")
				return strings.HasPrefix(got, want) && lost == strings.HasSuffix(got, "UNDO")
			})
			if !matches || report.MayBounce != c.mayBounce {
				t.Errorf("got %q, may bounce: %v\nwant %q, %v", report.Texts(), report.MayBounce, c.want, c.mayBounce)
			}
		})
	}
}

// The GUID of a new connector decides a tie, and the real change draws another GUID than its preview.
func TestAPreviewDoesNotSettleATie(t *testing.T) {
	for space, want := range map[string]string{
		"SMTP:*":            "this change may send 1 queued message through SMTPConnector/twin instead of SMTPConnector/internet",
		"SMTP:partner.test": "this change sends 1 queued message through SMTPConnector/twin instead of SMTPConnector/internet",
		"SMTP:*;10":         "this change may send 1 queued message through SMTPConnector/twin if SMTPConnector/internet fails",
	} {
		stored := objects{}
		stored.apply(t, relay)
		nodes := &queuedOn{queues: queueUp(t, stored, []waiting{{}})}
		changes := stored.apply(t, connector("twin", fmt.Sprintf("addressSpaces: [%q], smartHosts: [smtp.other.test]", space)))
		got := Report{Warnings: only(t, (*comparison).queuedMail, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes})}.Texts()
		if text := strings.Join(got, "\n"); len(got) > 1 || !strings.HasPrefix(text, want) || want == "" && text != "" {
			t.Errorf("%s: got %q, want %q", space, got, want)
		}
	}
}

func TestQueuesAreReadOnlyIfTheyMatter(t *testing.T) {
	for change, want := range map[string]int{
		recipient("cy", "cy@example.test", "mailbox: {homeServer: mail}"):                 0,
		recipient("bo", "bo@example.test, b@example.test", "mailbox: {homeServer: mail}"): 0,
		"{kind: Device, name: scanner, spec: {addresses: [10.0.0.1]}}":                    0,
		"delete Recipient bo":           1,
		"delete SMTPConnector internet": 1,
	} {
		stored, nodes := objects{}, &queuedOn{}
		stored.apply(t, relay)
		changes := stored.apply(t, change)
		only(t, (*comparison).queuedMail, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes})
		if nodes.asked != want {
			t.Errorf("%s: the nodes were asked %d times, want %d", change, nodes.asked, want)
		}
	}
}

func TestQueuedMailWithoutASample(t *testing.T) {
	listed := func(id, destination string, size int64) *queuev1.Message {
		return &queuev1.Message{QueueId: id, Sender: "\"a\u202eb\"@example.test", Recipients: []string{"pat@partner.test"}, Destination: destination, Size: size}
	}
	page := func(next string, list ...*queuev1.Message) Nodes {
		return &queuedOn{queues: map[string]Queues{"mail": {Page: &queuev1.MessagesResponse{Messages: list, NextPageToken: next}}}}
	}
	large, small := listed("1", "SMTP:partner.test over internet", 2<<20), listed("2", "SMTP:partner.test", 100)
	for name, c := range map[string]struct {
		nodes Nodes
		want  string
	}{
		"no node runs":         {nil, "this change may leave queued mail waiting, because it takes a route away and the queues cannot be read"},
		"an older node":        {page("", large, large, small), "this change holds 1 queued message without a working route, "},
		"it has small mail":    {page("", small, listed("3", "local", 2<<20)), ""},
		"it has further pages": {page("next", small), "this change may leave queued mail waiting, because it takes a route away and only some"},
	} {
		stored := objects{}
		stored.apply(t, relay)
		changes := stored.apply(t, connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], restrictions: {maxMessageSize: 1MiB}`))
		report := review(t.Context(), Request{Stored: stored.inMemory(), Changes: changes, Nodes: c.nodes}, []check{{run: (*comparison).queuedMail}})
		got := strings.Join(report.Texts(), "\n")
		if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") || report.MayBounce != (c.want != "") || strings.Contains(got, "\u202e") {
			t.Errorf("%s: got %q, may bounce: %v; want %q", name, got, report.MayBounce, c.want)
		}
	}
}
