package review

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file holds the sessions of made-up clients, and reads their rights from the replies.

// These are reasons for which a virtual server refuses. They are words of its log, and so do not change.
const (
	refusedConnection = "connection_control"
	refusedRecipient  = "recipient_filter"
	refusedSendAs     = "send_as"
)

// outsider is an address in no domain that a configuration names.
const outsider = unknownLocalPart + "@" + anyDomain

// stage is a side as it will be once all pauses and drains have ended. These give nobody a right when they end, and
// must not hide a right that is given meanwhile.
type stage struct {
	*side
	lasting   *directory.Configuration
	simulated *simulate.Cluster
	// found spares the store the same few lookups for each session.
	found map[string]*directory.Object
}

func (c *comparison) stages() (was, is *stage, err error) {
	was, errBefore := newStage(c.before)
	is, errAfter := newStage(c.after)
	return was, is, cmp.Or(errBefore, errAfter)
}

func newStage(of *side) (_ *stage, err error) {
	own := *of
	own.unread = nil
	s := &stage{side: &own, lasting: of.conf, found: map[string]*directory.Object{}}
	if slices.ContainsFunc(of.objects, isInterrupted) {
		objects := slices.Clone(of.objects)
		for i, o := range objects {
			objects[i] = resumed(o)
		}
		if s.lasting, err = directory.NewConfiguration(1, objects); err != nil {
			return nil, err
		}
	}
	s.simulated = simulate.New(s, simulate.Options{Undrained: true, PlainHeader: true})
	return s, nil
}

func isInterrupted(o *directory.Object) bool {
	drain := directory.EffectiveDrain(o.GetServer(), o.GetRoutingGroup())
	return o.GetVirtualServer().GetState() == directoryv1.RunState_RUN_STATE_PAUSED || drain == directoryv1.DrainMode_DRAIN_MODE_HARD
}

func resumed(o *directory.Object) *directory.Object {
	if !isInterrupted(o) {
		return o
	}
	o = proto.CloneOf(o)
	if v := o.GetVirtualServer(); v != nil {
		v.State = directoryv1.RunState_RUN_STATE_UNSPECIFIED
	} else if g := o.GetRoutingGroup(); g != nil {
		g.Drain = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
	} else {
		o.GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
	}
	return o
}

func (s *stage) Config() *directory.Configuration { return s.lasting }

func (s *stage) Lookup(addressKey string) (*directory.Object, bool, error) {
	o, asked := s.found[addressKey]
	if !asked && s.unread == nil { // After a failure, which the review reports, the store is left alone.
		o, _, _ = s.side.Lookup(addressKey)
		s.found[addressKey] = o
	}
	return o, o != nil, nil
}

func (s *survey) unread() error { return cmp.Or(s.was.unread, s.is.unread) }

// host is a server on one side.
type host struct {
	stage *stage
	// server is nil if the side lacks it.
	server *simulate.Server
	// grants caches [survey.grant].
	grants map[visit]grant
}

func (s *survey) host(at *stage, name string) *host {
	h := &host{stage: at, grants: map[visit]grant{}}
	if server, exists := at.lasting.Server(name); exists {
		s.sessionsLeft -= sessionsPerServer
		h.server = at.simulated.Server(server.GUID)
	}
	return h
}

func (h *host) virtualServers() []directory.VirtualServer {
	if h.server == nil {
		return nil
	}
	return h.stage.lasting.VirtualServersOf(h.server.Name)
}

// running leaves out the stopped virtual servers.
func (h *host) running() []directory.VirtualServer {
	return slices.DeleteFunc(slices.Clone(h.virtualServers()), func(v directory.VirtualServer) bool { return !runs(v) })
}

// bindings lists those of the running virtual servers, each once.
func (h *host) bindings() (all []string) {
	for _, v := range h.running() {
		for _, b := range directory.Bindings(v.Spec) {
			all = withEntry(all, b)
		}
	}
	return all
}

// visit is a client at a listener.
type visit struct {
	address netip.Addr
	name    string
	local   netip.AddrPort
	// api names the virtual server whose HTTP API the client uses, in place of local.
	api string
}

func (k client) at(binding string) visit {
	return visit{address: k.address, name: k.name, local: directory.LocalAddress(directory.ParseBinding(binding))}
}

// try holds a session with one recipient. Its result means nothing once the survey is exhausted.
func (s *survey) try(ctx context.Context, h *host, v visit, account, from, to string) (*simulate.Trial, simulate.Outcome) {
	s.sessionsLeft--
	if s.exhausted() || h.server == nil {
		return &simulate.Trial{Whole: true}, simulate.Outcome{Fate: simulate.Refused, Reason: simulate.ReasonNoPort}
	}
	session := simulate.Session{Local: v.local, Attempt: vserver.Attempt{
		Client: v.address, Name: v.name, NameKnown: true, Hello: "client." + anyDomain, TLS: true, Account: account, Sender: from, Recipients: []string{to}}}
	var t *simulate.Trial
	if v.api == "" {
		t = h.server.Try(ctx, session)
	} else {
		entrances := h.server.Entrances()
		t = h.server.TryAt(ctx, entrances[slices.IndexFunc(entrances, func(e *simulate.Entrance) bool { return e.Name == v.api })], session)
	}
	if len(t.Outcomes[0]) == 0 { // as for an empty group
		return t, simulate.Outcome{Fate: simulate.Discarded}
	}
	return t, t.Outcomes[0][0]
}

// denied reports whether a refusal concerns the client or its sender. Other refusals meet everybody who writes to that recipient.
func denied(o simulate.Outcome) bool {
	general := []string{simulate.ReasonUnknown, simulate.ReasonNoRoute, simulate.ReasonOther, simulate.ReasonSize, refusedRecipient}
	return o.Fate == simulate.Refused && !slices.Contains(general, o.Reason)
}

// grant has what a client may do without signing in.
type grant struct {
	// by is the virtual server that greets the client, or nil.
	by *simulate.Entrance
	// sends says that the client may send to the organisation.
	sends bool
	// trusted says that the client has the right to relay, and relays that no check or rule takes it away.
	trusted, relays bool
	// inboundScanner says that the client is listed as an inbound scanner, whose mail is not trusted.
	inboundScanner bool
}

func (g grant) connects() bool { return g.by != nil }

func (s *survey) grant(ctx context.Context, h *host, v visit) grant {
	g, known := h.grants[v]
	if !known {
		g = s.findGrant(ctx, h, v)
		h.grants[v] = g
	}
	return g
}

// findGrant tries several senders, so that a rule against one of them is not taken for a rule against the client.
func (s *survey) findGrant(ctx context.Context, h *host, v visit) (g grant) {
	senders, recipients := []string{outsider, ""}, []string{"postmaster"}
	if domains := everyNth(s.lastingDomains(), 3); len(domains) > 0 {
		recipients = nil
		for _, domain := range domains {
			senders = append(senders, "postmaster@"+domain)
			recipients = append(recipients, "postmaster@"+domain)
		}
	}
	for _, from := range senders {
		t, o := s.try(ctx, h, v, "", from, outsider)
		if t.Whole && (t.Entrance == nil || o.Reason == simulate.ReasonStopped || o.Reason == refusedConnection) {
			return grant{}
		}
		g.by = t.Entrance
		if t.Entrance.Spec.GetAuthentication().GetRequired() {
			return g
		}
		if t.Whole {
			continue
		}
		g.trusted = t.Trusted
		g.inboundScanner = t.Envelope.Scanned && !t.Trusted
		g.relays = g.relays || t.Trusted && !denied(o)
		g.sends = g.sends || slices.ContainsFunc(recipients, func(to string) bool {
			_, o := s.try(ctx, h, v, "", from, to)
			return !denied(o)
		})
		if g.sends && g.relays == g.trusted {
			return g
		}
	}
	if !g.trusted && !g.sends { // A rule may permit only senders that nobody could guess.
		g.trusted, _ = vserver.Trusts(h.stage.lasting, g.by.VirtualServer, v.address, false)
	}
	return g
}

// lastingDomains are the organisation's domains on both sides.
func (s *survey) lastingDomains() []string {
	if s.domains == nil {
		s.domains = slices.DeleteFunc(append([]string{}, s.before.conf.Domains()...), func(domain string) bool {
			ours, _ := s.after.conf.Domain(domain)
			return !ours
		})
	}
	return s.domains
}
