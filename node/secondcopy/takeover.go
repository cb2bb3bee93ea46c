package secondcopy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/secondcopy/custody"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// ErrConnected is returned for a takeover from an owner that is still connected.
var ErrConnected = errors.New("it is connected and delivers its mail itself; stop it first")

const (
	// These limits keep one batch of a takeover short, because the owner's stream waits for it.
	stepMessages, stepOctets = 256, 4 << 20
	// retryEvery is the pause after a takeover has failed, and between two reminders.
	retryEvery = 5 * time.Second
	// maxMisreads is how often a takeover is retried after a read error that may be temporary, such as too many open files.
	maxMisreads = 12
)

func (k *keeper) allOwners() (all []*ownerState) {
	k.locked(func() { all = slices.Collect(maps.Values(k.owners)) })
	return all
}

func (k *keeper) run(ctx context.Context) {
	var reminders sync.WaitGroup
	defer reminders.Wait()
	reminders.Go(func() {
		for pace.Sleep(ctx, retryEvery) {
			for _, o := range k.status() {
				if o.NeedsReminder() && k.c.Alive(o.Server) {
					k.remind(ctx, o.Server)
				}
			}
		}
	})
	for last, wait := time.Now(), tickEvery; pace.Doze(ctx, max(wait, tickPause(len(k.allOwners()) > 0)), k.wake); {
		// Time during which this process was suspended does not count as an owner's silence.
		passed := min(time.Since(last), 2*wait)
		last = time.Now()
		wait = tickEvery
		for _, w := range k.allOwners() {
			if err := k.attend(w, passed); err != nil {
				k.c.Logger.Error("takeover_failed", zap.String("owner", k.NameOf(w.server)), zap.Error(err), zap.Duration("retry_in", retryEvery))
				wait = retryEvery
			}
		}
	}
}

// remind asks an owner to connect, since it may have forgotten this keeper when it lost its disk. run repeats the call.
func (k *keeper) remind(ctx context.Context, owner mail.GUID) {
	s, _ := k.c.server(owner)
	ctx, cancel := k.c.Lines.Within(ctx, directory.GossipAddress(s.Spec), dialLimit)
	defer cancel()
	if conn, err := k.c.dial(owner, k.c.Dial); err == nil {
		defer conn.Close()
		_, _ = secondcopyv1.NewSecondCopyServiceClient(conn).Remind(ctx, &secondcopyv1.RemindRequest{})
	}
}

// clockPatience is how long a jump of the clock makes a keeper forget no takeover. The owner would send that mail again.
const clockPatience = 24 * time.Hour

// attend advances one owner's clock, takes over one batch of due copies, and forgets expired takeovers.
func (k *keeper) attend(w *ownerState, passed time.Duration) error {
	conf := k.c.Directory()
	down := !k.c.Alive(w.server) && !k.c.CutOff()
	_, exists := k.c.server(w.server)
	_, member := k.c.server(k.c.Self) // a deleted node cannot hear any owner, so it must not take one for dead
	w.disk.Lock()
	defer w.disk.Unlock()
	now := time.Now()
	doubted := max(k.clock.Jump(now, clockPatience), 0)
	var expired []mail.ID
	var over bool
	k.locked(func() {
		if member && !exists {
			over = w.core.TakeAll("it was deleted") && w.core.Holding().Copies+len(k.strays) == 0
		}
		w.core.Tick(passed, down && member, func(v mail.GUID) time.Duration {
			return conf.SecondCopy(w.server, v).TakeOverAfter
		})
		expired = w.core.Expired(now.Add(-doubted))
	})
	more, err := k.takeSome(w)
	if more {
		pace.Wake(k.wake)
	} else if over {
		err = k.forgetOrders(w)
	}
	return errors.Join(err, k.forget(w, expired))
}

// TakeOver takes over all copies of an owner on an administrator's request, and returns their number.
// Errors: ErrConnected, those of the spool.
func (k *keeper) TakeOver(ctx context.Context, owner mail.GUID, by string) (messages int, err error) {
	if k.c.Spool.HasAnnex(CopySpoolName) {
		if err := k.openCopySpool(); err != nil { // otherwise the result would wrongly be "no messages"
			return 0, err
		}
	}
	w := k.ownerState(owner)
	w.disk.Lock()
	before := w.took
	more := false
	k.locked(func() { more = w.core.TakeAll("by order of " + by) })
	w.disk.Unlock()
	if !more {
		return 0, ErrConnected
	}
	for more && ctx.Err() == nil {
		w.disk.Lock()
		more, err = k.takeSome(w)
		messages = w.took - before
		w.disk.Unlock()
	}
	return messages, errors.Join(err, ctx.Err())
}

// takeSome takes over one batch of due copies. It first commits the messages with their takeover notes
// to the node's spool, and only then deletes the copies. w.disk must be locked.
func (k *keeper) takeSome(w *ownerState) (more bool, err error) {
	var due, taken []custody.Takeover
	k.locked(func() { due = w.core.Due(stepMessages) })
	if len(due) == 0 {
		w.misreads = 0
		return false, nil
	}
	var own spool.Transfer
	var announce []func()
	defer func() {
		for _, in := range own.In {
			in.Body.Discard()
		}
	}()
	now := time.Now()
	octets := int64(0)
	for _, t := range due {
		in, tell, err := k.adopt(w, t)
		if errors.Is(err, spool.ErrUnreadable) && w.misreads < maxMisreads {
			w.misreads++
			return false, err
		}
		if errors.Is(err, spool.ErrCorrupt) || errors.Is(err, spool.ErrNotFound) || errors.Is(err, spool.ErrUnreadable) || errors.Is(err, codec.ErrCorrupt) {
			k.giveUp(w, t.ID, err)
			continue
		} else if err != nil {
			return false, err
		}
		taken = append(taken, t)
		announce = append(announce, tell)
		own.In = append(own.In, in)
		own.Notes = append(own.Notes, note(noteTaken, t.ID, &secondcopyv1.Taken{Owner: w.server[:], Spool: t.Spool[:], AtUnixMs: now.UnixMilli()}))
		if octets += in.Body.Size(); octets >= stepOctets {
			break
		}
	}
	if err := k.c.Spool.Transfer(own); err != nil || len(taken) == 0 {
		return err == nil, err
	}
	var copies spool.Transfer
	for i, t := range taken {
		k.own.review(own.In[i].ID, own.In[i].Envelope, custody.Late)
		announce[i]()
		k.locked(func() { w.core.Took(t.ID, t.Spool, now) })
		remove(&copies, t.ID)
	}
	w.took += len(taken)
	k.c.Logger.Warn("mail_taken_over", zap.String("owner", k.NameOf(w.server)), zap.Int("messages", len(taken)), zap.String("reason", taken[0].Why))
	if err = commitCopies(k.copySpool.Load(), copies); err != nil {
		k.locked(func() {
			for _, t := range taken {
				k.strays[t.ID] = true
			}
		})
	}
	return err == nil, err
}

func (k *keeper) adopt(w *ownerState, t custody.Takeover) (in spool.Incoming, announce func(), err error) {
	copySpool := k.copySpool.Load()
	st, err := copySpool.Load(spool.ID(t.ID))
	if err != nil {
		return in, nil, err
	}
	c, err := copyOf(st.Envelope)
	if err != nil {
		return in, nil, err
	}
	// If the progress is unreadable, the message goes to all its recipients: a duplicate is better than a loss.
	var u secondcopyv1.Update
	if b, err := copySpool.Note(noteKey(noteProgress, t.ID)); err == nil {
		_ = proto.Unmarshal(b, &u)
	}
	body, err := copySpool.OpenBody(spool.ID(t.ID))
	if err != nil {
		return in, nil, err
	}
	defer body.Close()
	orders := w.orders
	if t.Spool != w.spool && w.formerOrders != nil {
		orders = w.formerOrders
	}
	return k.c.Adopt(w.server, t.Why, c.GetEnvelope(), u.GetProgress(), orders.GetRecord(), body)
}

// giveUp leaves an unreadable copy on disk for the next start. It ends the stream, so the next list
// shows the owner that the copy is missing.
func (k *keeper) giveUp(w *ownerState, id mail.ID, cause error) {
	k.c.Logger.Error("copy_unreadable", zap.String("owner", k.NameOf(w.server)), zap.Stringer("id", id), zap.Error(cause),
		zap.String("cure", "look after the disk; the next start of this node tries again"))
	k.locked(func() {
		w.core.Dropped(id)
		k.strays[id] = true
		w.hangUp(cause)
	})
}
