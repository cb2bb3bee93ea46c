package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// RefusedSender is a held message whose sender may be the cause of the refusal.
type RefusedSender struct {
	// Original is the envelope sender of the queued message.
	Original string
	// Policy describes the connector's sender policy, and Rule names the rewrite rule for the sender. Each may be empty.
	Policy, Rule string
	// Sender is the address that the rule gives. It may be empty for an untrusted client.
	Sender string
	// Client is the address of an untrusted client of VirtualServer, whose mail the rule leaves alone.
	// It is empty if the rule has applied.
	Client, VirtualServer string
	// ExemptedBy names the sender rule of the connector, if the mail has kept its sender and no policy permits it.
	ExemptedBy string
}

// suggestSenderPolicy adds to a fix how a connector can replace a refused sender.
func suggestSenderPolicy(f *Finding, connector, sender string) {
	if connector == "" || sender == "" {
		return
	}
	const field = "senderPolicy.replaceWith"
	fix := fmt.Sprintf("%s The refused mail is from %s. To replace such senders with an address that the provider accepts, ", f.Cure, sender)
	f.Cure = fix + "run `" + directory.PatchCommand(directory.Key{Kind: directory.KindSMTPConnector, Name: connector}, field+"=ADDRESS") + "`."
	f.InPod = &Variant{Cure: fix + setInValues("the SMTPConnector "+connector, field, "that address") + ".", Paste: f.Paste}
}

// explain names the sender. If a rewrite rule or a sender policy exists, it replaces the general advice to write a rule.
func (s RefusedSender) explain(f *Finding, connector string) {
	switch {
	case s.Client != "":
		s.explainUntrusted(f, connector)
	case s.ExemptedBy != "":
		f.Cure += fmt.Sprintf(" The refused mail is from %s, and MailRule/%s may exempt it. Allow that sender at the provider, "+
			"or remove the exemption from the rule.", s.Original, s.ExemptedBy)
	case s.Policy != "":
		f.Text += fmt.Sprintf(" The refused mail is from %s. The sender policy of %s %s.", cmp.Or(s.Original, "<>"), connector, s.Policy)
		f.Cure = "Allow these senders at the provider, for example with Send As or a verified domain, or correct senderPolicy of SMTPConnector/" +
			connector + ". Queued mail is then sent automatically; a manual retry is optional."
	case s.Rule == "":
		suggestSenderPolicy(f, connector, s.Original)
	default:
		f.Text += fmt.Sprintf(" The rule %s already rewrites the sender to %s.", s.Rule, s.Sender)
		f.Cure = fmt.Sprintf("Allow %s as a sender at the provider, or correct the address in MailRule/%s. If the rule covers only some mail or "+
			"some header fields, widen it. Queued mail is then sent automatically; a manual retry is optional.", s.Sender, s.Rule)
	}
}

func (s RefusedSender) explainUntrusted(f *Finding, connector string) {
	by := "the rule " + s.Rule
	if s.Policy != "" {
		by = "the sender policy"
	}
	f.Text += fmt.Sprintf(" The client %s is not in the relay networks, so %s does not rewrite its sender.", s.Client, by)
	f.Cure = fmt.Sprintf("If %s is a device of yours, run `postroadctl device allow NAME %[1]s --virtual-server %s`. "+
		"If that virtual server receives no Internet mail, also set relay.only, so that such devices are refused.", s.Client, s.VirtualServer)
	f.Remedy = &Remedy{Kind: AllowDevice, Client: s.Client}
	if s.Sender == "" || connector == "" {
		return
	}
	f.Cure += " The queued mail stays untrusted. To send it, apply this rule, retry the mail, and delete the rule again:"
	*f = f.adding(fmt.Sprintf("{kind: MailRule, name: untrusted-%s, spec: {match: %q, action: rewrite, addresses: [{to: %q}], keepInReplyTo: true}}",
		strings.Trim(strings.NewReplacer(".", "-", ":", "-").Replace(s.Client), "-"),
		fmt.Sprintf("connector = %s and submitter = stranger and client = %s", connector, s.Client), s.Sender))
}
