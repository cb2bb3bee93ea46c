package directory

import (
	"cmp"
	"net"
	"path"
	"strings"
	"unicode"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// maxSocketPath is what sockaddr_un has room for.
const maxSocketPath = 107

// MilterAddress reads the address of a milter, as Postfix or Sendmail has it, for net.Dial.
func MilterAddress(text string) (network, address string, ok bool) {
	address = strings.TrimSpace(text)
	socket := path.IsAbs(address)
	switch scheme, rest, _ := strings.Cut(address, ":"); strings.ToLower(scheme) {
	case "unix", "local":
		address, socket = rest, true
	case "inet", "inet6", "tcp":
		if address = strings.TrimPrefix(rest, "//"); validPort(address) {
			address += "@localhost"
		}
	}
	if socket {
		return "unix", path.Clean(address), path.IsAbs(address) && len(address) <= maxSocketPath && !strings.ContainsFunc(address, unicode.IsControl)
	}
	port, host, sendmail := strings.Cut(address, "@")
	if !sendmail {
		host, port, _ = net.SplitHostPort(address) // both are empty after an error
	}
	host = strings.Trim(host, "[]")
	return "tcp", net.JoinHostPort(host, port), validHost(host) && validPort(port)
}

// MilterName is what a milter is called.
func MilterName(m *directoryv1.Milter) string { return cmp.Or(m.GetName(), m.GetAddress()) }

func (c *checker) milters(field string, list []*directoryv1.Milter) {
	names := map[string]bool{}
	for i, m := range list {
		at := item(field, i)
		c.serviceAddress(at+".address", m.GetAddress(), "inet:127.0.0.1:11332", "unix:/run/opendkim/opendkim.sock")
		c.milterName(at+".name", m.GetName(), "rspamd")
		if names[MilterName(m)] {
			c.failf(at, "is the second one called %q; remove it, or give it a name of its own", cmp.Or(m.GetName(), shown(m.GetAddress())))
		}
		names[MilterName(m)] = true
		c.period(at+".timeouts.connect", m.GetTimeouts().GetConnect())
		c.period(at+".timeouts.command", m.GetTimeouts().GetCommand())
		c.period(at+".timeouts.content", m.GetTimeouts().GetContent())
	}
}

// serviceAddress checks the address of a milter or a policy service, and shows the examples if it is wrong.
func (c *checker) serviceAddress(field, address, port, socket string) {
	if network, _, ok := MilterAddress(address); !ok && network == "unix" {
		c.failf(field, "is %q, must be an absolute path of at most %d bytes; write it like %s", address, maxSocketPath, socket)
	} else if !ok {
		c.failf(field, "is %q, must be one host with a port, or a socket; write it like %s or %s", shown(address), port, socket)
	}
}

func (c *checker) milterName(field, name, example string) {
	if len(name) > 64 || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		c.failf(field, "is %q, must be one line of at most 64 bytes; write it like %s", name, example)
	}
}
