package pipeline

import (
	"context"

	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/webhook"
)

// wireWebhooks loads the webhooks before any mail moves, so that none misses an event.
func (p *Pipeline) wireWebhooks() {
	p.webhookClient = httppost.NewClient()
	p.Webhooks = webhook.New(webhook.Config{
		Server: p.Self.Name, Spool: p.Spool, Post: p.webhookClient.Post, Logger: p.Logger.Named("webhook"),
		Waiting: func(ctx context.Context) error { return p.Queues.NoteWaiting(ctx) }, DiskShort: p.diskShort,
	})
	p.Webhooks.Configure(p.Catalog.Config())
	p.register(p.Webhooks)
}

// diskShort ignores the other resources, because events use too little of them.
func (p *Pipeline) diskShort() bool {
	return p.Pressure.States()[pressure.Disk].Level != pressure.Normal
}

// noteDiscarded implements vserver.Deps.NoteDiscarded.
func (p *Pipeline) noteDiscarded(e *mail.Envelope, to []mail.Recipient, why string, store func([]mail.SpoolNote) error) error {
	notes := p.Queues.DiscardNotes(e, to, why)
	if store == nil {
		return p.Webhooks.Write(notes)
	}
	var converted []mail.SpoolNote
	for _, n := range notes {
		converted = append(converted, mail.SpoolNote(n))
	}
	if err := store(converted); err != nil {
		return err
	}
	p.Webhooks.Written(notes)
	return nil
}
