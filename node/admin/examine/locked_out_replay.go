package examine

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/simulate"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// earlierMail replays the accepted mail of a refused client against the present configuration. That tells a change of
// ours from a mistake of the client, and ends the finding as soon as the change is undone.
type earlierMail struct {
	server *simulate.Server
	client devices.FormerClient
}

// isAllRefused reports whether a setting refuses the client's earlier mail whatever its size. An address is not refused
// while another of its senders is still trusted, as behind a NAT router.
func (m earlierMail) isAllRefused(ctx context.Context) (setting string, refused bool) {
	if vserver.BlamesMessage(statusOf(m.client.Refusal.GetReply())) {
		return "", false
	}
	for _, recorded := range m.client.Sessions {
		trial := m.try(ctx, recorded, false)
		if trial == nil {
			continue
		}
		outcomes := slices.Concat(trial.Outcomes...)
		isTrusted := trial.Trusted || recorded.GetAccount() != ""
		somePass := slices.ContainsFunc(outcomes, func(o simulate.Outcome) bool { return o.Fate != simulate.Refused })
		i := slices.IndexFunc(outcomes, func(o simulate.Outcome) bool {
			return refusesClient(o) && (!somePass || !isTrusted || settingOf(o) == "relay")
		})
		if i >= 0 {
			setting, refused = settingOf(outcomes[i]), true
		} else if !trial.Whole && isTrusted {
			return "", false
		}
	}
	return setting, refused
}

// refusesClient is false without a setting, as for a disabled account, a stopped virtual server or a closed port.
func refusesClient(o simulate.Outcome) bool {
	setting := settingOf(o)
	return o.Fate == simulate.Refused && setting != "" && !vserver.IsPause(setting) && !vserver.BlamesMessage(statusOf(o.Text))
}

// mayMeetRefusal reports whether mail like the client's earlier mail would meet its last refusal, or a replay cannot tell.
func (m earlierMail) mayMeetRefusal(ctx context.Context) bool {
	refusal := m.client.Refusal
	if !refusal.GetMayRelay() {
		return false
	}
	status := statusOf(refusal.GetReply())
	isSame := func(o simulate.Outcome) bool {
		// A replay reads no content, so it finds the size limit of a connector only in the queue.
		return o.Fate == simulate.Refused && settingOf(o) == refusal.GetSetting() && statusOf(o.Text) == status ||
			o.Fate == simulate.Bounced && o.Reason == simulate.ReasonSize && o.Status == status
	}
	kind, _, _ := strings.Cut(refusal.GetSetting(), "[")
	isUndecided := func(d vserver.Doubt) bool { return kind != "" && d.Setting == kind }
	return slices.ContainsFunc(m.client.Sessions, func(recorded *trackingv1.ClientSession) bool {
		if kind == "sendAs" && !strings.EqualFold(recorded.GetSender(), refusal.GetSender()) {
			return false // The user has chosen another sender address.
		}
		trial := m.try(ctx, recorded, true)
		if trial == nil {
			return false
		}
		return refusal.GetForContent() || slices.ContainsFunc(trial.Doubts, isUndecided) || slices.ContainsFunc(slices.Concat(trial.Outcomes...), isSame)
	})
}

// try replays a session, as its largest message or as one without a size. It returns nil if the session does not count.
func (m earlierMail) try(ctx context.Context, recorded *trackingv1.ClientSession, largest bool) *simulate.Trial {
	session, ok := simulate.SessionOf(recorded)
	if !ok {
		return nil
	}
	for _, to := range recorded.GetRecipients() {
		session.Recipients = append(session.Recipients, to.GetAddress())
		if largest {
			session.Size = max(session.Size, to.GetSize())
		}
	}
	trial := m.server.Try(ctx, session)
	if trial.Entrance != nil && blocksByItself(trial.Entrance.VirtualServer, m.client) {
		return nil
	}
	return trial
}

// blocksByItself reports whether an administrator has put this very address on the block list of a virtual server.
func blocksByItself(v directory.VirtualServer, c devices.FormerClient) bool {
	control := v.Spec.GetConnectionControl()
	return !control.GetOnly() && directory.ListsByItself(control.GetNetworks(), c.Address)
}

// settingOf names the setting behind an outcome as a real refusal would.
func settingOf(o simulate.Outcome) string {
	switch {
	case o.Reason == simulate.ReasonNoClient:
		return "clients"
	case o.Rule != "":
		return cmp.Or(o.Setting, vserver.RuleSetting(o.Rule))
	}
	return o.Setting
}

func statusOf(reply string) mail.Status {
	r, _ := mail.ParseReply(reply)
	return r.Status
}
