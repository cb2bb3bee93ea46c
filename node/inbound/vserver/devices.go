package vserver

import (
	"net/netip"
	"time"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// DeviceRecorder keeps the records behind `postroadctl device list`. Its methods must not block.
type DeviceRecorder interface {
	Accepted(netip.Addr, *trackingv1.Sent)
	Refused(netip.Addr, *trackingv1.RefusedClient)
}

// recordSender records an accepted message of a client that may relay by its address. With
// allExcept, that would be most of the Internet.
func (s *session) recordSender() {
	if !s.trusted || s.v.deps.Devices == nil || s.conn.Turned() || s.rules().relay.allExcept {
		return
	}
	m := &trackingv1.Sent{LastUnix: time.Now().Unix(), Bytes: s.env.Size, Hello: s.conn.Hostname(), Sender: s.env.From.String(), VirtualServer: s.v.name}
	if used := s.headerAllowances | s.conn.Allowances(); used != 0 {
		for _, a := range allowances() {
			if used&a.Allowances != 0 {
				m.Needs = append(m.Needs, a.name)
			}
		}
	}
	s.v.deps.Devices.Accepted(s.client.ip.Unmap().WithZone(""), m)
}

// recordRefused records a refusal that keeps a client of the site from sending. A temporary refusal
// does not, and neither does one that follows accepted mail.
func (v *virtual) recordRefused(c *smtpd.Conn, x smtpd.Exchange, e *mail.Event) {
	if v.deps.Devices == nil || x.Code/100 == 4 && x.Lacks == 0 || c.Turned() {
		return
	}
	ip, relay, s := c.ClientIP().Unmap().WithZone(""), &v.rules.Load().relay, sessionOf(c)
	listed := !relay.allExcept && relay.list.hasAddress(ip)
	switch {
	case s != nil && (s.client.isNode || s.acceptedOctets > 0):
	case listed || directory.IsSiteAddress(ip) && suggestsDevice(x, e):
		v.deps.Devices.Refused(ip, &trackingv1.RefusedClient{
			LastUnix: time.Now().Unix(), VirtualServer: v.name, Reply: e.Detail, Hello: c.Hostname(), Sender: e.Sender, MayRelay: listed,
		})
	}
}

// suggestsDevice says whether a refusal of an untrusted client is a reason to offer it as a device. Mail
// programs sign in. Unknown recipients and bad content are the daily refusals of a gateway that
// brings Internet mail, and allowing that gateway could open the relay to the Internet.
func suggestsDevice(x smtpd.Exchange, e *mail.Event) bool {
	ofTheMessage := e.Command == "DATA" || e.Command == "BDAT" || e.Status == mail.StatusUnknownUser.String()
	return e.Account == "" && e.Command != "AUTH" && (!ofTheMessage || x.Lacks != 0)
}
