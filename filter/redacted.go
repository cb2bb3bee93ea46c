package filter

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// redacted is the suffix of a field that is compared without the text that it quotes from a header.
const redacted = "redacted"

func mayQuoteHeader(f Field) bool { return f == Error || f == Reason || f == Authentication }

// redactedField reads "error.redacted".
func redactedField(name string) (Field, bool) {
	plain, ok := strings.CutSuffix(strings.ToLower(name), "."+redacted)
	f, known := named(plain)
	return f, ok && known && mayQuoteHeader(f)
}

// Redacted returns the filter for a person who may not read the header of a message. Replies and
// reasons can quote the header, and patterns could spell those quotes out letter by letter. The
// result compares such texts with the addresses hidden that are not in the envelope.
func (f *Filter) Redacted() *Filter {
	if f == nil {
		return nil
	}
	return &Filter{f.subject, redactedExpr(f.expr)}
}

func redactedExpr(e Expr) Expr {
	each := func(parts []Expr) (all []Expr) {
		for _, p := range parts {
			all = append(all, redactedExpr(p))
		}
		return all
	}
	switch e := e.(type) {
	case And:
		return And(each(e))
	case Or:
		return Or(each(e))
	case Not:
		return Not{redactedExpr(e.Of)}
	case Compare:
		// Without a pattern, authentication can be compared only with results such as spf=pass.
		onlyResults := e.Field == Authentication && !e.Op.pattern()
		if mayQuoteHeader(e.Field) && e.Text != "" && !onlyResults {
			e.Name = redacted
		}
		return e
	}
	return e
}

func redact(values []string, r Record) []string {
	inEnvelope := func(address string) bool {
		return slices.ContainsFunc([]Field{Sender, Recipient, MessageID}, func(f Field) bool {
			all, known := r.Text(f)
			return known && containsFold(all, address)
		})
	}
	hidden := make([]string, len(values))
	for i, v := range values {
		hidden[i] = syntax.Redact(v, inEnvelope)
	}
	return hidden
}
