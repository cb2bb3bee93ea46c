package secondcopy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/secondcopy/custody"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// settings are the second-copy configuration for this node's own mail.
type settings struct {
	modes   map[mail.GUID]mode // by virtual server, with the default under the zero GUID; nil if second copies are off
	keepers []mail.GUID
	// leaving says that the keepers are this node's heirs, to which it hands all its mail.
	leaving bool
}

type mode struct{ wanted, required bool }

func settingsOf(conf *directory.Configuration, self directory.GUID) *settings {
	keepers := conf.Heirs(self)
	leaving := len(keepers) > 0
	if !leaving {
		keepers = conf.Keepers(self)
	}
	of := func(v directory.GUID) mode {
		s := conf.SecondCopy(self, v)
		return mode{s.Wanted() || leaving, s.Required()}
	}
	server, exists := conf.ServerByGUID(self)
	if exists && !leaving && !conf.MakesCopies(server) { // a deleted server has no keepers, and must not have its copies dropped for that
		return &settings{}
	}
	usual := of(directory.GUID{})
	s := &settings{modes: map[mail.GUID]mode{{}: usual}, leaving: leaving}
	used := usual.wanted
	for _, v := range conf.VirtualServers() { // includes those of other nodes, for mail that was taken over
		if m := of(v.GUID); m != usual {
			s.modes[v.GUID] = m
			used = used || v.Spec.GetServer() == server.Name
		}
	}
	if !used {
		return &settings{}
	}
	for _, k := range keepers {
		s.keepers = append(s.keepers, k.GUID)
	}
	return s
}

func (s *settings) mode(virtualServer mail.GUID) mode {
	if m, ok := s.modes[virtualServer]; ok {
		return m
	}
	return s.modes[mail.GUID{}]
}

// madeHere reports whether a message was derived from another message, so that no client could send it again.
func madeHere(e *mail.Envelope) bool {
	return e.Filtered || e.FromNode.IsZero() && (e.System || e.Redirected) || !e.Author.IsZero()
}

// envelopeOf decodes an envelope. It returns an empty one on error.
func envelopeOf(stored []byte) *mail.Envelope {
	if e, err := codec.DecodeEnvelope(stored); err == nil {
		return e
	}
	return &mail.Envelope{}
}

// Wanted reports whether second copies are on for any of this node's mail.
func (o *owner) Wanted() bool { return o.settings.Load().modes != nil }

// Configure applies a new configuration.
func (o *owner) Configure(conf *directory.Configuration) {
	s := settingsOf(conf, o.c.Self)
	if s.modes != nil {
		o.used.Store(true)
	}
	o.change(func() {
		old := o.settings.Swap(s)
		if old != nil && !maps.Equal(old.modes, s.modes) {
			pace.Wake(o.modesChanged)
			pace.Wake(o.newPeer)
		}
		if s.leaving {
			pace.Wake(o.leaves)
			pace.Wake(o.leavesFailed)
		}
		if old == nil || !slices.Equal(old.keepers, s.keepers) {
			for _, k := range s.keepers {
				o.ensurePeer(k)
			}
			o.core.SetKeepers(s.keepers, time.Now())
		}
	})
}

// followSettings applies changed modes to mail that is already in the spool.
func (o *owner) followSettings(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.modesChanged:
			o.reviewAll(ctx, custody.Late)
		}
	}
}

func (o *owner) reviewAll(ctx context.Context, as custody.Source) {
	err := o.c.Spool.Walk(spool.ID{}, func(id spool.ID, st *spool.Stored) (bool, error) {
		o.review(id, st.Envelope, as)
		return ctx.Err() == nil, nil
	})
	if err != nil {
		o.c.Logger.Error("second_copy_unreadable", zap.Error(err), zap.String("cure", "start the node again, which repairs its spool"))
	}
	for _, id := range o.c.Spool.Aside() {
		note, _ := o.c.Spool.AsideNote(id) // without one it is damaged all the more
		o.setAside(id, note)
	}
}

// review requests or drops the copy of a message, according to the settings.
func (o *owner) review(id spool.ID, envelope []byte, as custody.Source) {
	e := envelopeOf(envelope)
	if as == custody.Found && madeHere(e) {
		as = custody.FoundChild
	}
	o.change(func() {
		if o.settings.Load().mode(e.VirtualServer).wanted || o.core.Handing(mail.ID(id)) {
			o.core.Add(mail.ID(id), as)
		} else {
			o.core.Finished(mail.ID(id))
			o.answer(mail.ID(id))
		}
	})
}

// lookUp loads a message that the core does not know. Damage may have hidden it from reviewAll, and
// its copy must not be dropped as if the message were finished.
func (o *owner) lookUp(id mail.ID) {
	if _, known := o.KeeperOf(id); known {
		return
	}
	switch st, err := o.c.Spool.Load(spool.ID(id)); {
	case err == nil:
		o.review(spool.ID(id), st.Envelope, custody.Found)
	case !errors.Is(err, spool.ErrNotFound):
		o.change(func() {
			o.core.Add(id, custody.Found)
			o.core.Damaged(id)
		})
	}
}
