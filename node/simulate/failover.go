package simulate

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// Link state moves all mail of a connector, which the routing table shows. The queues also move single messages that a
// host has deferred, and note the exit that such a message has left among its visited groups.

// backups names the connectors to which the queues move a message that the exit of a hop defers.
func (s *Server) backups(j journey, t mail.Target, hop *mail.Hop) (names []string) {
	if hop.Connector.IsZero() || hop.Kind == mail.HopMX || hop.Options.Joins || isRedirected(t.Destination, j.env.Visited) {
		return nil
	}
	for _, guid := range s.Routes.Backups(hop.Connector, t.Destination, s.classOf(j, t)) {
		names = append(names, s.exitName(guid))
	}
	return names
}

// BeforeFailover returns an entry as it was before it failed over, or e itself if it has not.
func (s *Server) BeforeFailover(e *Entry) *Entry {
	isExit := func(guid mail.GUID) bool { return s.exitName(guid) != "" }
	if e.Via != "" || !slices.ContainsFunc(e.Visited, isExit) || isRedirected(mail.Destination{Connector: e.Connector}, e.Visited) {
		return e
	}
	return e.withUsualRoute(isExit)
}

// withUsualRoute returns a copy of the entry for which no connector or host is chosen. isMark finds the traces of that choice among the visited.
func (e *Entry) withUsualRoute(isMark func(mail.GUID) bool) *Entry {
	entry, queue := *e, *e.Queue
	queue.Connector, queue.Via = mail.GUID{}, ""
	queue.Visited = slices.DeleteFunc(slices.Clone(e.Visited), func(guid mail.GUID) bool { return isMark(guid) || guid == mail.NoDetour() })
	entry.Queue = &queue
	return &entry
}

// Redirected returns the visited list of mail that is redirected to a connector. Routing then keeps to that connector if it can.
func Redirected(visited []mail.GUID, connector mail.GUID) []mail.GUID {
	return append(slices.DeleteFunc(slices.Clone(visited), func(guid mail.GUID) bool { return guid == connector }), mail.NoDetour())
}

// isRedirected reports whether an administrator or a rule has chosen the connector.
func isRedirected(dest mail.Destination, visited []mail.GUID) bool {
	return slices.Contains(visited, mail.NoDetour()) && !mail.SentBack(dest, visited)
}

// exitName is empty unless the GUID is that of an SMTP or foreign connector.
func (s *Server) exitName(guid mail.GUID) string {
	if c, ok := s.cluster.conf.SMTPConnectorByGUID(guid); ok {
		return c.Name
	}
	c, _ := s.cluster.conf.ForeignConnectorByGUID(guid)
	return c.Name
}
