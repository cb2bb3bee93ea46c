package directory

import (
	"slices"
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

// NeedsZone says whether a defect is looked up in a block list.
func NeedsZone(d directoryv1.Defect) bool {
	return d >= directoryv1.Defect_DEFECT_LISTED_CLIENT && d <= directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN
}

// OfRecipient says whether a defect is one of a recipient, and so can be found only at RCPT.
func OfRecipient(d directoryv1.Defect) bool {
	return d == directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT || d == directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN ||
		d == directoryv1.Defect_DEFECT_LISTED_RECIPIENT_DOMAIN
}

func (c *checker) checks(list []*directoryv1.Check) {
	for i, k := range list {
		at := item("checks", i)
		if _, err := CheckFilter(k); err != nil {
			c.failf(at+".match", "%s", err)
		}
		kinds := []bool{len(k.GetRefuse()) > 0, k.GetPolicyService() != nil, k.GetAction() != ""}
		if len(slices.DeleteFunc(kinds, func(set bool) bool { return !set })) != 1 {
			c.failf(at, "must have exactly one of refuse, policyService and action; write a check for each")
		}
		c.defects(at, k)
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
	switch listed := slices.ContainsFunc(k.GetRefuse(), NeedsZone); {
	case listed && k.GetZone() == "":
		c.failf(at+".zone", "is missing; write the domain of the block list")
	case listed:
		c.hostname(at+".zone", k.GetZone())
		c.listAnswers(at+".answers", k.GetAnswers())
	case k.GetZone() != "" || len(k.GetAnswers()) > 0:
		c.failf(at+".refuse", "has no defect that uses zone and answers; add one such as listed-sender-domain, or remove them")
	}
	if code := k.GetCode(); code != 0 && len(k.GetRefuse()) == 0 {
		c.failf(at+".refuse", "is missing, and code applies only to its defects; remove code")
	} else if code != 0 && (code < 400 || code > 599) {
		c.failf(at+".code", "is %d, must be 400 to 599; write 550 to refuse for good", code)
	}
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
