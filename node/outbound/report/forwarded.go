package report

import (
	"bytes"
	"io"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/srs"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
)

// isUntrustedReader reports whether env.From may not learn where mail is forwarded. A trusted client is not enough, because a
// gateway passes on the mail of anybody.
func isUntrustedReader(conf *directory.Configuration, env *mail.Envelope, content mail.Content) bool {
	administrator := env.Null() || !env.Author.IsZero() // the postmaster, or the owner of a list
	if administrator || env.Account != "" {
		return false
	}
	return !env.Ours() || !isOwnSender(conf, env.From) || cameFromOutside(conf, env, content)
}

// Confidential returns the targets as an outside host gets them. That host's receipts and delay notices would name a forwarding
// address, so it is asked only for bounces. The sender gets a "relayed" report in place of the receipt.
func (r *Writer) Confidential(env *mail.Envelope, targets []mail.Target, content mail.Content) []mail.Target {
	forwarded := func(t mail.Target) bool { return dsn.IsForwarded(env, t) }
	if !slices.ContainsFunc(targets, forwarded) || !isUntrustedReader(r.Directory(), env, content) {
		return targets
	}
	targets = slices.Clone(targets)
	for i, t := range targets {
		switch {
		case !forwarded(t):
		case t.Notify.WantsFailure():
			targets[i].Notify = mail.NotifyFailure
		default:
			targets[i].Notify = mail.NotifyNever
		}
	}
	return targets
}

// Retold returns our own report in place of another host's report that came to an SRS address, and goes on to the original
// sender. For other mail, the envelope is nil.
func (r *Writer) Retold(env *mail.Envelope, targets []mail.Target, content mail.Content) (*mail.Envelope, mail.Content, error) {
	if len(targets) != 1 || env.System {
		return nil, content, nil
	}
	conf := r.Directory()
	ours := func(domain string) bool {
		ours, _ := conf.Domain(domain)
		return ours
	}
	written := env.OriginalTo(targets[0])
	if !srs.Is(written.Local) || !ours(written.Domain) || written.Key() == targets[0].Address.Key() {
		return nil, content, nil
	}
	foreign, _, err := head(content)
	if err != nil {
		return nil, nil, err
	}
	postmaster, _ := r.Postmaster(conf)
	// Every attempt writes the same report, so that the recipient can recognise a duplicate.
	text, report, ok := dsn.Retell(dsn.Input{
		Envelope:     &mail.Envelope{ID: env.ID, Origin: env.Origin, From: targets[0].Address},
		ReportingMTA: r.Hostname, Organization: conf.Organization().Name, ID: env.ID, Now: env.Received, Postmaster: postmaster, From: From(conf),
	}, foreign, ours)
	if !ok {
		return nil, content, nil
	}
	return &report, inMemory(text), nil
}

type inMemory []byte

func (m inMemory) Size() int64 { return int64(len(m)) }

func (m inMemory) Open() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(m)), nil }
