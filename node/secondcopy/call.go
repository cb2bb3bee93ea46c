package secondcopy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/spool"
)

// errDrained ends the stream to a keeper that is no longer needed.
var errDrained = errors.New("it is needed no more")

// maxRelists is how many times in a row delivery stays paused after a stream broke during a list that named
// takeovers. Relinquishing messages from a large spool can take longer than a stream may stay silent.
const maxRelists = 12

// keepCalling keeps a stream to a keeper open, reconnecting until the keeper is no longer needed.
func (o *owner) keepCalling(ctx context.Context, p *peer) {
	for {
		err := o.call(ctx, p)
		over := errors.Is(err, errDrained) || errors.Is(err, errUnknown)
		if over { // if the note cannot be deleted, the next start merely calls this keeper once more
			_ = o.c.Spool.Transfer(spool.Transfer{Notes: []spool.Note{{Key: noteKey(noteKeeper, p.server)}}})
		}
		var news bool
		o.change(func() {
			news = !p.failed
			p.failed = true
			p.problem = inWords(err)
			o.core.Disconnected(p.server, time.Now())
			if over = (over || !p.mayHoldMail) && !o.core.KeeperState(p.server).Wanted; over {
				o.core.Forget(p.server)
				delete(o.peers, p.server)
			}
		})
		if news && !over && ctx.Err() == nil {
			o.c.Logger.Warn("keeper_away", zap.String("keeper", o.c.name(p.server)), zap.String("reason", inWords(err)))
		}
		if over || !pace.Sleep(ctx, newsEvery) || !pace.Doze(ctx, time.Second, p.redial) {
			return
		}
	}
}

// call is one stream to a keeper.
type call struct {
	*owner
	keeper        mail.GUID
	wake          chan struct{}
	stream        secondcopyv1.SecondCopyService_KeepClient
	dead          *time.Timer
	hangUp        context.CancelCauseFunc
	work          sync.WaitGroup
	relinquishing bool // the keeper's list has named takeovers
	// unpassed are the listed copies whose marks the spool has not passed. It does not change after the list.
	unpassed map[mail.ID]bool
}

// call runs one stream to a keeper and returns why it ended.
func (o *owner) call(ctx context.Context, p *peer) error {
	ctx, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)
	o.change(func() {
		if p.mustRelist {
			o.core.Ask(p.server, time.Now())
		}
		p.hangUp, p.mustRelist = hangUp, false
	})
	c := &call{owner: o, keeper: p.server, wake: p.wake, hangUp: hangUp, dead: time.AfterFunc(deadAfter, func() { hangUp(errSilent) })}
	defer c.dead.Stop()
	conn, err := o.c.dial(p.server, c.dialWatched(ctx))
	if err != nil {
		return err
	}
	defer conn.Close()
	c.unpassed = map[mail.ID]bool{}
	if c.stream, err = secondcopyv1.NewSecondCopyServiceClient(conn).Keep(ctx); err == nil {
		err = c.list(ctx)
	}
	if err != nil {
		o.change(func() {
			if c.relinquishing && p.relists < maxRelists {
				p.mustRelist = true
				p.relists = p.relists + 1
			}
		})
		return cmp.Or(context.Cause(ctx), err)
	}
	o.change(func() {
		p.mayHoldMail = true
		p.failed = false
		p.relists = 0
		p.expected = time.Time{}
		p.mustRelist = p.mustRelist && ctx.Err() != nil
	})
	o.c.Logger.Info("keeper_connected", zap.String("keeper", o.c.name(p.server)))
	c.work.Go(func() { hangUp(c.listen(ctx)) })
	if err := newRequester(c).run(ctx); !errors.Is(err, io.EOF) { // after io.EOF, listen receives the real error
		hangUp(err)
	}
	c.work.Wait()
	return context.Cause(ctx)
}

func (c *call) receive() (*secondcopyv1.KeepResponse, error) {
	defer c.dead.Reset(deadAfter)
	return c.stream.Recv()
}

// list sends the greeting and processes the keeper's list of copies and takeovers, page by page.
func (c *call) list(ctx context.Context) error {
	c.change(func() {
		c.core.Connected(c.keeper)
		c.core.Receipts(c.keeper).Connected()
	})
	identity, _ := c.c.Spool.Identity()
	for req := (&secondcopyv1.KeepRequest{Hello: &secondcopyv1.Hello{Version: version, Spool: identity[:]}}); ; req = (&secondcopyv1.KeepRequest{}) {
		_ = c.stream.Send(req) // gRPC reports the error at Recv
		res, err := c.receive()
		if err != nil {
			return err
		}
		c.relinquishing = c.relinquishing || len(res.GetTaken()) > 0
		if err := c.relinquish(ctx, idsOf(res.GetTaken())); err != nil {
			return err
		}
		for _, h := range res.GetHeld() {
			c.holds(h)
		}
		if res.GetListed() {
			return c.listed(res)
		}
	}
}

// holds passes one listed copy to the core, with the verdict on its mark.
func (c *call) holds(h *secondcopyv1.Held) {
	id := mail.ID(sixteen(h.GetId()))
	mark := markOf(h.GetMark())
	passed := c.passed(h.GetMark())
	c.lookUp(id)
	c.change(func() {
		neverSent := mark.Run == c.c.Spool.LastMark().Run && c.core.Receipts(c.keeper).NeverSent(id, mark.Number)
		c.core.Holds(c.keeper, id, h.GetDigest(), passed && !neverSent)
		if !passed || neverSent {
			c.unpassed[id] = true
		}
	})
}

func (c *call) passed(m *secondcopyv1.Mark) bool { return c.c.Spool.Passed(spool.Mark(markOf(m))) }

// listed handles the last page of the list. It restores the orders if the keeper's are newer than the spool's.
func (c *call) listed(res *secondcopyv1.KeepResponse) error {
	if orders := res.GetOrders(); len(orders.GetRecord()) > 0 && !c.passed(orders.GetMark()) {
		if err := c.c.RestoreOrders(orders.GetRecord()); err != nil {
			return err
		}
	}
	// The note makes the next start ask this keeper, whatever the settings are by then.
	if err := c.c.Spool.Transfer(spool.Transfer{Notes: []spool.Note{{Key: noteKey(noteKeeper, c.keeper), Value: []byte{version}}}}); err != nil {
		return err
	}
	c.change(func() {
		c.core.Listed(c.keeper, res.GetFull())
		for id := range c.waiting { // the keeper's response may have been lost with the previous stream
			c.answerIfKept(id)
		}
	})
	return nil
}

func (c *call) relinquish(ctx context.Context, ids []mail.ID) error {
	if len(ids) == 0 {
		return nil
	}
	lacked, rolledBack := c.lacks(ids)
	if err := c.c.Relinquish(ctx, ids, c.c.name(c.keeper)); err != nil {
		return err
	}
	if lacked > 0 && c.c.Saved != nil {
		c.c.Saved(c.c.name(c.keeper), lacked, rolledBack)
	}
	c.c.Logger.Warn("mail_ceded", zap.String("keeper", c.c.name(c.keeper)), zap.Int("messages", len(ids)))
	c.change(func() {
		for _, id := range ids {
			c.core.Relinquished(c.keeper, id)
		}
	})
	return nil
}

// lacks counts the takeovers whose originals are not in the spool. A keeper reports only takeovers from this very
// spool, so a mark that it has not passed proves a rollback, unless a repair has deleted the marks.
func (c *call) lacks(taken []mail.ID) (messages int64, rolledBack bool) {
	for _, id := range taken {
		if _, err := c.c.Spool.Load(spool.ID(id)); errors.Is(err, spool.ErrNotFound) {
			messages++
			rolledBack = rolledBack || c.unpassed[id]
		}
	}
	return messages, rolledBack && c.c.Spool.Healed().IsZero()
}

// listen processes the keeper's responses until the stream fails.
func (c *call) listen(ctx context.Context) error {
	for {
		res, err := c.receive()
		if err != nil {
			return err
		}
		c.change(func() {
			if c.core.KeeperState(c.keeper).Unanswered == 0 {
				err = errUnasked
				return
			}
			c.core.Answered(c.keeper, res.GetFull(), time.Now())
			c.core.Receipts(c.keeper).Answered()
			for _, h := range res.GetHeld() {
				c.core.Kept(c.keeper, sixteen(h.GetId()), h.GetDigest())
				c.answer(sixteen(h.GetId()))
			}
			for _, id := range idsOf(res.GetRefused()) {
				c.core.NotKept(c.keeper, id)
			}
		})
		if err != nil {
			return err
		}
		pace.Wake(c.wake)
		if taken := idsOf(res.GetTaken()); len(taken) > 0 {
			c.work.Go(func() { // relinquishing may wait for a delivery, which must not delay SMTP clients
				if err := c.relinquish(ctx, taken); err != nil {
					c.hangUp(err)
				}
			})
		}
	}
}
