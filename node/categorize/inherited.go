package categorize

import (
	"fmt"

	"github.com/postroad/postroad/node/mail"
)

// inherited is the result for a message that was taken over with its plan. Nothing is judged,
// expanded or forwarded again; but mailboxes may have moved, above all from a server that is lost.
func (c *Categorizer) inherited(p *mail.Progress) (Result, error) {
	res := Result{Sender: p.Sender}
	conf := c.dir.Config()
	for _, part := range p.Parts {
		for _, t := range part.Targets {
			if d := &t.Destination; d.Place == mail.PlaceServer && !d.Inside() {
				o, _, err := c.dir.Lookup(t.Address.Key())
				if err != nil {
					return Result{}, fmt.Errorf("resolving %s: %w", t.Address, err)
				}
				if home, ok := conf.Server(o.GetRecipient().GetMailbox().GetHomeServer()); ok {
					d.Server = home.GUID
				}
				if d.Server == c.self {
					*d = mail.Destination{Place: mail.PlaceLocal}
				}
			}
			res.Targets = append(res.Targets, t)
		}
	}
	return res, nil
}
