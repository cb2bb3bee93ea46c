package health

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestWhatSuspendsAndRestoresAnAddress(t *testing.T) {
	type event func(r *Record, now int64)
	deferred := func(domains ...string) event {
		return func(r *Record, now int64) {
			for _, d := range domains {
				r.Deferred("451", d, FailuresToSuspend, now, now)
			}
		}
	}
	suspended := func(cause mail.Degradation, recovery Recovery) event {
		return func(r *Record, now int64) { r.Suspend(Verdict{Cause: cause}, recovery, now, now) }
	}
	probe := func(l mail.Line) event { return func(r *Record, now int64) { r.Passed(l, now) } }
	var (
		one, four, passes       = deferred(""), deferred("", "", "", ""), probe(mail.Line{Sent: 40})
		refused           event = func(r *Record, now int64) { r.Refused(Verdict{Cause: mail.Refusing}, ByConnection, now, now) }
		opens             event = func(r *Record, _ int64) { r.Opened() }
		accepts           event = func(r *Record, now int64) { r.Answered(true, now, now) }
		bounces           event = func(r *Record, now int64) { r.Answered(false, now, now) }
		overtaken         event = func(r *Record, now int64) { r.Deferred("451", "", FailuresToSuspend, epoch-1, now) }
		lapses            event = func(r *Record, now int64) { r.Lapse(now + unprobedFor) }
	)
	for name, c := range map[string]struct {
		events []event // a second apart
		want   mail.Degradation
	}{
		"four messages":                       {[]event{four}, mail.Sound},
		"five messages":                       {[]event{four, one}, mail.Deferring},
		"five that are not in a row":          {[]event{four, bounces, one}, mail.Sound},
		"a later message has passed":          {[]event{accepts, four, overtaken}, mail.Sound},
		"five domains":                        {[]event{deferred("a", "b", "c", "d", "e")}, mail.Deferring},
		"four domains":                        {[]event{deferred("a", "b", "c", "d", "a", "b")}, mail.Sound},
		"a connection does not end deferrals": {[]event{four, one, opens}, mail.Deferring},
		"a probe begins the trial":            {[]event{four, one, passes}, mail.OnTrial},
		"one message fails it":                {[]event{four, one, passes, one}, mail.Deferring},
		"one message passes it":               {[]event{four, one, passes, accepts}, mail.Sound},
		"a restart":                           {[]event{refused, opens, refused}, mail.Sound},
		"connections fail for a second":       {[]event{refused, refused}, mail.Refusing},
		"a probe ends that":                   {[]event{refused, refused, passes}, mail.Sound},
		"or time, without probes":             {[]event{refused, refused, lapses}, mail.Sound},
		"a late refusal ends a hang":          {[]event{suspended(mail.Hanging, ByMessage), bounces}, mail.Sound},
		"it proves no permission":             {[]event{suspended(mail.Forbidden, ByMessage), bounces}, mail.Forbidden},
		"a probe explains a stall":            {[]event{suspended(mail.Silent, ByConnection), probe(mail.Line{Sent: 40, Lost: 20})}, mail.Lossy},
		"losses need many clean packets":      {[]event{suspended(mail.Lossy, ByConnection), accepts, passes, passes}, mail.Lossy},
		"and then end":                        {[]event{suspended(mail.Lossy, ByConnection), passes, passes, passes}, mail.Sound},
	} {
		var r Record
		for i, happen := range c.events {
			happen(&r, epoch+int64(i)*second)
		}
		if r.Cause != c.want {
			t.Errorf("%s: the verdict is %d, want %d", name, r.Cause, c.want)
		}
	}
}

func TestPausesBetweenProbes(t *testing.T) {
	for _, c := range []struct {
		cause    mail.Degradation
		recovery Recovery
		least    int64
		want     string
	}{
		{mail.Refusing, ByConnection, 0, "[1 2 5 10 20 40 60 60]"},
		{mail.Refusing, ByConnection, 30 * second, "[30 31 60 60 60 60 60 60]"},
		{mail.Refusing, ByLogin, 0, "[65 65 65 65 65 65 65 65]"},
		{mail.Forbidden, ByMessage, 0, "[60 120 240 480 600 600 600 600]"},
	} {
		var r Record
		var pauses []int64
		for now := epoch; len(pauses) < 8; now = r.Next(c.least) {
			r.Suspend(Verdict{Cause: c.cause}, c.recovery, now, now)
			pauses = append(pauses, (r.Next(c.least)-now)/second)
		}
		if got := fmt.Sprint(pauses); got != c.want {
			t.Errorf("%+v: the pauses are %s", c, got)
		}
	}
}
