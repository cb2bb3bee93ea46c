package categorize

import (
	"github.com/postroad/postroad/node/mail"
)

// probe resolves a probe, whose recipient names a server and never a mailbox. On that server the
// result has no target, so the probe ends there.
func (c *Categorizer) probe(env *mail.Envelope) (res Result, err error) {
	for i, to := range env.Recipients {
		server, known := c.dir.Config().ServerByDomain(to.Address.Domain)
		switch guid := server.GUID; {
		case !known:
			res.Failed = append(res.Failed, Failure{Recipient: i, Address: to.Address, Notify: to.Notify,
				Outcome: mail.Fail(mail.StatusNoRoute, "the configuration of this node has no server "+to.Address.Domain)})
		case guid == c.self:
			res.Events = append(res.Events, mail.Event{
				Kind: mail.EventDeliver, Source: "PROBE", ID: env.ID, Origin: env.Origin, MessageID: env.MessageID, Sender: mail.ProbeSender,
				Recipients: []string{to.Address.String()}, Peer: "no mailbox", Status: mail.StatusOK.String(),
				Detail: "the probe has arrived and was discarded", Size: env.Size, TLS: mail.NoNetwork,
			})
		default:
			res.Targets = append(res.Targets, mail.Target{Address: to.Address, Recipient: i, Notify: to.Notify,
				Destination: mail.Destination{Place: mail.PlaceServer, Server: guid}})
		}
	}
	res.Sender, err = c.Sender(env.From)
	return res, err
}
