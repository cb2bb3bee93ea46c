package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// PasswordFolder is where the objects expect their password files, unless the target says otherwise.
const PasswordFolder = "/etc/postroad/passwords"

// Target is where the converted objects are to be applied. With the zero value they get a server
// and a routing group of their own, named after the old host.
type Target struct {
	// Existing are the objects of the organisation. Its recipients may be left out.
	Existing []*directory.Object
	// Server is the existing server that takes over. It may be empty if there is only one.
	Server string
	// Passwords is the folder on that server that will hold the password files.
	Passwords string
}

// place is a Target with its defaults filled in.
type place struct {
	server, group string
	passwords     string
	alone         bool // the file brings its own server
	// existing leaves out the objects of an earlier conversion, which this one replaces.
	existing []*directory.Object
	earlier  []*directory.Object // those objects
	// replaceable are both lists without their recipients. There may be very many, and none replaces another.
	replaceable []*directory.Object
	names       map[directory.Key]bool
}

func newPlace(t Target, host, label string) (*place, error) {
	p := &place{passwords: cmp.Or(t.Passwords, PasswordFolder), names: map[directory.Key]bool{}, alone: len(t.Existing) == 0}
	if p.alone {
		first, _, _ := strings.Cut(host, ".")
		p.server = Name(first)
		p.group = p.server + "-site"
		return p, nil
	}
	var servers []string
	for _, o := range t.Existing {
		name := o.GetMetadata().GetName()
		if o.GetServer() != nil {
			servers = append(servers, name)
			if t.Server == "" || strings.EqualFold(t.Server, name) {
				p.server = name
				p.group = o.GetServer().GetRoutingGroup()
			}
		}
	}
	switch {
	case t.Server == "" && len(servers) != 1:
		return nil, fmt.Errorf("the organisation has %d servers; name the one that takes over with --server", len(servers))
	case p.server == "":
		return nil, fmt.Errorf("the organisation has no server %q; it has %s", t.Server, strings.Join(servers, ", "))
	}
	for _, o := range t.Existing {
		if o.GetMetadata().GetLabel() != label || !p.owns(o) {
			p.existing = append(p.existing, o)
			p.names[keyOf(directory.KindOf(o), o.GetMetadata().GetName())] = true
		} else {
			p.earlier = append(p.earlier, o)
		}
	}
	p.replaceable = slices.DeleteFunc(slices.Concat(p.existing, p.earlier), func(o *directory.Object) bool {
		return o.GetRecipient() != nil
	})
	return p, nil
}

// owns says whether an object could have been converted for this server, and not for another one.
func (p *place) owns(o *directory.Object) bool {
	switch spec := o.GetSpec().(type) {
	case *directoryv1.Object_VirtualServer:
		return spec.VirtualServer.GetServer() == p.server
	case *directoryv1.Object_SmtpConnector:
		return slices.Contains(spec.SmtpConnector.GetLocalBridgeheads(), p.server)
	case *directoryv1.Object_MailRule:
		return slices.Contains(spec.MailRule.GetServers(), p.server)
	case *directoryv1.Object_Server, *directoryv1.Object_RoutingGroup, *directoryv1.Object_Organization:
		return false
	}
	return true
}

func (p *place) has(kind, name string) bool { return p.names[keyOf(kind, name)] }

// settle ties a spec to the server. A rule without servers would act on the mail of the whole organisation.
func (p *place) settle(spec proto.Message) {
	switch s := spec.(type) {
	case *directoryv1.VirtualServer:
		s.Server = p.server
		if !p.alone { // only with bindings may it take the port of a virtual server of the routing group
			s.Bindings = directory.Bindings(s)
		}
	case *directoryv1.SMTPConnector:
		s.RoutingGroup = p.group
		if p.alone { // no connector leads to the new group, so the mail of other groups would wait for it
			s.Scope = directoryv1.Scope_SCOPE_ROUTING_GROUP
		}
		if len(s.LocalBridgeheads) == 0 {
			s.LocalBridgeheads = []string{p.server}
		}
	case *directoryv1.ForeignConnector:
		s.RoutingGroup = p.group
		s.LocalBridgeheads = []string{p.server}
	case *directoryv1.MailRule:
		s.Servers = []string{p.server}
	}
}

// replaced is the name of the existing object that does the job of o, or "". Such are the virtual
// server that holds its port, and the connector by which this server alone reaches the same domains.
func (p *place) replaced(o *directory.Object) string {
	for _, old := range p.replaceable {
		v, c := old.GetVirtualServer(), old.GetSmtpConnector()
		switch {
		case p.listensAlone(old) && o.GetVirtualServer() != nil && samePort(v, o.GetVirtualServer()):
		case p.sendsAlone(c) && len(c.GetConnectedGroups()) == 0 &&
			len(c.GetAddressSpaces()) > 0 && len(commonSpaces(c, o.GetSmtpConnector())) == len(c.GetAddressSpaces()):
		case coversShared(o.GetRecipientPolicy(), old.GetRecipientPolicy()):
		case old.GetMessageFormat() != nil && old.GetMessageFormat().GetDomain() == o.GetMessageFormat().GetDomain():
		default:
			continue
		}
		return old.GetMetadata().GetName()
	}
	return ""
}

// listensAlone says whether o is a virtual server that runs on the server and on no other.
func (p *place) listensAlone(o *directory.Object) bool {
	if v := o.GetVirtualServer(); !directory.OfGroup(v) {
		return v.GetServer() == p.server
	}
	on := slices.DeleteFunc(directory.Listeners(p.replaceable), func(l *directory.Object) bool { return directory.KeyOf(l) != directory.KeyOf(o) })
	return len(on) == 1 && on[0].GetVirtualServer().GetServer() == p.server
}

// sendsAlone says whether the server is the only bridgehead of a connector, which may be nil.
func (p *place) sendsAlone(c *directoryv1.SMTPConnector) bool {
	if len(c.GetLocalBridgeheads()) > 0 {
		return slices.Equal(c.GetLocalBridgeheads(), []string{p.server})
	}
	return c.GetRoutingGroup() == p.group && !slices.ContainsFunc(p.replaceable, func(o *directory.Object) bool {
		return o.GetServer().GetRoutingGroup() == p.group && o.GetMetadata().GetName() != p.server
	})
}

// coversShared says whether old only lists shared domains that p has too, like the policy that init
// gives a relay. A domain stays shared for as long as any policy says so.
func coversShared(p, old *directoryv1.RecipientPolicy) bool {
	return len(old.GetDomains()) > 0 && proto.Equal(old, &directoryv1.RecipientPolicy{Domains: old.GetDomains()}) &&
		!slices.ContainsFunc(old.GetDomains(), func(d *directoryv1.PolicyDomain) bool {
			return !d.GetShared() || !slices.ContainsFunc(p.GetDomains(), func(x *directoryv1.PolicyDomain) bool {
				return strings.EqualFold(x.GetDomain(), d.GetDomain())
			})
		})
}

// samePort says whether two virtual servers would wait for the same clients on one port.
func samePort(a, b *directoryv1.VirtualServer) bool {
	for _, x := range directory.Bindings(a) {
		for _, y := range directory.Bindings(b) {
			if directory.Overlap(directory.ParseBinding(x), directory.ParseBinding(y)) && slices.Equal(a.GetClients(), b.GetClients()) {
				return true
			}
		}
	}
	return false
}

// commonSpaces are the patterns of a for which b offers a route to the same senders.
func commonSpaces(a, b *directoryv1.SMTPConnector) (patterns []string) {
	if b == nil || a.GetDisabled() || b.GetDisabled() || !slices.Equal(a.GetSenders(), b.GetSenders()) {
		return nil
	}
	offered := map[string]bool{} // a transport table may have 100,000 domains
	for _, y := range b.GetAddressSpaces() {
		offered[strings.ToLower(y.GetPattern())] = true
	}
	for _, x := range a.GetAddressSpaces() {
		if offered[strings.ToLower(x.GetPattern())] {
			patterns = append(patterns, x.GetPattern())
		}
	}
	return patterns
}

// noteRivals reports the existing connectors that stay and compete with converted ones.
func (r *Result) noteRivals() {
	for _, old := range r.place.existing {
		name := old.GetMetadata().GetName()
		if old.GetSmtpConnector() == nil || r.taken(directory.KindSMTPConnector, name) {
			continue
		}
		for _, item := range r.Items {
			if both := commonSpaces(old.GetSmtpConnector(), item.Object.GetSmtpConnector()); len(both) > 0 {
				r.NotPossible("The route for "+strings.Join(both, ", "),
					fmt.Sprintf("The existing connector %s serves these addresses too, so mail may take it instead of %s.",
						name, item.Object.GetMetadata().GetName()),
					"Give one of the two a higher cost, or delete it. `postroadctl diff` shows how routes change.")
			}
		}
	}
}

// noteLeftovers reports the objects of an earlier conversion that this one does not replace. Recipients,
// policies and formats have no server, so they may come from the conversion of another one.
func (r *Result) noteLeftovers() {
	for _, old := range r.place.earlier {
		kind := directory.KindOf(old)
		name := old.GetMetadata().GetName()
		hasServer := old.GetVirtualServer() != nil || old.GetSmtpConnector() != nil || old.GetMailRule() != nil
		if hasServer && !r.taken(kind, name) {
			r.NotPossible("The removal of "+kind+"/"+name,
				"It comes from an earlier conversion, and the source no longer has it. It stays in force when this file is applied.",
				"Remove it with `postroadctl delete KIND NAME`.")
		}
	}
}

// noteSizeLimit reports virtual servers whose size limit the existing Organization lowers.
func (r *Result) noteSizeLimit() {
	for _, o := range r.place.with(r.Objects()) {
		limit := o.GetOrganization().GetMaxMessageSize()
		if limit == 0 {
			continue
		}
		for _, item := range r.Items {
			if item.Object.GetVirtualServer().GetLimits().GetMaxMessageSize() > limit {
				r.NotPossible("The size limit of "+item.Object.GetMetadata().GetName(),
					"The Organization refuses messages above "+syntax.FormatSize(limit)+".", "Raise its maxMessageSize.")
			}
		}
	}
}

// noteProviders repeats what apply will say about converted objects whose mail a provider is going to refuse.
func (r *Result) noteProviders() {
	for _, w := range directory.Warnings(r.place.with(r.Objects())) {
		aboutProvider := w.Has(directory.CodePasswordEnding) || w.Has(directory.CodeOutsideRecipients)
		if aboutProvider && r.taken(w.Kind, w.Name) {
			r.Step(w.Kind + "/" + w.Name + ": " + w.Rule)
		}
	}
}

// with gives the organisation as it will be after objects are applied to it.
func (p *place) with(objects []*directory.Object) []*directory.Object {
	replaced := map[directory.Key]bool{}
	all := make([]*directory.Object, 0, len(objects)+len(p.existing)+1)
	for _, o := range objects {
		replaced[directory.KeyOf(o)] = true
		all = append(all, o)
	}
	for _, o := range p.existing {
		if !replaced[directory.KeyOf(o)] {
			all = append(all, o)
		}
	}
	return directory.Addressed(directory.WithOrganization(all))
}
