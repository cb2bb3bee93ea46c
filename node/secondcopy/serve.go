package secondcopy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/spool"
)

// Register adds the service to a gRPC server, which must take messages of [MaxRequest] and wait for its handlers when it stops.
func (k *keeper) Register(s grpc.ServiceRegistrar) {
	secondcopyv1.RegisterSecondCopyServiceServer(s, k)
}

// caller authenticates the calling server. It refuses a server on the other side of the perimeter.
func (k *keeper) caller(ctx context.Context) (mail.GUID, error) {
	p, _ := grpcpeer.FromContext(ctx)
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	g, err := k.c.Identify(info.State)
	if err != nil {
		return g, status.Error(codes.PermissionDenied, err.Error())
	}
	self, _ := k.c.server(k.c.Self)
	if other, _ := k.c.server(g); other.Spec.GetHashedRecipients() != self.Spec.GetHashedRecipients() {
		return g, status.Error(codes.PermissionDenied, "servers with hashedRecipients share copies with each other only")
	}
	return g, nil
}

// Remind handles a keeper's request that this node, as an owner, connect to it.
func (k *keeper) Remind(ctx context.Context, _ *secondcopyv1.RemindRequest) (*secondcopyv1.RemindResponse, error) {
	g, err := k.caller(ctx)
	if err != nil {
		return nil, err
	}
	k.own.change(func() { k.own.ensurePeer(g).mayHoldMail = true })
	return &secondcopyv1.RemindResponse{}, nil
}

// Keep serves an owner's stream. A new stream replaces the previous one of the same owner.
func (k *keeper) Keep(stream secondcopyv1.SecondCopyService_KeepServer) error {
	g, err := k.caller(stream.Context())
	if err != nil {
		return err
	}
	k.own.heardOf(g)
	ctx, hangUp := context.WithCancelCause(stream.Context())
	s := &session{keeper: k, w: k.ownerState(g), stream: stream, bodies: map[mail.ID]*spool.Body{}}
	s.heard = time.Now()
	go func() {
		s.awaitSilence(ctx)
		hangUp(errSilent)
	}()
	k.locked(func() {
		s.w.hangUp(errors.New("a newer stream has taken its place"))
		s.w.hangUp = hangUp
	})
	select {
	case s.w.stream <- struct{}{}:
		k.streams.Go(func() { // in a goroutine, because only returning from this handler interrupts a Recv
			hangUp(s.serve())
			<-s.w.stream
		})
		<-ctx.Done()
	case <-ctx.Done():
	}
	return status.Error(codes.Unavailable, context.Cause(ctx).Error())
}

// fullFor is how long the keeper reports itself full after refusing a copy. Otherwise the owner would resend the copy at once.
const fullFor = 5 * time.Second

// session is one stream from an owner.
type session struct {
	*keeper
	w      *ownerState
	stream secondcopyv1.SecondCopyService_KeepServer
	heard  time.Time // The last request arrived at this time. keeper.mu guards it.

	bodies    map[mail.ID]*spool.Body // bodies that are still being received
	fullUntil time.Time
}

func (s *session) full() bool { return s.c.Pressed() || time.Now().Before(s.fullUntil) }

// exchange sends a response, and waits for the next request.
func (s *session) exchange(res *secondcopyv1.KeepResponse) (*secondcopyv1.KeepRequest, error) {
	res.Full = s.full()
	if err := s.stream.Send(res); err != nil {
		return nil, err
	}
	defer s.locked(func() { s.heard = time.Now() })
	return s.stream.Recv()
}

func (s *session) serve() error {
	req, err := s.stream.Recv()
	if err != nil {
		return err
	}
	if v := req.GetHello().GetVersion(); v != version {
		return fmt.Errorf("it speaks version %d of the protocol, not %d; upgrade it", version, v)
	}
	defer func() {
		s.locked(s.w.core.Disconnected)
		for _, b := range s.bodies {
			b.Discard()
		}
	}()
	if err := s.openCopySpool(); err != nil {
		return err
	}
	if err := s.copySpool.Load().Err(); err != nil {
		return err
	}
	for req, err = s.list(sixteen(req.GetHello().GetSpool())); err == nil; {
		var res *secondcopyv1.KeepResponse
		if res, err = s.perform(req); err == nil {
			req, err = s.exchange(res)
		}
	}
	return err
}

// list sends the owner its copies, takeovers and orders, page by page, and returns the request that follows.
func (s *session) list(of custody.Spool) (*secondcopyv1.KeepRequest, error) {
	w := s.w
	var ids []mail.ID
	w.disk.Lock()
	orders := w.orders
	if w.spool != of {
		w.spool, w.formerOrders = of, orders
	}
	s.locked(func() { ids = w.core.Connected(of) })
	w.disk.Unlock()
	for {
		res := &secondcopyv1.KeepResponse{}
		n := min(len(ids), 10*page)
		s.locked(func() {
			res.Taken = idsToWire(w.core.Unreported(page))
			for _, id := range ids[:n] {
				c, _ := w.core.Copy(id)
				res.Held = append(res.Held, &secondcopyv1.Held{Id: id[:], Digest: c.Digest, Mark: markToWire(c.Mark)})
			}
		})
		if ids = ids[n:]; len(ids) == 0 && len(res.Taken) < page {
			res.Listed, res.Orders = true, orders
		}
		if req, err := s.exchange(res); err != nil || res.Listed {
			return req, err
		}
	}
}

// step holds the changes that one request makes to the copy spool.
type step struct {
	spool.Transfer
	c      *Config
	stored map[mail.ID]custody.Copy
}

func (t *step) update(id mail.ID, c custody.Copy, progress []byte, mark *secondcopyv1.Mark) {
	c.Digest = digestOf(progress)
	c.Mark = markOf(mark)
	c.Updated, c.Blocked = true, t.c.blocked(progress)
	t.stored[id] = c
	t.Notes = append(t.Notes, note(noteProgress, id, &secondcopyv1.Update{Progress: progress, Mark: mark}))
}

// perform applies a request to the copy spool with one sync, and then forgets the takeovers that it confirms.
func (s *session) perform(req *secondcopyv1.KeepRequest) (*secondcopyv1.KeepResponse, error) {
	w := s.w
	w.disk.Lock()
	defer w.disk.Unlock()
	whole := s.write(req.GetPieces())
	defer func() {
		for _, p := range whole {
			s.discard(sixteen(p.GetId()))
		}
	}()
	t := s.plan(req, whole)
	err := commitCopies(s.copySpool.Load(), t.Transfer)
	if errors.Is(err, spool.ErrFull) { // retry without the new copies, because the drops make room
		t = s.plan(req, nil)
		err = commitCopies(s.copySpool.Load(), t.Transfer)
	}
	if err != nil {
		return nil, err
	}
	if req.GetOrders() != nil {
		w.orders = req.GetOrders()
	}
	return s.performed(req, t, whole), s.forget(w, idsOf(req.GetCeded()))
}

// write appends the pieces to their bodies, and returns the last piece of each message that is now complete.
func (s *session) write(pieces []*secondcopyv1.Piece) (whole []*secondcopyv1.Piece) {
	for _, p := range pieces {
		id := sixteen(p.GetId())
		if s.bodies[id] == nil {
			s.bodies[id] = s.copySpool.Load().NewBody()
		}
		_, _ = s.bodies[id].Write(p.GetContent()) // the body keeps the error for Transfer
		if p.GetAbandoned() {
			s.discard(id)
		} else if len(p.GetEnvelope()) > 0 {
			whole = append(whole, p)
		}
	}
	return whole
}

func (s *session) discard(id mail.ID) {
	if b := s.bodies[id]; b != nil {
		b.Discard()
		delete(s.bodies, id)
	}
}

// plan translates a request into a step, without writing anything.
func (s *session) plan(req *secondcopyv1.KeepRequest, whole []*secondcopyv1.Piece) *step {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.w
	t := &step{c: s.c, stored: make(map[mail.ID]custody.Copy, len(whole))}
	for _, p := range whole {
		id := sixteen(p.GetId())
		if s.kept(id) {
			continue
		}
		if s.strays[id] {
			remove(&t.Transfer, id)
		}
		t.In = append(t.In, spool.Incoming{ID: id, Body: s.bodies[id], Envelope: marshal(&secondcopyv1.Copy{
			Owner: w.server[:], Spool: w.spool[:], Mark: req.GetMark(), VirtualServer: p.GetVirtualServer(), Envelope: p.GetEnvelope(),
		})})
		t.stored[id] = custody.Copy{Spool: w.spool, Mark: markOf(req.GetMark()), VirtualServer: sixteen(p.GetVirtualServer())}
		if len(p.GetProgress()) > 0 {
			t.update(id, t.stored[id], p.GetProgress(), req.GetMark())
		}
	}
	for _, u := range req.GetUpdates() {
		if c, has := w.core.Copy(sixteen(u.GetId())); has {
			t.update(sixteen(u.GetId()), c, u.GetProgress(), req.GetMark())
		}
	}
	for _, id := range idsOf(req.GetDrop()) {
		if c, has := w.core.Copy(id); has && (c.Updated || t.stored[id].Updated) {
			remove(&t.Transfer, id)
			delete(t.stored, id)
		} else if has {
			t.Out = append(t.Out, spool.ID(id))
		}
	}
	if orders := req.GetOrders(); orders != nil {
		if len(orders.GetRecord()) > 0 { // otherwise the note stays empty, which deletes it
			orders.Mark = req.GetMark()
		}
		t.Notes = append(t.Notes, note(noteOrders, w.server, orders))
	}
	return t
}

// performed updates the core after a step is on disk, and builds the response.
func (s *session) performed(req *secondcopyv1.KeepRequest, t *step, whole []*secondcopyv1.Piece) *secondcopyv1.KeepResponse {
	s.mu.Lock()
	defer s.mu.Unlock()
	core := s.w.core
	for _, id := range t.Out {
		core.Dropped(mail.ID(id))
	}
	for id, c := range t.stored {
		core.Stored(id, c)
		delete(s.strays, id)
	}
	for _, id := range idsOf(req.GetLost()) {
		core.Lost(id)
		pace.Wake(s.wake)
	}
	for _, id := range idsOf(req.GetHandedOver()) { // They are among the damaged too, and the first reason stays.
		core.HandedOver(id)
	}
	for _, id := range idsOf(req.GetDamaged()) {
		core.Damaged(id)
		pace.Wake(s.wake)
	}
	res := &secondcopyv1.KeepResponse{Taken: idsToWire(core.Unreported(page))}
	for _, p := range whole {
		if c, has := core.Copy(sixteen(p.GetId())); has {
			res.Held = append(res.Held, &secondcopyv1.Held{Id: p.GetId(), Digest: c.Digest})
		} else {
			res.Refused = append(res.Refused, p.GetId())
			s.fullUntil = time.Now().Add(fullFor)
		}
	}
	return res
}
