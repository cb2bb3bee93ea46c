package simulate

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/local"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// SessionOf returns a session that a node has recorded, still without recipients and size. ok is false if the record is damaged.
func SessionOf(r *trackingv1.ClientSession) (_ Session, ok bool) {
	client, badClient := netip.ParseAddr(r.GetClient())
	local, badLocal := netip.ParseAddrPort(r.GetLocal())
	if local.Addr().IsUnspecified() {
		local = netip.AddrPortFrom(netip.Addr{}, local.Port())
	}
	recorded := &vserver.Recorded{
		Habits: smtpd.ParseHabits(r.GetHabits()), OwnAddress: r.GetOwnAddress(), Source: r.GetSource(), APIKey: r.GetApiKey(), Principal: r.GetPrincipal(),
	}
	if r.GetProxy() != "" {
		recorded.Proxy, _ = netip.ParseAddr(r.GetProxy())
	}
	return Session{Local: local, Attempt: vserver.Attempt{
		Client: client.WithZone(""), Name: r.GetHostName(), NameKnown: r.HostName != nil, Hello: r.GetHello(),
		Account: r.GetAccount(), Mechanism: r.GetMechanism(), Sender: r.GetSender(), Recorded: recorded,
	}}, badClient == nil && badLocal == nil
}

// entranceOf returns the index of the virtual server that takes a session, or -1.
func (s *Server) entranceOf(session *Session) int {
	if session.Recorded == nil || !session.Recorded.Habits.Has(smtpd.API) {
		i, _ := s.chooser.Choose(session.Local, session.Client)
		return i
	}
	return slices.IndexFunc(s.entrances, func(e *Entrance) bool {
		return slices.ContainsFunc(e.Spec.GetApi().GetBindings(), func(b string) bool { return directory.Overlap(directory.ParseBinding(b), session.Local) })
	})
}

// noteDoubt remembers a rule that might stop the present message, if more of it were known.
func (c *Cluster) noteDoubt(r *mailrule.Rule) {
	if _, stops := fates[r.Effect]; !stops || c.doubts == nil {
		return
	}
	c.doubt(vserver.Doubt{On: "the content of their mail, which MailRule/" + r.Name + " tests", Value: fmt.Sprint(r.Filter, r.Effect)})
}

// noteQuota remembers a mailbox that might be too full for the present message.
func (c *Cluster) noteQuota(t mail.Target) {
	if c.doubts == nil {
		return
	}
	if q := c.quotaOf(t); q != (local.Quota{}) {
		c.doubt(vserver.Doubt{On: "how full the mailboxes with a quota are", Value: fmt.Sprint(t.Address, q)})
	}
}

func (c *Cluster) quotaOf(t mail.Target) local.Quota {
	o, _, _ := c.dir.Lookup(t.Address.Key()) // The categorizer reports a failed lookup.
	return local.QuotaOf(o)
}

func (c *Cluster) doubt(d vserver.Doubt) {
	if !slices.Contains(*c.doubts, d) {
		*c.doubts = append(*c.doubts, d)
	}
}
