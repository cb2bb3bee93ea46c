package deliver

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/postroad/postroad/node/mail"
)

// Inspection compares what DANE or MTA-STS demands of one address of a mail host with what a handshake
// showed.
type Inspection struct {
	Host, Address string
	Needs         string // the name of a proof
	Has           string // that name, or "tls", "plain", "failed", "unknown"
	Detail        string
	// Status is what mail would get there; zero: it would go.
	Status mail.Status
}

// Inspect opens a dialog with each address of a domain's hosts as delivery does, and leaves
// before MAIL. Failures are not counted. Where no proofs hold for the hop or its domain it does nothing.
func (a *Agent) Inspect(ctx context.Context, hop mail.Hop, hosts []mail.Host) []Inspection {
	pr := a.prover(hop)
	if pr.off() {
		return nil
	}
	if pr.TLSA == nil {
		if policy, err := pr.Policy(ctx, hop.Domain); err == nil && !policy.Applies() {
			return nil
		}
	}
	list := endpointsOf(hop, hosts)
	found := make([]Inspection, min(len(list), maxEndpoints))
	var busy sync.WaitGroup
	for i := range found {
		busy.Go(func() { found[i] = pr.inspect(ctx, list[i]) })
	}
	busy.Wait()
	return found
}

func (pr *prover) inspect(ctx context.Context, at endpoint) Inspection {
	var details []string
	d, err := pr.demandOn(ctx, pr.hop, at)
	if err != nil {
		details = append(details, "no MTA-STS policy: "+printable([]byte(err.Error())))
	}
	at.demand, at.fullHandshake = d, true // a resumed session would show an old certificate
	in := Inspection{Host: at.host, Address: at.address, Needs: cmp.Or(d.proof, ProofNone), Has: "plain"}
	p, failed, err := pr.agent.prove(ctx, pr.hop, at)
	if err == nil {
		defer p.quit(p.limits.Quit)
	} else {
		in.Status = mail.StatusNoAnswer
	}
	if c, ok := err.(*ConnectError); ok {
		in.Status = c.Outcome.Status
	}
	switch {
	case err != nil && ctx.Err() != nil:
		in.Has = "unknown"
		details = append(details, "no answer in time")
	case failed != nil:
		in.Has = "failed"
		details = append(details, failed.Error())
	case err != nil:
		in.Has = "unknown"
		details = append(details, strings.TrimPrefix(err.Error(), at.remote()+": "))
	case p.tls:
		in.Has = cmp.Or(d.proof, "tls")
	}
	if d.proof == ProofDANE && d.failed == nil && !d.vouched {
		details = append(details, "the MX record is not signed")
	}
	in.Detail = strings.Join(details, "; ")
	return in
}
