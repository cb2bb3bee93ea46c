package doctor

import (
	"fmt"
	"strings"
)

// RefusedSender is a held message whose sender a rewrite rule has changed, or was not allowed to change.
type RefusedSender struct {
	Rule string
	// Sender is the address that the rule gives. It may be empty for an untrusted client.
	Sender string
	// Client is the address of an untrusted client of VirtualServer, whose mail the rule leaves alone.
	// It is empty if the rule has applied.
	Client, VirtualServer string
}

// explain replaces the general advice to write a rewrite rule, because the rule exists.
func (s RefusedSender) explain(f *Finding, connector string) {
	if s.Client == "" {
		f.Text += fmt.Sprintf(" The rule %s already rewrites the sender to %s.", s.Rule, s.Sender)
		f.Cure = fmt.Sprintf("Allow %s as a sender at the provider, or correct the address in MailRule/%s. If the rule covers only some mail or "+
			"some header fields, widen it. The mail then leaves by itself.", s.Sender, s.Rule)
		return
	}
	f.Text += fmt.Sprintf(" The client %s is not in the relay networks, so the rule %s does not rewrite its sender.", s.Client, s.Rule)
	f.Cure = fmt.Sprintf("If %s is a device of yours, run `postroadctl device allow NAME %[1]s --virtual-server %s`. "+
		"If that virtual server receives no Internet mail, also set relay.only, so that such devices are refused.", s.Client, s.VirtualServer)
	f.Remedy = &Remedy{Kind: AllowDevice, Client: s.Client}
	if s.Sender == "" || connector == "" {
		return
	}
	f.Cure += " The waiting mail stays untrusted. To send it, apply this rule, retry the mail, and delete the rule again:"
	*f = f.adding(fmt.Sprintf("{kind: MailRule, name: untrusted-%s, spec: {match: %q, action: rewrite, addresses: [{to: %q}], keepInReplyTo: true}}",
		strings.Trim(strings.NewReplacer(".", "-", ":", "-").Replace(s.Client), "-"),
		fmt.Sprintf("connector = %s and submitter = stranger and client = %s", connector, s.Client), s.Sender))
}
