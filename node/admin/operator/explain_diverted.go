package operator

import (
	"errors"
	"slices"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// diverted is the route of a target whose mail a rule discards or sends to another address.
func (x *explainer) diverted(env *mail.Envelope, t mail.Target, p queue.Placement) *topologyv1.Route {
	to := p.Diverted.Address
	if to.IsZero() {
		return &topologyv1.Route{Result: "discarded"}
	}
	i := slices.IndexFunc(x.redirected, func(e *mail.Envelope) bool { return e.Recipients[0].Address.Key() == to.Key() })
	if i < 0 {
		e := mailrule.Redirection(env, t, to)
		e.Created, e.Visited = env.Created, env.Visited
		i, x.redirected = len(x.redirected), append(x.redirected, e)
	}
	x.redirected[i].Required = x.redirected[i].Required.With(p.Required)
	return &topologyv1.Route{Result: "redirected", NextHop: to.String()}
}

// redirections adds the routes of the messages that rules make for other addresses.
func (x *explainer) redirections(redirected []*mail.Envelope, q categorize.Question, out *topologyv1.ExplainResponse) error {
	for _, env := range redirected {
		to := env.Recipients[0].Address.String()
		category, err := x.stages.Category.Explain(to, categorize.Question{Envelope: *env, Anybody: q.Anybody, Trusted: q.Trusted})
		out.Category = append(out.Category, category.Lines...)
		if missing, ok := errors.AsType[*categorize.Incomplete](err); ok {
			out.Routes = append(out.Routes, unresolved(to, missing))
			continue
		} else if err != nil {
			return err
		}
		for _, m := range category.Messages {
			x.message(m, out)
		}
	}
	return nil
}
