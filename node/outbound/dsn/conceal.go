package dsn

import (
	"bytes"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	fields "github.com/postroad/postroad/node/mail/header"
)

// concealedText replaces the reply of a host, and the text of an error. Either may name the address in any spelling.
const concealedText = "This address leads to one or more other addresses, which this report does not name. The report may concern only some of them."

// writtenTo returns the address that the sender wrote for a target, and whether the target is another one. The address
// is zero if it is lost.
func writtenTo(env *mail.Envelope, t mail.Target) (_ mail.Address, forwarded bool) {
	written := env.OriginalTo(t)
	forwarded = t.Foreign != "" || written.Key() != t.Address.Key()
	// Such mail is a new message for the final address, and only ORCPT remembers the first.
	replaced := env.Redirected || env.Filtered
	if !replaced && !env.Scanned {
		return written, forwarded
	}
	_, text, _ := mail.ParseOriginal(given(env, &t).Original)
	first, err := mail.ParseAddress(text)
	if err != nil && !replaced {
		return written, forwarded
	}
	return first, forwarded || replaced || first.Key() != t.Address.Key()
}

// IsForwarded reports whether a target is another address than the sender wrote, such as that behind an alias or in a group.
func IsForwarded(env *mail.Envelope, t mail.Target) bool {
	_, forwarded := writtenTo(env, t)
	return forwarded
}

// conceal leaves of each forwarded recipient only the address that the sender wrote, and the status (RFC 3464 section 4.2).
// The members of a group become one recipient for each status, so that their number stays unknown too.
func conceal(in Input) Input {
	env := *in.Envelope
	env.Recipients = slices.Clone(env.Recipients)
	type key struct {
		address string
		status  mail.Status
	}
	seen := map[key]bool{}
	var list []Recipient
	for _, r := range in.Recipients {
		written, forwarded := writtenTo(in.Envelope, r.Target)
		if !forwarded {
			list = append(list, r)
			continue
		}
		if written.IsZero() {
			written = undisclosed(in.ReportingMTA)
		}
		if k := (key{written.Key(), r.Outcome.Status}); !seen[k] {
			seen[k] = true
			list = append(list, Recipient{mail.Target{Address: written, Recipient: len(env.Recipients), Notify: r.Target.Notify}, statusOnly(r.Outcome)})
			env.Recipients = append(env.Recipients, mail.Recipient{Address: written, Original: given(in.Envelope, &r.Target).Original})
		}
	}
	// The header may name the new address of another recipient too.
	readdressed := slices.ContainsFunc(env.Recipients, func(r mail.Recipient) bool { return !r.OriginalTo.IsZero() })
	if len(seen) > 0 || readdressed {
		in.Original = withSendersFields(in.Original)
	}
	in.Envelope, in.Recipients = &env, list
	return in
}

func undisclosed(host string) mail.Address {
	return mail.Address{Local: "undisclosed-recipient", Domain: host}
}

// statusOnly keeps the codes and times of an outcome.
func statusOnly(o mail.Outcome) mail.Outcome {
	kept := mail.Outcome{
		Result: o.Result, Status: o.Status, Text: concealedText, Command: o.Command, Relayed: o.Relayed, Traced: o.Traced,
		At: o.At, Until: o.Until, Via: o.Via, BeforeExpiry: o.BeforeExpiry, MissedDeadline: o.MissedDeadline,
	}
	if o.Reply != nil {
		kept.Reply = &mail.Reply{Code: o.Reply.Code, Status: o.Reply.Status}
	}
	return kept
}

// withSendersFields leaves in a message only the header fields that identify it and make its body readable. Servers, rules and
// filters write recipients into all sorts of others. To search those for the address would confirm a sender's guess.
func withSendersFields(message []byte) []byte {
	all, _, err := fields.Read(bytes.NewReader(message))
	if message == nil || err != nil {
		return nil
	}
	kept := slices.DeleteFunc(all, func(f fields.RawField) bool {
		name := strings.ToLower(f.Name())
		identifies := slices.Contains([]string{"from", "date", "subject", "message-id", "in-reply-to", "references", "list-id"}, name)
		return !identifies && name != "mime-version" && !strings.HasPrefix(name, "content-")
	})
	_, body, _ := bytes.Cut(message, []byte("\r\n\r\n"))
	return slices.Concat(kept.Bytes(), []byte("\r\n"), body)
}
