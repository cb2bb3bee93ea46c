package queue

import (
	"cmp"
	"errors"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// record presents a message in a queue to a filter, or only the queue if st is nil. It decodes the message on demand.
type record struct {
	node   string
	now    time.Time
	at     *place
	id     mail.ID
	st     *spool.Stored
	entry  *spool.Entry
	tag    ondisk.Tag
	noted  *Message       // set for a quarantined message; st is nil then
	config *Config        // set with noted
	action unroutedAction // for a message that was not routed yet

	*details // nil if st is

	env     *mail.Envelope
	targets []mail.Target
	err     error // why env or targets are missing
	decoded bool
	to      []string // recipients in this queue; nil until they are needed
}

// decode decodes the envelope and the plan. An unreadable part is treated as empty.
func (r *record) decode() {
	if r.decoded {
		return
	}
	r.decoded = true
	if r.st.Envelope == nil {
		r.env = &mail.Envelope{}
		r.err = errors.New("the envelope cannot be read")
		return
	}
	if r.env, r.err = codec.DecodeEnvelope(r.st.Envelope); r.err != nil {
		r.env = &mail.Envelope{}
		return
	}
	if r.st.Plan != nil {
		r.targets, r.err = codec.DecodePlan(r.st.Plan)
	}
}

func (r *record) Text(f filter.Field) ([]string, bool) {
	if text, ok := queueText(f, r.node, &r.at.Info, func() string { return r.at.destination }); ok {
		return text, true
	}
	if r.noted != nil && f == filter.Addressee {
		return (&details{c: r.config}).addressees(r.noted.Recipients)
	}
	if r.noted != nil {
		return r.noted.text(f)
	}
	if r.st == nil {
		return nil, false
	}
	return messageText(f, r)
}

func (r *record) envelope() *mail.Envelope {
	r.decode()
	return r.env
}

func (r *record) size() int64 { return r.st.BodySize }

// text returns a filter field of a quarantined message, from its note.
func (m *Message) text(f filter.Field) ([]string, bool) {
	switch f {
	case filter.State:
		return []string{m.State}, true
	case filter.Error:
		return []string{m.LastError}, true
	case filter.Sender:
		return []string{m.Sender}, true
	case filter.Recipient:
		return m.Recipients, true
	case filter.Priority:
		return []string{m.Priority.String()}, true
	case filter.MessageID:
		return []string{m.MessageID}, true
	}
	return nil, false
}

func (r *record) Number(f filter.Field) (int64, bool) {
	if r.noted != nil {
		return map[filter.Field]int64{filter.Size: r.noted.Size, filter.Age: r.now.Sub(r.noted.Created).Milliseconds()}[f], true
	}
	if r.st == nil {
		return 0, false
	}
	return messageNumber(f, r, r.now)
}

// created returns the time from which the message ages.
func (r *record) created() time.Time {
	if r.tag.Created != 0 {
		return time.UnixMilli(r.tag.Created)
	}
	r.decode()
	if r.env.Created.IsZero() {
		return r.id.Time()
	}
	return r.env.Created
}

// state returns the message's own state if it is frozen before routing or deferred, and otherwise its queue's state.
func (r *record) state() string {
	if r.action.frozen() {
		return schedule.Frozen.String()
	}
	if (r.tag.Attempts > 0 || r.tag.Failed != 0) && r.ready() > r.now.UnixMilli() {
		return schedule.Retry.String()
	}
	return r.at.Word()
}

func (r *record) alsoWaits() schedule.State { return r.at.AlsoWaits }

func (r *record) holds() []string {
	if r.action.frozen() {
		return []string{ondisk.HoldByHand}
	}
	key, _ := ondisk.ParseName(r.at.Name) // a queue before routing has no name, and no hold
	return holdWords(key.Hold, r.tag.Note, r.at.AlsoFrozen)
}

// ready returns when the entry is due, regardless of its link (Unix ms).
func (r *record) ready() int64 {
	if r.entry == nil {
		return 0
	}
	return r.at.Ready(schedule.RefOf(r.id, r.entry.Due, r.tag, nil), r.now.UnixMilli())
}

func (r *record) recipients() []string {
	if r.to != nil {
		return r.to
	}
	r.decode()
	r.to = []string{}
	switch {
	case r.st.Plan == nil:
		for _, rcpt := range r.env.Recipients {
			r.to = append(r.to, rcpt.Address.String())
		}
	case r.tag.Targets == nil:
		for _, t := range r.targets {
			r.to = append(r.to, addressOf(t))
		}
	default:
		for _, i := range r.tag.Targets {
			if i < len(r.targets) {
				r.to = append(r.to, addressOf(r.targets[i]))
			}
		}
	}
	return r.to
}

// attempts returns the number of attempts and the last error. A message without an error gets that of its queue.
func (r *record) attempts() (n int, text string) {
	n, text = r.tag.Attempts, r.at.LastError
	for _, a := range lastAttempts(r.st.Outcomes, r.tag.Targets) {
		if a.Text != "" {
			n = max(n, a.Attempts)
			text = a.Text
		}
	}
	return n, text
}

// among returns a test for membership in a tag's targets, where nil means all targets.
func among(targets []int) func(int) bool {
	if targets == nil {
		return func(int) bool { return true }
	}
	set := make(map[int]struct{}, len(targets))
	for _, i := range targets {
		set[i] = struct{}{}
	}
	return func(i int) bool { _, ok := set[i]; return ok }
}

// errors returns the last error of each recipient in the queue, as an action sees them. A recipient without an error gets
// that of the queue.
func (r *record) errors() []string {
	if len(r.st.Outcomes) == 0 || r.st.Plan == nil {
		return []string{r.at.LastError}
	}
	targets := r.tag.Targets
	if targets == nil {
		r.decode()
		for i := range r.targets {
			targets = append(targets, i)
		}
	}
	list := lastErrors(r.st.Outcomes, targets)
	for i, text := range list {
		list[i] = cmp.Or(text, r.at.LastError)
	}
	return list
}

// describe returns the message as a listing shows it.
func (r *record) describe() Message {
	r.decode()
	m := envelopeMessage(r.env, r.at.ID)
	m.ID = r.id
	m.Created = r.created()
	m.Size = max(m.Size, r.st.BodySize)
	m.Recipients = r.recipients()
	m.State = r.state()
	m.Priority = r.env.Priority
	m.Kind = r.at.Kind
	m.NextHop = r.at.NextHop
	m.Connector = r.at.Connector
	m.Destination = r.at.destination
	m.VirtualServer = r.at.VirtualServer
	m.Attempts, m.LastError = r.attempts()
	m.NextAttempt = r.at.NextAttempt
	if due := r.ready(); r.entry != nil && due > max(r.now.UnixMilli(), m.NextAttempt.UnixMilli()) && r.at.Moves() {
		if at, ok := r.at.Opening.Chance(due); ok {
			m.NextAttempt = mail.TimeOf(at)
		}
	}
	if r.action.Sent != nil {
		m.NextHop = "redirected to " + r.action.Sent.To.Name
	}
	if key, err := ondisk.ParseName(r.at.Name); err == nil {
		m.Hold = key.Hold
	}
	if r.tag.Note != nil {
		m.Frozen = *r.tag.Note
	}
	if r.action.frozen() {
		m.Hold = ondisk.HoldByHand
		m.Frozen = r.action.Note
	}
	if r.err != nil {
		m.LastError = r.err.Error()
	}
	return m
}
