package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
)

// This file checks the objects that a mail rule or a filter names. A name that exists and still cannot work causes
// only a warning, because an error would stop every change of an organisation that has stored such a rule.

// connectorKinds are in the order in which a name is looked up.
var connectorKinds = [...]string{KindSMTPConnector, KindForeignConnector, KindRoutingGroupConnector}

// NoRedirectOver says why mail cannot be redirected over a RoutingGroupConnector. The next server would choose
// its own route, and could send the mail straight back.
func NoRedirectOver(name string) error {
	return fmt.Errorf("%s is a RoutingGroupConnector, and only costs choose the route between routing groups; "+
		"change a cost, drain a connector, or redirect to an SMTPConnector, a ForeignConnector or a host", name)
}

// These faults of a connector make the mail of a rule wait.
var (
	errDisabled       = errors.New("is disabled; enable it, or name another connector")
	errNoAddressSpace = errors.New("has no address space, and a redirect works only within one; add it, or name another connector")
)

// redirectFault says why a redirect to a connector or a host can move no mail, or returns nil.
func (c *Configuration) redirectFault(to string) error {
	name, prefixed := strings.CutPrefix(to, ConnectorPrefix)
	smtp, isSMTP := c.SMTPConnector(name)
	foreign, isForeign := c.ForeignConnector(name)
	if !isSMTP && !isForeign {
		if _, joinsGroups := c.RoutingGroupConnector(name); joinsGroups {
			return NoRedirectOver(name)
		}
		return nil
	}
	switch {
	case !prefixed:
		return fmt.Errorf("%s is the name of a connector; write connector:%[1]s, or the host with its port", name)
	case isSMTP && len(smtp.Spec.GetAddressSpaces()) == 0:
		return fmt.Errorf("%s %w", Key{KindSMTPConnector, name}, errNoAddressSpace)
	case smtp.Spec.GetDisabled():
		return fmt.Errorf("%s %w", Key{KindSMTPConnector, name}, errDisabled)
	case !isSMTP && foreign.Spec.GetDisabled():
		return fmt.Errorf("%s %w", Key{KindForeignConnector, name}, errDisabled)
	}
	return nil
}

func (c *checker) ruleWay(to string) {
	name, connector := strings.CutPrefix(to, ConnectorPrefix)
	if !connector {
		if _, err := HostPort(to); err != nil {
			c.failf("to", "is %s", err)
		}
		return
	}
	for _, kind := range connectorKinds {
		if c.exists(kind, name) {
			return
		}
	}
	for _, kind := range connectorKinds {
		if c.misspelled("to", kind, name) {
			return
		}
	}
	c.failf("to", "no connector is called %q; create it, or correct the name", name)
}

// filterNames warns of a virtual server, a server or a connector that a filter names and that does not exist.
// With "=" the filter would match no mail, and with "!=" all mail.
func (c *checker) filterNames(field string, f *filter.Filter) {
	for _, is := range f.Comparisons() {
		switch {
		case !namesOne(is):
		case is.Field == filter.VirtualServer && !c.existsInAnyCase(is.Text, KindVirtualServer):
			c.warnf(field, "no virtual server is called %q; create it, or correct the name", is.Text)
		case is.Field == filter.Node && !c.existsInAnyCase(is.Text, KindServer):
			c.warnf(field, "no server is called %q; create it, or correct the name", is.Text)
		case is.Field == filter.Connector && !c.existsInAnyCase(is.Text, connectorKinds[:]...):
			c.warnf(field, "no connector is called %q; create it, or correct the name", is.Text)
		}
	}
}

// rewriteConnectors warns of a rewrite rule that waits for a connector over which no mail is rewritten.
func (c *checker) rewriteConnectors(f *filter.Filter) {
	for _, is := range f.Comparisons() {
		wanted := is.Field == filter.Connector && is.Op == filter.Equal
		if wanted && !c.existsInAnyCase(is.Text, KindSMTPConnector) && c.existsInAnyCase(is.Text, connectorKinds[:]...) {
			c.warnf("match", "%s never holds, because mail is rewritten only when it leaves over an SMTPConnector; name one, or rewrite at arrival", is)
		}
	}
}

// namesOne reports whether a comparison has a name, and not a pattern.
func namesOne(is filter.Compare) bool {
	return is.Op != filter.Like && is.Op != filter.Regexp && is.Text != ""
}

func (c *checker) existsInAnyCase(name string, kinds ...string) bool {
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return slices.ContainsFunc(c.byKind[kind], func(o *Object) bool { return strings.EqualFold(o.GetMetadata().GetName(), name) })
	})
}
