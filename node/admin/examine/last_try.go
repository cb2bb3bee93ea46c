package examine

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// smartHostTry is the last session with the hosts of a target. `postroadctl status` connects to none,
// and without mail no queue tells of a fault, so this is all that it can know.
type smartHostTry struct {
	fingerprint string
	began, at   time.Time
	answers     []doctor.HostAnswer
	refused     bool
	// slow says that a caller could not wait for the end of the session.
	slow bool
	// earlier counts the failed tries with the same fingerprint that came directly before this one.
	earlier int
}

func (t smartHostTry) works() bool { return doctor.NextHop{Hosts: t.answers}.Works() }

// lastTries has the last try of each target, by the key of its hop. The zero value is ready for use.
type lastTries struct {
	mu  sync.Mutex
	all map[string]smartHostTry
}

// of returns the last try of a target, unless its settings or its secret have changed since.
func (l *lastTries) of(t target, fingerprint string) (smartHostTry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last, ok := l.all[t.key()]
	return last, ok && last.fingerprint == fingerprint
}

// note keeps a try, unless a later one is known.
func (l *lastTries) note(t target, try smartHostTry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.all[t.key()]
	same := last.fingerprint == try.fingerprint
	if same && !try.at.After(last.at) {
		return
	}
	if same && !last.works() {
		try.earlier = last.earlier + 1
	}
	if l.all == nil {
		l.all = map[string]smartHostTry{}
	}
	l.all[t.key()] = try
}

// keepOnly forgets the targets that are no longer used, so that a connector that returns is tested again.
func (l *lastTries) keepOnly(targets []target) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.all, func(key string, _ smartHostTry) bool {
		return !slices.ContainsFunc(targets, func(t target) bool { return t.key() == key })
	})
}

// Standing returns what the node knows of its smart hosts without a connection: the faults of
// the last tries, and the sign-ins that have not been tested yet.
func (n *Node) Standing(ctx context.Context) []*doctorv1.Finding {
	read := Exam{Run: func(context.Context) []doctor.Finding { return n.newWorld().standing() }}
	found := read.within(ctx, []string{doctor.SmartHostLogin}, secretReadLimit)
	var codes []string
	for _, f := range found {
		codes = append(codes, f.Code)
	}
	slices.Sort(codes)
	return Complete(slices.Compact(codes), found, n.Stages.Self.Name)
}

// secretReadLimit keeps a disk that hangs from holding up `postroadctl status`.
const secretReadLimit = 5 * time.Second

// standing has a warning only about a sign-in, because mail does not depend on the other hosts.
func (w *world) standing() (found []doctor.Finding) {
	for _, t := range w.targets(mail.HopSmartHost) {
		last, known := w.lastTry(t, t.fingerprint())
		if !known && t.signsIn() {
			for _, e := range t.exits {
				found = append(found, doctor.Untested(e.Object.String()))
			}
		}
		if !known || last.works() {
			continue
		}
		for _, f := range doctor.JudgeNextHops([]doctor.NextHop{w.describe(t, w.afterMail(t, last))}) {
			if f.Result == doctor.Fail || f.Result == doctor.Warn && f.Code == doctor.SmartHostLogin {
				found = append(found, doctor.OfLastTry(f))
			}
		}
	}
	return found
}
