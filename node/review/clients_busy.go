package review

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// A node records only a few senders and recipients of each client. That is enough for a change that judges the client,
// and not for one that judges its addresses.

// reportBusyClients names the clients whose unrecorded mail the change could stop, unless they are among the hits.
func (c *comparison) reportBusyClients(records map[string]*trackingv1.GetDeviceRecordsResponse, hits clientHits) {
	ofAll := slices.ContainsFunc(c.changes, singlesOutMail)
	newSendAs := map[string]bool{}
	for _, ch := range c.changes {
		if is := ch.After.GetAccount(); is != nil {
			newSendAs[ch.Key().Name] = !slices.Equal(ch.Before.GetAccount().GetSendAs(), is.GetSendAs())
		}
	}
	busy := map[recentClient]bool{}
	for _, answer := range records {
		sessions := map[recentClient][]*trackingv1.ClientSession{}
		for _, r := range answer.GetSessions() {
			if s, ok := simulate.SessionOf(r); ok && (ofAll || newSendAs[s.Account]) {
				client := recentClient{s.Account, s.Client}
				sessions[client] = append(sessions[client], r)
			}
		}
		for client, list := range sessions {
			if devices.MayBeSample(list) {
				busy[client] = true
			}
		}
	}
	for _, clients := range hits {
		for client := range clients {
			delete(busy, client)
		}
	}
	if len(busy) > 0 {
		c.unknownf("this change may stop other mail of %s (%s), because only a sample of each client's senders and recipients is recorded",
			syntax.Count(len(busy), "busy client"), c.clientNames(slices.SortedFunc(maps.Keys(busy), recentClient.compare)))
	}
}

// singlesOutMail reports whether a change can stop the mail of any one sender or recipient. Neither a sample nor a made-up
// session is likely to have that address.
func singlesOutMail(ch directory.Change) bool {
	if rule := ch.After.GetMailRule(); rule != nil {
		return slices.Contains([]directoryv1.MailRuleAction{
			directoryv1.MailRuleAction_MAIL_RULE_ACTION_REFUSE, directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE,
			directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD, directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD,
		}, rule.GetAction())
	}
	is := addressSettings(ch.After)
	return ch.After.GetMessageFilter() != nil || ch.Before != nil && proto.Size(is) > 0 && !proto.Equal(addressSettings(ch.Before), is)
}

// addressSettings returns the settings of a virtual server or a connector whose effect depends on the addresses of a message.
func addressSettings(o *directory.Object) proto.Message {
	if v := o.GetVirtualServer(); v != nil {
		return &directoryv1.VirtualServer{Checks: v.GetChecks(), SenderPolicy: v.GetSenderPolicy(), RecipientFilter: v.GetRecipientFilter(), Filtering: v.GetFiltering()}
	}
	r := restrictionsOf(o)
	return &directoryv1.Restrictions{AcceptFrom: r.GetAcceptFrom(), RejectFrom: r.GetRejectFrom()}
}
