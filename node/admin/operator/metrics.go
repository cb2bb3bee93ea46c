package operator

import (
	"time"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/queue/schedule"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/directory"
)

// Totals sums up the queues of one kind.
type Totals struct {
	Messages int64
	Oldest   time.Duration
}

// QueueTotals sums up the queues by kind.
func (qs *mailQueues) QueueTotals() map[string]Totals {
	all := make(map[string]Totals)
	for _, q := range qs.runner.List() {
		t := all[q.Kind]
		t.Messages += q.Messages
		t.Oldest = max(t.Oldest, q.OldestAge)
		all[q.Kind] = t
	}
	for name, w := range qs.folders() {
		t := Totals{Messages: w.Messages}
		if w.Messages > 0 {
			t.Oldest = time.Since(w.Oldest)
		}
		all[folderKind(name)] = t
	}
	return all
}

// Stalls says how often the watchdog of the queues restarted something, by kind.
func (qs *mailQueues) Stalls() map[string]int64 {
	all := make(map[string]int64)
	for _, k := range schedule.StallKinds() {
		all[string(k)] = qs.runner.Stalls(k)
	}
	return all
}

// LinksDown counts the bridgeheads that say that a connector of theirs is down.
func (tp *topology) LinksDown() int {
	n := 0
	for _, r := range tp.links.Table().All() {
		for _, k := range r.Connectors {
			if k.IsDown() {
				n++
			}
		}
	}
	return n
}

// DegradedLinks gives the cause for each connector that is degraded at this server.
func (tp *topology) DegradedLinks() map[string]string {
	conf := tp.catalog.Config()
	self, _ := conf.Server(tp.node)
	own := tp.links.Table().Get(linkstate.GUID(self.GUID))
	if own == nil {
		return nil
	}
	causes := make(map[string]string)
	for _, h := range tp.stages.Queues.DeferringHosts() { // They pass probes, so link state alone would end the alert every minute.
		if c, known := conf.SMTPConnectorByGUID(h.Connector); known && !c.Spec.GetDisabled() {
			causes[c.Name] = verify.DegradationWord(linkstatev1.Degradation_DEGRADATION_DEFERRING)
		}
	}
	for _, k := range own.Connectors {
		cause := linkstatev1.Degradation(k.Degraded)
		if name, known := conf.ConnectorName(directory.GUID(k.Connector)); known && verify.IsDegraded(cause) {
			causes[name] = verify.DegradationWord(cause)
		}
	}
	return causes
}

// ServersDown counts the servers that are not known to live.
func (tp *topology) ServersDown() int {
	n := 0
	for _, r := range tp.links.Table().All() {
		if r.Status != linkstate.Alive {
			n++
		}
	}
	return n
}

// GossipStreams counts the streams to neighbours by what carries them.
func (tp *topology) GossipStreams() map[string]int {
	n := map[string]int{string(gossip.CarrierGRPC): 0, string(gossip.CarrierSMTP): 0}
	for _, k := range tp.links.Neighbours() {
		if k.Connected {
			n[string(k.Carrier)]++
		}
	}
	return n
}
