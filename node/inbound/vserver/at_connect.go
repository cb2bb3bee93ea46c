package vserver

import (
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

// This file decides whether a new connection is greeted or refused. Each method with a *rules parameter is an entry of
// connectOrder in order.go. It returns nil to pass the client on to the next entry, or the refusal.
//
// A node is another server of this cluster. A turned connection is one that this node opened to fetch mail from a
// provider (ATRN), and on which the provider now acts as the client. The mail API submits mail by HTTPS or gRPC.

// arrival is a client that has connected to the virtual server v and has not been greeted yet.
type arrival struct {
	v      *virtual
	conn   *smtpd.Conn
	client client
}

// Greet implements smtpd.Greeter. It returns nil if the client may be greeted. Otherwise it logs, counts and returns
// the refusal.
func (v *virtual) Greet(c *smtpd.Conn) error {
	r := v.rules.Load()
	if err := r.order.connect.decide(arrival{v, c, v.clientOf(c)}, r); err != nil {
		return v.refuse(v.log, "smtp_connection_refused", err, zap.Stringer("client", c.RemoteAddr()))
	}
	return nil
}

// bySMTP reports whether the client speaks SMTP, as opposed to the mail API. An API request may only ask for the state
// of a message, or repeat a message that only this node knows, so a pause or a drain refuses it no earlier than at
// MAIL.
func (a arrival) bySMTP() bool { return a.conn.Request() == nil }

// needOrganization refuses all clients until the node has read the organisation's configuration, because every answer
// would be a guess.
func (a arrival) needOrganization(*rules) error {
	if !a.v.deps.Directory.Config().HasOrganization() {
		return denyNotReady()
	}
	return nil
}

// refuseWhilePaused refuses SMTP clients while an administrator has paused the virtual server.
func (a arrival) refuseWhilePaused(r *rules) error {
	if r.paused && a.bySMTP() {
		return denyPaused()
	}
	return nil
}

// refuseWhileDrained refuses SMTP clients while this node is drained, which means that it takes new mail only from
// other nodes. It acts only if nodes cannot sign in at this virtual server (noIntegrated). Elsewhere the client may yet
// prove to be a node, so the refusal waits for MAIL.
func (a arrival) refuseWhileDrained(r *rules) error {
	mayBeNode := !r.noIntegrated
	if mayBeNode || !a.bySMTP() || a.conn.Turned() {
		return nil
	}
	if a.v.deps.isDrained() {
		return denyDrained()
	}
	return nil
}

// refuseUnlisted refuses an API request from an address that the setting clients does not list. An SMTP client has met
// that test already, when the socket chose its virtual server.
func (a arrival) refuseUnlisted(r *rules) error {
	if !a.bySMTP() && !r.inClients(a.client.ip) {
		return denyUnlistedClient()
	}
	return nil
}

// controlConnection applies the allow list or deny list of the setting connectionControl.
func (a arrival) controlConnection(r *rules) error {
	if a.conn.Turned() { // This node has chosen to call the provider.
		return nil
	}
	return r.admission.byConnectionControl(a.client)
}

// admitOnlyRelayClients refuses clients that are not listed for relaying, if the virtual server has the preset relay.
func (a arrival) admitOnlyRelayClients(r *rules) error {
	if a.conn.Turned() {
		return nil
	}
	return r.admission.byPreset(a.client)
}

// limitConnectionRate counts a new SMTP connection towards the rate limits, and refuses it if it exceeds one.
func (a arrival) limitConnectionRate(r *rules) error {
	if a.conn.Turned() || !a.bySMTP() {
		return nil
	}
	return a.v.countConnection(r, a.conn)
}
