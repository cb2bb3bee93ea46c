package deliver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/outbound/graph"
)

// upload makes one call of sendMail. It returns Graph's answer, or else the outcome of a call that got none.
func (c *graphClient) upload(ctx context.Context, t *mail.Transaction, content mail.Content, mailbox, token string) (graph.Answer, *mail.Outcome) {
	encoded, err := graph.OpenBody(content)
	if err != nil {
		return graph.Answer{}, new(unreadable(err))
	}
	body := &graphBody{encoded: encoded, pacer: t.Pacer}
	defer body.Close()
	ctx, giveUp := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer giveUp(nil)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.root+"users/"+url.PathEscape(mailbox)+"/sendMail", body)
	if err != nil {
		return graph.Answer{}, new(c.fail(c.unreached(err)))
	}
	request.ContentLength = encoded.Length
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"text/plain"}, "User-Agent": {"Postroad"}}
	if encoded.Length > streamed {
		request.Header.Set("Expect", "100-continue") // A call that is refused for its token, rate or size then costs no upload.
	}
	c.tap.Say(dialog.Command, "POST "+request.URL.String())
	c.tap.Content(content.Size())
	watching.Go(func() { c.watch(ctx, t, body, giveUp) })

	response, err := c.transport.RoundTrip(request)
	if err == nil {
		return c.hear(response, token), nil
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
		if line := c.line.Load(); line != nil {
			abort(line.socket)
		}
	}
	return graph.Answer{}, new(c.unanswered(body, err, ctx.Err() != nil))
}

// unanswered returns the outcome of a call that has broken off. ours says that this node has ended it.
func (c *graphClient) unanswered(body *graphBody, err error, ours bool) mail.Outcome {
	_ = body.Close() // from now on, no more of it can leave
	handed := body.handed.Load()
	switch {
	case body.damage != nil:
		return unreadable(body.damage)
	case handed == 0 && !ours:
		return c.fail(c.unreached(err))
	}
	o := mail.Defer(mail.StatusDropped, "the connection was lost during the call of Microsoft Graph: "+printable([]byte(dialed(err))))
	if ours {
		o = mail.Defer(mail.StatusNoAnswer, "the connection was given up: "+err.Error())
	}
	if handed < body.encoded.Length {
		c.failed = c.refused("", o)
		return o
	}
	// After a failed connection, the mail would be tried again at once or elsewhere, and Graph cannot tell that it has it already.
	o = mail.Defer(mail.Status{Class: 4, Subject: 3}, "Microsoft Graph may have taken the message, but "+o.Text)
	o.Unanswered = true
	return o
}

// watch tells the transaction's watcher how the upload goes, until ctx ends. It gives the call up if nothing moves for too long.
// A call has no limit as a whole, because a scan may need many minutes on a thin line.
func (c *graphClient) watch(ctx context.Context, t *mail.Transaction, body *graphBody, giveUp func(error)) {
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	length, size := body.encoded.Length, t.Envelope.Size
	before, movedAt := c.flow(), time.Now()
	var arrived int64
	for {
		select {
		case <-ctx.Done():
			c.sent = time.UnixMicro(max(c.sent.UnixMicro(), body.endedAt.Load()))
			return
		case <-ticker.C:
		}
		handed := body.handed.Load() // before the kernel is asked, so that a write in between does not count as arrived
		now := c.flow()
		more := handed - now.queued - arrived
		p := mail.TransferProgress{Message: t.Envelope.ID, Size: size, Unacked: now.inFlight, Ended: handed == length, Line: now.since(before)}
		p.Moved = more > 0 || now.acked > before.acked || body.paced.Load()
		if more > 0 && min(now.queued, before.queued) > more {
			p.Rate = more * 3 / 4 * int64(time.Second/progressEvery)
		}
		before, arrived = now, arrived+max(more, 0)
		p.Acked = int64(float64(size) * float64(arrived) / float64(length))
		limit, missing := c.limits.Block, "no data has moved"
		if arrived == length {
			p.Awaits, p.Unacked = stepEnd.String(), false
			limit, missing = c.limits.End, "no answer has come"
		} else {
			c.sent = time.Now()
		}
		if p.Moved {
			movedAt = time.Now()
		}
		if t.Watcher != nil && t.Watcher.Progressed(p) {
			giveUp(errors.New("the transfer makes no progress, and the mail has a better route"))
		} else if time.Since(movedAt) > limit {
			giveUp(fmt.Errorf("%s for %s", missing, limit))
		}
	}
}

// graphBody is the body of a request. The transport reads it in a goroutine of its own, which may outlast the call.
type graphBody struct {
	encoded *graph.Body
	pacer   mail.Pacer
	paced   atomic.Bool  // the reader waits for bandwidth
	handed  atomic.Int64 // octets that the transport has got
	endedAt atomic.Int64 // when it got the last of them, in Unix µs

	mu     sync.Mutex
	closed bool
	damage error // an error of the stored content; it is final once the body is closed
}

func (b *graphBody) Read(p []byte) (int, error) {
	if left := b.encoded.Length - b.handed.Load(); b.pacer != nil && left > 0 {
		b.paced.Store(true)
		p = p[:b.pacer.Pace(int(min(int64(len(p)), left)))]
		b.paced.Store(false)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return 0, io.ErrClosedPipe
	}
	n, err := b.encoded.Read(p)
	if err != nil && err != io.EOF {
		b.damage = err
	}
	if b.handed.Add(int64(n)) == b.encoded.Length && n > 0 {
		b.endedAt.Store(time.Now().UnixMicro())
	}
	return n, err
}

func (b *graphBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	b.closed = true
	return b.encoded.Close()
}
