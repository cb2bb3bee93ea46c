package pipeline

import (
	"context"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/post"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/webhook"
)

// wireWebhooks loads the webhooks before any mail moves, so that none misses an event.
func (p *Pipeline) wireWebhooks() {
	p.webhookClient = post.NewClient()
	p.Webhooks = webhook.New(webhook.Config{
		Server: p.Self.Name, Spool: p.Spool, Post: p.webhookClient.Post, Logger: p.Logger.Named("webhook"),
		Waiting: func(ctx context.Context) error { return p.Queues.NoteWaiting(ctx) },
	})
	p.Webhooks.Configure(p.Catalog.Config())
	p.register(p.Webhooks)
}

// discarded tells tracking and the webhooks of recipients that a milter has discarded on arrival.
func (p *Pipeline) discarded(e *mail.Envelope, to []mail.Recipient, why string) {
	p.events.discarded(e, to, why)
	if err := p.Queues.NoteDiscarded(e, to, why); err != nil {
		p.Logger.Named("webhook").Error("webhook_backlog_failed", zap.Error(err))
	}
}
