package hold

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// A smart host that refuses every message is itself at fault, whatever its replies say. So its permanent refusals since the
// last accepted message are counted, and once they form a streak, mail is held instead of bounced. The next accepted message
// ends the streak, and each held message then gets a last attempt. The same is done for each kind of client; see streak_clients.go.
//
// Transactions overlap, so they count in the order in which they began, not in the order of their replies. A held entry is
// recognised by the stored time of its last failure.

const (
	// SameInARow messages with the same refusal start a hold. Other refusals in between do not break
	// the streak, because a host may have another reply for the bounces of the first two.
	SameInARow = 3
	// AnyInARow messages start a hold even if their refusals differ. It also bounds a streak's memory.
	AnyInARow = 12
)

func refusesAll() Refusal {
	return Refusal{Cause: CauseRefusesAll, NeedsBackoff: true, Text: "several messages in a row were refused and none was accepted",
		Cure: "look up the last error in the documentation of the smart host, and remove its cause; delete the held mail if it is spam"}
}

// refusesAllFrom is for a smart host that still accepts other mail.
func refusesAllFrom(from ClientKind) Refusal {
	clients := "trusted"
	if from == untrustedClient {
		clients = "untrusted"
	}
	r := refusesAll()
	r.Text = "several messages in a row from " + clients + " clients were refused, and only other mail was accepted"
	return r
}

// Streak records the refusals of a smart host.
type Streak struct {
	Rejections // of all mail
	// ByClient is nil only in the memory of an older version; see streak_clients.go.
	ByClient *ByClient
	Deferred Deferrals // see deferrals.go
}

// Rejections counts the permanent refusals of some mail since the smart host last accepted such mail.
type Rejections struct {
	Refused []Rejection
	// HeldFrom is when the hold began, and is 0 without one. Last is the latest refusal. Both are Unix ms.
	HeldFrom, Last int64
	// Ended is the previous hold, whose mail is getting its last attempt.
	Ended EndedHold
	// Bounced is the number of messages that had bounced when the hold began. Older versions have not saved it.
	Bounced *int
	// OnlySpam says that spam can explain all the refusals; see spam.go. Older versions have not saved it.
	OnlySpam bool `json:",omitempty"`
}

func (k *Rejections) holds() bool { return k.HeldFrom != 0 }

// Rejection is one permanent refusal in a streak.
type Rejection struct {
	Message mail.ID
	Codes   string // reply code and status; the text is left out, because it carries IDs, times and addresses
	Host    string // "": no host was found
	serial  uint64
}

// EndedHold has the times (Unix ms) and the refusals of a hold that an accepted message has ended.
type EndedHold struct {
	From, Until int64
	Codes       []string
	serial      uint64 // of the last transaction that began during the hold
	// Bounces counts the held messages whose last attempt has failed since the smart host last accepted a message.
	Bounces     int
	lastBounced mail.ID
}

// Serial returns the serial number for a new transaction.
func (t *Table) Serial() uint64 {
	t.serial++
	return t.serial
}

// streakKey names the smart host of a hop. Some smart hosts belong to no connector.
func streakKey(h *mail.Hop) string { return cmp.Or(h.ConnectorName, h.Name) }

// streakOf returns the record of a smart host that refuses now.
func (t *Table) streakOf(h *mail.Hop, now int64) *Streak {
	k := t.streaks[streakKey(h)]
	if k == nil {
		k = &Streak{ByClient: new(ByClient)}
		t.streaks[streakKey(h)] = k
	}
	k.Last = now
	return k
}

// HasStreak reports whether the smart host of a hop refuses one message after another, so that new mail may be held too.
func (t *Table) HasStreak(hop *mail.Hop) bool {
	return t.streaks[streakKey(hop)].holdsMail() && slices.ContainsFunc(t.holds, func(h *Hold) bool { return h.ofStreak(hop.ConnectorName) })
}

// ofStreak reports whether a streak of a connector has begun the hold.
func (h *Hold) ofStreak(connector string) bool {
	return h.alarm.Connector == connector && (h.alarm.Cause == CauseRefusesAll || h.alarm.Cause == CauseSpam)
}

func hostOf(o *mail.Outcome) string {
	host, _, _ := strings.Cut(o.Remote, " ")
	return host
}

func codesOf(o *mail.Outcome) string {
	if o.Reply == nil {
		return o.Status.String()
	}
	return strconv.Itoa(o.Reply.Code) + " " + o.Status.String()
}

// Rejected notes a permanent refusal by a smart host that may or may not be the fault of the message.
// It says whether the entry is held instead of bounced.
func (t *Table) Rejected(a *Attempt, now int64) (Held, bool) {
	k := t.streakOf(a.Host.Hop, now)
	r := Rejection{a.Message, codesOf(a.Outcome), hostOf(a.Outcome), a.Serial}
	counts := k.countsOf(a.From)
	mayEnd := counts
	if own := counts[0]; own.holds() { // An accepted message of another kind has not ended this hold.
		mayEnd = counts[:1]
		if !k.holds() { // Otherwise the retries would begin one hold of all mail after another.
			counts = mayEnd
		}
	}
	for _, n := range counts {
		n.Last = now
		n.OnlySpam = a.Outcome.MayBeSpam && (n.OnlySpam || len(n.Refused) == 0)
	}
	hold := func(by ...*Rejections) Held { return t.Refused(a, t.explainStreak(a, by, now), now) }
	lastAttempt := false
	for _, n := range mayEnd {
		if ended := n.Ended; a.Serial <= ended.serial {
			// The attempt began before the hold ended, so it does not count as the last attempt.
			return Held{Failed: ended.Until - 1, Due: now, Why: hold(n).Why, ReleasedAt: ended.Until}, true
		}
		lastAttempt = n.Ended.failsLastAttempt(a.Failed, r) || lastAttempt
	}
	if lastAttempt {
		return Held{}, false
	}
	var holders []*Rejections
	failed := now
	for _, n := range counts {
		if n.add(r, a.HeldBefore, now) {
			holders = append(holders, n)
			failed = max(failed, n.HeldFrom)
		}
	}
	if len(holders) == 0 {
		return Held{}, false
	}
	held := hold(holders...)
	held.Failed = failed
	return held, true
}

// failsLastAttempt reports whether an entry of the hold has met one of its refusals again, and counts that bounce.
func (h *EndedHold) failsLastAttempt(failed int64, r Rejection) bool {
	if failed < h.From || failed >= h.Until || !slices.Contains(h.Codes, r.Codes) {
		return false
	}
	if h.lastBounced != r.Message { // The recipients of a message are refused one after another.
		h.lastBounced = r.Message
		h.Bounces++
	}
	return true
}

// add counts a refusal, and says whether mail is held. A message that was held before starts a hold
// at once, or each bridgehead that takes over would bounce two more.
func (k *Rejections) add(r Rejection, heldBefore bool, now int64) bool {
	if heldBefore && k.HeldFrom == 0 {
		k.hold(r.Message, now)
	}
	same := 1
	known := false
	for _, old := range k.Refused {
		if old.Codes != r.Codes {
			continue
		}
		same++
		known = known || old.Message == r.Message || k.HeldFrom != 0 && old.Host == r.Host
	}
	if known || len(k.Refused) == AnyInARow {
		return k.HeldFrom != 0
	}
	k.Refused = append(k.Refused, r)
	if k.HeldFrom == 0 && (same >= SameInARow || len(k.Refused) == AnyInARow) {
		k.hold(r.Message, now)
	}
	return k.HeldFrom != 0
}

// hold begins the hold with a message that is refused now.
func (k *Rejections) hold(first mail.ID, now int64) {
	k.Bounced = new(k.bouncedBesides(first))
	k.HeldFrom = max(now, k.Ended.Until)
}

// bouncedBesides counts the bounced messages of a streak that holds no mail yet, without one of them.
func (k *Rejections) bouncedBesides(held mail.ID) int {
	messages := map[mail.ID]bool{}
	for _, r := range k.Refused {
		messages[r.Message] = true
	}
	delete(messages, held)
	return len(messages) + k.Ended.Bounces
}

// bouncedBeforeHold returns [Alarm.Bounced] for an alarm that begins now. A smart host without refusals has a nil streak.
func (k *Streak) bouncedBeforeHold(cause string) *int {
	if k == nil {
		return new(0)
	}
	most := k.bouncedBesides(mail.ID{})
	if k.holds() {
		most = 0
	}
	for _, n := range k.counts() {
		concerned := n == &k.Rejections || n.cause() == cause
		if !n.holds() || !concerned {
			continue
		}
		if n.Bounced == nil {
			return nil
		}
		most = max(most, *n.Bounced)
	}
	return &most
}

// EndStreak counts an accepted attempt, and reports whether that ends a streak that holds mail. The caller must then retry the
// connector's mail.
func (t *Table) EndStreak(a *Attempt, now int64) (ended bool) {
	k := t.streaks[streakKey(a.Host.Hop)]
	if k == nil {
		return false
	}
	from := a.From
	if from == noClient { // see streak_clients.go
		from = trustedClient
	}
	for _, n := range k.countsOf(from) {
		ended = n.end(a.Serial, t.serial, hostOf(a.Outcome), now) || ended
	}
	for _, h := range t.holds {
		if ended && h.ofStreak(a.Host.ConnectorName) {
			h.resume()
		}
	}
	return ended
}

// end clears the refusals that an accepted transaction disproves, and reports whether a hold has ended. It does not clear the
// refusals of later transactions, nor a streak of the connector's other hosts. latest is the last transaction that has begun.
func (k *Rejections) end(serial, latest uint64, host string, now int64) bool {
	k.Ended.Bounces = 0
	if !slices.ContainsFunc(k.Refused, func(r Rejection) bool { return r.Host == host || r.Host == "" }) {
		return false
	}
	earlier := func(r Rejection) bool { return r.serial < serial }
	if !k.holds() {
		k.Refused = slices.DeleteFunc(k.Refused, earlier)
		return false
	}
	ended := EndedHold{From: k.HeldFrom, Until: max(now, k.HeldFrom) + 1, serial: latest}
	for _, r := range k.Refused {
		if !earlier(r) {
			return false
		}
		ended.Codes = append(ended.Codes, r.Codes)
	}
	*k = Rejections{Last: now, Ended: ended}
	return true
}

// expire forgets the counts that have had no refusal for as long as mail is held, and reports whether none is left.
func (k *Streak) expire(now int64) bool {
	left := false
	for _, n := range k.counts() {
		if now-n.Last > Lifetime.Milliseconds() {
			*n = Rejections{}
		} else {
			left = true
		}
	}
	return !left
}

// shift moves the times of a streak when the clock steps. The failures on disk keep the old time,
// so the mail of an ended hold loses its last attempt, and counts like new mail.
func (k *Streak) shift(by int64) {
	k.Deferred.shift(by)
	for _, n := range k.counts() {
		if n.Last != 0 {
			n.Last += by
		}
		n.Ended = EndedHold{}
		if n.holds() {
			n.HeldFrom += min(by, 0)
		}
	}
}
