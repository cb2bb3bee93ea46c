package doctor

import (
	"slices"
	"strings"
	"unicode"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// dependencies has, for the name of each server, connector and routing group, the objects that
// must work for it to work.
type dependencies map[string][]string

func dependenciesOf(m *topologyv1.ShowResponse) dependencies {
	d := make(dependencies)
	for _, g := range m.GetGroups() {
		d.add(g.GetName(), "RoutingGroup/"+g.GetName())
		for _, s := range g.GetServers() {
			d.add(s.GetName(), server(s.GetName()))
			d.add(g.GetName(), server(s.GetName()))
		}
	}
	for _, c := range m.GetConnectors() {
		for _, name := range []string{c.GetName(), c.GetSourceGroup(), c.GetTargetGroup()} {
			d.add(name, connector(c))
		}
		for _, remote := range c.GetRemoteBridgeheads() {
			d.add(c.GetName(), server(remote))
		}
		if slices.ContainsFunc(c.GetAddressSpaces(), IsAll) {
			d.add("*", connector(c))
			for _, b := range c.GetBridgeheads() {
				d.add("*", server(b.GetServer()))
			}
		}
	}
	return d
}

func (d dependencies) add(name, object string) { d[name] = append(d[name], object) }

// in returns the objects behind the names in a text. Reasons are only text, because they come
// from link state and from nodes of other versions.
func (d dependencies) in(text string) (objects []string) {
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(".-_@*", r)
	}) {
		objects = append(objects, d[strings.TrimRight(word, ".")]...)
	}
	return union(objects, nil)
}

func connector(c *topologyv1.Connector) string { return c.GetKind() + "/" + c.GetName() }

// IsAll reports whether an address space in its written form is that of all SMTP addresses.
func IsAll(space string) bool {
	pattern, _, _ := strings.Cut(space, ";")
	return strings.HasSuffix(pattern, "SMTP:*")
}

func serverOf(m *topologyv1.ShowResponse, name string) (*topologyv1.Server, *topologyv1.Group) {
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if s.GetName() == name {
				return s, g
			}
		}
	}
	return nil, nil
}

// IsBridgehead reports whether a node sends over a connector itself.
func IsBridgehead(c *topologyv1.Connector, node string) bool {
	return slices.ContainsFunc(c.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool { return b.GetServer() == node })
}
