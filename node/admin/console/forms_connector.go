package console

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/google/uuid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// newConnectorAddress is the form for settings, without the name of an object.
const newConnectorAddress = settingsPath + "?kind=" + directory.KindSMTPConnector

// addConnector shows the settings of an empty SMTP connector, and asks for its name and its cost too.
func addConnector(f *form) error {
	f.title = "New SMTP connector"
	f.About = "A connector sends the mail for some domains to the hosts that you name. An empty field has its default."
	f.Back = link("/configuration", "kind", directory.KindSMTPConnector)
	f.YAML = link("/configuration/edit", "kind", directory.KindSMTPConnector)
	sites, own, err := f.r.routingGroups()
	if err != nil {
		return err
	}
	o := &directoryv1.Object{Metadata: &directoryv1.Metadata{}, Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: &directoryv1.SMTPConnector{}}}
	settings := arrange(o)
	general := settings[0].input.group
	// The input is not called "name", which in the page's address stands for an existing object.
	name := f.ask(field{Name: "connector", Label: "Name", Path: "name", Required: true, Example: "partner", Generated: true, group: general,
		Help: "The name appears in queues, tracking and alerts."})
	var cost string
	for _, s := range settings {
		s.input.Stored = false
		switch s.Path {
		case "addressSpaces":
			s.input.Required = true
		case "routingGroup":
			cost = f.ask(field{Name: "cost", Label: "Cost", Generated: true, group: general,
				Help: "From 1 to 100. If several connectors serve the same domain, mail takes the cheapest, so give a backup a higher cost. Default: 1."})
			s.input.Choices = sites
			s.input.Value = own
		}
		f.askSetting(o, s)
	}
	c := o.GetSmtpConnector()
	if cost != "" && f.sent {
		n := f.readCost(cost)
		for _, space := range c.GetAddressSpaces() {
			space.Cost = cmp.Or(space.GetCost(), n)
		}
	}
	o.Metadata.Name = name
	f.create(o)
	if err := f.keepGUID(o); err != nil {
		return err
	}
	if err := f.warnOfTies(nil, o); err != nil {
		return err
	}
	f.sayRoute(name, c)
	f.reason = "Add the connector " + name
	f.done = objectLink(directory.KeyOf(o))
	return f.explainSizeLimits(nil, o)
}

// keepGUID gives a new connector the same GUID in the review and in the change, because the GUID decides between
// routes of equal cost. The page carries only a seed, whose hash nobody can steer to the GUID of another object.
func (f *form) keepGUID(o *directoryv1.Object) error {
	seed := tidy(f.r.PostForm.Get("draft"))
	if seed == "" || len(seed) > maxFieldBytes {
		seed = rand.Text()
	}
	f.Fields = append(f.Fields, &field{Name: "draft", Value: seed, Hidden: true})
	if !f.ready() {
		return nil
	}
	key := directory.KeyOf(o)
	existing, _, err := f.find(key)
	if existing != nil {
		return nil // The random GUID stays, so a form that is sent again cannot replace the connector that it has made.
	}
	const customVersion = 8 // RFC 9562 section 5.8
	o.Metadata.Guid = uuid.NewHash(sha256.New(), uuid.Nil, fmt.Appendf(nil, "%q %s", seed, key), customVersion).String()
	return err
}

// mostTies bounds the warnings of equal costs in one review.
const mostTies = 5

// warnOfTies names the SMTP connectors that serve a new address space of this one at the same cost.
// before is nil for a new connector.
func (f *form) warnOfTies(before, after *directoryv1.Object) error {
	own := after.GetSmtpConnector()
	if own == nil || !f.ready() {
		return nil
	}
	others, err := f.r.objects(directory.KindSMTPConnector)
	var ties []string
	for _, o := range others {
		if directory.KeyOf(o) == directory.KeyOf(after) || !compete(own, o.GetSmtpConnector()) {
			continue
		}
		var domains []string
		for _, space := range own.GetAddressSpaces() {
			if hasSpace(o, space) && !hasSpace(before, space) {
				domains = append(domains, space.GetPattern())
			}
		}
		if len(domains) > 0 {
			ties = append(ties, fmt.Sprintf("%s has the same cost for %s, so either connector may get all of that mail. "+
				"If %s is a backup, give it a higher cost.", directory.KeyOf(o), someOf(domains), after.GetMetadata().GetName()))
		}
	}
	f.edit.Notes = append(f.edit.Notes, ties[:min(len(ties), mostTies)]...)
	return err
}

// compete reports whether only the cost decides between two connectors. Distance decides between routing groups,
// and a weight shows that the connectors are meant to share the mail.
func compete(a, b *directoryv1.SMTPConnector) bool {
	if a.GetDisabled() || b.GetDisabled() || a.GetWeight() != 0 {
		return false
	}
	sameSender := func(sender string) bool {
		return slices.ContainsFunc(b.GetSenders(), func(other string) bool { return strings.EqualFold(sender, other) })
	}
	sameSenders := len(a.GetSenders())+len(b.GetSenders()) == 0 || slices.ContainsFunc(a.GetSenders(), sameSender)
	return sameSenders && a.GetRoutingGroup() == b.GetRoutingGroup()
}

// hasSpace reports whether a connector has this address space at this cost.
func hasSpace(o *directoryv1.Object, space *directoryv1.AddressSpace) bool {
	return slices.ContainsFunc(addressSpaces(o), func(s *directoryv1.AddressSpace) bool {
		return strings.EqualFold(cmp.Or(s.GetType(), directory.TypeSMTP), cmp.Or(space.GetType(), directory.TypeSMTP)) &&
			directory.DomainKey(s.GetPattern()) == directory.DomainKey(space.GetPattern()) && directory.Cost(s.GetCost()) == directory.Cost(space.GetCost())
	})
}

func (f *form) sayRoute(name string, c *directoryv1.SMTPConnector) {
	var domains []string
	for _, space := range c.GetAddressSpaces() {
		domains = append(domains, space.GetPattern())
	}
	hosts := "the recipient's MX hosts"
	if named := directory.WithConnectorPreset(c).GetSmartHosts(); len(named) > 0 {
		hosts = someOf(named)
	}
	f.say("The new connector %s sends mail for %s to %s.", name, someOf(domains), hosts)
}

// routingGroups lists the routing groups, and names that of the console's own server.
func (r *request) routingGroups() (all []choice, own string, err error) {
	groups, err := r.objects(directory.KindRoutingGroup)
	if err != nil {
		return nil, "", err
	}
	for _, o := range groups {
		all = append(all, choice{Value: o.GetMetadata().GetName()})
	}
	servers, err := r.objects(directory.KindServer)
	for _, o := range servers {
		if o.GetMetadata().GetName() == r.cfg.Node {
			own = o.GetServer().GetRoutingGroup()
		}
	}
	return all, own, err
}

// bracketAddresses puts the IP addresses in a list of smart hosts into the brackets that the configuration asks for.
func bracketAddresses(hosts string) string {
	lines := strings.Split(hosts, "\n")
	for i, line := range lines {
		line = strings.TrimSpace(line)
		if _, err := netip.ParseAddr(line); err == nil {
			lines[i] = "[" + line + "]"
		} else if at, err := netip.ParseAddrPort(line); err == nil && at.Addr().Is4() {
			lines[i] = "[" + strings.Replace(line, ":", "]:", 1)
		}
	}
	return strings.Join(lines, "\n")
}
