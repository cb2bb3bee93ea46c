package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

func providerSection() section {
	return section{Name: "Provider", Path: "/provider", Icon: "M7 19a4.5 4.5 0 0 1-.6-9A6 6 0 0 1 18 11a4 4 0 0 1-.5 8z", pages: []page{
		{pattern: "GET /provider", refresh: live, load: loadProvider},
		{pattern: "GET /provider/test", role: trust.RoleAdmin, load: testMessagePage},
		{pattern: "POST /provider/test", role: trust.RoleAdmin, timeout: connectorTestTimeout, load: sendTestMessage},
	}}
}

const (
	// providersShown bounds the cards of the page, and the searches behind them.
	providersShown = 20
	// objectsRead is the largest page that a node gives.
	objectsRead = 1000
)

type providerPage struct {
	Providers []providerCard
	More      int // the connectors with a smart host that have no card
	Quota     quota
}

// providerCard has all that the page says about one connector.
type providerCard struct {
	Title, Connector, Link, Hosts, Serves string
	State                                 state
	Detail                                string
	Senders                               []senderRule
	SenderPolicy                          *rewrite.Policy
	LastMail                              lastMail
	Secret                                providerSecret
	Waiting                               []oldQueue
	// Held sums up the waiting mail.
	Held     string
	Findings []doctorFinding
}

// providerSettings are the objects from which the page is made.
type providerSettings struct{ connectors, rules []*directoryv1.Object }

// askProviderSettings reads the node's own copy, so that the page works while etcd is down.
func askProviderSettings(r *request) (s providerSettings, err error) {
	if s.connectors, err = r.page(directory.KindSMTPConnector, &directoryv1.Page{Limit: objectsRead}); err != nil {
		return s, err
	}
	s.connectors = slices.DeleteFunc(s.connectors, func(o *directoryv1.Object) bool { return len(smartHostsOf(o)) == 0 })
	s.rules, err = r.page(directory.KindMailRule, &directoryv1.Page{Limit: objectsRead})
	return s, err
}

func smartHostsOf(o *directoryv1.Object) []string {
	return directory.WithConnectorPreset(o.GetSmtpConnector()).GetSmartHosts()
}

func providerTitle(o *directoryv1.Object) string {
	return cmp.Or(directory.ProviderOf(o.GetSmtpConnector()).Title, "Smart host "+smartHostsOf(o)[0])
}

func loadProvider(r *request) (*content, error) {
	links, err := topologyv1.NewTopologyServiceClient(r.conn).Show(r.Context(), &topologyv1.ShowRequest{})
	if err != nil {
		return nil, err
	}
	settings, err := share(r, "provider settings", live, askProviderSettings)
	if err != nil {
		return nil, err
	}
	shown := settings.connectors[:min(len(settings.connectors), providersShown)]
	p := providerPage{More: len(settings.connectors) - len(shown)}
	c := &content{title: "Provider", template: "provider", data: &p}
	if len(shown) == 0 {
		return c, nil
	}
	readQueues := latestWaitingMail(r)
	readHour := latestTotals(r, time.Hour)
	readDay := latestTotals(r, 24*time.Hour)
	readDoctor := latestDiagnosis(r, links, readQueues)
	readLastMail := latestDepartures(r, shown)
	facts := relayFacts{readDoctor(), readQueues(), readHour(), readDay()}
	departures := readLastMail()
	rewrites, states := settings.rewrites(), facts.states(links)
	for _, o := range shown {
		card := newProviderCard(o, states, facts)
		card.Senders = senderRules(card.Connector, settings.rules)
		if card.SenderPolicy = rewrites.PolicyOf(card.Connector); card.SenderPolicy != nil { // The policy takes the place of that rule.
			card.Senders = slices.DeleteFunc(card.Senders, func(s senderRule) bool { return s.Name == rewrite.SenderRule })
		}
		card.LastMail = lastMailOf(card.Connector, departures, r.now)
		card.Secret = secretOf(r, o)
		p.Providers = append(p.Providers, card)
	}
	p.Quota = newQuota(facts, r.now)
	c.missing = silence(facts.day.Value.GetMissing(), facts.queues.Value.Missing)
	return c, nil
}

func newProviderCard(o *directoryv1.Object, states []connector.State, facts relayFacts) providerCard {
	key := directory.KeyOf(o)
	card := providerCard{Connector: key.Name, Link: objectLink(key), Hosts: view.Some(smartHostsOf(o), ", "), Title: providerTitle(o)}
	card.State, card.Detail = state{idle, "unknown"}, "Routing does not know the connector yet."
	if i := slices.IndexFunc(states, func(k connector.State) bool { return k.GetName() == key.Name && len(k.GetSmartHosts()) > 0 }); i >= 0 {
		card.State, card.Detail = facts.providerState(states[i])
		card.Serves = servedMail(states[i].Connector)
	}
	card.Held, card.Waiting = facts.waitingFor(key.Name)
	for _, f := range facts.doctor.faults {
		if f.GetObject() == key.String() && len(card.Findings) < findingsShown {
			card.Findings = append(card.Findings, newDoctorFinding(f))
		}
	}
	return card
}

// waitingFor says that no mail waits only if every node has answered.
func (f relayFacts) waitingFor(connector string) (summary string, oldest []oldQueue) {
	var messages int64
	for _, q := range f.queues.Value.queues {
		if q.GetConnector() != connector {
			continue
		}
		messages += q.GetMessages()
		if len(oldest) < oldestShown {
			oldest = append(oldest, newOldQueue(q))
		}
	}
	switch unknown := f.queuesUnknown(); {
	case messages == 0 && unknown != "":
		summary = "It is unknown whether mail is queued. " + unknown
	case unknown != "":
		summary = "At least " + syntax.CountOf(messages, "message is queued", "messages are queued") + ". " + unknown
	case messages == 0:
		summary = "No mail is queued for this connector."
	default:
		summary = syntax.CountOf(messages, "message is queued", "messages are queued") + "."
	}
	// The mail of a connector that is down or disabled belongs to no connector.
	if lost := f.queues.Value.Unreachable; lost > 0 {
		summary += " " + syntax.CountOf(lost, "message has", "messages have") + " no route, and may be meant for this provider."
	}
	return summary, oldest
}
