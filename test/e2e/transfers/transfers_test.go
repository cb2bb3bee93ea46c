//go:build integration

// Package transfers breaks the transfers between two real nodes at chosen octets, and kills the nodes. A host outside
// compares what arrives with what was sent.
package transfers

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	seed   = flag.Uint64("seed", 1, "seed of the messages and of their accidents; 0 draws a new one")
	rounds = flag.Int("rounds", len(accidents), "how many batches of messages meet an accident in each organisation")
)

// scan is the size of a message that takes some seconds on the line.
const scan = 3 * rate

func random(t *testing.T) *rand.Rand {
	s := *seed
	if s == 0 {
		s = rand.Uint64()
	}
	t.Logf("repeat with -args -seed %d -rounds %d", s, *rounds)
	return rand.New(rand.NewPCG(s, 0))
}

// accident is what happens to one batch of messages.
type accident struct {
	name string
	trap trap
	// victim is the node that is killed when the trap springs.
	victim string
}

var accidents = []accident{
	{name: "a reset"},
	{name: "a reset that only the sender sees", trap: trap{halfOpen: true}},
	{name: "a reset among the replies", trap: trap{direction: back}},
	{name: "lost replies", trap: trap{losesReplies: true}},
	{name: "a killed sender", victim: sender},
	{name: "lost replies and a killed sender", trap: trap{losesReplies: true}, victim: sender},
	{name: "a killed receiver", victim: receiver},
	{name: "lost replies and a killed receiver", trap: trap{losesReplies: true}, victim: receiver},
}

// The seed fixes the messages, the accidents and their octets. It does not fix how the nodes spread the messages over connections.
func TestRandomAccidents(t *testing.T) {
	t.Parallel()
	for name, secondCopies := range map[string]bool{"alone": false, "with-second-copies": true} {
		t.Run(name, func(t *testing.T) { within(t, secondCopies, (*sites).sufferRounds) })
	}
}

func (s *sites) sufferRounds(r *rand.Rand) {
	var order []int // Each accident has its turn before any comes again.
	for round := 0; round < *rounds && !s.t.Failed(); round++ {
		if len(order) == 0 {
			order = r.Perm(len(accidents))
		}
		s.suffer(r, accidents[order[0]])
		order = order[1:]
	}
	if s.line.octets() == 0 {
		s.t.Error("the mail has not taken the line")
	}
	s.t.Logf("of %d messages, transfers were resumed %d times and repeated %d times", len(s.letters),
		s.logged(sender, "transfer_resumed"), s.logged(receiver, "smtp_message_repeated"))
}

// batch writes some small letters and up to two large ones, in any order.
func (s *sites) batch(r *rand.Rand) (letters []*letter, octets int) {
	for range 3 + r.IntN(10) {
		letters = append(letters, s.write(r, 2000+r.IntN(10_000)))
	}
	for range r.IntN(3) {
		letters = append(letters, s.write(r, 70_000+r.IntN(scan)))
	}
	r.Shuffle(len(letters), func(i, j int) { letters[i], letters[j] = letters[j], letters[i] })
	for _, l := range letters {
		octets += len(l.text)
	}
	return letters, octets
}

// suffer sends a batch into an accident. It then waits until the nodes rest, so that a kill excuses only this batch's duplicates.
func (s *sites) suffer(r *rand.Rand, a accident) {
	s.t.Helper()
	if a.victim == receiver {
		s.syncReceiver()
	}
	letters, octets := s.batch(r)
	if a.trap.direction == back {
		octets = 60 * len(letters) // The replies to a message are at least so long.
	}
	traps := make([]trap, 1)
	if a.victim == "" {
		traps = make([]trap, 1+r.IntN(3))
	}
	var places []int
	for i := range traps {
		traps[i] = a.trap
		traps[i].after = r.IntN(octets / len(traps))
		places = append(places, traps[i].after)
	}
	s.t.Logf("%d messages from letter-%d on meet %s after %v of %d octets", len(letters), len(s.letters)-len(letters), a.name, places, octets)
	if a.victim == "" {
		s.line.set(traps...)
		s.send(letters...)
	} else {
		s.killAt(traps[0], a.victim, letters)
	}
	s.rest()
	s.t.Logf("traps that did not spring: %d; duplicates: %d", s.line.set(), s.compare(letters))
}

// killAt sends letters, kills a node when a trap springs, and starts the node again.
func (s *sites) killAt(at trap, victim string, letters []*letter) {
	s.t.Helper()
	sprung, killed := make(chan struct{}), make(chan struct{})
	at.then = func() {
		close(sprung)
		select {
		case <-killed:
		case <-s.t.Context().Done():
		}
	}
	s.line.set(at)
	s.send(letters...)
	harness.Eventually(s.t, soon, func() error {
		select {
		case <-sprung:
			return nil
		default: // A trap for replies waits for a connection with enough mail, and there may be none.
			if s.arrived() == nil && s.line.set() > 0 {
				return nil
			}
			return fmt.Errorf("the trap for the %s has not sprung", victim)
		}
	})
	s.kill(victim)
	close(killed)
	s.start(victim, harness.Binary(s.t, "postroad"))
	if victim == receiver {
		for _, l := range letters {
			l.spare = 2 // The receiver has forgotten both the transfer, and that the host outside has taken the message.
		}
	}
}

func TestATransferGoesOnAndALostReplyDoublesNothing(t *testing.T) {
	within(t, true, func(s *sites, r *rand.Rand) {
		s.resumes(r)
		s.repeats(r)
		harness.Eventually(t, soon, s.holdsNoPart)
	})
}

func (s *sites) resumes(r *rand.Rand) {
	t := s.t
	s.send(s.write(r, scan)) // The sender learns that the line is slow.
	s.rest()

	// Without resuming, these breaks would make the message cross 1.9 times.
	before, l := s.line.octets(), s.write(r, scan)
	const step = scan * 3 / 10
	s.line.set(trap{after: step}, trap{after: step, halfOpen: true}, trap{after: step})
	s.send(l)
	s.rest()
	if left := s.line.set(); left > 0 {
		t.Errorf("%d breaks did not happen", left)
	}
	if times := float64(s.line.octets()-before) / float64(len(l.text)); times > 1.2 {
		t.Errorf("the message crossed the line %.2f times, want at most 1.2", times)
	}
	if s.logged(sender, "transfer_resumed") == 0 {
		t.Error("the sender has not logged transfer_resumed")
	}
}

func (s *sites) repeats(r *rand.Rand) {
	for _, size := range []int{2 * handshake, scan} {
		// On a busy machine, the line may break before the receiver has stored the message. Then another message tries.
		repeated := s.logged(receiver, "smtp_message_repeated")
		harness.Eventually(s.t, soon, func() error {
			s.line.set(trap{after: size * 3 / 4, losesReplies: true})
			s.send(s.write(r, size))
			s.rest()
			if s.logged(receiver, "smtp_message_repeated") == repeated {
				return fmt.Errorf("the receiver has not logged smtp_message_repeated for a message of %d octets", size)
			}
			return nil
		})
	}
}

// The two releases resume each other's transfers, and a lost reply doubles no message.
func TestMailFlowsWithThePreviousRelease(t *testing.T) {
	t.Parallel()
	for _, old := range []string{sender, receiver} {
		t.Run("as-"+old, func(t *testing.T) {
			within(t, false, func(s *sites, r *rand.Rand) {
				s.Terminate(s.running[old])
				s.running[old] = s.StartNodeAsPrevious(old)
				s.resumes(r)
				s.repeats(r)
			})
		})
	}
}
