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

// part is the part of the dialogue that a refusal names.
type part struct{ class, name string }

const classHelo, classSender, classRecipient = "Helo command", "Sender address", "Recipient address"

func (in *inspection) client() part {
	name, _ := in.s.client.host.name()
	return part{"Client host", fmt.Sprintf("%s[%s]", cmp.Or(name, "unknown"), in.s.client.ip)}
}

func (in *inspection) helo() part {
	name, _ := in.Text(filter.Helo)
	return part{classHelo, cmp.Or(name...)}
}

func (in *inspection) sender() part    { return part{classSender, in.Envelope.From.String()} }
func (in *inspection) recipient() part { return part{classRecipient, in.Recipient.String()} }

func (in *inspection) partOf(r *restriction) part {
	switch {
	case in.stage == stageData:
		return part{"Data command", "DATA"}
	case in.stage == stageEnd:
		return part{"End-of-data", "END-OF-MESSAGE"}
	case r.list == "client":
		return in.client()
	case r.list == "helo":
		return in.helo()
	case r.list == "sender":
		return in.sender()
	}
	return in.recipient()
}

func (p part) rejected(why string) string {
	return fmt.Sprintf("<%s>: %s rejected: %s", p.name, p.class, why)
}

func status(subject, detail uint16) mail.Status { return mail.Status{Subject: subject, Detail: detail} }

func (p part) refusal(code int, s mail.Status, why string) finding {
	return refusing(reasonCheck, code, s, p.rejected(why))
}

func refusing(reason string, code int, s mail.Status, text string) finding {
	s.Class = uint16(code / 100)
	return finding{Action: access.Action{Verb: access.Reject, Code: code, Status: s, Text: text}, reason: reason}
}

// unsure makes a refusal temporary if DNS has failed.
func (f finding) unsure(cause error, verb access.Verb) finding {
	if cause != nil {
		f.Verb, f.Code, f.Status.Class, f.reason, f.cause = verb, 450, 4, reasonDNS, cause
	}
	return f
}

// defect tests for one defect. The zero finding means that the mail does not have it.
func (in *inspection) defect(r *restriction, d directoryv1.Defect) finding {
	s := in.s
	if f, open := s.v.supposed.defect(r, d); open {
		return f
	}
	if directory.NeedsZone(d) {
		return in.listed(r, d)
	}
	switch d {
	case directoryv1.Defect_DEFECT_INVALID_HELO, directoryv1.Defect_DEFECT_NON_FQDN_HELO:
		return in.helo().malformed(d)
	case directoryv1.Defect_DEFECT_UNKNOWN_HELO:
		return in.unknownHelo()
	case directoryv1.Defect_DEFECT_NON_FQDN_SENDER:
		return in.sender().unqualified(s.env.From, s.conn.Allowances()&smtpd.NoSenderDomain != 0)
	case directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT:
		return in.recipient().unqualified(in.Recipient, s.conn.RecipientCompleted())
	case directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN:
		return in.unknownDomain(in.sender(), s.env.From, status(1, 8), 550, mail.StatusSenderNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN:
		return in.unknownDomain(in.recipient(), in.Recipient, status(1, 2), 556, mail.StatusNullMX)
	case directoryv1.Defect_DEFECT_UNKNOWN_CLIENT_NAME:
		if name, err := s.client.host.name(); name == "" {
			text := fmt.Sprintf("Client host rejected: cannot find your hostname, [%s]", s.client.ip)
			return refusing(reasonCheck, 450, status(7, 25), text).unsure(err, access.Reject)
		}
	case directoryv1.Defect_DEFECT_UNKNOWN_REVERSE_NAME:
		if _, err := s.client.host.name(); s.client.host.reverse == "" {
			text := fmt.Sprintf("Client host rejected: cannot find your reverse hostname, [%s]", s.client.ip)
			return refusing(reasonCheck, 450, status(7, 1), text).unsure(err, access.Reject)
		}
	case directoryv1.Defect_DEFECT_UNLISTED_SENDER:
		return in.unlistedSender(r)
	case directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT:
		return in.unverified(r, in.recipient(), in.Recipient, status(1, 1))
	case directoryv1.Defect_DEFECT_UNVERIFIED_SENDER:
		return in.unverified(r, in.sender(), s.env.From, status(1, 7))
	case directoryv1.Defect_DEFECT_PREGREET:
		if s.conn.Early() {
			return refusing(reasonCheck, 550, status(5, 1), "Protocol error: the client has spoken before the end of the greeting")
		}
	case directoryv1.Defect_DEFECT_UNAUTH_PIPELINING:
		if s.conn.Hasty() {
			return in.partOf(r).refusal(503, status(5, 0), "Improper use of SMTP command pipelining")
		}
	case directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE:
		if n := len(s.env.Recipients); s.env.Null() && (n > 1 || n == 1 && in.stage == stageRcpt) {
			return in.partOf(r).refusal(550, status(5, 3), "Multi-recipient bounce")
		}
	}
	return finding{}
}

// malformed judges the form of a HELO name.
func (p part) malformed(d directoryv1.Defect) finding {
	name := strings.TrimSuffix(p.name, ".")
	_, notAddress := netip.ParseAddr(name)
	switch {
	case p.name == "": // oldDevices.requireHello refuses such a client
	case strings.HasPrefix(name, "["):
		if !isAddressLiteral(name) {
			return p.refusal(501, status(5, 2), "invalid ip address")
		}
	case d == directoryv1.Defect_DEFECT_INVALID_HELO && !isHostName(name) && notAddress != nil:
		return p.refusal(501, status(5, 2), "Invalid name")
	case d == directoryv1.Defect_DEFECT_NON_FQDN_HELO && !isQualified(name):
		return p.refusal(504, status(5, 2), "need fully-qualified hostname")
	}
	return finding{}
}

func (in *inspection) unknownHelo() finding {
	p := in.helo()
	if p.name == "" || p.name[0] == '[' {
		return p.malformed(directoryv1.Defect_DEFECT_UNKNOWN_HELO)
	}
	if records, err := in.mailRecords(strings.TrimSuffix(p.name, ".")); len(records) == 0 {
		return p.refusal(450, status(7, 1), "Host not found").unsure(err, access.DeferIfPermit)
	}
	return finding{}
}

// unqualified also refuses an address to which oldDevices has added a domain.
func (p part) unqualified(a mail.Address, completed bool) finding {
	if completed {
		p.name = a.Local
	} else if a.IsZero() || strings.HasPrefix(a.Domain, "[") || isQualified(mail.DomainKey(a.Domain)) {
		return finding{}
	}
	return p.refusal(504, status(5, 2), "need fully-qualified address")
}

// unknownDomain does not look up the organisation's own names, which need not be in DNS.
func (in *inspection) unknownDomain(p part, a mail.Address, unknown mail.Status, nullCode int, null mail.Status) finding {
	conf := in.s.v.deps.Directory.Config()
	if ours, _ := conf.Domain(a.Domain); ours || a.IsZero() || strings.HasPrefix(a.Domain, "[") {
		return finding{}
	}
	own, lookupErr := conf.IsHostAddress(a, in.s.v.deps.Directory.Lookup)
	if own {
		return finding{}
	}
	records, err := in.mailRecords(mail.DomainKey(a.Domain))
	switch {
	case len(records) == 0:
		return p.refusal(450, unknown, "Domain not found").unsure(cmp.Or(err, lookupErr), access.DeferIfPermit)
	case cmp.Or(records...) == "":
		return refusing(reasonNullMX, nullCode, null, p.rejected("Domain "+a.Domain+" does not accept mail (nullMX)"))
	}
	return finding{}
}

// mailRecords are the MX records of a name, or else its addresses. After an error nobody knows whether it has any.
func (in *inspection) mailRecords(name string) (_ []string, failed error) {
	resolver := in.s.v.deps.Resolver
	if resolver == nil || !isHostName(name) {
		return nil, nil
	}
	for _, kind := range []uint16{dns.TypeMX, dns.TypeA, dns.TypeAAAA} {
		ctx, cancel := context.WithTimeout(in.s.conn.Context(), hostTimeout)
		records, exists, err := resolver.Records(ctx, name, kind)
		cancel()
		if err == nil && (len(records) > 0 || !exists) {
			return records, nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, failed
}

// unlistedSender lets through the senders that Postfix takes for granted.
func (in *inspection) unlistedSender(r *restriction) finding {
	dir, a := in.s.v.deps.Directory, in.Envelope.From
	ours, shared := dir.Config().Domain(a.Domain)
	ours = ours || slices.ContainsFunc(r.senderDomains, func(pattern string) bool { return filter.Glob(pattern, a.Domain) })
	if !ours || shared || isPostmaster(a) || strings.EqualFold(a.Local, "MAILER-DAEMON") {
		return finding{}
	}
	if _, bounces, invalid := dir.Config().ReverseSRS(a, time.Now()); bounces && invalid == nil {
		return finding{}
	}
	_, found, err := dir.Config().Find(a, dir.Lookup)
	if err != nil {
		f := in.sender().refusal(451, status(3, 0), "Temporary lookup failure")
		f.cause = err
		return f
	} else if !found {
		return in.sender().refusal(550, status(1, 0), "User unknown")
	}
	return finding{}
}

// senderMX returns the addresses of the hosts that take mail for the sender. As in Postfix, a lookup that fails finds none.
func (in *inspection) senderMX() (addresses []string) {
	const mostHosts = 10
	domain := mail.DomainKey(in.Envelope.From.Domain)
	if strings.HasPrefix(domain, "[") {
		return []string{strings.TrimPrefix(strings.Trim(strings.ToLower(domain), "[]"), "ipv6:")}
	} else if !isHostName(domain) {
		return nil
	}
	ctx, cancel := context.WithTimeout(in.s.conn.Context(), 2*hostTimeout)
	defer cancel()
	resolver := in.s.v.deps.Resolver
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
