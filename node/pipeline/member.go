package pipeline

import (
	"crypto/tls"
	"errors"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
)

// serverName is the name of a server, or the GUID of one that the directory does not have.
func serverName(conf *directory.Configuration, g mail.GUID) string {
	if s, ok := conf.ServerByGUID(g); ok {
		return s.Name
	}
	return g.String()
}

// member is this node's place in its organisation: who it is, how it recognises other nodes,
// and what the directory says of its mailboxes.
type member struct {
	self     directory.Server // as the catalog had it at the start
	catalog  *catalog.Catalog
	identity *trust.Identity
}

// NamesOf gives the names that link state shows and logs in place of GUIDs.
func NamesOf(conf func() *directory.Configuration) gossip.Names {
	return gossip.Names{
		Server:    func(g mail.GUID) string { return serverName(conf(), g) },
		Group:     func(g mail.GUID) string { return groupName(conf(), g) },
		Connector: func(g mail.GUID) string { return connectorName(conf(), g) },
	}
}

func groupName(conf *directory.Configuration, server mail.GUID) string {
	s, _ := conf.ServerByGUID(server)
	return s.Spec.GetRoutingGroup()
}

func connectorName(conf *directory.Configuration, g mail.GUID) string {
	if n, ok := conf.ConnectorName(g); ok {
		return n
	}
	return g.String()
}

func (m *member) guid() mail.GUID { return m.self.GUID }

// inGroup says whether a server is in the routing group of this node.
func (m *member) inGroup(server mail.GUID) bool {
	conf := m.catalog.Config()
	return conf.GroupOf(server) == conf.GroupOf(m.guid())
}

// nodeAt names the node of this organisation at the other end of a connection.
func (m *member) nodeAt(s tls.ConnectionState) (mail.GUID, bool) {
	g, err := m.identify(s)
	return g, err == nil
}

func (m *member) hasNodeCertificate(s tls.ConnectionState) bool {
	_, ok := m.identity.PeerServer(s)
	return ok
}

var (
	errNoNode  = errors.New("the certificate is not that of a node of this organisation")
	errUnknown = errors.New("the directory has no such server")
)

func (m *member) identify(s tls.ConnectionState) (mail.GUID, error) {
	name, ok := m.identity.PeerServer(s)
	if !ok {
		return mail.GUID{}, errNoNode
	}
	srv, ok := m.catalog.Config().Server(name)
	if !ok {
		return mail.GUID{}, errUnknown
	}
	return srv.GUID, nil
}

// gossipTLS admits only the named server.
func (m *member) gossipTLS(server mail.GUID) (*tls.Config, error) {
	srv, ok := m.catalog.Config().ServerByGUID(server)
	if !ok {
		return nil, errUnknown
	}
	return m.identity.ClientTLS(srv.Name), nil
}

// mailTLSTo is gossipTLS for its mail listener, which may have other certificates.
func (m *member) mailTLSTo(server mail.GUID) *tls.Config {
	srv, ok := m.catalog.Config().ServerByGUID(server)
	if !ok {
		return nil
	}
	return m.identity.MailClientTLS(srv.Name)
}

func (m *member) TLSFor(name string) *tls.Config {
	conf := m.catalog.Config()
	_, known := conf.ServerByDomain(name)
	if !known && !slices.ContainsFunc(conf.VirtualServers(), func(v directory.VirtualServer) bool {
		return name != "" && strings.EqualFold(v.Spec.GetFqdn(), name)
	}) {
		return nil
	}
	return m.identity.MailClientTLS("")
}

func (m *member) IsSelf(s tls.ConnectionState) bool {
	g, ok := m.nodeAt(s)
	return ok && g == m.guid()
}

// passport is what a message carries to the next node.
func (p *Pipeline) passport(t *mail.Transaction, h mail.Hop) string {
	pass := codec.PassportOf(t.Envelope)
	pass.Connector = h.Travel
	pass.Revision = p.Catalog.Revision()
	if h.Rules != "" {
		pass.Requirements = p.Table.Requirements().Version
	}
	pass.Resolved = !slices.ContainsFunc(t.Targets, func(to mail.Target) bool { return to.Destination.Inside() })
	pass.Visited = h.Marked(pass.Visited, t.ReadMarks...)
	return codec.EncodePassport(pass)
}
