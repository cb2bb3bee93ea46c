package directory

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// MaxPolicyTimeout is how long a client waits for the reply to RCPT (RFC 5321 section 4.5.3.2.3).
const MaxPolicyTimeout = 5 * time.Minute

// CheckFilter returns the condition of a check, which is nil if the check applies to all mail.
func CheckFilter(k *directoryv1.Check) (*filter.Filter, error) {
	if k.GetMatch() == "" {
		return nil, nil
	}
	return filter.Parse(filter.Sessions, k.GetMatch())
}

// Compares says whether the condition of a check uses a field.
func Compares(k *directoryv1.Check, field filter.Field) bool {
	f, _ := CheckFilter(k) // a condition that cannot be read uses nothing
	return slices.ContainsFunc(f.Comparisons(), func(c filter.Compare) bool { return c.Field == field })
}

// NeedsZone says whether a defect is looked up in a block list.
func NeedsZone(d directoryv1.Defect) bool {
	return d >= directoryv1.Defect_DEFECT_LISTED_CLIENT && d <= directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN
}

// OfRecipient says whether a defect is one of a recipient, and so can be found only at RCPT.
func OfRecipient(d directoryv1.Defect) bool {
	return d == directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT || d == directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN ||
		d == directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN || d == directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT
}

// NeedsCallout says whether a defect is found by asking another mail server.
func NeedsCallout(d directoryv1.Defect) bool {
	return d == directoryv1.Defect_DEFECT_UNVERIFIED_RECIPIENT || d == directoryv1.Defect_DEFECT_UNVERIFIED_SENDER
}

// ReadsContent says whether the condition of a check needs the content of the message.
func ReadsContent(k *directoryv1.Check) bool {
	return Compares(k, filter.MIMEHeader) || Compares(k, filter.BodyLine)
}

func (c *checker) checks(list []*directoryv1.Check) {
	for i, k := range list {
		at := item("checks", i)
		if _, err := CheckFilter(k); err != nil {
			c.failf(at+".match", "%s", err)
		} else if ReadsContent(k) && k.GetStage() != directoryv1.CheckStage_CHECK_STAGE_END {
			c.failf(at+".stage", "must be end, because mime-header and body-line need the message's content; write stage: end")
		}
		kinds := []bool{len(k.GetRefuse()) > 0, k.GetPolicyService() != nil, k.GetAction() != ""}
		if len(slices.DeleteFunc(kinds, func(set bool) bool { return !set })) != 1 {
			c.failf(at, "must have exactly one of refuse, policyService and action; write a check for each")
		}
		c.defects(at, k)
		c.zones(at, k)
		c.action(at+".action", k.GetAction())
		if p := k.GetPolicyService(); p != nil {
			c.policyService(at+".policyService", p)
		}
	}
}

func (c *checker) defects(at string, k *directoryv1.Check) {
	if slices.Contains(k.GetRefuse(), directoryv1.Defect_DEFECT_UNSPECIFIED) {
		c.failf(at+".refuse", "has an empty entry; remove it")
	}
	if k.GetStage() > directoryv1.CheckStage_CHECK_STAGE_RCPT && slices.ContainsFunc(k.GetRefuse(), OfRecipient) {
		c.failf(at+".stage", "must be rcpt for a defect of a recipient; remove stage")
	}
	if len(k.GetSenderDomains()) > 0 && !slices.Contains(k.GetRefuse(), directoryv1.Defect_DEFECT_UNLISTED_SENDER) {
		c.failf(at+".refuse", "lacks unlisted-sender, and senderDomains applies only to that defect; add it, or remove senderDomains")
	}
	for i, domain := range k.GetSenderDomains() {
		c.hostname(item(at+".senderDomains", i), strings.TrimPrefix(domain, "*."))
	}
	if code := k.GetCode(); code != 0 && len(k.GetRefuse()) == 0 {
		c.failf(at+".refuse", "is missing, and code applies only to its defects; remove code")
	} else if code != 0 && (code < 400 || code > 599) {
		c.failf(at+".code", "is %d, must be 400 to 599; write 550 to refuse for good", code)
	}
}

func (c *checker) zones(at string, k *directoryv1.Check) {
	listed := slices.ContainsFunc(k.GetRefuse(), NeedsZone)
	single := k.GetZone() != "" || len(k.GetAnswers()) > 0
	switch {
	case len(k.GetZones()) > 0 && (single || !slices.Equal(k.GetRefuse(), []directoryv1.Defect{directoryv1.Defect_DEFECT_LISTED_CLIENT})):
		c.failf(at+".zones", "needs refuse: [listed-client], without other defects, zone or answers; write a check of its own")
	case len(k.GetZones()) > 0:
		for i, l := range k.GetZones() {
			c.zone(item(at+".zones", i), l.GetZone(), l.GetAnswers())
		}
	case listed || single && k.GetAction() != "":
		c.zone(at, k.GetZone(), k.GetAnswers())
	case single:
		c.failf(at+".refuse", "has no defect that uses zone and answers; add one such as listed-sender-domain, or remove them")
	}
	c.notNegative(at+".threshold", int64(k.GetThreshold()))
	if k.GetThreshold() != 0 && len(k.GetZones()) == 0 {
		c.failf(at+".zones", "is missing, and threshold applies only to its weights; remove threshold")
	}
	c.replyText(at+".reply", k.GetReply())
	if k.GetReply() != "" && !listed && !slices.ContainsFunc(k.GetRefuse(), NeedsCallout) {
		c.failf(at+".refuse", "has no defect that uses reply; add one such as listed-client, or remove reply")
	}
}

func (c *checker) zone(at, zone string, answers []string) {
	if zone == "" {
		c.failf(at+".zone", "is missing; write the domain of the block list")
		return
	}
	c.hostname(at+".zone", zone)
	answers = slices.Clone(answers)
	for i, a := range answers {
		if ParseAnswerPattern(a) != nil {
			answers[i] = "127.0.0.2" // listAnswers knows no patterns, and names a fault by its index
		}
	}
	c.listAnswers(at+".answers", answers)
}

func (c *checker) action(field, text string) {
	if _, err := access.Parse(text); err != nil && text != "" {
		c.failf(field, "%v; write it like OK, DUNNO, \"REJECT some text\" or \"450 some text\"", err)
	}
}

func (c *checker) policyService(at string, p *directoryv1.PolicyService) {
	c.serviceAddress(at+".address", p.GetAddress(), "inet:127.0.0.1:10023", "unix:/run/policyd-spf.sock")
	c.period(at+".timeout", p.GetTimeout())
	if d := p.GetTimeout().AsDuration(); d > MaxPolicyTimeout {
		c.failf(at+".timeout", "is %s, must be at most %s: clients give up; shorten it", syntax.FormatTime(d), syntax.FormatTime(MaxPolicyTimeout))
	}
	c.action(at+".defaultAction", p.GetDefaultAction())
	c.replyText(at+".context", p.GetContext())
}
