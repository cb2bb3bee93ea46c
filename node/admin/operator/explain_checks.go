package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// checks adds a line for each check that the mail may meet. It replaces the routes by a refusal if
// every virtual server is certain to refuse the mail. It asks neither DNS nor a policy service.
func (e *entrance) checks(env *mail.Envelope, helo string, out *topologyv1.ExplainResponse) {
	if env.System || env.Local || e.to.Domain == "" {
		return
	}
	arriving := *env
	if !e.from.IsZero() {
		arriving.From = e.from
	}
	m := &askedSession{mailrule.Message{Envelope: &arriving, Recipient: e.to}, e, helo}
	var lines []string
	var refusals []access.Action
	for _, v := range e.servers {
		met, refusal := checksMet(v, m)
		if lines = append(lines, met...); refusal.Code != 0 {
			refusals = append(refusals, refusal)
		}
	}
	if len(refusals) == 0 || len(refusals) < len(e.servers) {
		out.Category = append(out.Category, lines...)
		return
	}
	refused := failed(out.GetAddress(), mail.Fail(refusals[0].Status, refusals[0].Text))
	refused.Reasons = append(refused.Reasons, lines...)
	out.Refusal, out.Routes = refused.GetStatus(), []*topologyv1.Route{refused}
	out.Category, out.Journals, out.Rewritings = nil, nil, nil // the message is never accepted
}

// checksMet also returns the action of the check that is certain to refuse the mail, if there is one.
func checksMet(v directory.VirtualServer, m *askedSession) (lines []string, refusal access.Action) {
	type list struct {
		name  string
		stage directoryv1.CheckStage
	}
	ended, mayEnd := map[list]bool{}, map[list]bool{}
	for i, k := range v.Spec.GetChecks() {
		in := list{k.GetList(), max(k.GetStage(), directoryv1.CheckStage_CHECK_STAGE_RCPT)}
		match, _ := directory.CheckFilter(k) // it was validated
		verdict := match.Judge(m)
		if ended[in] || verdict == filter.No {
			continue
		}
		words, a := m.judge(k)
		line := fmt.Sprintf("checks[%d] of virtual server %s %s", i, v.Name, words)
		if verdict == filter.Unknown {
			line += ", if " + k.GetMatch()
		}
		if k.GetDryRun() {
			line += " (dry run)"
		}
		lines = append(lines, line)
		if a.Verb == access.Reject && verdict == filter.Yes && !mayEnd[in] && !k.GetDryRun() {
			return lines, a
		}
		ends := a.Verb == access.OK || a.Verb == access.Discard && !k.GetDryRun()
		ended[in], mayEnd[in] = ends && verdict == filter.Yes, mayEnd[in] || ends || k.GetPolicyService() != nil || k.GetAction() != "" && k.GetZone() != ""
	}
	return lines, refusal
}

// judge says in words what a check does with the mail, and returns its action if that is certain.
func (m *askedSession) judge(k *directoryv1.Check) (words string, a access.Action) {
	if p := k.GetPolicyService(); p != nil {
		return "asks the policy service " + p.GetAddress(), a
	}
	if k.GetAction() != "" && k.GetZone() != "" {
		return "has the action " + k.GetAction() + " for clients that " + k.GetZone() + " lists", a
	}
	if k.GetAction() != "" {
		a, _ = access.Parse(k.GetAction()) // it was validated
		return "has the action " + k.GetAction(), a
	}
	var from *mail.Address
	if !m.e.anybody {
		from = &m.Envelope.From
	}
	var absent, open, parts []string
	for _, d := range k.GetRefuse() {
		name := fmt.Sprint(d.Number())
		if value := d.Descriptor().Values().ByNumber(d.Number()); value != nil {
			name = directory.EnumText(d.Descriptor(), value)
		}
		switch refusal, certain := vserver.Foresee(d, m.helo, from, m.Recipient); {
		case refusal.Code != 0:
			refusal.Status.Class = uint16(cmp.Or(int(k.GetCode()), refusal.Code) / 100)
			return "refuses the mail for " + name, refusal
		case certain:
			absent = append(absent, name)
		default:
			open = append(open, name)
		}
	}
	if absent != nil {
		parts = append(parts, "finds no "+strings.Join(absent, " or "))
	}
	if open != nil {
		parts = append(parts, "will test for "+strings.Join(open, ", "))
	}
	return strings.Join(parts, ", and "), a
}

// askedSession knows the fields that the question gives.
type askedSession struct {
	mailrule.Message
	e    *entrance
	helo string
}

func (m *askedSession) Text(f filter.Field) ([]string, bool) {
	if f == filter.Helo {
		return []string{m.helo}, m.helo != ""
	}
	known := slices.Contains(m.e.given, f) || f == filter.Recipient || f == filter.Sender && !m.e.anybody || f == filter.Submitter && m.e.submitter != ""
	values, _ := m.Message.Text(f)
	return values, known
}
