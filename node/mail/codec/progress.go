package codec

import (
	"fmt"

	"github.com/postroad/postroad/node/mail"
	spoolv1 "github.com/postroad/postroad/proto/postroad/spool/v1"
)

// EncodeProgress is the form in which the keeper of a second copy gets it.
func EncodeProgress(p *mail.Progress) []byte { return marshal(wireProgress(p)) }

func wireProgress(p *mail.Progress) *spoolv1.Progress {
	if p == nil {
		return nil
	}
	m := &spoolv1.Progress{Planned: p.Planned, Sender: p.Sender.IDs()}
	for _, s := range p.Parts {
		w := &spoolv1.Part{
			Targets: wirePlan(s.Targets).GetTargets(),
			Hold:    text(s.Hold), HeldBy: text(s.Note.By), HeldReason: text(s.Note.Reason), HeldUnixMs: s.Note.At,
			Via: text(s.Via), Connector: id16(s.Connector), PausedMs: s.Paused,
			Notified: s.Notified, NotifiedLate: s.NotifiedLate, Exempt: s.Exempt,
			Caught: s.Caught, Unfiltered: s.Unfiltered, Released: s.Released, Excused: s.Excused, Pinned: s.Pinned,
		}
		for _, i := range s.Indexes {
			w.Indexes = append(w.Indexes, uint32(i))
		}
		m.Parts = append(m.Parts, w)
	}
	return m
}

// DecodeProgress reads what EncodeProgress writes. As with a plan, the caller checks Target.Recipient.
func DecodeProgress(b []byte) (*mail.Progress, error) {
	var m spoolv1.Progress
	if err := unmarshal(b, &m); err != nil {
		return nil, fmt.Errorf("progress: %w", err)
	}
	return progress(&m)
}

func progress(m *spoolv1.Progress) (*mail.Progress, error) {
	if m == nil {
		return nil, nil
	}
	p := &mail.Progress{Planned: m.GetPlanned(), Sender: mail.NewSender(m.GetSender())}
	open := 0
	for i, w := range m.GetParts() {
		s, err := part(w)
		if err != nil {
			return nil, fmt.Errorf("progress: part %d: %w", i, err)
		}
		p.Parts = append(p.Parts, s)
		open = open + len(s.Targets)
	}
	if p.Planned && open == 0 {
		return nil, corrupt("progress", "has no targets")
	}
	return p, nil
}

func part(w *spoolv1.Part) (s mail.Part, err error) {
	s.Standing = mail.Standing{
		Hold: w.GetHold(), Note: mail.Note{By: w.GetHeldBy(), Reason: w.GetHeldReason(), At: w.GetHeldUnixMs()},
		Via: w.GetVia(), Paused: max(w.GetPausedMs(), 0),
		Notified: w.GetNotified(), NotifiedLate: w.GetNotifiedLate(), Exempt: w.GetExempt(),
		Caught: w.GetCaught(), Unfiltered: w.GetUnfiltered(), Released: w.GetReleased(), Excused: w.GetExcused(), Pinned: w.GetPinned(),
	}
	if s.Targets, err = targets(w.GetTargets()); err != nil {
		return s, err
	}
	for _, i := range w.GetIndexes() {
		s.Indexes = append(s.Indexes, int(i))
	}
	if s.Indexes != nil && len(s.Indexes) != len(s.Targets) {
		return s, corrupt("indexes", "are not as many as the targets")
	}
	s.Connector, err = parse16[mail.GUID]("connector", w.GetConnector())
	return s, err
}
