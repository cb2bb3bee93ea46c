package authenticate

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"
)

// Policy is what a domain asks for mail that fails DMARC. The greater one is the harsher.
type Policy int

// The values of p=, sp= and np=.
const (
	PolicyNone Policy = iota
	PolicyQuarantine
	PolicyReject
)

var policyNames = []string{"none", "quarantine", "reject"}

func (p Policy) String() string { return policyNames[p] }

// Verdict is the finding of DMARC.
type Verdict struct {
	Finding
	// Policy is what the domain asks for this message. With TempError it is what a failure would
	// lead to, if that is known.
	Policy Policy
}

// record is a DMARC policy record (RFC 9989 section 4.7).
type record struct {
	name                  string // of its domain
	usable                bool   // it has a policy; the walk counts it either way
	p, sp, np             Policy
	strictSPF, strictDKIM bool
	psd                   string
}

// parseRecord gives nil for text that is no DMARC record. Case matters in "DMARC1" only.
func parseRecord(text string) *record {
	first, rest, _ := strings.Cut(text, ";")
	if v := tagsOf(first); cmp.Or(v["v"], v["V"]) != "DMARC1" {
		return nil
	}
	tags := tagsOf(strings.ToLower(rest))
	r := &record{strictSPF: tags["aspf"] == "s", strictDKIM: tags["adkim"] == "s", psd: tags["psd"]}
	policy := func(values ...string) Policy { return Policy(slices.Index(policyNames, cmp.Or(values...))) }
	p := policy(tags["p"])
	sp := policy(tags["sp"], tags["p"])
	np := policy(tags["np"], tags["sp"], tags["p"])
	if min(p, sp, np) < 0 {
		// Who asks for reports has "none" (section 4.10.1).
		r.usable = slices.ContainsFunc(strings.Split(tags["rua"], ","), isURI)
		return r
	}
	// A domain that is testing gets a policy one step milder. RFC 7489 wrote that as pct=0, and many
	// records still do. Any other share counts in full, or a forger would try until he is left out.
	if pct, err := strconv.Atoi(tags["pct"]); tags["t"] == "y" || err == nil && pct == 0 {
		p = max(p-1, PolicyNone)
		sp = max(sp-1, PolicyNone)
		np = max(np-1, PolicyNone)
	}
	r.usable = true
	r.p = p
	r.sp = sp
	r.np = np
	return r
}

func isURI(s string) bool {
	u, err := url.Parse(s)
	return err == nil && u.Scheme != "" && u.Opaque+u.Host != ""
}

// tree reads the DMARC records for one From domain, each name once.
type tree struct {
	dns     Resolver
	records map[string]*record
	errs    map[string]error
}

func newTree(r Resolver) *tree { return &tree{r, map[string]*record{}, map[string]error{}} }

// at gives the record of a name; nil if it has none, or several.
func (t *tree) at(ctx context.Context, name string) (*record, error) {
	if _, asked := t.errs[name]; !asked {
		var texts []string
		texts, _, t.errs[name] = t.dns.Records(ctx, "_dmarc."+name, dns.TypeTXT)
		var found []*record
		for _, text := range texts {
			if r := parseRecord(text); r != nil {
				r.name = name
				found = append(found, r)
			}
		}
		if len(found) == 1 {
			t.records[name] = found[0]
		}
	}
	return t.records[name], t.errs[name]
}

// maxParents are asked after the name itself, however many labels it has.
const maxParents = 7

// walk is the tree walk of section 4.10. It gives the organisational domain, and the record of
// that or else of the public suffix; nil if neither has one. With an error it is the last one found.
func (t *tree) walk(ctx context.Context, start string) (organization string, top *record, err error) {
	organization = start
	for n := countLabels(start); n > 0; n = min(n-1, maxParents) {
		r, err := t.at(ctx, lastLabels(start, n))
		switch {
		case err != nil:
			return "", top, err
		case r == nil:
		case r.psd == "n":
			return r.name, r, nil
		case r.psd == "y":
			if organization = lastLabels(start, n+1); top == nil || top.name != organization {
				top = r
			}
			return organization, top, nil
		default:
			organization = r.name
			top = r
		}
	}
	return organization, top, nil
}

// aligned is Pass if a domain speaks for the author (section 4.4), else Fail or TempError.
func (t *tree) aligned(ctx context.Context, author, domain string, strict bool) Result {
	if domain == author {
		return Pass
	}
	if strict || !within(domain, lastLabels(author, 1)) {
		return Fail
	}
	ours, _, err := t.walk(ctx, author)
	theirs := ""
	if err == nil && within(domain, ours) { // other domains cannot align, and are not asked
		theirs, _, err = t.walk(ctx, domain)
	}
	switch {
	case err != nil:
		return TempError
	case theirs == ours:
		return Pass
	}
	return Fail
}

// claim is what DNS says of a From domain, before SPF and DKIM have their results.
type claim struct {
	unproven  Verdict // holds unless a proof passes
	alignment map[*Finding]Result
}

// claim reads only the Domain of the proofs: the rest is still being written.
func (t *tree) claim(ctx context.Context, author string, spf *Finding, dkim []*Finding) claim {
	unknown := Verdict{Finding: Finding{TempError, author, noAnswer}}
	r, err := t.at(ctx, author)
	if r == nil && err == nil {
		_, r, err = t.walk(ctx, author)
	}
	switch {
	case err != nil && (r == nil || !r.usable):
		return claim{unproven: unknown}
	case r == nil:
		return claim{unproven: Verdict{Finding: Finding{None, author, ""}}}
	case !r.usable:
		return claim{unproven: Verdict{Finding: Finding{PermError, author, "the record has no valid policy"}}}
	}
	c := claim{unknown, map[*Finding]Result{}}
	walked := err == nil
	if c.unproven.Policy, err = t.policy(ctx, author, r); err == nil && walked {
		c.unproven.Finding = Finding{Fail, author, ""}
	}
	for _, s := range dkim {
		c.alignment[s] = t.aligned(ctx, author, s.Domain, r.strictDKIM)
	}
	c.alignment[spf] = t.aligned(ctx, author, spf.Domain, r.strictSPF)
	return c
}

// policy chooses among p, sp and np. With an error it is the milder of those that may apply.
func (t *tree) policy(ctx context.Context, author string, r *record) (Policy, error) {
	if r.name == author {
		return r.p, nil
	}
	if r.np != r.sp {
		if _, exists, err := t.dns.Records(ctx, author, dns.TypeA); err != nil {
			return min(r.sp, r.np), err
		} else if !exists {
			return r.np, nil
		}
	}
	return r.sp, nil
}

// verdict needs the results of the proofs. One that passes and is aligned is enough.
func (c claim) verdict() Verdict {
	v := c.unproven
	for proof, aligned := range c.alignment {
		switch {
		case aligned == Pass && proof.Result == Pass:
			return Verdict{Finding: Finding{Pass, v.Domain, ""}}
		case aligned != Fail && (proof.Result == Pass || proof.Result == TempError):
			v.Result, v.Reason = TempError, noAnswer
		}
	}
	return v
}
