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

// The replies in this file have Postfix's codes and words, so that old searches of the log keep working.

// needsDNS says whether a defect is found by asking DNS.
func needsDNS(d directoryv1.Defect) bool {
	switch d {
	case directoryv1.Defect_DEFECT_INVALID_HELO, directoryv1.Defect_DEFECT_NON_FQDN_HELO, directoryv1.Defect_DEFECT_NON_FQDN_SENDER,
		directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT, directoryv1.Defect_DEFECT_UNAUTH_PIPELINING, directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE,
		directoryv1.Defect_DEFECT_UNLISTED_SENDER, directoryv1.Defect_DEFECT_PREGREET:
		return false
	}
	return !directory.NeedsCallout(d)
}

// dialoguePart is the part of the dialogue that a refusal names.
type dialoguePart struct{ class, name string }

const classHelo, classSender, classRecipient = "Helo command", "Sender address", "Recipient address"

func (run *checkRun) clientPart() dialoguePart {
	name, _ := run.s.client.host.name()
	return dialoguePart{"Client host", fmt.Sprintf("%s[%s]", cmp.Or(name, "unknown"), run.s.client.ip)}
}

func (run *checkRun) heloPart() dialoguePart {
	name, _ := run.Text(filter.Helo)
	return dialoguePart{classHelo, cmp.Or(name...)}
}

func (run *checkRun) senderPart() dialoguePart {
	return dialoguePart{classSender, run.Envelope.From.String()}
}
func (run *checkRun) recipientPart() dialoguePart {
	return dialoguePart{classRecipient, run.Recipient.String()}
}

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

func (p dialoguePart) rejectionText(why string) string {
	return fmt.Sprintf("<%s>: %s rejected: %s", p.name, p.class, why)
}

func statusOf(subject, detail uint16) mail.Status {
	return mail.Status{Subject: subject, Detail: detail}
}

func (p dialoguePart) refusal(code int, s mail.Status, why string) finding {
	return rejectFinding(reasonCheck, code, s, p.rejectionText(why))
}

func rejectFinding(reason string, code int, s mail.Status, text string) finding {
	s.Class = uint16(code / 100)
	return finding{Action: access.Action{Verb: access.Reject, Code: code, Status: s, Text: text}, reason: reason}
}

// deferIfFailed makes a refusal temporary if DNS has failed.
func (f finding) deferIfFailed(cause error, verb access.Verb) finding {
	if cause != nil {
		f.Verb, f.Code, f.Status.Class, f.reason, f.cause = verb, 450, 4, reasonDNS, cause
	}
	return f
}

// testDefect tests for one defect. The zero finding means that the mail does not have it.
func (run *checkRun) testDefect(chk *check, d directoryv1.Defect) finding {
	s := run.s
	if f, open := s.v.supposed.defect(chk, d); open {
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
		return run.senderPart().testUnqualified(s.env.From, s.conn.Allowances()&smtpd.NoSenderDomain != 0)
	case directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT:
		return run.recipientPart().testUnqualified(run.Recipient, s.conn.RecipientCompleted())
	case directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN:
		return run.testUnknownDomain(run.senderPart(), s.env.From, statusOf(1, 8), 550, mail.StatusSenderNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN:
		return run.testUnknownDomain(run.recipientPart(), run.Recipient, statusOf(1, 2), 556, mail.StatusNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_CLIENT_NAME:
		if name, err := s.client.host.name(); name == "" {
			text := fmt.Sprintf("Client host rejected: cannot find your hostname, [%s]", s.client.ip)
			return rejectFinding(reasonCheck, 450, statusOf(7, 25), text).deferIfFailed(err, access.Reject)
		}
	case directoryv1.Defect_DEFECT_UNKNOWN_REVERSE_NAME:
		if _, err := s.client.host.name(); s.client.host.reverseName == "" {
			text := fmt.Sprintf("Client host rejected: cannot find your reverse hostname, [%s]", s.client.ip)
			return rejectFinding(reasonCheck, 450, statusOf(7, 1), text).deferIfFailed(err, access.Reject)
		}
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
		if n := len(s.env.Recipients); s.env.Null() && (n > 1 || n == 1 && run.stage == stageRcpt) {
			return run.partOf(chk).refusal(550, statusOf(5, 3), "Multi-recipient bounce")
		}
	}
	return finding{}
}

// testHeloSyntax judges the form of a HELO name.
func (p dialoguePart) testHeloSyntax(d directoryv1.Defect) finding {
	name := strings.TrimSuffix(p.name, ".")
	_, notAddress := netip.ParseAddr(name)
	switch {
	case p.name == "": // oldDevices.requireHello refuses such a client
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

// testUnqualified also refuses an address to which oldDevices has added a domain.
func (p dialoguePart) testUnqualified(a mail.Address, completed bool) finding {
	if completed {
		p.name = a.Local
	} else if a.IsZero() || strings.HasPrefix(a.Domain, "[") || isQualified(mail.DomainKey(a.Domain)) {
		return finding{}
	}
	return p.refusal(504, statusOf(5, 2), "need fully-qualified address")
}

// testUnknownDomain does not look up the organisation's own names, which need not be in DNS.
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
	case cmp.Or(records...) == "":
		return rejectFinding(reasonNullMX, nullCode, null, p.rejectionText("Domain "+a.Domain+" does not accept mail (nullMX)"))
	}
	return finding{}
}

// mailRecords are the MX records of a name, or else its addresses. After an error nobody knows whether it has any.
func (run *checkRun) mailRecords(name string) (_ []string, failed error) {
	resolver := run.s.v.deps.Resolver
	if resolver == nil || !isHostName(name) {
		return nil, nil
	}
	for _, kind := range []uint16{dns.TypeMX, dns.TypeA, dns.TypeAAAA} {
		ctx, cancel := context.WithTimeout(run.s.conn.Context(), hostTimeout)
		records, exists, err := resolver.Records(ctx, name, kind)
		cancel()
		if err == nil && (len(records) > 0 || !exists) {
			return records, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, failed
}

// testUnlistedSender lets through the senders that Postfix takes for granted.
func (run *checkRun) testUnlistedSender(chk *check) finding {
	dir, a := run.s.v.deps.Directory, run.Envelope.From
	ours, shared := dir.Config().Domain(a.Domain)
	ours = ours || slices.ContainsFunc(chk.senderDomains, func(pattern string) bool { return filter.Glob(pattern, a.Domain) })
	if !ours || shared || isPostmaster(a) || strings.EqualFold(a.Local, "MAILER-DAEMON") {
		return finding{}
	}
	if _, bounces, invalid := dir.Config().ReverseSRS(a, time.Now()); bounces && invalid == nil {
		return finding{}
	}
	_, found, err := dir.Config().Find(a, dir.Lookup)
	if err != nil {
		f := run.senderPart().refusal(451, statusOf(3, 0), "Temporary lookup failure")
		f.cause = err
		return f
	} else if !found {
		return run.senderPart().refusal(550, statusOf(1, 0), "User unknown")
	}
	return finding{}
}

// senderMX returns the addresses of the hosts that take mail for the sender. As in Postfix, a lookup that fails finds none.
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
		if host != "" { // a null MX
			four, _, _ := resolver.Records(ctx, host, dns.TypeA)
			six, _, _ := resolver.Records(ctx, host, dns.TypeAAAA)
			addresses = slices.Concat(addresses, four, six)
		}
	}
	return addresses
}

// isHostName allows underscores as Postfix does, because many Windows hosts have them.
func isHostName(name string) bool {
	return len(name) <= 253 && strings.Trim(name, "0123456789.") != "" && !slices.ContainsFunc(strings.Split(name, "."), func(label string) bool {
		return label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' ||
			strings.Trim(strings.ToLower(label), "abcdefghijklmnopqrstuvwxyz0123456789-_") != ""
	})
}

func isQualified(name string) bool { return isHostName(name) && strings.Contains(name, ".") }

// isAddressLiteral is RFC 5321 section 4.1.3.
func isAddressLiteral(name string) bool {
	text, closed := strings.CutSuffix(strings.ToLower(name[1:]), "]")
	text, six := strings.CutPrefix(text, "ipv6:")
	ip, err := netip.ParseAddr(text)
	return closed && err == nil && ip.Is6() == six
}
