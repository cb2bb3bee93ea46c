package dsn

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// reader is the addressee of a report. The zero value is the author of the message.
type reader struct {
	why    string       // another reader gets the report
	sender mail.Address // as the client gave it; zero if it gave none
}

func readerOf(in *Input) reader {
	env := in.Envelope
	sender, traced := rewrite.OriginalSender(env)
	if !traced {
		sender = in.Sender
	}
	replaced := (traced || !sender.IsZero()) && sender.Key() != env.From.Key()
	switch {
	case in.Copy && env.From.IsZero():
		return reader{why: "You get a copy of each bounce. The notice itself goes to the postmaster."}
	case in.Copy && in.Named:
		return reader{"You get a copy of the reports about this sender's mail. The report itself goes to the sender, " +
			"and is dropped if that address has no mailbox.", env.From}
	case in.Copy:
		return reader{"You get a copy of each bounce. The bounce itself goes to " + env.From.String() + ".", cmp.Or(env.Author, sender, env.From)}
	case env.From.IsZero():
		return reader{why: "You get this notice as the postmaster."}
	case !env.Author.IsZero():
		return reader{"You get this report as the owner of the mailing list that the message was sent to.", env.Author}
	case in.Named && sender.Key() != env.From.Key():
		return reader{"You get this report instead of the sender, " +
			"because the mail server is set up to send you the reports about this sender's mail.", sender}
	case replaced:
		return reader{"You get this report because the mail server replaces this sender's address with yours.", sender}
	}
	return reader{}
}

func (r reader) isAuthor() bool { return r.why == "" }

// message names the message at the start of a sentence.
func (r reader) message() string {
	switch {
	case r.isAuthor():
		return "Your message"
	case r.sender.IsZero():
		return "A message without a sender address"
	}
	return "A message from " + r.sender.String()
}
