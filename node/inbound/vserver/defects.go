package vserver

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file tests for defects. A defect is a named fault of a client, a HELO name, a sender or a recipient that an
// entry of the setting checks can refuse, like Postfix's reject_non_fqdn_sender. Each test returns a finding, and the
// zero finding means that the mail does not have the defect. A checkRun is one transaction on its way through the
// checks.
//
// The replies have Postfix's codes and words, so that old searches of the log keep working.

// needsDNS reports whether the test for a defect asks DNS. A callout, which asks the next mail server, does not count.
func needsDNS(d directoryv1.Defect) bool {
	switch d {
	case directoryv1.Defect_DEFECT_INVALID_HELO, directoryv1.Defect_DEFECT_NON_FQDN_HELO, directoryv1.Defect_DEFECT_NON_FQDN_SENDER,
		directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT, directoryv1.Defect_DEFECT_UNAUTH_PIPELINING, directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE,
		directoryv1.Defect_DEFECT_UNLISTED_SENDER, directoryv1.Defect_DEFECT_PREGREET:
		return false
	}
	return !directory.NeedsCallout(d)
}

// dialoguePart is the part of the dialogue that a refusal blames. class is its kind, such as "Sender address", and name
// is its value.
type dialoguePart struct{ class, name string }

// These are the classes of a dialoguePart in Postfix's words.
const classHelo, classSender, classRecipient = "Helo command", "Sender address", "Recipient address"

// clientPart returns the client as "name[address]". It may look up the name.
func (run *checkRun) clientPart() dialoguePart {
	name, _ := run.s.client.host.name()
	return dialoguePart{"Client host", fmt.Sprintf("%s[%s]", cmp.Or(name, "unknown"), run.s.client.ip)}
}

// heloPart returns the name that the client gave in HELO, which is empty if it is not known.
func (run *checkRun) heloPart() dialoguePart {
	name, _ := run.Text(filter.Helo)
	return dialoguePart{classHelo, cmp.Or(name...)}
}

// senderPart returns the envelope sender.
func (run *checkRun) senderPart() dialoguePart {
	return dialoguePart{classSender, run.Envelope.From.String()}
}

// recipientPart returns the recipient that is being checked.
func (run *checkRun) recipientPart() dialoguePart {
	return dialoguePart{classRecipient, run.Recipient.String()}
}

// partOf returns the part that a refusal by a check blames. From DATA on that is the stage. At RCPT it follows from the
// name of the check's list, as with Postfix's restriction lists.
func (run *checkRun) partOf(chk *check) dialoguePart {
	switch {
	case run.stage == stageData:
		return dialoguePart{"Data command", "DATA"}
	case run.stage == stageEnd:
		return dialoguePart{"End-of-data", "END-OF-MESSAGE"}
	case chk.list == "client":
		return run.clientPart()
	case chk.list == "helo":
		return run.heloPart()
	case chk.list == "sender":
		return run.senderPart()
	}
	return run.recipientPart()
}

// rejectionText returns the text of a refusal that blames this part.
func (p dialoguePart) rejectionText(why string) string {
	return fmt.Sprintf("<%s>: %s rejected: %s", p.name, p.class, why)
}

// statusOf returns an enhanced status code without its class, which rejectFinding takes from the reply code.
func statusOf(subject, detail uint16) mail.Status {
	return mail.Status{Subject: subject, Detail: detail}
}

// refusal returns the finding that rejects the mail and blames this part.
func (p dialoguePart) refusal(code int, s mail.Status, why string) finding {
	return rejectFinding(reasonCheck, code, s, p.rejectionText(why))
}

// rejectFinding returns a finding that rejects the mail with a reply. reason is the word for the log and the metric.
func rejectFinding(reason string, code int, s mail.Status, text string) finding {
	s.Class = uint16(code / 100)
	return finding{Action: access.Action{Verb: access.Reject, Code: code, Status: s, Text: text}, reason: reason}
}

// deferIfFailed returns the finding unchanged if cause is nil. Otherwise a lookup has failed and the finding is
// uncertain, so it gets the temporary code 450 and the given verb.
func (f finding) deferIfFailed(cause error, verb access.Verb) finding {
	if cause != nil {
		f.Verb = verb
		f.Code = 450
		f.Status.Class = 4
		f.reason = reasonDNS
		f.cause = cause
	}
	return f
}

// testDefect tests the transaction for one of the defects that a check refuses.
func (run *checkRun) testDefect(chk *check, d directoryv1.Defect) finding {
	s := run.s
	// For `route explain`, the result is supposed if the question lacks the facts. This never applies to real clients.
	if f, isSupposed := s.v.supposed.defect(chk, d); isSupposed {
		return f
	}
	if directory.NeedsZone(d) {
		return run.testListed(chk, d)
	}
	switch d {
	case directoryv1.Defect_DEFECT_INVALID_HELO, directoryv1.Defect_DEFECT_NON_FQDN_HELO:
		return run.heloPart().testHeloSyntax(d)
	case directoryv1.Defect_DEFECT_UNKNOWN_HELO:
		return run.testUnknownHelo()
	case directoryv1.Defect_DEFECT_NON_FQDN_SENDER:
		domainWasAdded := s.conn.Allowances()&smtpd.NoSenderDomain != 0
		return run.senderPart().testUnqualified(s.env.From, domainWasAdded)
	case directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT:
		return run.recipientPart().testUnqualified(run.Recipient, s.conn.RecipientCompleted())
	case directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN:
		return run.testUnknownDomain(run.senderPart(), s.env.From, statusOf(1, 8), 550, mail.StatusSenderNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN:
		return run.testUnknownDomain(run.recipientPart(), run.Recipient, statusOf(1, 2), 556, mail.StatusNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_CLIENT_NAME:
		return run.testUnknownClientName()
	case directoryv1.Defect_DEFECT_UNKNOWN_REVERSE_NAME:
		return run.testUnknownReverseName()
	case directoryv1.Defect_DEFECT_UNLISTED_SENDER:
		return run.testUnlistedSender(chk)
	case directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT:
		return run.testByCallout(chk, run.recipientPart(), run.Recipient, statusOf(1, 1))
	case directoryv1.Defect_DEFECT_UNVERIFIED_SENDER:
		return run.testByCallout(chk, run.senderPart(), s.env.From, statusOf(1, 7))
	case directoryv1.Defect_DEFECT_PREGREET:
		if s.conn.Early() {
			return rejectFinding(reasonCheck, 550, statusOf(5, 1), "Protocol error: the client has spoken before the end of the greeting")
		}
	case directoryv1.Defect_DEFECT_UNAUTH_PIPELINING:
		if s.conn.Hasty() {
			return run.partOf(chk).refusal(503, statusOf(5, 0), "Improper use of SMTP command pipelining")
		}
	case directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE:
		recipients := len(s.env.Recipients)
		if run.stage == stageRcpt {
			recipients++ // The recipient that is being checked is not in the envelope yet.
		}
		if s.env.Null() && recipients > 1 {
			return run.partOf(chk).refusal(550, statusOf(5, 3), "Multi-recipient bounce")
		}
	}
	return finding{}
}

// testUnknownClientName rejects a client whose address has no host name that resolves back to it.
func (run *checkRun) testUnknownClientName() finding {
	c := &run.s.client
	name, err := c.host.name()
	if name != "" {
		return finding{}
	}
	text := fmt.Sprintf("Client host rejected: cannot find your hostname, [%s]", c.ip)
	return rejectFinding(reasonCheck, 450, statusOf(7, 25), text).deferIfFailed(err, access.Reject)
}

// testUnknownReverseName rejects a client whose address has no PTR record.
func (run *checkRun) testUnknownReverseName() finding {
	c := &run.s.client
	_, err := c.host.name() // The lookup also sets reverseName.
	if c.host.reverseName != "" {
		return finding{}
	}
	text := fmt.Sprintf("Client host rejected: cannot find your reverse hostname, [%s]", c.ip)
	return rejectFinding(reasonCheck, 450, statusOf(7, 1), text).deferIfFailed(err, access.Reject)
}

// testHeloSyntax tests the HELO name in p for the defect d, which is an invalid name or one that is not fully
// qualified. A malformed address literal is rejected whatever d is.
func (p dialoguePart) testHeloSyntax(d directoryv1.Defect) finding {
	name := strings.TrimSuffix(p.name, ".")
	_, notAddress := netip.ParseAddr(name)
	switch {
	case p.name == "": // A missing HELO is left to the setting oldDevices.requireHello.
	case strings.HasPrefix(name, "["):
		if !isAddressLiteral(name) {
			return p.refusal(501, statusOf(5, 2), "invalid ip address")
		}
	case d == directoryv1.Defect_DEFECT_INVALID_HELO && !isHostName(name) && notAddress != nil:
		return p.refusal(501, statusOf(5, 2), "Invalid name")
	case d == directoryv1.Defect_DEFECT_NON_FQDN_HELO && !isQualified(name):
		return p.refusal(504, statusOf(5, 2), "need fully-qualified hostname")
	}
	return finding{}
}

// testUnknownHelo rejects a HELO name that has neither an MX record nor an address in DNS. An address literal only has
// to be well formed.
func (run *checkRun) testUnknownHelo() finding {
	p := run.heloPart()
	if p.name == "" || p.name[0] == '[' {
		return p.testHeloSyntax(directoryv1.Defect_DEFECT_UNKNOWN_HELO)
	}
	if records, err := run.mailRecords(strings.TrimSuffix(p.name, ".")); len(records) == 0 {
		return p.refusal(450, statusOf(7, 1), "Host not found").deferIfFailed(err, access.DeferIfPermit)
	}
	return finding{}
}

// testUnqualified rejects an address whose domain is not fully qualified. domainWasAdded says that the client gave no
// domain and the setting oldDevices supplied one. Such an address is rejected too.
func (p dialoguePart) testUnqualified(a mail.Address, domainWasAdded bool) finding {
	if domainWasAdded {
		p.name = a.Local
	} else if a.IsZero() || strings.HasPrefix(a.Domain, "[") || isQualified(mail.DomainKey(a.Domain)) {
		return finding{}
	}
	return p.refusal(504, statusOf(5, 2), "need fully-qualified address")
}

// testUnknownDomain rejects an address whose domain cannot receive mail. A domain without MX records and addresses gets
// 450 with the status unknown, and a domain with a null MX (RFC 7505) gets nullCode with the status null. The
// organisation's own domains and hosts are not looked up, because they need not be in DNS.
func (run *checkRun) testUnknownDomain(p dialoguePart, a mail.Address, unknown mail.Status, nullCode int, null mail.Status) finding {
	conf := run.s.v.deps.Directory.Config()
	if ours, _ := conf.Domain(a.Domain); ours || a.IsZero() || strings.HasPrefix(a.Domain, "[") {
		return finding{}
	}
	own, lookupErr := conf.IsHostAddress(a, run.s.v.deps.Directory.Lookup)
	if own {
		return finding{}
	}
	records, err := run.mailRecords(mail.DomainKey(a.Domain))
	switch {
	case len(records) == 0:
		return p.refusal(450, unknown, "Domain not found").deferIfFailed(cmp.Or(err, lookupErr), access.DeferIfPermit)
	case cmp.Or(records...) == "": // The resolver gives a null MX as an empty record.
		return rejectFinding(reasonNullMX, nullCode, null, p.rejectionText("Domain "+a.Domain+" does not accept mail (nullMX)"))
	}
	return finding{}
}

// mailRecords returns the MX records of a name, or else its A or AAAA records. If it returns none and no error, the
// name has none. An error means that DNS could not tell.
func (run *checkRun) mailRecords(name string) (_ []string, failed error) {
	resolver := run.s.v.deps.Resolver
	if resolver == nil || !isHostName(name) {
		return nil, nil
	}
	for _, kind := range []uint16{dns.TypeMX, dns.TypeA, dns.TypeAAAA} {
		ctx, cancel := context.WithTimeout(run.s.conn.Context(), hostTimeout)
		records, exists, err := resolver.Records(ctx, name, kind)
		cancel()
		isFinal := len(records) > 0 || !exists
		if err == nil && isFinal {
			return records, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, failed
}

// testUnlistedSender rejects a sender that the directory does not know, if its domain is the organisation's or is in
// the check's senderDomains. A domain that is shared with another mail system passes. So do postmaster and
// MAILER-DAEMON, as in Postfix, and our own valid SRS addresses.
func (run *checkRun) testUnlistedSender(chk *check) finding {
	dir := run.s.v.deps.Directory
	sender := run.Envelope.From
	ours, shared := dir.Config().Domain(sender.Domain)
	ours = ours || slices.ContainsFunc(chk.senderDomains, func(pattern string) bool { return filter.Glob(pattern, sender.Domain) })
	if !ours || shared {
		return finding{}
	}
	if isPostmaster(sender) || strings.EqualFold(sender.Local, "MAILER-DAEMON") {
		return finding{}
	}
	if _, isSRS, invalid := dir.Config().ReverseSRS(sender, time.Now()); isSRS && invalid == nil {
		return finding{}
	}
	_, found, err := dir.Config().Find(sender, dir.Lookup)
	if err != nil {
		f := run.senderPart().refusal(451, statusOf(3, 0), "Temporary lookup failure")
		f.cause = err
		return f
	}
	if !found {
		return run.senderPart().refusal(550, statusOf(1, 0), "User unknown")
	}
	return finding{}
}

// senderMX returns the IP addresses of the hosts that take mail for the sender's domain, for conditions that compare
// them. As in Postfix, a lookup that fails finds none.
func (run *checkRun) senderMX() (addresses []string) {
	const mostHosts = 10
	domain := mail.DomainKey(run.Envelope.From.Domain)
	if strings.HasPrefix(domain, "[") {
		return []string{strings.TrimPrefix(strings.Trim(strings.ToLower(domain), "[]"), "ipv6:")}
	} else if !isHostName(domain) {
		return nil
	}
	ctx, cancel := context.WithTimeout(run.s.conn.Context(), 2*hostTimeout)
	defer cancel()
	resolver := run.s.v.deps.Resolver
	hosts, exists, err := resolver.Records(ctx, domain, dns.TypeMX)
	if err == nil && exists && len(hosts) == 0 {
		hosts = []string{domain}
	}
	for _, host := range hosts[:min(len(hosts), mostHosts)] {
		if host != "" { // The empty host is a null MX.
			four, _, _ := resolver.Records(ctx, host, dns.TypeA)
			six, _, _ := resolver.Records(ctx, host, dns.TypeAAAA)
			addresses = slices.Concat(addresses, four, six)
		}
	}
	return addresses
}
