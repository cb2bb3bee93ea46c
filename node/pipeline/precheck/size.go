package precheck

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// headerRoom is left for the fields that a message gets on its way, such as Received and DKIM-Signature.
const headerRoom = 4 << 10

func (f *Forecast) Oversize(to mail.Address, size int64) *mail.Outcome {
	if f.fitsEverywhere(size) {
		return nil
	}
	f.to[0].Address = to
	r, err := f.Category.Precheck(&f.env)
	if err != nil {
		return nil
	}
	if o := f.oversize(r, size); o != nil && !f.mayBeBound(r, size) {
		return o
	}
	return nil
}

// fitsEverywhere reports whether neither a host nor a connector can refuse a size.
func (p *Check) fitsEverywhere(size int64) bool {
	limits := p.Routes.SizeLimits()
	return size <= mail.SizeAlwaysTaken && (len(limits) == 0 || size <= limits[0])
}

// oversize fails a message that is too large for every way that its priority and the spreading of
// mail can give it. An announced limit does not change the way, because the administrator has not
// chosen another connector for large mail.
func (p *Check) oversize(r categorize.Result, size int64) (o *mail.Outcome) {
	if p.fitsEverywhere(size) || r.Shared || len(r.Targets) == 0 {
		return nil
	}
	class := mail.Class{Sender: r.Sender, Size: mail.SizeBound(size, p.Routes.SizeLimits())}
	for _, t := range r.Targets {
		for _, class.Priority = range []mail.Priority{mail.PriorityLow, mail.PriorityHigh, mail.PriorityNormal} {
			for class.Bucket = range uint8(routing.Buckets + 1) {
				if o = p.TooLargeFor(p.Routes.Hop(t.Destination, class, nil), size); o == nil {
					return nil
				}
			}
		}
		if mayRedirect(p.Routes.Configuration(), sized{t.Address, size}) {
			return nil
		}
	}
	return o
}

// TooLargeFor returns the failure of a message that exceeds the limit of the connectors or of the
// smart hosts behind a hop, or nil.
func (p *Check) TooLargeFor(hop mail.Hop, size int64) *mail.Outcome {
	if hop.Kind == mail.HopFail && hop.Status == mail.StatusTooLarge {
		return new(mail.Fail(hop.Status, hop.Reason))
	}
	if p.Announced == nil || size <= mail.SizeAlwaysTaken {
		return nil
	}
	if limit := p.Announced(hop); limit > 0 && size+headerRoom > limit {
		text := fmt.Sprintf("The message is too large: the smart host takes at most %s, including the header.", syntax.RoundSize(limit))
		return new(mail.Fail(mail.StatusTooBigForHost, text))
	}
	return nil
}

// mayRedirect says whether a rule on any server may give the message another way.
func mayRedirect(conf *directory.Configuration, m sized) bool {
	return slices.ContainsFunc(conf.MailRules(), func(r directory.MailRule) bool {
		if r.Spec.GetAction() != directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT {
			return false
		}
		if end, _ := directory.RuleEnd(r.Spec); !end.IsZero() && end.Before(time.Now()) {
			return false
		}
		match, err := directory.RuleFilter(r.Spec)
		return err != nil || match.Judge(m) != filter.No
	})
}

// sized is a message of which only one recipient and the size are known.
type sized struct {
	to   mail.Address
	size int64
}

func (m sized) Text(f filter.Field) ([]string, bool) {
	return []string{m.to.String()}, f == filter.Recipient
}

func (m sized) Number(f filter.Field) (int64, bool) { return m.size, f == filter.Size }
