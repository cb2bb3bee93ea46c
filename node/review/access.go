package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file asks who may send, to where and as whom, for all clients that could come. The lines of a diff do not show
// that, because defaults, presets and shared ports take part.

// First returns the warnings for a first configuration, which counts as a change to servers that accept no mail yet.
// It leaves out the internal certificate, with which every installation begins. The objects need no GUIDs.
func First(ctx context.Context, objs []*directory.Object) []directory.Problem {
	var req Request
	var stored []*directory.Object
	for _, o := range objs {
		meta := &directoryv1.Metadata{Name: o.GetMetadata().GetName(), Guid: uuid.NewString()}
		o = &directory.Object{Metadata: meta, Spec: o.GetSpec()}
		stored = append(stored, o)
		if o.GetVirtualServer() != nil {
			req.Changes = append(req.Changes, directory.Change{Action: directoryv1.Action_ACTION_CREATED, After: o})
		}
	}
	req.Stored = InMemory(stored)
	req.Validated = true
	req.Validation = slices.DeleteFunc(directory.Warnings(objs), func(w directory.Problem) bool { return w.Has(directory.CodeInternalCert) })
	return review(ctx, req, []check{{run: (*comparison).access}, {run: (*comparison).scannedMail}, {run: (*comparison).validation}}).Warnings
}

// senderKinds are the kinds that decide, beside servers and virtual servers, to where and as whom a client may send.
func senderKinds() []string {
	return []string{directory.KindOrganization, directory.KindRecipientPolicy, directory.KindMailRule, directory.KindMessageFilter,
		directory.KindSMTPConnector, directory.KindForeignConnector}
}

// access says where the changes close a listener, or give clients a right.
func (c *comparison) access(ctx context.Context) {
	c.tryClients(ctx)
	c.warnAll(directory.EmptiedLists(c.changes))
	c.warnAll(directory.SendAsWarnings(c.before.objects, c.changes))
	c.warnAll(c.after.conf.UnmatchedSenders(c.changes))
}

// survey is the work of [comparison.tryClients].
type survey struct {
	*comparison
	was, is *stage
	cells   *cells
	// domains caches [survey.lastingDomains].
	domains []string
	// targets caches [survey.smtpTargets].
	targets []probeTarget
	// trustedBefore caches [survey.trustAnywhere].
	trustedBefore *trust
	// sessionsLeft is below zero once a session has been left out.
	sessionsLeft int
	// notes has the findings about single virtual servers, with the servers on which they hold.
	notes map[accessNote][]string
	// rights has the new destinations and senders, with the virtual servers at which they hold.
	rights map[newRight][]string
}

// maxAccessSessions bounds the work for a large organisation. To prepare a server costs as much as sessionsPerServer.
const (
	maxAccessSessions = 20_000
	sessionsPerServer = 100
)

func (c *comparison) tryClients(ctx context.Context) {
	ports := c.touches(directory.KindServer, directory.KindVirtualServer)
	senders, devices, accounts := c.touches(senderKinds()...), c.touches(directory.KindDevice), c.touches(directory.KindAccount)
	// Without an Organization a node refuses every client, so there is nothing to compare.
	serving := c.before.conf.HasOrganization() && c.after.conf.HasOrganization() && len(c.before.conf.Servers()) > 0
	matters := ports || senders || devices || accounts
	if !serving || !matters {
		return
	}
	s := &survey{comparison: c, sessionsLeft: maxAccessSessions, notes: map[accessNote][]string{}, rights: map[newRight][]string{}}
	groups := s.peers(senders || devices || accounts)
	if len(groups) == 0 {
		return
	}
	var err error
	if s.was, s.is, err = c.stages(); err != nil {
		c.unknownf("it is not known which clients this change lets in: %v", err)
		return
	}
	s.cells = cutAddresses(c.before.conf, c.after.conf)

	// The more important questions come first at all servers, in case the sessions run out.
	type question struct {
		matters bool
		ask     func(context.Context, *peers)
	}
	for _, q := range []question{
		{ports || senders || devices, s.compareListeners},
		{ports || senders, s.compareOwnDomains},
		{ports || senders, s.compareDestinations},
		{ports || senders, s.compareSenders},
		{ports || accounts, s.compareAccounts},
	} {
		for _, p := range groups {
			if q.matters && !s.exhausted() {
				q.ask(ctx, p)
			}
		}
	}
	s.sayNotes()
	s.sayRights()
	if s.exhausted() {
		c.unknownf("the clients that this change lets in were checked for a sample of the servers, addresses and senders")
	}
	if err := s.unread(); err != nil {
		c.unknownf("it is not fully known which clients this change lets in: %v", err)
	}
}

func (s *survey) exhausted() bool { return s.sessionsLeft < 0 }

// peers are servers that are configured alike, as those of a routing group are. The first is tried for all.
type peers struct {
	names []string
	// isNew says that the changes create the servers.
	isNew bool
	// edited says that the changes alter the virtual servers that these servers run.
	edited bool
	// was and is are nil until [survey.prepare].
	was, is *host
	clients []client
}

// peers groups the servers that stay, the edited ones first. Without all, it has only those.
func (s *survey) peers(all bool) (list []*peers) {
	changed := map[string]bool{}
	for _, ch := range s.changes {
		if ch.Key().Kind == directory.KindVirtualServer {
			changed[ch.Key().Name] = true
		}
	}
	var others []*peers
	alike := map[[2]string]*peers{}
	for _, server := range s.after.conf.Servers() {
		if directory.Leaves(server.Spec) {
			continue
		}
		key := [2]string{likeness(s.before.conf, server.Name), likeness(s.after.conf, server.Name)}
		p := alike[key]
		if p == nil {
			hasChanged := slices.ContainsFunc(s.after.conf.VirtualServersOf(server.Name), func(v directory.VirtualServer) bool { return changed[v.Name] })
			p = &peers{isNew: key[0] == "", edited: hasChanged || key[0] != key[1]}
			alike[key] = p
			if p.edited {
				list = append(list, p)
			} else if all {
				others = append(others, p)
			}
		}
		p.names = append(p.names, server.Name)
	}
	return append(list, others...)
}

// likeness is the same for the servers of one configuration that answer clients alike. It is empty for a missing server.
func likeness(conf *directory.Configuration, name string) string {
	server, exists := conf.Server(name)
	if !exists {
		return ""
	}
	var text strings.Builder
	fmt.Fprintln(&text, server.Spec.GetRoutingGroup(), server.Spec.GetPerimeter(), server.Spec.GetHashedRecipients())
	for _, v := range conf.VirtualServersOf(name) {
		fmt.Fprintln(&text, directory.KindVirtualServer, v.Name, runs(v))
	}
	for _, r := range conf.MailRules() {
		if slices.Contains(r.Spec.GetServers(), name) {
			fmt.Fprintln(&text, directory.KindMailRule, r.Name)
		}
	}
	return text.String()
}

func runs(v directory.VirtualServer) bool {
	return v.Spec.GetState() != directoryv1.RunState_RUN_STATE_STOPPED
}

// prepare builds the servers that stand for some peers. It reports whether they can be compared.
func (s *survey) prepare(p *peers) bool {
	if p.is == nil {
		p.was, p.is = s.host(s.was, p.names[0]), s.host(s.is, p.names[0])
		p.clients = s.cells.clientsOf(slices.Concat(p.was.virtualServers(), p.is.virtualServers()))
	}
	return !p.isNew
}
