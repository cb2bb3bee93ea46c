package vserver

import (
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

// arrival is a client before the greeting. Its methods are the entries of connectOrder.
type arrival struct {
	v      *virtual
	conn   *smtpd.Conn
	client client
}

// Greet implements smtpd.Greeter.
func (v *virtual) Greet(c *smtpd.Conn) error {
	r := v.rules.Load()
	if err := r.order.connect.decide(arrival{v, c, v.clientOf(c)}, r); err != nil {
		return v.refuse(v.log, "smtp_connection_refused", err, zap.Stringer("client", c.RemoteAddr()))
	}
	return nil
}

// bySMTP is false for a request of the mail API. A request may ask for a state, or repeat a message
// that only this node knows, so a pause or a drain refuses it only at MAIL.
func (a arrival) bySMTP() bool { return a.conn.Request() == nil }

// needOrganization refuses while nothing is known of the organisation, because every answer would be a guess.
func (a arrival) needOrganization(*rules) error {
	if !a.v.deps.Directory.Config().HasOrganization() {
		return denyNotReady()
	}
	return nil
}

func (a arrival) refuseWhilePaused(r *rules) error {
	if r.paused && a.bySMTP() {
		return denyPaused()
	}
	return nil
}

// refuseWhileDrained acts only where no node can sign in. Elsewhere only MAIL tells that a client is no node.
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

// refuseUnlisted is for requests of the mail API. For SMTP, the socket has chosen the virtual server by its clients.
func (a arrival) refuseUnlisted(r *rules) error {
	if !a.bySMTP() && !r.inClients(a.client.ip) {
		return denyUnlistedClient()
	}
	return nil
}

func (a arrival) controlConnection(r *rules) error {
	if a.conn.Turned() { // this node has called the provider
		return nil
	}
	return r.admission.byConnectionControl(a.client)
}

func (a arrival) admitOnlyRelayClients(r *rules) error {
	if a.conn.Turned() {
		return nil
	}
	return r.admission.byPreset(a.client)
}

func (a arrival) limitConnectionRate(r *rules) error {
	if a.conn.Turned() || !a.bySMTP() {
		return nil
	}
	return a.v.countConnection(r, a.conn)
}
