package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// relayPanel is the data of the part "relay". Each *Unknown says why a list may lack entries.
type relayPanel struct {
	Providers      []providerRow
	Limits         []limitBar
	LimitsUnknown  string
	Devices        []deviceNews
	DevicesUnknown string
}

type providerRow struct {
	Name, Hosts, Link string
	State             state
	Detail            string
}

// limitBar is the use of one daily limit of an account.
type limitBar struct {
	Account, Use, Level string
	Percent             int64
}

// relayFacts are the answers that the overview has asked for anyway.
type relayFacts struct {
	doctor    diagnosis
	queues    reading[waitingMail]
	hour, day reading[*trackingv1.TopResponse]
}

// isRelay is true of a single site that sends its outside mail to a smart host. Its map has nothing to tell.
func isRelay(m *topologyv1.ShowResponse) bool {
	forAllDomains := func(space string) bool { return strings.HasPrefix(space, "SMTP:*;") }
	return len(m.GetGroups()) == 1 && slices.ContainsFunc(m.GetConnectors(), func(k *topologyv1.Connector) bool {
		return leadsToProvider(k) && slices.ContainsFunc(k.GetAddressSpaces(), forAllDomains)
	})
}

func leadsToProvider(k *topologyv1.Connector) bool {
	return len(k.GetSmartHosts()) > 0 && !k.GetDisabled()
}

func newRelayPanel(m *topologyv1.ShowResponse, facts relayFacts, devices reading[relayDevices]) *relayPanel {
	p := &relayPanel{Limits: limitBars(facts.queues.Value.accounts), LimitsUnknown: facts.queuesUnknown(),
		Devices: devices.Value.news, DevicesUnknown: devices.absence()}
	for _, k := range facts.states(m) {
		if leadsToProvider(k.Connector) {
			key := directory.Key{Kind: directory.KindSMTPConnector, Name: k.GetName()}
			row := providerRow{Name: k.GetName(), Hosts: view.Some(k.GetSmartHosts(), ", "), Link: objectLink(key)}
			row.State, row.Detail = facts.providerState(k)
			p.Providers = append(p.Providers, row)
		}
	}
	return p
}

const notAllAnswered = "Not all nodes have answered."

func (f relayFacts) queuesUnknown() string {
	if f.queues.Value.Partial {
		return notAllAnswered
	}
	return f.queues.absence()
}

func (f relayFacts) states(m *topologyv1.ShowResponse) []connector.State {
	return connector.States(connector.Facts{Map: m, Findings: f.doctor.faults, Queues: f.queues.Value.Connectors})
}

// providerState words the state of a connector that has a smart host.
func (f relayFacts) providerState(k connector.State) (s state, detail string) {
	switch {
	case k.Status == connector.Up:
		return f.providerUse(k.GetName())
	case k.Status == connector.Drained:
		detail = "The connector gets no new mail."
	case k.Status == connector.Disabled:
		detail = "The connector is disabled, and sends no mail."
	case doctor.IsFailover(k.Route):
		detail = firstSentence(k.Route.GetText())
	}
	return connectorState(k), cmp.Or(detail, whyNotUp(k))
}

// providerUse says that a provider takes mail only if it has taken some, and every source that could contradict has answered.
func (f relayFacts) providerUse(name string) (s state, detail string) {
	object := directory.Key{Kind: directory.KindSMTPConnector, Name: name}.String()
	hour, day := countsOf(f.hour.Value, name), countsOf(f.day.Value, name)
	unknown := cmp.Or(f.queuesUnknown(), f.hour.absence(), f.day.absence(), f.doctor.Absence)
	switch {
	case slices.ContainsFunc(f.doctor.untested, func(u *doctorv1.Finding) bool { return u.GetObject() == object }):
		return state{idle, "not tested yet"}, "The node has not authenticated since it started or since the last change."
	case hour.GetMessages() == 0 && hour.GetFailed()+hour.GetDeferred() > 0:
		return state{idle, "accepted no mail in the last hour"}, carried(hour, "hour")
	case unknown != "":
		return state{idle, "unknown"}, unknown
	case f.doctor.outdated:
		return state{idle, "unknown"}, "The health checks have not seen the latest change yet."
	case len(f.hour.Value.GetMissing())+len(f.day.Value.GetMissing()) > 0:
		return state{idle, "unknown"}, notAllAnswered
	case day.GetMessages() == 0 && day.GetFailed()+day.GetDeferred() > 0:
		return state{idle, "accepted no mail in the last 24 hours"}, carried(day, "24 hours")
	case day.GetMessages() == 0:
		return state{idle, "unknown"}, "No mail was sent to this provider in the last 24 hours."
	}
	return state{good, "accepting mail"}, carried(day, "24 hours")
}

// firstSentence is enough in the panel, because the health checks below it have the whole finding.
func firstSentence(text string) string {
	first, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(first, ".") + "."
}

func countsOf(m *trackingv1.TopResponse, connector string) *trackingv1.TopCounts {
	for _, t := range m.GetTables() {
		for _, row := range t.GetRows() {
			if t.GetKind() == trackingv1.TopTableKind_TOP_TABLE_KIND_CONNECTORS && row.GetName() == connector {
				return row.GetCounts()
			}
		}
	}
	return nil
}

func carried(c *trackingv1.TopCounts, period string) (text string) {
	if c.GetMessages() > 0 {
		text = "The provider accepted " + syntax.Count(c.GetMessages(), "message") + " in the last " + period + "."
	}
	if c.GetFailed() > 0 {
		text += " Mail to " + syntax.Count(c.GetFailed(), "recipient") + " has failed."
	}
	if c.GetDeferred() > 0 {
		text += " Mail to " + syntax.Count(c.GetDeferred(), "recipient") + " was deferred."
	}
	return strings.TrimSpace(text)
}

// limitBars has each daily limit once. The nodes of a site share the count, so the highest is the latest.
func limitBars(accounts []*queuev1.ProviderAccount) (bars []limitBar) {
	type limit struct{ account, noun string }
	var order []limit
	highest := map[limit]*queuev1.Allowance{}
	add := func(key limit, l *queuev1.Allowance) {
		if l.GetLimit() > 0 && highest[key] == nil {
			order = append(order, key)
		}
		if l.GetLimit() > 0 && l.GetUsed() >= highest[key].GetUsed() {
			highest[key] = l
		}
	}
	for _, a := range accounts {
		add(limit{a.GetName(), "messages"}, a.GetMessagesPerDay())
		add(limit{a.GetName(), "recipients"}, a.GetRecipientsPerDay())
	}
	for _, key := range order {
		l := highest[key]
		bars = append(bars, limitBar{Account: key.account, Level: limitLevel(l), Percent: min(100, 100*l.GetUsed()/l.GetLimit()),
			Use: view.Thousands(l.GetUsed()) + " of " + view.Thousands(l.GetLimit()) + " " + key.noun})
	}
	return bars
}
