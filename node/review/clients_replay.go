package review

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file replays sessions before and after a change, and compares what becomes of their mail.

const (
	// maxReplays bounds the recipients that one review follows. A distribution group counts with its members.
	maxReplays = 60_000
	// serverCost is what the routing tables and virtual servers of one more server count against maxReplays.
	serverCost = 200
	// maxSessionRecipients is more than a node records, but another node chooses its answer.
	maxSessionRecipients = 8
)

// mayRefuse is the verb of a cause that the review cannot decide.
const mayRefuse = "may refuse"

// clientCause is what the clients in one line of the review have in common.
type clientCause struct {
	// verb completes "this change ... 2 recent clients".
	verb    string
	setting string
	// kind tells the causes of one setting apart. The words of a reply cannot, because they quote addresses.
	kind string
}

// recentSession is a session with the recipients that it has had in several messages.
type recentSession struct {
	simulate.Session
	to []*trackingv1.SessionRecipient
	// madeUp says that the recipients are not the client's own, so that only a refusal of the client counts.
	madeUp bool
}

// serverSessions has the sessions of a server that are still to be replayed.
type serverSessions struct {
	server   directory.Server
	sessions []recentSession
	// partial says that the node has left some out.
	partial bool
}

type replays struct {
	c    *comparison
	left int
	// live replays with link state.
	live bool
}

// ofAll takes the sessions off the lists, from each server in turn, until the work is used up.
func (r *replays) ofAll(ctx context.Context, work []serverSessions) (hits clientHits, tried int) {
	hits = clientHits{}
	work = work[:min(len(work), r.left/2/serverCost)]
	r.left -= len(work) * serverCost
	for before := -1; tried > before; {
		before = tried
		for i := range work {
			w := &work[i]
			if len(w.sessions) == 0 || r.left <= 0 || ctx.Err() != nil {
				continue
			}
			s := w.sessions[0]
			w.sessions = w.sessions[1:]
			tried++
			r.compare(ctx, w.server, s, func(cause clientCause, words string) {
				if hits[cause] == nil {
					hits[cause] = map[recentClient]string{}
				}
				client := recentClient{s.Account, s.Client}
				hits[cause][client] = cmp.Or(hits[cause][client], words)
			})
		}
	}
	return hits, tried
}

// addOutageHits replays the sessions with link state. Only mail that a rule binds to some exits can fare worse then.
func (c *comparison) addOutageHits(ctx context.Context, work []serverSessions, hits clientHits) {
	if !c.outage.exists() || len(c.after.conf.MailRules()) == 0 {
		return
	}
	now, _ := (&replays{c: c, left: maxReplays, live: true}).ofAll(ctx, work)
	for cause, clients := range now {
		if hits[cause] != nil {
			continue
		}
		for client := range clients {
			clients[client] += c.outage.during
		}
		hits[cause] = clients
	}
}

// compare calls hit for each cause that newly stops some of a session's mail.
func (r *replays) compare(ctx context.Context, server directory.Server, s recentSession, hit func(_ clientCause, words string)) {
	if changed, stays := r.c.after.conf.ServerByGUID(server.GUID); stays { // Its new drain may be the cause.
		server = changed
	}
	// Most changes stop nobody, which one message with the most of everything shows.
	all := s.with(s.to...)
	is := r.try(ctx, r.c.after, server, all)
	if gotThrough(is) {
		if len(is.Doubts) == 0 {
			return
		}
		if was := r.try(ctx, r.c.before, server, all); gotThrough(was) {
			newDoubts(was, is, hit)
			return
		}
	}
	for _, to := range s.to {
		one := s.with(to)
		was := r.try(ctx, r.c.before, server, one)
		if leastHarm(was.Outcomes[0]) == lost && (to.GetSize() > 0 || to.GetOtherRecipients() > 0) {
			// An earlier change may have lowered a limit, and the client's smaller messages still count.
			one = s.with(&trackingv1.SessionRecipient{Address: to.GetAddress(), Size: to.GetSmallestSize()})
			was = r.try(ctx, r.c.before, server, one)
		}
		if leastHarm(was.Outcomes[0]) == lost {
			continue
		}
		is := r.try(ctx, r.c.after, server, one)
		newDoubts(was, is, hit)
		harmTo := map[string]harm{}
		for _, o := range was.Outcomes[0] {
			harmTo[o.Final] = max(harmTo[o.Final], harmOf(o))
		}
		for _, o := range is.Outcomes[0] {
			before, known := harmTo[o.Final]
			if !known {
				before = leastHarm(was.Outcomes[0])
			}
			blamesClient := is.Whole || o.Reason == "relay" || o.Reason == simulate.ReasonCheck
			if harmOf(o) > before && (!s.madeUp || blamesClient) {
				hit(causeOf(o, is.Entrance, server))
			}
		}
	}
}

// with returns the session with one message to the recipients.
func (s recentSession) with(recipients ...*trackingv1.SessionRecipient) simulate.Session {
	session, recorded := s.Session, *s.Recorded
	session.Recorded = &recorded
	for _, to := range recipients {
		session.Recipients = append(session.Recipients, to.GetAddress())
		session.Size = max(session.Size, to.GetSize())
		recorded.OtherRecipients = max(recorded.OtherRecipients, int(to.GetOtherRecipients()))
		recorded.OtherDomains = max(recorded.OtherDomains, int(to.GetOtherDomains()))
	}
	return session
}

func (r *replays) try(ctx context.Context, s *side, server directory.Server, session simulate.Session) *simulate.Trial {
	t := &simulate.Trial{Whole: true}
	if _, exists := s.conf.ServerByGUID(server.GUID); exists {
		cluster := s.cluster
		if r.live {
			cluster = s.live
		}
		t = cluster.Server(server.GUID).Try(ctx, session)
	} else {
		gone := simulate.Outcome{Fate: simulate.Refused, Reason: simulate.ReasonNoPort, Text: "the server is removed"}
		t.Outcomes = slices.Repeat([][]simulate.Outcome{{gone}}, len(session.Recipients))
	}
	for _, outcomes := range t.Outcomes {
		r.left -= max(len(outcomes), 1)
	}
	return t
}

// harm orders the fates of mail.
type harm uint8

const (
	unharmed harm = iota
	onHold
	lost
)

// harmOf leaves mail that waits for a route to the check of routes, unless a rule has a part in that.
func harmOf(o simulate.Outcome) harm {
	switch {
	case o.Fate.Arrives():
		return unharmed
	case o.Fate != simulate.Held:
		return lost
	case o.Reason == simulate.ReasonRule || o.Reason == simulate.ReasonCheck || waitsForPermittedExit(o):
		return onHold
	}
	return unharmed
}

func waitsForPermittedExit(o simulate.Outcome) bool {
	return o.Fate == simulate.Held && (o.Hop.Rules != "" || o.Hop.Redirected)
}

func leastHarm(outcomes []simulate.Outcome) harm {
	if len(outcomes) == 0 { // a distribution group without members
		return unharmed
	}
	least := lost
	for _, o := range outcomes {
		least = min(least, harmOf(o))
	}
	return least
}

func gotThrough(t *simulate.Trial) bool {
	return !slices.ContainsFunc(t.Outcomes, func(outcomes []simulate.Outcome) bool {
		return slices.ContainsFunc(outcomes, func(o simulate.Outcome) bool { return harmOf(o) != unharmed })
	})
}

// newDoubts reports the settings that the change has added or altered, and that a replay cannot decide.
func newDoubts(was, is *simulate.Trial, hit func(clientCause, string)) {
	for _, d := range is.Doubts {
		if !slices.Contains(was.Doubts, d) {
			hit(doubtOn(d.On, is.Entrance))
		}
	}
}

func doubtOn(on string, e *simulate.Entrance) (clientCause, string) {
	return clientCause{verb: mayRefuse, setting: entranceName(e), kind: on}, "depending on " + on
}

func entranceName(e *simulate.Entrance) string {
	return directory.Key{Kind: directory.KindVirtualServer, Name: e.Name}.String()
}

// causeOf describes an outcome that stops mail. The words follow the list of clients.
func causeOf(o simulate.Outcome, e *simulate.Entrance, server directory.Server) (_ clientCause, words string) {
	if o.Reason == simulate.ReasonName {
		return doubtOn(vserver.DoubtHostName, e)
	}
	cause := clientCause{kind: o.Reason + strconv.Itoa(o.Code)}
	switch {
	case o.Code >= 400, o.Fate == simulate.Bounced && o.Rule == "":
		words = "with " + o.Text
	case o.Fate == simulate.Discarded:
		words = "after accepting it"
	case waitsForPermittedExit(o):
		words = "because it has no permitted route that works"
	case o.Rule != "":
		words = "by a mail rule"
	case o.Fate == simulate.Held:
		cause.kind, words = o.Text, "by "+o.Text
	default:
		cause.kind, words = o.Text, "because "+o.Text
	}
	switch o.Fate {
	case simulate.Refused:
		cause.verb = "refuses"
		if o.Code/100 == 4 {
			cause.verb = "defers the mail of"
		}
	case simulate.Bounced:
		cause.verb = "bounces the mail of"
	case simulate.Discarded:
		cause.verb = "discards the mail of"
	default:
		cause.verb = "holds the mail of"
	}
	cause.setting = settingOf(o, e, server)
	return cause, words
}

// settingOf names the setting or the object that has stopped the mail, or is empty if no single one has.
func settingOf(o simulate.Outcome, e *simulate.Entrance, server directory.Server) string {
	kind, name, ofOtherKind := strings.Cut(o.Setting, " ")
	switch {
	case waitsForPermittedExit(o) && o.Hop.Rules != "":
		return ruleKeys(o.Hop.Rules)
	case o.Rule != "":
		return directory.Key{Kind: directory.KindMailRule, Name: o.Rule}.String()
	case o.Setting == "drain" && server.Spec.GetDrain() != directoryv1.DrainMode_DRAIN_MODE_HARD:
		return directory.Key{Kind: directory.KindRoutingGroup, Name: server.Spec.GetRoutingGroup()}.String()
	case e == nil || o.Setting == "drain":
		return directory.Key{Kind: directory.KindServer, Name: server.Name}.String()
	case kind == directory.KindOrganization:
		return name + " of the Organization"
	case ofOtherKind:
		return kind + "/" + name
	case o.Reason == simulate.ReasonStopped:
		return entranceName(e)
	case o.Setting == "sendAs":
		return "sendAs of the Account"
	case o.Setting == "" || o.Setting == "precheck" || o.Reason == simulate.ReasonUnknown:
		return ""
	}
	return o.Setting + " of " + entranceName(e)
}
