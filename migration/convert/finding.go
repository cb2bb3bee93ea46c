package convert

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// Verdict is what became of a setting of the source.
type Verdict string

// The verdicts, in the order of the report.
const (
	Converted   Verdict = "converted"
	NotNeeded   Verdict = "not needed"
	NotPossible Verdict = "not possible"
)

// Finding accounts for one setting of the source. Its texts are whole sentences, without passwords.
type Finding struct {
	// Setting is the name that the administrator knows it by, with the object or file that has it.
	Setting string  `json:"setting"`
	Verdict Verdict `json:"verdict"`
	// Detail says what the setting became, why it is not needed, or what follows from its absence.
	Detail string `json:"detail"`
	// Cure says what to do about a setting that is not possible.
	Cure string `json:"cure,omitempty"`
}

// Converted records a setting that has its equal in the objects; into says where, such as "relay.networks".
func (r *Result) Converted(setting, into string) { r.note(Finding{setting, Converted, into, ""}) }

// NotNeeded records a setting whose absence changes nothing that matters.
func (r *Result) NotNeeded(setting, why string) { r.note(Finding{setting, NotNeeded, why, ""}) }

// NotPossible records a setting that was left out, with the consequence and what to do instead.
func (r *Result) NotPossible(setting, consequence, cure string) {
	r.note(Finding{setting, NotPossible, consequence, cure})
}

func (r *Result) note(f Finding) {
	if !r.found[f] {
		r.found[f] = true
		r.Findings = append(r.Findings, f)
	}
}

// Count is the number of findings with a verdict.
func (r *Result) Count(v Verdict) (n int) {
	for _, f := range r.Findings {
		if f.Verdict == v {
			n++
		}
	}
	return n
}

// Report accounts for every setting. What is missing comes last, where a terminal still shows it.
func (r *Result) Report() string {
	var b strings.Builder
	for _, v := range []Verdict{Converted, NotNeeded, NotPossible} {
		if v == NotPossible && len(r.Differences) > 0 {
			fmt.Fprintf(&b, "What behaves differently (%d)\n%s\n", len(r.Differences), bullets(r.Differences, "  "))
		}
		if n := r.Count(v); n > 0 {
			fmt.Fprintf(&b, "%s%s (%d)\n%s\n", strings.ToUpper(string(v[:1])), v[1:], n, r.listing(v, "  "))
		}
	}
	if len(r.Steps) > 0 {
		fmt.Fprintf(&b, "Before the switch\n%s\n", bullets(r.Steps, "  "))
	}
	return b.String()
}

func bullets(items []string, indent string) (text string) {
	for _, item := range items {
		text += wrap(item, indent+"- ", indent+"  ")
	}
	return text
}

// listing has the findings of one verdict. Settings that met the same fate share an entry.
func (r *Result) listing(v Verdict, indent string) string {
	var fates []Finding
	settings := map[Finding][]string{}
	for _, f := range r.Findings {
		fate := Finding{Detail: f.Detail, Cure: f.Cure}
		if f.Verdict != v {
			continue
		}
		if settings[fate] == nil {
			fates = append(fates, fate)
		}
		settings[fate] = append(settings[fate], f.Setting)
	}
	var b strings.Builder
	for _, fate := range fates {
		names := strings.Join(settings[fate], "; ")
		if v == Converted {
			b.WriteString(wrap(names+" → "+fate.Detail, indent, indent+"    "))
			continue
		}
		b.WriteString(wrap(names, indent, indent))
		b.WriteString(wrap(fate.Detail+" "+fate.Cure, indent+"    ", indent+"    "))
	}
	return b.String()
}

// lineWidth is where comments and reports are wrapped.
const lineWidth = 110

// wrap breaks text into lines. Every kind of line end counts as a space, so that text from the
// source cannot leave a comment.
func wrap(text, first, rest string) string {
	words := strings.Fields(strings.ToValidUTF8(strings.Map(printable, text), "?"))
	return strings.Join(syntax.Wrap(words, first, rest, lineWidth), "\n") + "\n"
}
