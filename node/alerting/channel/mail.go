package channel

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"strings"
	"time"

	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/oneshot"
	"github.com/postroad/postroad/store/directory"
)

// MailTimeout bounds the sending of one message to all recipients of a channel.
const MailTimeout = 45 * time.Second

// Mailer sends mail past the queues.
type Mailer interface {
	// Ways looks up the recipients and their next hops. It uses no network.
	Ways(e *mail.Envelope) ([]Way, error)
	// Serve is the life of one connection to a next hop.
	Serve(context.Context, mail.Hop, mail.Feed) error
}

// Way is a next hop, with the recipients behind it.
type Way struct {
	Hop      mail.Hop
	Envelope *mail.Envelope
	Targets  []mail.Target
}

// elsewhere says that a channel's mail leaves from another node that may send to the channel.
type elsewhere struct{ error }

func (e elsewhere) Unwrap() error { return e.error }

// ways returns how the mail of a channel goes from this node. It refuses to hand mail for an outside host to
// another node, because the mail would then wait in the very queue that it is to tell of.
func (s *Sender) ways(ch directory.Channel) ([]Way, error) {
	conf := s.cfg.Directory()
	now := time.Now()
	from, err := mail.ParseAddress(cmp.Or(ch.Spec.GetFrom(), directory.Postmaster(conf.Organization().Spec, conf.FirstDomain())))
	if err != nil {
		return nil, &httppost.Error{Text: "the mail has no sender address", Cure: "set the field from of the Channel"}
	}
	var random [10]byte
	rand.Read(random[:])
	id := mail.NewID(now, random)
	e := &mail.Envelope{ID: id, Origin: id, Received: now, Created: now, From: from, Local: true, Trusted: true, Hops: 1}
	for _, text := range ch.Spec.GetTo() {
		if to, err := mail.ParseAddress(text); err == nil { // validation has refused the others
			e.Recipients = append(e.Recipients, mail.Recipient{Address: to, Notify: mail.NotifyNever})
		}
	}
	ways, err := s.cfg.Mailer.Ways(e)
	if err != nil {
		return nil, &httppost.Error{Text: line(err.Error(), 300), Cure: "correct the field to of the Channel"}
	}
	for _, w := range ways {
		if w.Hop.Kind != mail.HopNode || w.Targets[0].Destination.Place == mail.PlaceServer {
			continue
		}
		err := &httppost.Error{
			Text: fmt.Sprintf("mail to %s leaves from another node, so this one cannot send it past the queues", w.Targets[0].Address),
			Cure: "add a bridgehead of the connector " + w.Hop.Exit + " that has no hashedRecipients to the field servers of the Channel, or use another type",
		}
		if conf.ChannelLeavesBy(ch, w.Hop.Exit) {
			return ways, elsewhere{err}
		}
		return ways, err
	}
	return ways, nil
}

// mail reports whether anybody has got the message, and the first failure.
func (s *Sender) mail(ctx context.Context, ch directory.Channel, m message) (reached bool, failure error) {
	ways, err := s.ways(ch)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, MailTimeout)
	defer cancel()
	results := make(chan []error, len(ways))
	for _, w := range ways { // side by side, so that a silent host does not use up the time of the others
		go func() { results <- s.deliver(ctx, w, letter(ch, w.Envelope, m)) }()
	}
	for range ways {
		for _, err := range <-results {
			reached = reached || err == nil
			failure = cmp.Or(failure, err)
		}
	}
	return reached, failure
}

// deliver returns the result for each target. Nothing is stored, so nothing is repeated or bounced.
func (s *Sender) deliver(ctx context.Context, w Way, c oneshot.Content) (results []error) {
	e := *w.Envelope
	e.Size = c.Size()
	outcomes, err := oneshot.Send(&mail.Transaction{Envelope: &e, Targets: w.Targets, Content: c, Attempt: 1}, func(feed mail.Feed) error {
		if w.Hop.Kind == mail.HopUnreachable || w.Hop.Kind == mail.HopFail {
			return errors.New(w.Hop.Reason)
		}
		return s.cfg.Mailer.Serve(ctx, w.Hop, feed)
	})
	failed := func(to mail.Address, why string) error {
		return &httppost.Error{
			Text: fmt.Sprintf("mail to %s was not sent: %s", to, strings.TrimSuffix(line(why, 300), ".")),
			Cure: fmt.Sprintf("run `postroadctl probe smtp %s --sender %s`, which shows the dialogue", to, e.From),
		}
	}
	if err != nil {
		return []error{failed(w.Targets[0].Address, err.Error())}
	}
	for i, o := range outcomes {
		results = append(results, nil)
		if o.Result != mail.Delivered {
			results[i] = failed(w.Targets[i].Address, o.Explained())
		}
	}
	return results
}

// letter is plain text. Auto-Submitted keeps vacation programs from answering (RFC 3834).
func letter(ch directory.Channel, e *mail.Envelope, m message) oneshot.Content {
	var b bytes.Buffer
	fmt.Fprintf(&b, "From: Postroad <%s>\r\nTo: %s\r\nSubject: %s\r\nDate: %s\r\nMessage-ID: <%s@%s>\r\n",
		e.From, strings.Join(ch.Spec.GetTo(), ",\r\n "), strings.ReplaceAll(mime.BEncoding.Encode("utf-8", subject(m)), "?= =?", "?=\r\n =?"),
		m.Time.Format(time.RFC1123Z), e.Origin, e.From.Domain)
	b.WriteString("Auto-Submitted: auto-generated\r\nX-Auto-Response-Suppress: All\r\nMIME-Version: 1.0\r\n" +
		"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n")
	body := quotedprintable.NewWriter(&b)
	_, _ = io.WriteString(body, m.plain()+"\n") // a buffer takes everything
	_ = body.Close()
	return b.Bytes()
}
