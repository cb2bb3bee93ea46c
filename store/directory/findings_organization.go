package directory

// This file finds the protections that an organisation lacks.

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
