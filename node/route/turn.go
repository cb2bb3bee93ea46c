package route

import (
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// An SMTP connector (a configured route to a smart host) can also fetch mail that a provider has queued for the
// organisation, with commands such as ETRN and ATRN. Of the connector's bridgeheads, which are the servers that send over
// it, only one should do that.

// Turn returns the bridgehead whose turn it is to fetch mail for a connector. Only servers that are up and accept mail
// qualify. The choice is the first of them whose link to the provider works, or else simply the first. Nodes with the same
// link state therefore agree without asking each other. ok is false if no server qualifies, or if the connector is unknown,
// disabled or hard-drained.
func (r *Route) Turn(connectorGUID mail.GUID) (server mail.GUID, ok bool) {
	s := r.current.Load()
	connector := s.table.Connector(routing.GUID(connectorGUID))
	if connector == nil || !takesNewMail(connector) {
		return mail.GUID{}, false
	}
	var fallback mail.GUID
	hasFallback := false
	for _, bridgehead := range connector.Bridgeheads {
		if s.isDown(bridgehead.Server) || s.refusesMail(bridgehead.Server) {
			continue
		}
		if bridgehead.Up {
			return mail.GUID(bridgehead.Server), true
		}
		if !hasFallback {
			fallback = mail.GUID(bridgehead.Server)
			hasFallback = true
		}
	}
	return fallback, hasFallback
}

// refusesMail reports whether a server would refuse the mail that it fetched, because it is hard-drained or has announced
// that it takes no mail for now.
func (s *snapshot) refusesMail(guid routing.GUID) bool {
	server := s.table.Server(guid)
	return server != nil && (server.Drain == routing.DrainHard || server.Refusal != "")
}

// Provider returns the hop to the host from which a connector fetches mail. The hop has the connector's options, and the
// host and the credentials of its settings for fetching.
func (r *Route) Provider(connector directory.SMTPConnector, fetching directory.Dequeuing) mail.Hop {
	s := r.current.Load()
	outbound := s.outboundFor(connector.GUID)
	hop := mail.Hop{
		Kind:          mail.HopSmartHost,
		Name:          "provider " + fetching.Host,
		Hosts:         []string{fetching.Host},
		Connector:     connector.GUID,
		ConnectorName: connector.Name,
		TableVersion:  s.table.Version(),
		Options:       outbound.optionsFor(connector.Spec),
	}
	outbound.setVirtualServer(&hop)
	setCredentials(&hop.Options, fetching.Credentials, hop.Hosts)
	// The connector's implicitTls describes the port of its smart hosts. A separate host and ATRN have ports of their own.
	if connector.Spec.GetDequeue().GetHost() != "" || fetching.Method == directoryv1.DequeueMethod_DEQUEUE_METHOD_ATRN {
		hop.Options.ImplicitTLS = false
	}
	return hop
}
