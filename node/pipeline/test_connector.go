package pipeline

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/oneshot"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/store/directory"
)

// ConnectorTest is the result of [Pipeline.TestConnector].
type ConnectorTest struct {
	ID      mail.ID
	Outcome mail.Outcome
	// Fix is empty if none is known, or if the outcome's text has it.
	Fix string
	// Excluded says that routing would not give the connector such a message now.
	Excluded bool
}

// TestConnector sends a test message from this node to the smart host of a connector. It bypasses routing and the queues, where a
// chosen connector is only a preference: a queued test would fail over, and so pass although the connector is broken.
// An error means that nothing was tried.
func (p *Pipeline) TestConnector(ctx context.Context, c directory.SMTPConnector, from, to mail.Address) (ConnectorTest, error) {
	hop, err := p.testHop(ctx, c)
	if err != nil {
		return ConnectorTest{}, err
	}
	t, err := p.testTransaction(c, from, to)
	if err != nil {
		return ConnectorTest{}, err
	}
	sender, err := p.Category.Sender(t.Envelope.SentBy())
	if err != nil {
		return ConnectorTest{}, err
	}
	routed := p.Table.Router().Hop(t.Targets[0].Destination, mail.Class{Sender: sender}, nil)
	test := ConnectorTest{ID: t.Envelope.ID, Excluded: routed.Connector != c.GUID && routed.Travel != c.GUID}
	p.events.testBegins(t.Envelope, hop)
	test.Outcome, test.Fix = p.sendOnce(ctx, hop, t)
	p.events.testEnds(t.Envelope, hop, test.Outcome)
	return test, nil
}

func (p *Pipeline) testHop(ctx context.Context, c directory.SMTPConnector) (mail.Hop, error) {
	if err := p.maySend(ctx); err != nil {
		return mail.Hop{}, fmt.Errorf("%s cannot send mail now: %w", p.Self.Name, err)
	}
	switch hops := p.Table.Probes(c.GUID, mail.GUID{}); {
	case p.Queues.Outbound() != nil:
		return mail.Hop{}, fmt.Errorf("outbound mail is disabled on %s; run `postroadctl node outbound enable %[1]s` first", p.Self.Name)
	case len(c.Spec.GetConnectedGroups()) > 0: // The node at its other end would choose another connector.
		return mail.Hop{}, fmt.Errorf("the connector %s joins routing groups; test it with `postroadctl probe`", c.Name)
	case len(hops) == 0:
		return mail.Hop{}, fmt.Errorf("the connector %s has no smart host; test direct delivery with `postroadctl probe smtp`", c.Name)
	default:
		return hops[0], nil
	}
}

// testTransaction returns the test message as it would be after the rewrite rules for arriving mail.
func (p *Pipeline) testTransaction(c directory.SMTPConnector, from, to mail.Address) (*mail.Transaction, error) {
	host := p.Self.Spec.GetFqdn()
	e, text, err := p.testMessage(from, to, "from "+host+" through the connector "+c.Name)
	if err != nil {
		return nil, err
	}
	var random [10]byte
	rand.Read(random[:])
	now := time.Now()
	e.ID = mail.NewID(now, random)
	e.Origin = e.ID
	e.Received, e.Created = now, now
	d, err := draft.Read(strings.NewReader(fmt.Sprintf("Date: %s\r\nMessage-ID: <%s@%s>\r\n%s", now.Format(time.RFC1123Z), e.ID, host, text)), p.Data)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	p.Servers.RewriteNew(p.Catalog.Config(), p.Self.Name, e, d)
	content, err := io.ReadAll(d.Reader())
	to = e.Recipients[0].Address
	dest := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP, Domain: mail.DomainKey(to.Domain), Connector: c.GUID}
	return &mail.Transaction{Envelope: e, Targets: []mail.Target{{Address: to, Destination: dest}}, Content: oneshot.Content(content), Attempt: 1}, err
}

func (p *Pipeline) sendOnce(ctx context.Context, hop mail.Hop, t *mail.Transaction) (o mail.Outcome, fix string) {
	outcomes, err := oneshot.Send(t, func(feed mail.Feed) error { return p.Agent.Serve(ctx, hop, filtering(ctx, p.milters, hop, feed)) })
	switch refusal, refused := errors.AsType[*deliver.ConnectError](err); {
	case refused:
		steps, command := refusal.Fix()
		o, fix = refusal.Outcome, cure.Fix{Steps: steps, Command: command}.String()
	case err != nil:
		o = mail.Defer(mail.StatusNoAnswer, err.Error())
	default:
		o = outcomes[0]
	}
	switch {
	case o.Reply != nil:
		known, _ := codes.AboutAccount(*o.Reply)
		fix = cmp.Or(fix, known.Cure)
		if codes.Read(*o.Reply, o.Command).Meaning() == codes.BadSender {
			key := directory.Key{Kind: directory.KindSMTPConnector, Name: hop.ConnectorName}
			fix = "name a sender that the provider accepts with `" + directory.PatchCommand(key, "senderPolicy.replaceWith=ADDRESS") +
				"`, and check senderPolicy.allow; otherwise " + cmp.Or(fix, "permit the sender at the provider")
		}
	case o.Result != mail.Delivered && ctx.Err() != nil:
		o.Text = "the test timed out before the host confirmed the message"
	}
	if strings.Contains(o.Text, fix) {
		fix = ""
	}
	return o, fix
}

// testBegins records the arrival and the route of a test message. Without the route, tracking would report a gap.
func (v *events) testBegins(e *mail.Envelope, hop mail.Hop) {
	v.received(e)
	route := testEvent(e, hop, mail.EventRoute, "ROUTING")
	route.Detail = "an administrator tests the connector, without failover or retry"
	v.record(route)
}

// testEnds records the result. Nothing retries the message, so even a temporary error is a failure.
func (v *events) testEnds(e *mail.Envelope, hop mail.Hop, o mail.Outcome) {
	end := testEvent(e, hop, mail.EventFail, "QUEUE")
	if o.Result == mail.Delivered {
		end.Kind = mail.EventSend
		end.Tally.Passage = e.Passage(hop.Path(), &o) // A failed test does not count, because its error may be temporary.
	}
	end.Peer = cmp.Or(o.Remote, hop.Name)
	end.TLS = o.TLS
	end.Status = o.Status.String()
	end.Detail = o.Text
	end.Tally.Counts = e.Arrival()
	v.record(end)
}

func testEvent(e *mail.Envelope, hop mail.Hop, kind mail.EventKind, source string) mail.Event {
	return mail.Event{
		Kind: kind, Source: source, ID: e.ID, Origin: e.Origin, MessageID: e.MessageID, Sender: e.From.String(), Recipients: addresses(e.Recipients),
		Peer: hop.Name, Connector: hop.ConnectorName, Size: e.Size, Tally: e.Tally(0),
	}
}
