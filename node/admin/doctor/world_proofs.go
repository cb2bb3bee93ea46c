package doctor

import "fmt"

// STSPolicy is the MTA-STS policy that a domain announces.
type STSPolicy struct {
	// Unknown is why DNS did not tell whether the domain announces a policy.
	Unknown string
	// Unreadable is why senders find no policy.
	Unreadable string
	Enforced   bool
	// Unlisted are the MX hosts that lead to this node and are not in the policy.
	Unlisted []string
	// Untrusted is why the certificate of Object does not prove that it is the MX host.
	Object, Untrusted string
}

func (d Domain) judgePolicy() (found []Finding) {
	p := d.Policy
	if p == nil {
		return nil
	}
	if p.Unknown != "" {
		return d.unanswered([]string{MTASTS}, p.Unknown)
	}
	add := func(text, cure, paste string) {
		if p.Enforced {
			text += " Senders that use MTA-STS defer their mail."
		}
		found = append(found, Finding{
			Code: MTASTS, Result: failIf(p.Enforced), Object: d.Name, Text: text, Cure: cure, Paste: paste, DependsOn: []string{p.Object},
		})
	}
	show := "postroadctl tls publish " + d.Name
	if p.Enforced {
		show += " --mode enforce"
	}
	if p.Unreadable != "" {
		add(fmt.Sprintf("The domain announces an MTA-STS policy that the node cannot read: %.300q.", p.Unreadable),
			"Serve the policy and publish the record that this command prints, or remove the TXT record at _mta-sts."+d.Name+".", show)
	}
	if len(p.Unlisted) > 0 {
		add(fmt.Sprintf("The MTA-STS policy does not list the MX host %s.", firstFew(p.Unlisted)),
			"Serve the policy and publish the record that this command prints.", show)
	}
	if p.Untrusted != "" {
		add(fmt.Sprintf("The certificate of %s does not satisfy the MTA-STS policy: %s.", p.Object, p.Untrusted),
			"Set tls.certificateFile to a certificate for the MX host's name from a public authority, with its whole chain.", "")
	}
	return found
}

// TLSAHost is a name of this node that has TLSA records, or for which DNS gave no answer.
type TLSAHost struct {
	Name, Object string
	Unknown      string
	// Mismatch is why the records refuse the certificate. Record is the data that would match it, and
	// is empty if the virtual server offers no STARTTLS.
	Mismatch, Record string
}

// JudgeTLSA judges the check TLSA.
func JudgeTLSA(hosts []TLSAHost) (found []Finding) {
	if len(hosts) == 0 {
		return []Finding{Skipped(TLSA, "No name of the node has a TLSA record.")}
	}
	for _, h := range hosts {
		f := Finding{Code: TLSA, Result: Fail, Object: h.Name, DependsOn: []string{h.Object}}
		switch {
		case h.Unknown != "":
			f = unanswered(TLSA, h.Name, h.Unknown)
		case h.Record == "":
			f.Text = fmt.Sprintf("The host has TLSA records, but %s offers no STARTTLS. Senders that use DANE defer their mail.", h.Object)
			f.Cure = "Offer STARTTLS, or remove the TLSA records."
		case h.Mismatch != "":
			f.Text = fmt.Sprintf("Senders that use DANE defer their mail for %s: %s.", h.Object, h.Mismatch)
			f.Cure = "Publish this record."
			f.Paste = fmt.Sprintf("_25._tcp.%s. IN TLSA %s", h.Name, h.Record)
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
