package console

import (
	"cmp"
	"net/netip"
	"strings"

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
				Help: "From 1 to 100. If several connectors serve the same domain, mail takes the cheapest. Default: 1."})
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
	f.sayRoute(name, c)
	f.reason = "Add the connector " + name
	f.done = objectLink(directory.KeyOf(o))
	return f.explainSizeLimits(nil, o)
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
