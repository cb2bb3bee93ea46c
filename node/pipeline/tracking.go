package pipeline

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/recent"
	"github.com/postroad/postroad/node/cluster/load"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/flow"
	"github.com/postroad/postroad/node/observe/probe"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/route"
	"github.com/postroad/postroad/store/counts"
	"github.com/postroad/postroad/store/directory"
)

// Traffic counts what leaves this node, and keeps the counts on disk.
type Traffic struct {
	*load.Counter
	path string
	log  *zap.Logger

	mu sync.Mutex
	// crossed has the messages that were counted for a connector, and routed those that were counted for a purpose.
	crossed, routed recent.Set[crossing]
}

type crossing struct {
	origin mail.ID
	to     load.Purpose
}

// count counts a transfer, and reports whether it is the message's first over that connector. A message needs several
// transfers if its recipients are in several domains, or if some of them are deferred.
func (t *Traffic) count(e *mail.Event, to load.Purpose) (isFirst bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isFirst = t.crossed.Add(crossing{e.Origin, load.Purpose{Connector: to.Connector}})
	isNewPurpose := e.Sent.Entered && t.routed.Add(crossing{e.Origin, to})
	switch {
	case isFirst:
		t.Sent(to, e.Size, isNewPurpose, e.At)
	case isNewPurpose:
		t.AlsoEntered(to, e.Size, e.At)
	}
	return isFirst
}

// newTraffic goes on with the counts of the last run. A file that cannot be read
// loses numbers only, so it is no reason not to start.
func newTraffic(path string, log *zap.Logger, now time.Time) *Traffic {
	t := &Traffic{Counter: load.New(now), path: path, log: log}
	if err := counts.Restore(t, path, now); err != nil {
		log.Warn("load_restore_failed", zap.String("path", path), zap.Error(err), zap.String("cure", "none needed: counting begins anew"))
	}
	return t
}

// Run saves the counts until ctx ends, and then once more.
func (t *Traffic) Run(ctx context.Context) error {
	counts.KeepSaving(ctx, t.save)
	t.save(time.Now())
	return nil
}

func (t *Traffic) save(now time.Time) {
	if err := counts.Save(t, t.path, now); err != nil {
		t.log.Warn("load_not_saved", zap.String("path", t.path), zap.Error(err))
	}
}

// events writes the tracking log, and counts the traffic of each connector.
type events struct {
	tracking *track.Log
	traffic  *Traffic
	flows    *flow.Recorder
	prober   *probe.Prober
	routes   *route.Route
	config   func() *directory.Configuration
	failures *Failures
}

// sent counts a message that left. Only its first event for a connector keeps Sent, by which `top` counts it too.
func (v *events) sent(e *mail.Event) {
	d := e.Sent.Destination
	to := load.Purpose{Connector: e.Connector}
	if d.Place == mail.PlaceForeign {
		to.Space = v.routes.Space(d)
	} else {
		to.Group = groupName(v.config(), d.Server)
	}
	if !v.traffic.count(e, to) {
		e.Sent = nil
	}
}

// record writes an event. Stages without a clock leave its time empty.
func (v *events) record(e mail.Event) {
	if e.At.IsZero() {
		e.At = time.Now()
	}
	nameEntry(&e, v.config())
	if e.IsProbe() {
		v.prober.Note(&e) // A probe does not count as traffic.
	} else if e.Sent != nil {
		v.sent(&e)
	}
	v.flows.Note(&e)
	v.failures.Note(&e)
	v.tracking.Record(e)
}

// received is the event of a message that was just accepted.
func (v *events) received(e *mail.Envelope) {
	peer := e.ClientName
	if !e.FromNode.IsZero() {
		peer = serverName(v.config(), e.FromNode)
	} else if e.ClientHost != "" {
		peer += " [" + e.ClientHost + "]"
	}
	if e.UserID != "" {
		peer = string(phrase.LocalUser) + e.UserID
	}
	taker, _ := v.config().VirtualServerByGUID(e.VirtualServer)
	v.record(mail.Event{
		At: e.Received, Kind: mail.EventReceive, Source: cmp.Or(e.API, "SMTP"), ID: e.ID, Origin: e.Origin, MessageID: e.MessageID,
		Sender: e.From.String(), Recipients: addresses(e.Recipients), Peer: peer, Size: e.Size, Detail: e.Authentication,
		Tally:   e.Tally(e.Arrival()),
		Account: e.Account, APIKey: e.APIKey, Metadata: e.Metadata, Given: e.Given, Subject: e.Subject, VirtualServer: taker.Name,
		TLS: arrivalTLS(e),
	})
}

// arrivalTLS is the TLS of the hop that has brought a message. A file in a folder may name a client of long ago.
func arrivalTLS(e *mail.Envelope) mail.TLS {
	if e.UserID != "" || e.ClientHost == "" && e.FromNode.IsZero() {
		return mail.NoNetwork
	}
	return e.TLS
}

func addresses(list []mail.Recipient) []string {
	all := make([]string, len(list))
	for i, r := range list {
		all[i] = r.Address.String()
	}
	return all
}

// rewritten records the work of rewrite rules. The event has the addresses that the other events of
// the message lack, so that a search finds the message by both: the old ones at arrival, and the
// new ones at departure.
func (v *events) rewritten(e *mail.Envelope, from mail.Address, to []mail.Address, connector, summary string) {
	event := mail.Event{
		Kind: mail.EventResolve, Source: mail.SourceRewrite, ID: e.ID, Origin: e.Origin, MessageID: e.MessageID,
		Sender: from.String(), Peer: connector, Connector: connector, Detail: summary, Size: e.Size,
	}
	for _, a := range to {
		event.Recipients = append(event.Recipients, a.String())
	}
	v.record(event)
}
