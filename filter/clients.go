package filter

import "net/netip"

// ClientNames returns the networks of the client with a name. The text of its error is shown to the author of the filter.
type ClientNames func(name string) ([]netip.Prefix, error)

// ParseWithNames is [Parse] for a filter in which "client =" and "client !=" may be followed by a name. The result has the
// networks in place of each name, so [Parse] reads its String, unless that has become too long.
// A name without networks is an error, because its negation would match everything.
func ParseWithNames(s Subject, text string, names ClientNames) (*Filter, error) {
	return parse(&parser{subject: s, names: names}, text)
}

// isClientName reports whether a comparison has something other than an address or a network for a client.
func isClientName(f Field, op Op, value string) bool {
	if f != Client || value == "" {
		return false
	}
	_, isNetwork := parseNetwork(value)
	return !isNetwork && (op == Equal || op == NotEqual)
}

// namedClient returns the comparisons that stand for a name at a position of the text.
func (p *parser) namedClient(at int, op Op, name string) (Expr, error) {
	networks, err := p.names(name)
	if err != nil {
		return nil, p.fail(at, err.Error(), "for a client that authenticates, write account "+op.String()+" "+quote(name))
	}
	var each []Expr
	for _, n := range networks {
		c := Compare{Field: Client, Op: op, Text: n.String()}
		if n.IsSingleIP() {
			c.Text = n.Addr().String()
		}
		each = append(each, c)
	}
	switch {
	case len(each) == 0:
		return nil, p.fail(at, "the client "+quote(name)+" has no addresses", "write an IP address or a network")
	case len(each) == 1:
		return each[0], nil
	case op == Equal:
		return Or(each), nil
	}
	return And(each), nil
}
