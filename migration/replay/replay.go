package replay

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/localsenders"
	"github.com/postroad/postroad/node/mail/srs"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// Options say where the mail of a log comes in, and what may be asked.
type Options struct {
	// Server takes the place of the old server. Postroad's own tracking names a server for each message.
	Server string
	// Port is the port of the clients whose port is not in the log. With 0 it is 25, if a virtual
	// server listens there.
	Port int
	// DNS allows questions to the DNS servers of Server's configuration, or else of this host.
	DNS bool
	// Before is the configuration that is about to be changed. If it is set, Postroad's decisions are
	// compared with its decisions, and not with those of the log.
	Before *Organization
}

// Replay compares one message after the other. It is not safe for concurrent use.
type Replay struct {
	options     Options
	now, before *cluster
	answers     map[question]answer
	tally       tally
}

// New prepares a replay against a configuration.
func New(org *Organization, o Options) (*Replay, error) {
	home, ok := org.conf.Server(o.Server)
	if !ok {
		var names []string
		for _, s := range org.conf.Servers() {
			names = append(names, s.Name)
		}
		if o.Server == "" {
			return nil, fmt.Errorf("--server is needed, because there are several: %s", strings.Join(names, ", "))
		}
		return nil, fmt.Errorf("--server %s: there is no such server; the servers are %s", o.Server, strings.Join(names, ", "))
	}
	var dns *resolve.Resolver
	if o.DNS {
		sender, _ := org.conf.SendsAs(home.Name)
		var err error
		if dns, err = resolve.New(resolve.Options{Servers: sender.Spec.GetOutbound().GetDnsServers()}); err != nil {
			return nil, fmt.Errorf("--dns: %w", err)
		}
	}
	users := &logins{localsenders.LoginName, map[string]string{}}
	clusterOf := func(org *Organization) *cluster {
		return &cluster{Organization: org, simulated: simulate.New(org, simulate.Options{DNS: dns}), servers: map[directory.GUID]*server{}, dns: dns, logins: users}
	}
	r := &Replay{options: o, now: clusterOf(org), answers: map[question]answer{}, tally: newTally()}
	if o.Before != nil {
		r.before = clusterOf(o.Before)
	}
	return r, nil
}

// entry is the server of a cluster at which a message comes in.
func (r *Replay) entry(c *cluster, m *maillog.Message) *server {
	s, ok := c.conf.Server(m.Server)
	if !ok {
		if s, ok = c.conf.Server(r.options.Server); !ok {
			s = c.conf.Servers()[0]
		}
	}
	return c.server(s.GUID)
}

// door is the binding to which the client has connected. sure is false if the log does not say.
func (r *Replay) door(s *server, m *maillog.Message) (door netip.AddrPort, sure bool) {
	if m.VirtualServer != "" {
		if v, ok := cmp.Or(r.before, r.now).conf.VirtualServer(m.VirtualServer); ok {
			return directory.ParseBinding(directory.Bindings(v.Spec)[0]), true
		}
	}
	return s.door(cmp.Or(m.Client.Port, r.options.Port)), false
}

// Add replays a message.
func (r *Replay) Add(ctx context.Context, m *maillog.Message) {
	to, old := byRecipient(m.Results)
	s := r.entry(r.now, m)
	door, sure := r.door(s, m)
	if r.before != nil {
		then := r.entry(r.before, m)
		if !sure {
			door = r.likelyDoor(ctx, then, m, to, old)
		}
		old = then.fare(ctx, m, to, door).outcomes
	}
	t := s.fare(ctx, m, to, door)
	verdicts := r.compare(ctx, m, t, to, old)
	r.tally.noteFilter(t, old)
	if !sure && r.before == nil && slices.ContainsFunc(verdicts, verdict.atTheDoor) {
		r.doubtDoor(ctx, m, t, to, old, verdicts)
	}
	r.tally.add(m, t, to, verdicts)
}

func (r *Replay) compare(ctx context.Context, m *maillog.Message, t *trial, to []string, old [][]outcome) []verdict {
	c := comparison{r, ctx, m, t}
	verdicts := make([]verdict, len(to))
	for i := range to {
		switch {
		case len(old[i]) == 0:
		case m.Server != "" && r.before == nil && srs.Is(to[i]):
			verdicts[i] = verdict{NotJudged, codeSRS, &old[i][0], nil}
		case to[i] == "" && !t.whole && old[i][0].reason != reasonSyntax: // or the earlier configuration got as far
			verdicts[i] = verdict{NotJudged, codeEarly, &old[i][0], nil}
		default:
			if m.Server == "" { // Postroad's own tracking has the hop to a scanner as a delivery
				t.outcomes[i] = c.pastScanner(old[i], t.outcomes[i])
			}
			// The old server drops an address that two recipients share, so it may be missing for one of them.
			verdicts[i] = c.recipient(old[i], t.outcomes[i], r.before != nil || m.Complete && len(to) == 1)
		}
	}
	return verdicts
}

// atTheDoor says whether another virtual server might do away with the difference.
func (v verdict) atTheDoor() bool {
	return v.kind == Stopped && v.now.Fate == maillog.Refused || v.kind == LetThrough && v.old.Fate == maillog.Refused
}

// otherDoors are the further bindings to which the client may have connected.
func (r *Replay) otherDoors(s *server, m *maillog.Message, tried netip.AddrPort) (doors []netip.AddrPort) {
	port := cmp.Or(m.Client.Port, r.options.Port)
	for _, d := range s.doors {
		switch {
		case d == tried || port != 0 && int(d.Port()) != port:
		case port == 0 && isSubmission(d) && !m.Client.SignedIn:
		case d.Addr().IsLoopback() && !m.Client.Addr.IsLoopback():
		default:
			doors = append(doors, d)
		}
	}
	return doors
}

// doubtDoor takes back the differences that another binding would not have.
func (r *Replay) doubtDoor(ctx context.Context, m *maillog.Message, t *trial, to []string, old [][]outcome, verdicts []verdict) {
	for _, door := range r.otherDoors(t.server, m, t.door) {
		other := t.server.fare(ctx, m, to, door)
		if other.whole { // the client got further than that
			continue
		}
		for i, v := range r.compare(ctx, m, other, to, old) {
			if verdicts[i].atTheDoor() && (v.kind == "" || v.kind == NotJudged) {
				verdicts[i].kind, verdicts[i].code = NotJudged, codePort
			}
		}
	}
}

// likelyDoor is the first binding at which the server would have accepted what it did accept. The
// tracking of earlier versions names no virtual server for such mail.
func (r *Replay) likelyDoor(ctx context.Context, s *server, m *maillog.Message, to []string, old [][]outcome) netip.AddrPort {
	usual := s.door(r.options.Port)
	others := r.otherDoors(s, m, usual)
	if len(others) == 0 || old[0][0].Fate == maillog.Refused {
		return usual
	}
	for _, door := range append([]netip.AddrPort{usual}, others...) {
		if first := s.fare(ctx, m, to, door).outcomes[0]; len(first) == 0 || first[0].Fate != maillog.Refused {
			return door
		}
	}
	return usual
}

// byRecipient sorts the results of a log by the addresses that the client gave.
func byRecipient(results []maillog.Result) (to []string, old [][]outcome) {
	if len(results) == 1 {
		return []string{results[0].Recipient}, [][]outcome{{{Result: results[0]}}}
	}
	place := make(map[string]int, len(results))
	for _, r := range results {
		i, ok := place[r.Recipient]
		if !ok {
			i = len(to)
			place[r.Recipient] = len(to)
			to = append(to, r.Recipient)
			old = append(old, nil)
		}
		old[i] = append(old[i], outcome{Result: r})
	}
	return to, old
}
