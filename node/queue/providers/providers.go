// Package providers shares the usage of accounts at mail providers between the servers that send
// with them, so that their limits hold for the whole organisation.
package providers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/counts"
	"github.com/postroad/postroad/store/directory"
)

// Accounts has the accounts at providers with which a server sends.
func Accounts(conf *directory.Configuration, server string) (all []quota.Account) {
	keepalive := directory.LinkState(conf.Organization().Spec).Keepalive
	self, _ := conf.Server(server)
	for _, a := range conf.ProviderAccounts(server) {
		l := a.Limits
		terms := quota.Account{
			Key: a.Key, Name: a.Name, Silence: max(time.Minute, 4*keepalive), Keepalive: keepalive,
			Connectors: slices.Clone(a.Connectors), OtherGroups: slices.Clone(a.OtherGroups),
			Self: self.GUID, Group: conf.GroupOf(self.GUID), Cluster: len(conf.Servers()) > 1,
			Connections: int(l.GetMaxConnections()), MessagesPerMinute: int(l.GetMaxMessagesPerMinute()),
			MessagesPerDay: int(l.GetMaxMessagesPerDay()), RecipientsPerDay: int(l.GetMaxRecipientsPerDay()),
			RecipientsPerMessage: cmp.Or(int(l.GetMaxRecipientsPerMessage()), directory.DefaultRecipientsPerMessage),
			Reserve:              a.Reserve,
		}
		if a.Mailbox != "" {
			each := a.MailboxLimits
			terms.Mailboxes = quota.Mailboxes{
				Own: a.Mailbox, Revision: a.Revision,
				MessagesPerMinute: int(each.GetMaxMessagesPerMinute()), RecipientsPerDay: int(each.GetMaxRecipientsPerDay()),
			}
		}
		for _, s := range conf.Servers() {
			if s.Name != server && s.Spec.GetRoutingGroup() == self.Spec.GetRoutingGroup() {
				terms.Members = append(terms.Members, s.GUID)
			}
		}
		for _, peer := range a.Peers {
			terms.Peers = append(terms.Peers, peer.GUID)
			if peer.Name < server {
				terms.Senior++
			}
		}
		all = append(all, terms)
	}
	return all
}

// Usage carries the usage of accounts to the other servers and over a restart, and shows
// their alarms as metrics.
type Usage struct {
	queues *queue.Runner
	path   string
	log    *zap.Logger
	heard  sync.Map             // has the mail.GUID of each neighbour that has sent a keep-alive
	near   func(mail.GUID) bool // says whether a server is in this routing group
	saved  []byte               // the content of the file
	closed bool                 // no further mail is sent
}

// Open restores the usage from the file at path. It must be called before gossip runs.
func (v *Usage) Open(queues *queue.Runner, path string, near func(mail.GUID) bool, log *zap.Logger) {
	v.queues = queues
	v.path = path
	v.near = near
	v.log = log
	if err := counts.Restore(v, v.path, time.Now()); err != nil {
		v.log.Warn("provider_usage_unreadable", zap.String("path", v.path), zap.Error(err),
			zap.String("cure", "none needed: counting begins anew, and mail that the provider refuses for its quota is held"))
	}
}

// relayEvery is how often a stream carries all counts that have changed. In between, only the
// routing group hears this server's own, which keeps the cost low in large groups and on slow lines.
const relayEvery = time.Minute

// Tell returns the function that fills the keep-alives of one stream to a peer.
func (v *Usage) Tell(peer mail.GUID) func(*linkstatev1.Keepalive) {
	var relayed time.Time
	var all, own int64 // stamps of what the stream has carried
	return func(k *linkstatev1.Keepalive) {
		var changed []quota.Count
		if time.Since(relayed) >= relayEvery {
			changed, all = v.queues.Counts(all, false)
			relayed = time.Now()
			own = all
		} else if v.near(peer) {
			changed, own = v.queues.Counts(own, true)
		}
		usage := v.queues.UsageFor(peer)
		now := time.Now().UnixMilli()
		k.KeepsCounts, k.TakesHeldMail = true, true // 0.9.0 reads both
		for _, u := range usage {
			k.Accounts = append(k.Accounts, &linkstatev1.AccountUsage{Account: u.Account, Minute: encodeUses(u.Minute, now)})
		}
		for _, c := range changed {
			k.Counts = append(k.Counts, &linkstatev1.AccountCount{
				Account: c.Account, Server: c.Server[:], Group: c.Group[:], Run: c.Run, Version: c.Version, Day: encodeUses(c.Day, now),
				Clients: encodeClients(c.Clients, now),
			})
		}
	}
}

// Hear takes in a keep-alive of a peer.
func (v *Usage) Hear(peer mail.GUID, k *linkstatev1.Keepalive) {
	v.heard.Store(peer, true)
	r := schedule.Report{Server: peer}
	now := time.Now().UnixMilli()
	for _, u := range k.GetAccounts() {
		r.Usage = append(r.Usage, schedule.Usage{Account: u.GetAccount(), Minute: decodeUses(u.GetMinute(), now)})
	}
	for _, w := range k.GetCounts() {
		c := quota.Count{Account: w.GetAccount(), Run: w.GetRun(), Version: w.GetVersion(), Day: decodeUses(w.GetDay(), now)}
		c.Clients = decodeClients(w.GetClients(), now)
		copy(c.Server[:], w.GetServer())
		copy(c.Group[:], w.GetGroup())
		r.Counts = append(r.Counts, c)
	}
	v.queues.HearUsage(r)
}

// Heard returns the neighbours that have sent a keep-alive since this node started.
func (v *Usage) Heard() map[mail.GUID]bool {
	all := map[mail.GUID]bool{}
	for server := range v.heard.Range {
		all[server.(mail.GUID)] = true
	}
	return all
}

func encodeUses(uses quota.Uses, now int64) (wire []*linkstatev1.AccountUse) {
	for _, u := range uses {
		wire = append(wire, &linkstatev1.AccountUse{
			AgeMs: uint32(min(max(now-u.At, 0), math.MaxUint32)), Messages: uint32(u.Messages), Recipients: uint32(u.Recipients),
		})
	}
	return wire
}

func decodeUses(wire []*linkstatev1.AccountUse, now int64) (uses quota.Uses) {
	for _, u := range wire[max(len(wire)-quota.MaxUses, 0):] {
		uses = append(uses, quota.Use{At: now - int64(u.GetAgeMs()), Messages: int(u.GetMessages()), Recipients: int(u.GetRecipients())})
	}
	return uses
}

// longestClient bounds the name of a client that another server reports.
const longestClient = 512

func encodeClients(clients quota.ClientUses, now int64) (wire []*linkstatev1.ClientCount) {
	for who, uses := range clients {
		// A name that is not UTF-8 would keep the whole keep-alive from being sent.
		wire = append(wire, &linkstatev1.ClientCount{Client: strings.ToValidUTF8(string(who), "?"), Day: encodeUses(uses, now)})
	}
	return wire
}

func decodeClients(wire []*linkstatev1.ClientCount, now int64) quota.ClientUses {
	clients := quota.ClientUses{}
	for _, c := range wire[:min(len(wire), quota.ToldClients)] {
		if len(c.GetClient()) <= longestClient {
			clients[quota.Identity(c.GetClient())] = decodeUses(c.GetDay(), now)
		}
	}
	return clients
}

// File implements counts. A node that has nothing to remember writes no file.
func (v *Usage) File(time.Time) ([]byte, error) {
	m := v.queues.Memory()
	if v.saved == nil && len(m.Usage)+len(m.Counts)+len(m.Spared)+len(m.Streaks) == 0 {
		return nil, nil
	}
	if !v.closed {
		m.Unsaved = counts.Interval.Milliseconds()
	}
	b, err := json.Marshal(m)
	if err != nil || bytes.Equal(b, v.saved) {
		return nil, err
	}
	v.saved = b
	return b, nil
}

func (v *Usage) Restore(file []byte, _ time.Time) error {
	v.saved = file
	var m schedule.Memory
	err := json.Unmarshal(file, &m)
	if err == nil {
		v.queues.Remember(m)
	}
	return err
}

func (v *Usage) Unsaved() { v.saved = []byte{} }

// KeepSaving saves at intervals, and at once when an alarm begins. A node that was killed would
// otherwise forget a new hold, and bounce the held mail.
func (v *Usage) KeepSaving(ctx context.Context) {
	for pace.Doze(ctx, counts.Interval, v.queues.Alarmed()) {
		v.Save(time.Now())
		pace.Sleep(ctx, time.Second)
	}
}

// Save writes the usage to disk if it has changed.
func (v *Usage) Save(now time.Time) {
	if err := counts.Save(v, v.path, now); err != nil {
		v.log.Warn("provider_usage_not_saved", zap.String("path", v.path), zap.Error(err))
	}
}

// Close saves the usage for the last time. The queues and KeepSaving must have stopped.
func (v *Usage) Close(now time.Time) {
	v.closed = true
	v.Save(now)
}

func holdsDesc() *prometheus.Desc {
	return prometheus.NewDesc("postroad_provider_holds", "Alarms that mail to a smart host is held instead of bounced, by connector and cause.",
		[]string{"connector", "cause"}, nil)
}

func (v *Usage) Describe(ch chan<- *prometheus.Desc) { ch <- holdsDesc() }

func (v *Usage) Collect(ch chan<- prometheus.Metric) {
	holds := map[[2]string]float64{}
	for _, a := range v.queues.Alarms() {
		holds[[2]string{a.Connector, a.Cause}]++
	}
	for labels, n := range holds {
		ch <- prometheus.MustNewConstMetric(holdsDesc(), prometheus.GaugeValue, n, labels[:]...)
	}
}
