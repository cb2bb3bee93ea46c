package flow

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

var (
	toProvider = Path{Kind: mail.PathConnector, Connector: "m365"}
	toPartner  = Path{Kind: mail.PathConnector, Connector: "partner"}
)

// failureRig feeds events to a tracker.
type failureRig struct {
	*Failures
	now      time.Time
	messages uint64
}

// sentMessage is a trusted client's message that has arrived.
type sentMessage struct {
	id      mail.ID
	arrived time.Time
}

func newFailureRig() *failureRig {
	return &failureRig{Failures: new(Failures), now: time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC)}
}

func (r *failureRig) wait(d time.Duration) { r.now = r.now.Add(d) }

func (r *failureRig) arrive() (m sentMessage) {
	r.wait(time.Millisecond)
	r.messages++
	binary.BigEndian.PutUint64(m.id[:], r.messages)
	m.arrived = r.now
	return m
}

func (r *failureRig) event(kind mail.EventKind, path Path, m sentMessage, to []string) *mail.Event {
	return &mail.Event{At: r.now, Kind: kind, ID: m.id, Recipients: to, Connector: path.Connector, Detail: "550 5.5.0 mailbox unavailable",
		Tally: mail.Tally{Passage: mail.Passage{Path: path.Kind, ArrivedUnixMicro: m.arrived.UnixMicro()}}}
}

func (r *failureRig) fail(path Path, m sentMessage, to ...string) {
	r.Note(r.event(mail.EventFail, path, m, to))
}

func (r *failureRig) deliver(path Path, m sentMessage, to ...string) {
	r.Note(r.event(mail.EventSend, path, m, to))
}

// failEach fails n new messages, each for a recipient of its own.
func (r *failureRig) failEach(path Path, n int) {
	for range n {
		r.fail(path, r.arrive(), fmt.Sprintf("dead%d@example.net", r.messages))
	}
}

func (r *failureRig) deliverEach(path Path, n int) {
	for range n {
		r.deliver(path, r.arrive(), "pat@example.net")
	}
}

func (r *failureRig) restart(t *testing.T) {
	t.Helper()
	r.Unsaved()
	file, err := r.File(r.now)
	if err != nil {
		t.Fatal(err)
	}
	r.Failures = new(Failures)
	if err := r.Restore(file, r.now); err != nil {
		t.Fatal(err)
	}
}

// expect compares the number of failed recipients of each failing path.
func (r *failureRig) expect(t *testing.T, want map[Path]int) {
	t.Helper()
	got := map[Path]int{}
	for _, f := range r.Failing(r.now) {
		got[f.Path] = f.Recipients
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("at %v, failing %v, want %v", r.now, got, want)
	}
}

func manyAddresses(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("member%d@example.net", i))
	}
	return all
}

func TestFailingBeginsWithManyRecipientsAndEndsWithADelivery(t *testing.T) {
	r := newFailureRig()
	r.deliverEach(toProvider, 2)
	r.wait(time.Minute)
	began := r.now
	r.failEach(toProvider, 9)
	r.expect(t, nil)
	r.failEach(toProvider, 21)
	r.expect(t, map[Path]int{toProvider: 30})

	// None of this shows that the connector works.
	r.deliverEach(toPartner, 5)
	r.deliverEach(Path{Kind: mail.PathMailboxes}, 5)
	r.Note(&mail.Event{At: r.now, Kind: mail.EventSend, Connector: "m365", Recipients: []string{"postmaster@example.test"}})
	r.wait(6 * 24 * time.Hour)
	r.restart(t)
	r.expect(t, map[Path]int{toProvider: 30})
	if f := r.Failing(r.now)[0]; !f.Since.Equal(began.Add(time.Millisecond)) || f.LastError != "550 5.5.0 mailbox unavailable" || f.AtLeast {
		t.Errorf("failing %+v", f)
	}

	r.deliverEach(toProvider, 1)
	r.expect(t, nil)
	r.failEach(toProvider, 9)
	r.expect(t, nil)
}

func TestHealthyMailIsNeverFailing(t *testing.T) {
	for name, story := range map[string]func(r *failureRig, check func()){
		"a monitoring job mails one dead address all night": func(r *failureRig, check func()) {
			for i := range 600 {
				r.fail(toProvider, r.arrive(), []string{"oncall@example.net", "OnCall@Example.net"}[i%2])
				r.wait(time.Minute)
			}
		},
		"the only person that a job mails has left": func(r *failureRig, _ func()) {
			r.deliverEach(toProvider, 200)
			r.wait(time.Hour)
			for range 600 {
				r.fail(toProvider, r.arrive(), "pat@example.net")
			}
		},
		"three people have left, and a delivery has once shown that the connector works": func(r *failureRig, _ func()) {
			r.deliver(toProvider, r.arrive(), manyAddresses(3)...)
			for range 5 {
				r.deliverEach(toProvider, 1)
				r.wait(24 * time.Hour)
				for _, to := range manyAddresses(3) {
					r.fail(toProvider, r.arrive(), to)
				}
			}
		},
		"an old list is dead, and its sender tries twice": func(r *failureRig, _ func()) {
			r.fail(toPartner, r.arrive(), manyAddresses(50)...)
			r.fail(toPartner, r.arrive(), manyAddresses(50)...)
		},
		"the dead members of three lists fail after the others were delivered": func(r *failureRig, _ func()) {
			lists := []sentMessage{r.arrive(), r.arrive(), r.arrive()}
			for _, m := range lists {
				r.deliver(toProvider, m, "pat@example.net")
			}
			for _, m := range lists {
				r.fail(toProvider, m, manyAddresses(20)...)
			}
		},
		"a newsletter has its dead fifth at the end": func(r *failureRig, _ func()) {
			r.deliverEach(toProvider, 800)
			r.wait(time.Minute)
			r.failEach(toProvider, 200)
		},
		"mail for a dead domain expires at night, after a restart": func(r *failureRig, _ func()) {
			var queued []sentMessage
			for range 30 {
				queued = append(queued, r.arrive())
			}
			r.deliverEach(toProvider, 1)
			r.wait(48 * time.Hour)
			r.restart(t)
			for i, m := range queued {
				r.fail(toProvider, m, manyAddresses(30)[i])
			}
		},
		"a monthly list with a dead fifth is sent at one message a minute": func(r *failureRig, check func()) {
			random := rand.New(rand.NewPCG(1, 2))
			for i := range 12 * 2000 {
				if random.IntN(5) == 0 {
					r.failEach(toProvider, 1)
				} else {
					r.deliverEach(toProvider, 1)
				}
				check()
				r.wait(time.Minute)
				if i%2000 == 0 {
					r.wait(28 * 24 * time.Hour)
				}
			}
		},
		"a partner's connector gets only one mistyped address a month": func(r *failureRig, check func()) {
			for range 24 {
				r.failEach(toPartner, 1)
				check()
				r.wait(30 * 24 * time.Hour)
			}
		},
		"a mailbox server refuses unknown users from the Internet": func(r *failureRig, _ func()) {
			for _, to := range manyAddresses(100) {
				r.Note(&mail.Event{At: r.now, Kind: mail.EventFail, ID: r.arrive().id, Connector: "exchange", Recipients: []string{to}})
			}
		},
		"local programs mail former users and unrouted domains while other mail flows": func(r *failureRig, check func()) {
			for range 30 {
				r.failEach(Path{Kind: mail.PathOther}, 1)
				r.failEach(Path{Kind: mail.PathRouting}, 1)
				check()
				r.deliverEach(toPartner, 1)
				r.wait(time.Hour)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFailureRig()
			story(r, func() { r.expect(t, nil) })
			r.expect(t, nil)
		})
	}
}

func TestAFewRecipientsAreEnoughIfTheyAreTheUsualMail(t *testing.T) {
	for name, c := range map[string]struct{ people, before, others, want int }{
		"an office of four":                      {people: 4, before: 10, want: 4},
		"an office of two":                       {people: 2, before: 10, others: 20, want: 2},
		"two among more mail to others":          {people: 2, before: 10, others: 21},
		"an office whose connector never worked": {people: 3, want: 3},
		"two addresses on a new connector":       {people: 2},
	} {
		t.Run(name, func(t *testing.T) {
			r, office := newFailureRig(), manyAddresses(c.people)
			for range c.before {
				r.deliver(toProvider, r.arrive(), office...)
			}
			r.deliverEach(toProvider, c.others)
			r.restart(t)
			for n := range 4 {
				r.fail(toProvider, r.arrive(), office[n%c.people])
			}
			want := map[Path]int{}
			if c.want > 0 {
				want[toProvider] = c.want
			}
			r.expect(t, want)
		})
	}
}

func TestOneDeliveryDoesNotHideTheNextOutageOfAnOffice(t *testing.T) {
	r, office := newFailureRig(), manyAddresses(4)
	r.deliver(toProvider, r.arrive(), office...)
	for range 2 {
		for _, to := range office {
			r.fail(toProvider, r.arrive(), to)
		}
		r.expect(t, map[Path]int{toProvider: 4})
		r.deliver(toProvider, r.arrive(), office[0])
	}
}

func TestWrongAddressesAreEverydayUpToAQuarterOfTheMail(t *testing.T) {
	r := newFailureRig()
	since := r.now
	check := func(messages int, want bool) {
		t.Helper()
		if got := r.AreEveryday(messages, since); got != want {
			t.Errorf("%d messages at %v: got %v", messages, r.now, got)
		}
	}
	check(20, true)
	check(21, false)
	r.Note(&mail.Event{At: r.now, Kind: mail.EventSend, Sender: "a@far.test", Recipients: manyAddresses(225)}) // of an untrusted client
	r.Note(&mail.Event{At: r.now, Kind: mail.EventSend, Recipients: manyAddresses(75)})                        // bounces
	r.wait(6 * 24 * time.Hour)
	r.restart(t)
	check(75, true)
	check(76, false)

	r.failEach(toProvider, 10)
	r.deliverEach(toProvider, 1)
	check(30, true)
	r.failEach(toProvider, 10)
	r.wait(time.Minute)
	r.deliverEach(toProvider, 1)
	r.restart(t)
	check(20, true)
	check(30, false)
	since = r.now.Add(-time.Minute + time.Millisecond)
	r.Note(&mail.Event{At: r.now, Kind: mail.EventSend, Sender: "a@far.test", Recipients: manyAddresses(225)})
	check(30, true)
}

func TestARunLastsInAFileWithoutHistory(t *testing.T) {
	r := newFailureRig()
	const file = `{"paths":[{"kind":1,"connector":"m365","newest":"2027-01-04T08:00:00Z","minutes":[{},{},{},{},{}],"run":` +
		`{"recipients":[1,2,3,4,5,6,7,8,9,10],"messages":[1,2,3],"since":"2027-01-04T08:30:00Z","last":"2027-01-04T08:40:00Z","lastError":"550"}}]}`
	if err := r.Restore([]byte(file), r.now); err != nil {
		t.Fatal(err)
	}
	r.expect(t, map[Path]int{toProvider: 10})
}

func TestExcusesOfABusyConnectorRunOut(t *testing.T) {
	r := newFailureRig()
	r.deliverEach(toProvider, 3000)
	r.failEach(toProvider, 500)
	r.expect(t, nil)
	r.wait(15 * time.Minute)
	r.failEach(toProvider, 10)
	r.expect(t, map[Path]int{toProvider: 10})
}

func TestMailboxesDoNotDisproveAMissingRoute(t *testing.T) {
	r, routing := newFailureRig(), Path{Kind: mail.PathRouting}
	r.failEach(routing, 10)
	r.deliverEach(Path{Kind: mail.PathMailboxes}, 1)
	r.expect(t, map[Path]int{routing: 10})
	r.deliverEach(toProvider, 1)
	r.expect(t, nil)
}

func TestFailingEndsWithItsConnectorOrAfterAWeek(t *testing.T) {
	r, direct := newFailureRig(), Path{Kind: mail.PathDirect}
	for _, path := range []Path{toProvider, toPartner, direct} {
		r.failEach(path, 10)
	}
	r.KeepConnectors(map[string]bool{"partner": true})
	r.expect(t, map[Path]int{toPartner: 10, direct: 10})
	if file, _ := r.File(r.now); !bytes.Contains(file, []byte("unavailable")) || bytes.Contains(file, []byte("example.net")) {
		t.Errorf("the file is %s", file)
	}
	r.wait(FailuresLast)
	r.expect(t, nil)
	if file, _ := r.File(r.now); file == nil || bytes.Contains(file, []byte("unavailable")) {
		t.Errorf("the file is %s", file)
	}
}

func TestFailuresCountAfterTheClockWasSetBack(t *testing.T) {
	r := newFailureRig()
	r.deliverEach(toProvider, 100)
	r.wait(-24 * time.Hour)
	r.failEach(toProvider, 10)
	r.expect(t, map[Path]int{toProvider: 10})
}

func TestTheEndOfARunIsSavedAtOnce(t *testing.T) {
	r := newFailureRig()
	saves := func(want bool) {
		t.Helper()
		if file, err := r.File(r.now); err != nil || (file != nil) != want {
			t.Fatalf("file %s, error %v", file, err)
		}
	}
	r.deliverEach(toProvider, 1)
	saves(true)
	r.deliverEach(toProvider, 1)
	saves(false)
	r.failEach(toProvider, 10)
	saves(true)
	r.deliverEach(toProvider, 1)
	saves(true)
}

func TestADamagedFileOfFailuresLosesOnlyTheCounts(t *testing.T) {
	r := newFailureRig()
	r.failEach(toProvider, 30)
	file, _ := r.File(r.now)
	for damaged, refused := range map[string]bool{"": true, string(file[:len(file)/2]): true, `{"paths":[null,{"kind":99,"run":{}}]}`: false} {
		r.Failures = new(Failures)
		if err := r.Restore([]byte(damaged), r.now); (err != nil) != refused {
			t.Errorf("%q: %v", damaged, err)
		}
		r.failEach(toProvider, 10)
		r.expect(t, map[Path]int{toProvider: 10})
	}
}

// Bound on the memory for the failures of a path.
func TestFailuresOfAPathAreBounded(t *testing.T) {
	r := newFailureRig()
	r.failEach(toProvider, 20_000)
	e := r.event(mail.EventFail, toProvider, r.arrive(), []string{"pat@example.net"})
	e.Detail = "5" + strings.Repeat("é", 100_000)
	r.Note(e)
	if file, _ := r.File(r.now); len(file) > 32<<10 || !r.Failing(r.now)[0].AtLeast {
		t.Errorf("the file has %d octets, and the result is %+v", len(file), r.Failing(r.now))
	}
}

func TestADeliveryAllocatesNothingInFailures(t *testing.T) {
	r := newFailureRig()
	e := r.event(mail.EventSend, toProvider, r.arrive(), []string{"pat@example.net"})
	if n := testing.AllocsPerRun(100, func() { r.Note(e) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// pastOutcome is the outcome of one recipient in the oracle's record.
type pastOutcome struct {
	sentMessage
	at        time.Time
	to        string
	all       []string // the recipients of the same event
	delivered bool
}

// failingByHistory states the rule on the whole history of one connector. It returns 0 if the connector is not failing.
func failingByHistory(history []pastOutcome, now time.Time) int {
	const week = 7 * 24 * time.Hour
	var deliveries []pastOutcome
	var served []string // An empty entry is an address that has proved dead.
	recipients, regulars, messages := map[string]bool{}, map[string]bool{}, map[mail.ID]bool{}
	var last time.Time
	excused := 0
	for _, o := range history {
		latest := served[max(len(served)-128, 0):]
		if o.delivered {
			for i, address := range latest {
				if regulars[address] && !slices.ContainsFunc(o.all, func(to string) bool { return regulars[to] }) {
					latest[i] = ""
				}
			}
			deliveries, served, excused = append(deliveries, o), append(served, o.to), 0
			recipients, regulars, messages = map[string]bool{}, map[string]bool{}, map[mail.ID]bool{}
			continue
		}
		overtaken, recent := false, 0
		for _, d := range deliveries {
			overtaken = overtaken || !d.arrived.Before(o.arrived)
			if o.at.Truncate(time.Minute).Sub(d.at.Truncate(time.Minute)) < 15*time.Minute {
				recent++
			}
		}
		isExcused, isRegular := 3*(excused+1) <= recent, slices.Contains(latest, o.to)
		if overtaken {
			continue
		} else if isExcused {
			excused++
		}
		if isExcused && !isRegular {
			continue
		}
		if o.at.Sub(last) >= week {
			recipients, regulars, messages = map[string]bool{}, map[string]bool{}, map[mail.ID]bool{}
		}
		messages[o.id], last = true, o.at
		if !isExcused {
			recipients[o.to] = true
		}
		if isRegular {
			regulars[o.to] = true
		}
	}
	var unexcusedRegulars, theirs, all int
	for address := range regulars {
		if recipients[address] {
			unexcusedRegulars++
		}
	}
	for _, address := range served[max(len(served)-128, 0):] {
		if regulars[address] {
			theirs++
		}
		if address != "" {
			all++
		}
	}
	many := len(recipients) >= 10 || unexcusedRegulars >= 3 || deliveries == nil && len(recipients) >= 3
	most := len(regulars) >= 2 && 2*theirs >= all
	if !many && !most || len(messages) < 3 || now.Sub(last) >= week {
		return 0
	}
	return max(len(recipients), len(regulars))
}

func TestFailuresAgreeWithTheWholeHistory(t *testing.T) {
	pauses := []time.Duration{0, 0, 0, 0, 0, 0, time.Second, time.Second, 20 * time.Second, 3 * time.Minute}
	failing, healthy := 0, 0
	for seed := range uint64(50) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, r := rand.New(rand.NewPCG(seed, 0)), newFailureRig()
			pool := manyAddresses(6 + random.IntN([]int{4, 60}[seed%2]))
			history := map[Path][]pastOutcome{}
			var queued []sentMessage
			deadPercent := 20
			for range 200 {
				switch random.IntN(60) {
				case 0:
					r.restart(t)
				case 1:
					r.wait(time.Duration(random.IntN(10*24)) * time.Hour)
				case 2, 3:
					deadPercent = []int{0, 20, 90, 100, 100}[random.IntN(5)]
				}
				r.wait(pauses[random.IntN(len(pauses))])
				queued = append(queued, r.arrive())
				m, path := queued[len(queued)-1], []Path{toProvider, toProvider, toPartner}[random.IntN(3)]
				if random.IntN(4) == 0 {
					m = queued[random.IntN(len(queued))]
				}
				first := random.IntN(len(pool) - 5)
				to, delivered := pool[first:first+1+random.IntN(5)], random.IntN(100) >= deadPercent
				if delivered {
					r.deliver(path, m, to...)
				} else {
					r.fail(path, m, to...)
				}
				for _, address := range to {
					history[path] = append(history[path], pastOutcome{m, r.now, address, to, delivered})
				}
				want := map[Path]int{}
				for path, outcomes := range history {
					if n := failingByHistory(outcomes, r.now); n > 0 {
						want[path] = n
						failing++
					} else {
						healthy++
					}
				}
				r.expect(t, want)
			}
		})
	}
	if failing < 500 || healthy < 500 {
		t.Errorf("the scenarios have %d failing and %d healthy moments", failing, healthy)
	}
}
