package categorize

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// run is the resolving of one envelope, against one snapshot of the
// configuration.
type run struct {
	Result
	c      *Categorizer
	env    *mail.Envelope
	conf   *directory.Configuration
	author *author
	tag    string // that the recipient being resolved passes on to its targets

	mailboxes  map[mail.GUID]bool // got a copy
	foreign    map[string]bool    // addresses that got a copy, by key
	groups     map[string]expansion
	copied     map[string]bool // relay recipients whose copies were made
	refused    map[string]bool // recipients whose restrictions the message did not pass
	lists      []*list
	postponed  map[string]bool // their names
	path       []step          // from the RCPT to where expansion is now
	index      int             // the recipient being resolved
	results    int             // targets, duplicates and failures it led to
	looped     bool
	others     bool                             // a recipient was seen who is not the postmaster
	resolvable bool                             // a recipient was seen who need not wait for the directory
	glance     bool                             // of Precheck
	say        func(format string, args ...any) // nil unless somebody wants to know
	anybody    bool                             // he has named no sender
	trusted    bool                             // see [Question]
	restricted bool                             // he was told of a recipient that not all may write to
}

// expansion is what is known of a group that was met: the RCPT for which it was
// expanded last, and whether that led to anybody.
type expansion struct {
	index   int
	reached bool
}

// step is one recipient object on the way.
type step struct {
	name  string
	group bool
}

func newRun(c *Categorizer, env *mail.Envelope) *run {
	return &run{c: c, env: env, conf: c.dir.Config()}
}

func (r *run) begin() (err error) {
	r.author, err = r.c.author(r.env)
	return err
}

func (r *run) recipient(i int) error {
	r.index = i
	r.results = 0
	r.looped = false
	r.path = r.path[:0]
	a := r.env.Recipients[i].Address
	is, err := r.rewritten(a)
	if !is {
		_, err = r.address(a)
	}
	if err != nil {
		return err
	}
	switch {
	case r.results > 0:
	case r.looped:
		r.failLoop(a)
	default:
		r.fail(i, a, mail.Fail(mail.Status{Class: 5, Subject: 2, Detail: 4}, fmt.Sprintf("%s is a distribution group without members.", a)))
	}
	return nil
}

// address resolves an SMTP address. reached says whether the message got
// anywhere from here: a target, a failure, or one of them that was there before.
func (r *run) address(a mail.Address) (reached bool, err error) {
	key := a.Key()
	o, found, err := r.conf.Find(a, r.c.dir.Lookup)
	if err != nil {
		return false, err
	}
	if found && r.leadsOut(o, a) {
		return true, r.relay(o, a)
	}
	if found {
		defer func(outer string) { r.tag = outer }(r.tag)
		r.tag = r.conf.KeptTag(o.GetRecipient(), a)
		return r.object(o, a)
	}
	if r.isPostmaster(a) {
		if to, ok := Postmaster(r.conf); ok && to.Key() != key {
			r.tell("%s is the organisation's postmaster, %s", a, to)
			return r.address(to)
		}
	}
	ours, shared := r.conf.Domain(a.Domain)
	if ours && !shared && r.unresolvedHost() != "" {
		r.tell("%s is in a domain of this organisation, but nobody has that address: it goes to %s, the host for unresolved recipients", a, r.unresolvedHost())
		r.toForeign(key, mail.Target{Address: a}, mail.Destination{Type: mail.TypeUnresolved, Domain: mail.DomainKey(a.Domain), Connector: r.env.VirtualServer})
		return true, nil
	}
	if a.Domain == "" || ours && !shared {
		r.tell("%s is in a domain of this organisation, but nobody has that address", a)
		if err := r.nobodyIsPostmaster(a); err != nil {
			return false, err
		}
		return true, r.unknown(a, fmt.Sprintf("%s does not exist in this organisation.", a))
	}
	if server, ok := r.conf.ServerByDomain(a.Domain); ok && !r.conf.PassesOn(a.Domain) {
		r.tell("%s is at the name of server %s, which is no mail domain", a, server.Name)
		r.fail(r.index, a,
			mail.Fail(mail.StatusServerName, fmt.Sprintf("%s is the name of server %s of this organisation, and no mail domain.", a.Domain, server.Name)))
		return true, nil
	}
	if r.say != nil {
		why := "its domain is external"
		if shared {
			why = "its domain is shared with another system"
		}
		r.tell("%s is not in the directory and %s: it is routed by address space", a, why)
	}
	r.toForeign(key, mail.Target{Address: a}, mail.Destination{Type: directory.TypeSMTP, Domain: mail.DomainKey(a.Domain)})
	return true, nil
}

// unknown fails an address that nobody has, or lets the message wait if a missed change may have added the address. A
// dead address behind a known recipient always fails, because it would hold up that recipient's other targets.
func (r *run) unknown(a mail.Address, text string) error {
	if len(r.path) == 0 && r.c.outdated() && r.allWait() {
		return incomplete(mail.StatusDirectory, "%s is unknown here, but this server is cut off from etcd and has missed changes of the directory", a)
	}
	r.fail(r.index, a, mail.Fail(mail.StatusUnknownUser, text))
	return nil
}

// allWait reports whether waiting would hold up no other recipient. A message is split when it is accepted, so only
// older mail can have both kinds.
func (r *run) allWait() bool {
	if len(r.env.Recipients) > 1 && !r.resolvable {
		r.resolvable = slices.ContainsFunc(r.env.Recipients, func(to mail.Recipient) bool { return !r.c.Waits(to) })
	}
	return !r.resolvable
}

// unresolvedHost is where the virtual server that took the message sends recipients
// that nobody knows; "" if they are refused.
func (r *run) unresolvedHost() string {
	if r.env.Inherited != nil { // it is another node's
		taker, _ := r.conf.VirtualServerByGUID(r.env.VirtualServer)
		if host := taker.Spec.GetUnresolvedHost(); host != "" {
			return host
		}
	}
	self, _ := r.conf.ServerByGUID(r.c.self)
	return r.conf.Undeliverable(self.Name, r.env.VirtualServer).UnresolvedHost
}

// isPostmaster recognizes <postmaster>, alone, or at one of our domains or servers,
// which must always reach somebody (RFC 5321 section 4.5.1).
func (r *run) isPostmaster(a mail.Address) bool {
	if !strings.EqualFold(a.Local, "postmaster") {
		return false
	}
	ours, shared := r.conf.Domain(a.Domain)
	return a.Domain == "" || ours && !shared || r.conf.IsHostPostmaster(a)
}

// nobodyIsPostmaster lets a message wait until somebody has the postmaster's address:
// hosts refuse mail from a domain whose postmaster is refused. Reports of our own do not
// wait, and no other recipient waits with them: see [Categorizer.Waits].
func (r *run) nobodyIsPostmaster(a mail.Address) error {
	if r.env.System || r.others {
		return nil
	}
	r.others = slices.ContainsFunc(r.env.Recipients, func(to mail.Recipient) bool { return !r.isPostmaster(to.Address) })
	if r.others {
		return nil
	}
	return incomplete(mail.StatusUnknownUser, "nobody has the address %s: give it to a recipient, or name the organisation's postmaster", a)
}

// object resolves a recipient of the directory that was found under, or is
// listed with, the address a.
func (r *run) object(o *directoryv1.Object, a mail.Address) (reached bool, err error) {
	name := o.GetMetadata().GetName()
	spec := o.GetRecipient()
	if refused, err := r.refuses(o, a); refused || err != nil {
		return refused, err
	}
	if directory.IsHashed(o) {
		return true, r.hashed(o, a)
	}
	if group := spec.GetGroup(); group != nil {
		return r.group(name, group, a)
	}
	if len(r.path) > directory.MaxNesting {
		r.failDepth(a)
		return true, nil
	}
	if r.onPath(name) {
		r.looped = true
		r.tell("%s was on the way already: the redirections form a loop", name)
		return false, nil
	}
	r.path = append(r.path, step{name: name})
	defer func() { r.path = r.path[:len(r.path)-1] }()
	switch t := spec.GetType().(type) {
	case *directoryv1.Recipient_Mailbox:
		return r.mailbox(o, t.Mailbox, a)
	case *directoryv1.Recipient_Contact:
		return r.contact(o, t.Contact, a)
	}
	return false, incomplete(mail.StatusBadAddress, "recipient %s is neither mailbox, contact nor group", name)
}

func (r *run) mailbox(o *directoryv1.Object, box *directoryv1.Mailbox, written mail.Address) (reached bool, err error) {
	name := o.GetMetadata().GetName()
	forward := box.GetForwardTo()
	if r.env.Resolved && len(r.path) == 1 && box.GetDeliverAndForward() {
		// The forwarded copy is on its way. One of another type travels under this address.
		if typ, _ := mail.AddressType(forward); typ == directory.TypeSMTP {
			forward = ""
		}
	}
	if forward == "" || box.GetDeliverAndForward() {
		if err := r.toMailbox(o, box.GetHomeServer(), written); err != nil || forward == "" {
			return err == nil, err
		}
		reached = true
	}
	r.tell("mail for mailbox %s is forwarded to %s", name, forward)
	r.event(mail.EventRedirect, "mailbox "+name+" forwards", forward)
	further, err := r.redirect(name, forward, primary(o))
	return reached || further, err
}

// contact resolves a contact that was found under the address a.
func (r *run) contact(o *directoryv1.Object, c *directoryv1.Contact, a mail.Address) (bool, error) {
	name := o.GetMetadata().GetName()
	r.tell("%s is a contact; its target address is %s", name, c.GetTargetAddress())
	if r.isTaggedTarget(o, a) {
		return true, r.relay(o, a)
	}
	r.event(mail.EventRedirect, "contact "+name, c.GetTargetAddress())
	return r.redirect(name, c.GetTargetAddress(), primary(o))
}

// redirect goes on with an address as the directory holds it, of whatever type.
func (r *run) redirect(name, to string, from mail.Address) (bool, error) {
	typ, rest := mail.AddressType(to)
	if typ != directory.TypeSMTP {
		d := mail.Destination{Type: typ, Domain: strings.ToLower(rest)}
		r.tell("%s is an address of type %s: it is routed by address space", to, typ)
		r.toForeign(directory.AddressKey(to), mail.Target{Address: from, Foreign: to}, d)
		return true, nil
	}
	a, err := mail.ParseAddress(trimType(to))
	if err != nil {
		r.fail(r.index, from, mail.Fail(mail.StatusBadSyntax, fmt.Sprintf("Mail for %s is redirected to %q, which is no address.", name, to)))
		return true, nil
	}
	tagged := (mail.Address{Local: a.Local + r.tag, Domain: a.Domain})
	if r.tag != "" {
		// A target whose domain has another separator, or none, would be unknown with the tag.
		if ours, shared := r.conf.Domain(a.Domain); !ours || shared || r.conf.HasTag(tagged) {
			a = tagged
		}
	}
	return r.address(a)
}

func (r *run) group(name string, g *directoryv1.DistributionGroup, a mail.Address) (bool, error) {
	switch before, met := r.groups[name]; {
	case r.onPath(name):
		// Its members are dealt with further up the path.
		r.looped = true
		r.tell("group %s contains itself", name)
		return true, nil
	case before.reached:
		r.duplicate("group "+name, a.String())
		if !r.inGroup() {
			r.expanded(a)
		}
		return true, nil
	case met && before.index == r.index:
		// It led to nobody, and would again. For another RCPT it may lead to
		// somebody: a loop was cut elsewhere then.
		return true, nil
	}
	if len(r.path) >= directory.MaxNesting {
		r.failDepth(a)
		return true, nil
	}
	if r.groups == nil {
		r.groups = map[string]expansion{}
	}
	if later, err := r.postpone(name, g, a); later || err != nil {
		return later, err
	}
	before := r.results
	targets := len(r.Targets)
	failed := len(r.Failed)
	lists := len(r.lists)
	outermost := !r.inGroup()
	r.groups[name] = expansion{index: r.index}
	if err := r.members(name, g, a); err != nil {
		return false, err
	}
	r.groups[name] = expansion{r.index, r.results > before}
	// With one member it is an alias for one, whose delivery is the success.
	if outermost && r.results-before > 1 && r.expanded(a) {
		for i := range r.Targets[targets:] {
			r.Targets[targets+i].Notify = r.Targets[targets+i].Notify.WithoutSuccess()
		}
		for _, l := range r.lists[lists:] {
			l.as.Notify = l.as.Notify.WithoutSuccess()
		}
		for i := range r.Failed[failed:] {
			r.Failed[failed+i].Notify = r.Failed[failed+i].Notify.WithoutSuccess()
		}
	}
	return true, nil
}

// members resolves those whom a group names, then those who fit its filter.
func (r *run) members(name string, g *directoryv1.DistributionGroup, a mail.Address) error {
	var fitting []string
	if g.GetFilter() != "" {
		var err error
		if fitting, err = r.c.dir.Fitting(name); err != nil {
			return err
		}
		r.tell("%d recipients fit the filter of %s: %s", len(fitting), name, g.GetFilter())
	}
	n := len(g.GetMembers()) + len(fitting)
	r.tell("%s is a distribution group of %s", name, syntax.Count(n, "member"))
	r.event(mail.EventExpand, fmt.Sprintf("group %s, %d members", name, n), a.String())
	r.path = append(r.path, step{name: name, group: true})
	defer func() { r.path = r.path[:len(r.path)-1] }()
	for _, names := range [][]string{g.GetMembers(), fitting} {
		for _, m := range names {
			if r.glance && (len(r.Targets) > r.author.maxRecipients(r.conf) || len(r.Failed) >= maxGlance) {
				return nil
			}
			if err := r.member(name, m); err != nil {
				return err
			}
		}
	}
	return nil
}

// expanded notes a group for an "expanded" report, if one was asked for.
func (r *run) expanded(a mail.Address) bool {
	n := r.env.Recipients[r.index].Notify
	if !n.WantsSuccess() {
		return false
	}
	r.Expanded = append(r.Expanded, mail.Target{Address: a, Original: r.original(a), Recipient: r.index, Notify: n})
	return true
}

func (r *run) inGroup() bool {
	return slices.ContainsFunc(r.path, func(s step) bool { return s.group })
}

func (r *run) member(group, name string) error {
	o, found, err := r.c.dir.RecipientByName(name)
	if err != nil {
		return err
	}
	if !found {
		r.tell("member %s of group %s is not in the directory", name, group)
		r.event(mail.EventExpand, "member "+name+" of group "+group+" is not in the directory")
		return nil
	}
	a := primary(o)
	reached, err := r.object(o, a)
	if err == nil && !reached {
		r.failLoop(a)
	}
	return err
}

func (r *run) onPath(name string) bool {
	for i := range r.path {
		if r.path[i].name == name {
			return true
		}
	}
	return false
}
