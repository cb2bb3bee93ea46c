package verify

import (
	"errors"
	"fmt"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

// LastTrip returns the probe that decides a cell: the large one, unless the small one did not arrive.
func LastTrip(c *probev1.Cell) *probev1.Trip {
	if trips := c.GetTrips(); len(trips) > 0 {
		return trips[len(trips)-1]
	}
	return nil
}

// LosesLarge says whether a cell shows a sign of a path that drops large packets: only the large
// probe is stuck, or a node has found that a TLS handshake stalls.
func LosesLarge(c *probev1.Cell) bool {
	t := LastTrip(c)
	return t.GetState() == probev1.State_STATE_WAITING && (t.GetLarge() || phrase.HandshakeStalls.In(t.GetReason()))
}

// Probed returns an error if a way does not work. A way that cannot be tested is no failure.
func Probed(m *probev1.MatrixResponse) error {
	failed := 0
	for _, c := range m.GetCells() {
		if s := LastTrip(c).GetState(); s != probev1.State_STATE_ARRIVED && s != probev1.State_STATE_UNTESTED {
			failed++
		}
	}
	if failed == 0 {
		return nil
	}
	return fmt.Errorf("%s failed", syntax.Count(failed, "way"))
}

// Conversed returns an error unless the recipient of a dialogue would be accepted.
func Conversed(m *probev1.DialogueResponse) error {
	switch m.GetVerdict() {
	case probev1.Verdict_VERDICT_ACCEPTED, probev1.Verdict_VERDICT_STORED:
		return nil
	case probev1.Verdict_VERDICT_REFUSED:
		return errors.New("mail to this address would bounce")
	}
	if OutOfTime(m) {
		return errors.New("there is no answer yet from the host")
	}
	return errors.New("mail to this address would stay in the queue")
}

// OutOfTime reports whether the time of the command has ended a dialogue before any timeout of mail did.
func OutOfTime(m *probev1.DialogueResponse) bool { return phrase.OutOfTime.Begins(m.GetReason()) }
