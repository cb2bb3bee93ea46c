package vserver

import (
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file applies the organisation's MessageFilter objects, which catch mail by its envelope sender. A filter refuses
// the sender, refuses it and disconnects, or drops the message in silence. It may also archive the message.

// messageFilter is one MessageFilter object.
type messageFilter struct {
	name    string
	senders addressSet
	// blankSenders is true if the filter also catches the null sender of bounces.
	blankSenders bool
	action       directoryv1.FilterAction
	// archive is true if a copy of each caught message is kept.
	archive bool
}

// filters are the message filters of a virtual server. Unlike in Exchange 2000, they apply
// by default, because an administrator who writes a filter expects it to work.
type filters struct {
	list []messageFilter
	// unfiltered has the bindings (listening addresses) at which no filter applies.
	unfiltered map[string]bool
	// supposed is nil except in [Inquire], where it guesses whether an unknown sender is caught.
	supposed *suppositions
}

// newFilters returns the filters that a virtual server's setting filtering selects, which are all unless it names some.
func newFilters(u *directoryv1.FilterUse, conf *directory.Configuration) filters {
	f := filters{unfiltered: map[string]bool{}}
	if u.GetDisabled() {
		return f
	}
	used := map[string]bool{}
	for _, name := range u.GetFilters() {
		used[name] = true
	}
	for _, b := range u.GetUnfilteredBindings() {
		f.unfiltered[b] = true
	}
	for _, m := range conf.MessageFilters() {
		if len(used) > 0 && !used[m.Name] {
			continue
		}
		f.list = append(f.list, messageFilter{
			name: m.Name, senders: newAddressSet(m.Spec.GetSenders()), blankSenders: m.Spec.GetBlankSenders(),
			action: m.Spec.GetAction(), archive: m.Spec.GetArchive(),
		})
	}
	return f
}

// match returns the first filter, in the order of their names, that catches a sender with or without its tag, or nil.
func (f *filters) match(dir Directory, sender mail.Address, binding string) (*messageFilter, error) {
	if len(f.list) == 0 || f.unfiltered[binding] {
		return nil, nil
	}
	if f.supposed.lacks(filter.Sender) {
		return f.supposed.catchingFilter(f.list), nil
	}
	key, err := untaggedKey(dir, sender)
	if err != nil {
		return nil, err
	}
	for i := range f.list {
		m := &f.list[i]
		isListed := m.senders.has(sender) || m.senders[key]
		isCaughtBounce := m.blankSenders && sender.IsZero()
		if isListed || isCaughtBounce {
			return m, nil
		}
	}
	return nil, nil
}

// untaggedKey returns the normalised address without its tag. A tag is removed only in the organisation's domains,
// because other domains decide for themselves what a "+" means (RFC 5321 section 2.3.11).
func untaggedKey(dir Directory, a mail.Address) (string, error) {
	if ours, _ := dir.Config().Domain(a.Domain); ours {
		_, key, err := holderOf(dir, a)
		return key, err
	}
	return a.Key(), nil
}

// setting returns the name by which logs and message tracking call the filter.
func (m *messageFilter) setting() string { return "MessageFilter " + m.name }

// denial returns the refusal for a sender that the filter has caught. It is nil if the filter drops the message in
// silence.
func (m *messageFilter) denial() error {
	if m.action == directoryv1.FilterAction_FILTER_ACTION_SILENT {
		return nil
	}
	return denyFilteredSender(m)
}

// needsContent reports whether the filter acts only after the content, because it archives the message or pretends to
// accept it.
func (m *messageFilter) needsContent() bool { return m.archive || m.denial() == nil }

// receiveFiltered reads the content of a message whose sender a filter has caught, and archives it if the filter says
// so. It then returns the filter's refusal, or records the message as dropped and returns nil.
func (s *session) receiveFiltered(content io.Reader) error {
	m := s.filter
	s.env.ID = s.newID()
	s.env.Received = time.Now().UTC()
	content, err := s.noteMessageID(content)
	if err != nil {
		return err
	}
	if m.archive {
		if err := s.v.deps.Archive(s.env, "message filter "+m.name, content); err != nil {
			s.log.Error("filtered_message_not_kept", zap.String("filter", m.name), zap.Error(err))
			return err // The client gets 451 and keeps the message, so the archive misses nothing.
		}
	} else if _, err := io.Copy(io.Discard, content); err != nil {
		return err
	}
	fields := []zap.Field{zap.String("filter", m.name), zap.Stringer("sender", s.env.From), zap.Bool("archived", m.archive)}
	if err := m.denial(); err != nil {
		return s.v.refuse(s.log, "smtp_message_filtered", err, fields...)
	}
	s.env.Origin = s.env.ID
	if err := s.v.deps.NoteDiscarded(s.env, s.env.Recipients, "dropped by message filter "+m.name, nil); err != nil {
		return s.refuseMessage(denyEventsNotStored(err))
	}
	s.v.metrics.refused.WithLabelValues(s.v.name, reasonFilter).Inc()
	s.log.Info("smtp_message_filtered", append(fields, zap.String("reason", reasonFilter), zap.String("setting", m.setting()), zap.Bool("silently", true))...)
	s.trackDropped(m.setting(), "dropped by message filter "+m.name+"; the client was told 250")
	return nil
}
