package directory

import (
	"maps"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file finds the protections of mail that an organisation has neither switched on nor declined.

func (c *Configuration) organizationKey() Key { return Key{KindOrganization, c.Organization().Name} }

// UnsignedOrders returns a finding if an intruder on a server that faces the Internet could give orders to the others.
func (c *Configuration) UnsignedOrders(facing ...string) []Finding {
	if len(facing) == 0 || len(c.Servers()) < 2 || SignsActions(c.Organization().Spec) {
		return nil
	}
	return []Finding{{Code: CodeUnsignedOrders, Object: c.organizationKey(), Field: "security", Servers: facing,
		Text: "An intruder on a node that faces the Internet could stop, redirect or delete the mail on all other nodes.",
		Cure: "Read \"Strict mode\" in the manual's page security.md. " +
			"Such actions and every change then need an administrator's context.",
		Patch: []string{"security=strict"}}}
}

// unsignedPerimeter takes hashedRecipients as the sign that a server faces the Internet. Only a host knows its addresses.
func (c *Configuration) unsignedPerimeter() []Finding {
	var hashed []string
	for _, s := range c.Servers() {
		if s.Spec.GetHashedRecipients() {
			hashed = append(hashed, s.Name)
		}
	}
	return c.UnsignedOrders(hashed...)
}

// inDemo reports whether no other host can reach a server.
func inDemo(s Server) bool { return IsLoopback(SMTPAddress(s.Spec)) }

// undecidedCopies finds the servers that could have second copies, and for which no setting has a mode.
func (c *Configuration) undecidedCopies() (found []Finding) {
	undecided := slices.DeleteFunc(slices.Clone(c.Servers()), func(s Server) bool {
		return inDemo(s) || c.hasCopyMode(s) || c.NoKeeper(s) != ""
	})
	if len(undecided) == 0 {
		return nil
	}
	// In the Organization, the mode would also apply to servers that have no keeper.
	byGroup := slices.ContainsFunc(c.Servers(), func(s Server) bool { return c.NoKeeper(s) != "" })
	servers := map[Key][]string{}
	for _, s := range undecided {
		where := c.organizationKey()
		if byGroup {
			where = Key{KindRoutingGroup, s.Spec.GetRoutingGroup()}
		}
		servers[where] = append(servers[where], s.Name)
	}
	for _, where := range slices.SortedFunc(maps.Keys(servers), compareKeys) {
		found = append(found, Finding{Code: CodeNoSecondCopy, Object: where, Field: "secondCopy", Servers: servers[where],
			Text:  "Queued mail exists on one server only and is lost with it, although another server could keep a second copy.",
			Cure:  "Switch second copies on, or set the mode to off if you want none.",
			Patch: []string{"secondCopy.mode=prefer"}})
	}
	return found
}

func (c *Configuration) hasCopyMode(s Server) bool {
	group, _ := c.Group(s.Spec.GetRoutingGroup())
	settings := []*directoryv1.SecondCopy{c.Organization().Spec.GetSecondCopy(), group.Spec.GetSecondCopy()}
	for _, v := range c.VirtualServersOf(s.Name) {
		settings = append(settings, v.Spec.GetSecondCopy())
	}
	return slices.ContainsFunc(settings, func(setting *directoryv1.SecondCopy) bool {
		return setting.GetMode() != directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED
	})
}

func (c *Configuration) undecidedFailedMail() []Finding {
	servers := slices.DeleteFunc(slices.Clone(c.Servers()), inDemo)
	if c.FailedMail().Decided || len(servers) == 0 {
		return nil
	}
	return []Finding{{Code: CodeFailedMailNotKept, Object: c.organizationKey(), Field: "failedMail", Servers: namesOf(servers),
		Text:  "Mail that fails or expires is not kept, so it cannot be sent again. A printer or a program does not read the bounce.",
		Cure:  "Servers can keep it for seven days, in at most a tenth of their disk. Upgrade all nodes first.",
		Patch: []string{"failedMail.keep=true"}}}
}
