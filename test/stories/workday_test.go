package stories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// workday is mail through the connector main, some of which its smart host refuses. The sizes lie on both sides of the thresholds of
// mail-failing and mail-failed, and the expectations are those of the manual.
type workday struct {
	// An office has people who have each had before messages. After a pause, all of the next messages bounce.
	people, before, messages int
	pause                    time.Duration
	untrusted                bool
	// A newsletter has one message for each member, with the dead ones last or spread evenly.
	members, dead int
	deadLast      bool
	gap           time.Duration
}

func drawWorkday(seed int) workday {
	r := rand.New(rand.NewPCG(uint64(seed), 124))
	if r.IntN(3) == 0 {
		members := pick(r, 120, 250)
		return workday{members: members, dead: pick(r, 20, 21, 25, members/4, members/2), deadLast: r.IntN(2) == 0, gap: pick(r, 10*time.Millisecond, time.Second)}
	}
	d := workday{people: pick(r, 1, 2, 3, 4, 9, 10), before: pick(r, 0, 1, 1, 70), messages: pick(r, 2, 3, 12, 12), untrusted: r.IntN(5) == 0}
	d.pause = pick(r, time.Minute, 20*time.Minute, 20*time.Minute)
	if d.people > 4 {
		d.before = min(d.before, 1)
	}
	return d
}

// TestWorkdays has the cases that matter most, on a relay that has had no other mail.
func TestWorkdays(t *testing.T) {
	for name, d := range map[string]workday{
		"all mail to an office bounces":        {people: 4, before: 5, messages: 8, pause: time.Minute},
		"one person has left":                  {people: 1, before: 70, messages: 12, pause: time.Hour},
		"strangers write to former employees":  {people: 10, before: 1, messages: 12, pause: time.Hour, untrusted: true},
		"a tenth of a newsletter is dead":      {members: 250, dead: 25, gap: time.Second},
		"a slow newsletter ends with the dead": {members: 250, dead: 25, deadLast: true, gap: 10 * time.Second},
		"half of a newsletter is dead":         {members: 120, dead: 60, gap: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				w.do("diagnosis")
				w.do("connector main smartHosts: [main.example]")
				w.do("reports")
				d.play(&viewer{browser: w.openConsole()})
			})
		})
	}
}

func (d workday) play(a *viewer) {
	a.do("message resend")
	a.do("mail to first@office.example")
	a.wait(20 * time.Minute)
	earlier := a.sent
	if d.members > 0 {
		d.sendNewsletter(a.world)
	} else {
		d.writeToOffice(a.world)
	}
	a.wait(alertWithin)
	s := a.compareScreens()
	has := func(code string) bool {
		return slices.ContainsFunc(s.findings, func(f *doctorv1.Finding) bool { return f.GetCode() == code && f.GetResult() >= doctor.Warn })
	}
	alerted := slices.Contains(a.openAlerts(), doctor.MailFailing+" of SMTPConnector/main")
	var breach string
	switch must, mustNot := d.isOutage(); {
	case must && !(alerted && s.level == "bad" && s.connectors["main"] == "failing"):
		breach = "the outage is not reported"
	case must && strings.Contains(s.headline(), "queued"):
		breach = "mail that bounces is said to be queued"
	case mustNot && (alerted || has(doctor.MailFailing) || s.connectors["main"] != "up"):
		breach = "everyday bounces count as an outage"
	case d.members > 0 && 4*d.dead <= d.members && has(doctor.MailFailed):
		breach = "a small share of dead addresses is a warning"
	case d.dead > 20 && 4*d.dead > d.members+3*earlier && !has(doctor.MailFailed): // An earlier message may have had three recipients.
		breach = "a large share of dead addresses is no warning"
	default:
		return
	}
	a.t.Errorf("%+v: %s. The open alerts are %q, and status has:\n%s", d, breach, a.openAlerts(), s.text)
}

// isOutage says what the manual demands. Between its rules, either answer is right.
func (d workday) isOutage() (must, mustNot bool) {
	if d.members > 0 {
		return false, 4*d.dead <= d.members
	}
	failed, known := min(d.people, d.messages), d.before > 0
	if d.untrusted || d.messages < 3 || failed == 1 || !known && failed < 10 {
		return false, true
	}
	afterLull := d.pause > 15*time.Minute && (failed >= 3 || !known)
	return afterLull || failed == d.people && d.before >= 5, false
}

func (d workday) writeToOffice(w *world) {
	from := usualSender
	if d.untrusted {
		w.do("connector inbound addressSpaces: [office.example], smartHosts: [main.example], allowRelay: true")
		w.distrustHighAddresses()
		w.do("client 200")
		from = "someone@outside.example"
	}
	write := func(n int) { w.send(from, fmt.Sprintf("person%d@office.example", n%d.people)) }
	for n := range d.before * d.people {
		write(n)
		w.wait(time.Second)
	}
	w.wait(d.pause)
	w.do("host main at RCPT for person replies 550 5.1.1 User unknown")
	for n := range d.messages {
		write(n)
		w.wait(20 * time.Second)
	}
}

func (d workday) sendNewsletter(w *world) {
	w.do("host main at RCPT for dead replies 550 5.1.1 User unknown")
	for n := range d.members {
		dead := either(d.deadLast, n >= d.members-d.dead, (n+1)*d.dead/d.members > n*d.dead/d.members)
		w.send(usualSender, fmt.Sprint(either(dead, "dead", "member"), n, "@list.example"))
		w.wait(d.gap)
	}
}
