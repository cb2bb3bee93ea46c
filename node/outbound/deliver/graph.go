package deliver

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/node/outbound/graph"
)

// usesGraph reports whether the smart host of a hop takes its mail by the HTTP API of Microsoft Graph.
func usesGraph(hop mail.Hop) bool {
	return hop.Kind == mail.HopSmartHost && provider.Named(hop.Options.Preset).Graph
}

// serveGraph is [Agent.Serve] for Microsoft Graph. It makes one call at a time.
func (a *Agent) serveGraph(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	c, err := a.openGraph(ctx, hop, zap.InfoLevel)
	if err != nil {
		return err
	}
	defer c.close()
	for ctx.Err() == nil && c.failed == nil {
		t := feed.Next()
		if t == nil && !feed.Wait(c.limits.Idle) {
			break
		}
		if t == nil {
			continue
		}
		if t = filtered(feed, t); t != nil {
			feed.Done(t, c.deliver(ctx, t))
		}
	}
	return c.failed
}

// graphCopy is a copy of a message, and the indexes of the targets that are to get it.
type graphCopy struct {
	plan    *plan
	targets []int
}

// deliver returns an outcome for each target. They share one call if they can, so that Reply All reaches them all.
func (c *graphClient) deliver(ctx context.Context, t *mail.Transaction) []mail.Outcome {
	d := newDelivery(t)
	decide := func(targets []int, o mail.Outcome) {
		for _, i := range targets {
			d.decide(i, o, c.remote(), c.protection, c.agent.opts.Clock())
		}
	}
	var claim *budget.Claim
	reserve := func(octets int64) (err error) {
		claim, err = c.agent.growClaim(ctx, claim, c.hop, octets)
		return err
	}
	defer func() {
		if claim != nil {
			claim.Release()
		}
	}()
	d.plan = c.agent.planOrRefusal(t, &c.receiver, reserve)
	for waiting := c.copies(d, decide); len(waiting) > 0; {
		next := waiting[0]
		waiting = waiting[1:]
		o, oneIsBad := c.send(ctx, t, next, reserve)
		if half := len(next.targets) / 2; oneIsBad && half > 0 { // the others must not bounce for it
			waiting = append(waiting, graphCopy{next.plan, next.targets[:half]}, graphCopy{next.plan, next.targets[half:]})
			continue
		}
		if o.Result == mail.Delivered {
			o.Traced = next.plan.traced
		}
		if o.Result == mail.Delivered && next.plan.remark != "" {
			o.Text += " (" + next.plan.remark + ")"
		}
		decide(next.targets, o)
		if o.Result == mail.Deferred {
			for _, rest := range waiting {
				decide(rest.targets, o)
			}
			break
		}
	}
	return d.outcomes
}

// copies decides the targets that cannot be sent at all, and groups the others by the copy that they get.
func (c *graphClient) copies(d *delivery, decide func([]int, mail.Outcome)) (all []graphCopy) {
	for i := range d.t.Targets {
		pl := d.plan.of(i)
		refusal := pl.refusal
		if refusal == nil {
			refusal = pl.check(pl.targets[i].Address)
		}
		if refusal == nil && !graph.CanName(pl.targets[i].Address) {
			refusal = new(mail.Fail(mail.StatusBadSyntax, `the recipient's address has "=?", which Microsoft Graph could read as another address`))
		}
		if refusal != nil {
			decide([]int{i}, *refusal)
			continue
		}
		at := slices.IndexFunc(all, func(c graphCopy) bool { return c.plan == pl })
		if at < 0 {
			at = len(all)
			all = append(all, graphCopy{plan: pl})
		}
		all[at].targets = append(all[at].targets, i)
	}
	return all
}

// send hands one copy to Graph. oneIsBad says that Graph has refused it for one of its recipients.
func (c *graphClient) send(ctx context.Context, t *mail.Transaction, m graphCopy, reserve func(int64) error) (o mail.Outcome, oneIsBad bool) {
	content, err := m.addressed(reserve)
	if err != nil {
		return notPlanned(err), false
	}
	return c.sendFrom(ctx, t, content, m.plan.graphMailbox(c.hop))
}

// call is [graphClient.upload] with a token, which it renews once if Graph refuses it.
func (c *graphClient) call(ctx context.Context, t *mail.Transaction, content mail.Content, mailbox string) (graph.Answer, *mail.Outcome) {
	for renewed := false; ; renewed = true {
		token, err := c.token(ctx)
		if err != nil {
			return graph.Answer{}, new(c.fail(err))
		}
		began := time.Now()
		answer, failure := c.upload(ctx, t, content, mailbox, token.Value)
		if failure != nil {
			return answer, failure
		}
		c.noteTimes(t.Transfer, began)
		login := &c.hop.Options
		if answer.Status != http.StatusUnauthorized || renewed || !c.agent.opts.Tokens.Refused(*login.OAuth, login.Account, token) {
			return answer, nil
		}
	}
}

// addressed returns the copy with a header that names its targets, and nobody else.
func (m graphCopy) addressed(reserve func(int64) error) (mail.Content, error) {
	recipients := make([]mail.Address, len(m.targets))
	for n, i := range m.targets {
		recipients[n] = m.plan.targets[i].Address
		recipients[n].Domain = asciiDomain(recipients[n].Domain)
	}
	fields, err := header.Of(m.plan.content)
	if err == nil && fields.Size() > header.SmallSize {
		err = reserve(int64(fields.Size()))
	}
	if err != nil {
		return nil, err
	}
	return header.Replace(m.plan.content, graph.Address(fields, recipients))
}

// fail ends the client for a fault of the link, and returns the outcome for the mail in hand, which Graph has not got.
func (c *graphClient) fail(err error) mail.Outcome {
	c.failed = err
	o := mail.Defer(mail.StatusNoAnswer, err.Error())
	if e, ok := errors.AsType[*ConnectError](err); ok {
		o.Text = e.Outcome.Text
	}
	return o
}

func (c *graphClient) noteTimes(t *mail.Transfer, began time.Time) {
	if t == nil {
		return
	}
	t.Split = !t.Began.IsZero()
	if !t.Split {
		t.Began = began
	}
	t.Answered, t.Previous = time.Now(), c.lastAnswer
	if t.Sent = c.sent; t.Sent.Before(began) || t.Sent.After(t.Answered) { // it was refused before its end
		t.Sent = began
	}
	t.RoundTrip, t.Depth = c.roundTrip, 1
	c.lastAnswer = t.Answered
}
