package gossip

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Witness keeps a small record for this server outside its data folder.
type Witness interface {
	Recall(context.Context) ([]byte, error)
	Remember(ctx context.Context, record []byte) error
}

const (
	// standInEvery is how often the stand-in looks for news.
	standInEvery = 2 * time.Second
	// standInRetry is the longest pause after a failure. An etcd of the user's own never answers.
	standInRetry = time.Minute
)

// standIn takes the place of a neighbour for the only server of an organisation. It remembers the
// server's spools as a neighbour would, and keeps that memory with a Witness.
type standIn struct {
	r       *Runner
	witness Witness

	recalled    bool
	spools      spools
	checkpoints checkpoints
	stored      *linkstatev1.Keepalive // the last one that the witness has; nil: none of this process
}

// RunStandIn lets a witness remember this server's spool while alone reports true, until ctx ends.
func (r *Runner) RunStandIn(ctx context.Context, witness Witness, alone func() bool) {
	s := &standIn{r: r, witness: witness}
	s.spools.own = func() ([16]byte, [][16]byte) { return [16]byte{1}, nil } // only a server with a spool tells of spools
	for pause := standInEvery; ; {
		if s.step(ctx, alone()) == nil {
			pause = standInEvery
		} else {
			pause = min(2*pause, standInRetry)
		}
		if !pace.Sleep(ctx, pace.Aligned(pause)) {
			break
		}
	}
	if s.recalled {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = s.step(last, alone()) // etcd may have stopped first
	}
}

func (s *standIn) step(ctx context.Context, alone bool) error {
	if !alone {
		return s.resign(ctx)
	}
	if err := s.recall(ctx); err != nil {
		return err
	}
	s.remind()
	return s.remember(ctx)
}

// resign empties the record, which would be out of date if the server were ever alone again.
func (s *standIn) resign(ctx context.Context) error {
	if !s.recalled {
		return nil
	}
	if err := s.witness.Remember(ctx, nil); err != nil {
		return err
	}
	s.recalled = false
	s.stored = nil
	s.spools.seen = nil
	s.checkpoints.seen = nil
	return nil
}

func (s *standIn) recall(ctx context.Context) error {
	if s.recalled {
		return nil
	}
	record, err := s.witness.Recall(ctx)
	if err != nil {
		return err
	}
	var saved linkstatev1.Records
	if proto.Unmarshal(record, &saved) == nil { // a damaged record is replaced
		s.spools.restore(saved.GetWaiting())
		s.checkpoints.restore(saved.GetCheckpoints())
	}
	s.recalled = true
	return nil
}

// remind tells the server what the stand-in remembers.
func (s *standIn) remind() {
	self := linkstate.GUID(s.r.conf.Self)
	now := s.r.conf.Now()
	k := &linkstatev1.Keepalive{}
	s.spools.tell(self, k)
	s.checkpoints.tell(self, k)
	s.r.logLost("etcd", s.r.spools.hear(self, k, now))
	s.r.checkpoints.hear(self, k, now)
}

// remember stores the state of the server's spool if that has changed.
func (s *standIn) remember(ctx context.Context) error {
	self := linkstate.GUID(s.r.conf.Self)
	now := s.r.conf.Now()
	k := &linkstatev1.Keepalive{Queued: s.r.conf.Load().Queued}
	s.r.spools.tell(self, k)
	s.r.checkpoints.tell(self, k)
	if proto.Equal(k, s.stored) {
		return nil
	}
	s.spools.hear(self, k, now)
	s.checkpoints.hear(self, k, now)
	record, err := proto.Marshal(&linkstatev1.Records{Waiting: s.spools.saving(nil), Checkpoints: s.checkpoints.saving(nil)})
	if err != nil {
		return err
	}
	if err := s.witness.Remember(ctx, record); err != nil {
		return err
	}
	s.stored = k
	return nil
}
