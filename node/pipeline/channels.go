package pipeline

import (
	"errors"
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
)

// maxNoticeTargets bounds the members of distribution groups, since no queue paces the mail to them.
const maxNoticeTargets = 50

// wireChannels makes the part that sends notices.
func (p *Pipeline) wireChannels() {
	p.Channels = channel.NewSender(channel.Config{Server: p.Self.Name, Directory: p.Catalog.Config, Mailer: noticeMailer{p.Agent, p}})
}

// noticeMailer joins categorize, route and deliver without the spool and the queues between them.
type noticeMailer struct {
	*deliver.Agent
	p *Pipeline
}

func (m noticeMailer) Ways(e *mail.Envelope) (ways []channel.Way, err error) {
	e.Visited = []mail.GUID{m.p.Catalog.Config().GroupOf(m.p.Self.GUID)}
	// The copy for the members of a list has an envelope of its own.
	for envelopes, targets := []*mail.Envelope{e}, 0; len(envelopes) > 0; {
		e := envelopes[0]
		r, err := m.p.Category.Resolve(e)
		if err != nil {
			return nil, err
		}
		if targets += len(r.Targets) + len(r.Copies); targets > maxNoticeTargets {
			return nil, fmt.Errorf("the addresses lead to more than %d recipients", maxNoticeTargets)
		}
		for _, f := range r.Failed {
			ways = append(ways, channel.Way{Hop: mail.Hop{Kind: mail.HopFail, Reason: f.Outcome.Explained()}, Envelope: e, Targets: []mail.Target{f.Target()}})
		}
		for _, t := range r.Targets {
			hop := m.hop(t.Destination, mail.Class{Sender: r.Sender}, e.Visited)
			i := slices.IndexFunc(ways, func(w channel.Way) bool { return w.Envelope == e && w.Hop.Key() == hop.Key() })
			if i < 0 {
				i = len(ways)
				ways = append(ways, channel.Way{Hop: hop, Envelope: e})
			}
			ways[i].Targets = append(ways[i].Targets, t)
		}
		envelopes = append(envelopes[1:], r.Copies...)
	}
	if len(ways) == 0 {
		return nil, errors.New("the addresses lead to no recipient")
	}
	return ways, nil
}

// hop leads straight to the home server of a mailbox, past the queues of the nodes between.
func (m noticeMailer) hop(to mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	router := m.p.Table.Router()
	router.Route = router.DespiteDrains(to, class, visited)
	hop := router.Hop(to, class, visited)
	if hop.Kind == mail.HopNode && to.Place == mail.PlaceServer {
		if home, ok := m.p.Table.Node(to.Server, mail.GUID{}); ok {
			return home
		}
		return mail.Hop{Kind: mail.HopUnreachable, Reason: "the server of the mailbox is down"}
	}
	return hop
}
