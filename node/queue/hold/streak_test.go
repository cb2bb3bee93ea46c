package hold

import (
	"cmp"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// relay tells a table what the smart hosts of one connector answer.
type relay struct {
	*Table
	t          *testing.T
	now        int64
	heldBefore bool
}

func (o *relay) want(got, want any) {
	o.t.Helper()
	if got != want {
		o.t.Errorf("got %v, want %v", got, want)
	}
}

// answer completes an attempt, which is that of a new message unless it names one.
func (o *relay) answer(a Attempt, outcome mail.Outcome) *Attempt {
	a.Serial, a.From, a.Outcome, a.HeldBefore = o.Serial(), trustedClient, &outcome, o.heldBefore
	a.Host.Hop = &mail.Hop{Kind: mail.HopSmartHost, ConnectorName: "out"}
	a.Message = cmp.Or(a.Message, mail.ID{byte(a.Serial)})
	return &a
}

// rejectBy lets a host refuse a message permanently, and reports whether the message is held.
func (o *relay) rejectBy(host string, code int, a Attempt) bool {
	o.now++
	_, held := o.Rejected(o.answer(a, mail.Outcome{Remote: host, Reply: &mail.Reply{Code: code}}), o.now)
	return held
}

func (o *relay) startStreak(host string) {
	o.t.Helper()
	for n := 1; n <= SameInARow; n++ {
		o.want(o.rejectBy(host, 550, Attempt{}), n == SameInARow)
	}
}

func (o *relay) acceptBy(host string) {
	o.EndStreak(o.answer(Attempt{}, mail.Outcome{Remote: host}), o.now)
}

func TestStreaksOfRefusals(t *testing.T) {
	for name, test := range map[string]func(*relay){
		"a message counts once": func(o *relay) {
			for _, id := range []mail.ID{{101}, {102}, {101}} {
				o.want(o.rejectBy("a", 550, Attempt{Entry: Entry{Message: id}}), false)
			}
		},
		"mail that another bridgehead held starts one hold at once": func(o *relay) {
			o.heldBefore = true
			o.want(o.rejectBy("a", 550, Attempt{}), true)
			began := o.now
			o.rejectBy("b", 550, Attempt{})
			o.rejectBy("c", 550, Attempt{})
			o.want(o.Save().Streaks["out"].HeldFrom, began)
		},
		"only a host that has refused can end the hold": func(o *relay) {
			o.startStreak("a")
			o.acceptBy("b")
			o.want(o.rejectBy("b", 550, Attempt{}), true)
			o.acceptBy("b")
			o.want(o.rejectBy("a", 550, Attempt{}), false)
		},
		"any host ends the hold if none had been found": func(o *relay) {
			o.startStreak("")
			o.acceptBy("a")
			o.want(o.rejectBy("a", 550, Attempt{}), false)
		},
		"only the same refusal of held mail is a last attempt": func(o *relay) {
			o.startStreak("a")
			held := o.now
			o.acceptBy("a")
			o.rejectBy("a", 550, Attempt{Failed: held})
			o.rejectBy("a", 554, Attempt{Failed: held})
			o.rejectBy("a", 550, Attempt{Failed: held - 1})
			o.rejectBy("a", 550, Attempt{Failed: held + 1})
			o.want(o.Save().Streaks["out"].Ended.Bounces, 1)
		},
	} {
		t.Run(name, func(t *testing.T) { test(&relay{Table: NewTable(func(Alarm, bool) {}), t: t, now: day}) })
	}
}
