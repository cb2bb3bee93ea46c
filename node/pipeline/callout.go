package pipeline

import (
	"context"
	"io"
	"strings"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/node/outbound/deliver"
)

// callOut offers mail for an address to its next hop, and leaves before DATA. The sender is the postmaster, who
// always passes, so two hosts that verify each other's senders do not loop.
func (p *Pipeline) callOut(ctx context.Context, to mail.Address) mail.Outcome {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	passes := mail.Outcome{Result: mail.Delivered}
	env := &mail.Envelope{Local: true, Recipients: []mail.Recipient{{Address: to}}}
	if env.From, _ = categorize.Postmaster(p.Catalog.Config()); env.From.Key() == to.Key() {
		return passes
	}
	r, err := p.Category.Precheck(env)
	switch {
	case err != nil:
		return mail.Defer(mail.StatusNoAnswer, err.Error())
	case len(r.Targets) == 0 && len(r.Failed) > 0 && r.Failed[0].Outcome.Status == mail.StatusUnknownUser:
		return r.Failed[0].Outcome
	case len(r.Targets) != 1 || r.Shared: // a group exists, and so does a recipient who takes no mail from the postmaster
		return passes
	}
	dest, class := r.Targets[0].Destination, mail.Class{Sender: r.Sender, Priority: mail.PriorityNormal}
	hop := p.Table.DespiteDrains(dest, class, nil).Hop(dest, class, nil)
	switch {
	case hop.Kind == mail.HopFail || hop.Kind == mail.HopUnreachable:
		return mail.Defer(hop.Status, hop.Reason)
	case hop.Kind == mail.HopNode || hop.Kind == mail.HopLocal || hop.Kind == mail.HopDrop || hop.Options.Remote:
		return passes
	case provider.OfHop(hop).Graph: // it cannot be asked about an address, and each check would cost a token
		return passes
	}
	c := p.Agent.Check(ctx, hop, &mail.Transaction{Envelope: env, Targets: r.Targets, Content: emptyMessage{}})
	if c.Failed != "" && c.Failed != deliver.PhaseRcpt && c.Failed != deliver.PhaseDNS {
		c.Outcome.Result = mail.Deferred // a host that refuses this node has said nothing about the address
	}
	if c.Outcome.Result == mail.Failed && r.Targets[0].Address.Key() != to.Key() { // The host's reply names the forwarding address.
		return mail.Fail(c.Outcome.Status, categorize.Unreachable(to))
	}
	return c.Outcome
}

type emptyMessage struct{}

func (emptyMessage) Size() int64 { return int64(len("\r\n")) }
func (emptyMessage) Open() (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("\r\n")), nil
}
