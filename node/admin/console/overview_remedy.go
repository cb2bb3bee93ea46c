package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// remedyButton stands below a finding in place of its command. It leads to a page that changes nothing yet.
type remedyButton struct {
	Text, Link string
	// roles may press the button, and so may the roles that include one of them.
	roles []trust.Role
	// List leads to the messages that the button would act on.
	List string
	// cure replaces a cure that has commands among its words.
	cure string
}

// buttonFor returns nil if there is no remedy, or one that only a newer node knows. The finding then keeps its command.
func buttonFor(r *doctor.Remedy) *remedyButton {
	only := func(roles ...trust.Role) []trust.Role { return roles }
	show := func(text, to string) *remedyButton {
		return &remedyButton{Text: text, Link: to, roles: only(trust.RoleViewer)}
	}
	switch r.GetKind() {
	case doctor.ShowMap:
		return show("Open the map", "/map")
	case doctor.ShowNodes:
		return show("Show the nodes", "/nodes")
	case doctor.ShowQueues:
		return show("Show the queues", "/queues")
	case doctor.ShowMessages:
		return show("Show the messages", link("/queues/messages", "filter", r.GetFilter()))
	case doctor.ShowRateLimits:
		return show("Show the senders", link("/traffic", "table", "limits", "since", "24h"))
	case doctor.Retry:
		return &remedyButton{Text: "Retry the mail…", roles: only(trust.RoleOperator), List: link("/queues/messages", "filter", r.GetFilter()),
			Link: link("/queues/act", "verb", "retry", "of", "queues", "scope", "all", "filter", cmp.Or(r.GetFilter(), allQueues))}
	case doctor.Resend:
		return &remedyButton{Text: "Resend the mail…", roles: only(trust.RoleOperator, trust.RoleHelpDesk),
			List: link("/queues/messages", "node", r.GetNode(), "queue", mail.QueueFailed, "filter", r.GetFilter()),
			Link: link("/queues/act", "verb", "resend", "of", "messages", "scope", "all", "node", r.GetNode(), "queue", mail.QueueFailed, "filter", r.GetFilter()),
			cure: "Fix the cause, then resend the mail. Delete the messages that nobody needs."}
	case doctor.Undrain:
		if r.GetGroup() != "" {
			return &remedyButton{Text: "Undrain the routing group…", roles: only(trust.RoleAdmin), Link: groupDrainLink(r.GetGroup()) + "?mode=none"}
		}
		return &remedyButton{Text: "Undrain the node…", roles: only(trust.RoleAdmin), Link: nodeLink(r.GetNode()) + "/drain?mode=none"}
	case doctor.AllowDevice:
		return &remedyButton{Text: "Allow this device…", roles: only(trust.RoleHelpDesk), Link: link("/tasks/device", "address", r.GetClient()),
			cure: "If " + r.GetClient() + " is a device of yours, allow it. Its queued mail stays untrusted, and doctor " +
				"on the command line says how to send it. If the virtual server receives no Internet mail, also set relay.only."}
	case doctor.SetPassword:
		return &remedyButton{Text: "Set a password…", roles: only(trust.RoleHelpDesk), Link: "/tasks/password",
			cure: "Give a long random password to each account whose password a person has chosen."}
	case doctor.AddChannel:
		return &remedyButton{Text: "Add a channel…", roles: only(trust.RoleAdmin), Link: "/tasks/channel",
			cure: "Add a channel that sends alerts by mail. The manual's page monitoring.md has the steps for chats and heartbeats."}
	}
	return nil
}

// MayPress reports whether the person gets a button.
func (s scene) MayPress(b *remedyButton) bool { return slices.ContainsFunc(b.roles, s.role.Includes) }

// Whose tells a person who lacks the button whom to ask.
func (b *remedyButton) Whose() string {
	var names []string
	for _, role := range b.roles {
		names = append(names, string(role))
	}
	return "This needs the role " + strings.Join(names, " or ") + "."
}

// dropCommands takes the commands out of a finding that gets a button.
func dropCommands(f *doctorv1.Finding) {
	if b := buttonFor(f.GetRemedy()); b != nil {
		f.Cure, f.Paste = cmp.Or(b.cure, f.GetCure()), ""
	}
}
