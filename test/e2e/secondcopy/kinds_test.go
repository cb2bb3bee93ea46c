//go:build integration

package secondcopy

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// told waits until the keeper knows all that has happened: it is told in order, and has dropped
// the copy of a later message.
func (s *site) told(waiting number) {
	s.Helper()
	s.holds(waiting, waiting)
	s.arrived(s.post("", "flow.test"))
	s.holds(waiting, waiting)
}

func TestMailIsTakenOverAsItWas(t *testing.T) {
	s := up(t, "mode: require", two()+`---
kind: Recipient
name: early
spec: {addresses: [early@example.test], contact: {targetAddress: member@flow.test}}
---
kind: Recipient
name: late
spec: {addresses: [late@example.test], contact: {targetAddress: member@wait.test}}
---
kind: Recipient
name: list
spec: {addresses: [list@example.test], group: {members: [early, late], owner: early, reportToOwner: true}}
---
kind: Recipient
name: first
spec: {addresses: [first@example.test], contact: {targetAddress: colleague@flow.test}}
---
kind: Recipient
name: last
spec: {addresses: [last@example.test], contact: {targetAddress: colleague@wait.test}}
---
kind: Recipient
name: team
spec: {addresses: [team@example.test], group: {members: [first, last]}}
`)
	harness.Must(s.T, s.submit(sender, "in part", "part@flow.test", "part@wait.test"))
	s.owe("in part", "part@flow.test", "part@wait.test")
	harness.Must(s.T, s.submit(sender, "for the list", "list@example.test"))
	s.owe("for the list", "member@flow.test", "member@wait.test")
	harness.Must(s.T, s.submit(sender, "for the team", "team@example.test"))
	s.owe("for the team", "colleague@flow.test", "colleague@wait.test")
	harness.Must(s.T, s.submit("report@wait.test", "in vain", "nobody@flow.test"))
	s.owe("unknown here", "report@wait.test")
	harness.Must(s.T, s.submit(sender, "on ice", "frozen@wait.test"))
	s.lists(5, "connector = wait")
	s.ctl("message freeze --yes --reason suspicious --filter", "recipient = frozen@wait.test")
	s.rests()
	s.told(5)

	s.destroy("a")
	s.start("a")
	s.release()
	s.arrived("")
	s.holds(1, 1)
	if out := s.ctl("queue messages -o json"); !strings.Contains(out, "suspicious") || s.got("frozen@wait.test") != nil {
		t.Fatalf("the message is not frozen any more:\n%s", out)
	}
	s.ctl("message thaw --yes --all-nodes --filter", "recipient = frozen@wait.test")
	s.owe("on ice", "frozen@wait.test")
	s.account()
	s.takenOver("part@wait.test", "member@wait.test", "colleague@wait.test", "report@wait.test", "frozen@wait.test")
}

func TestARuleOfTheLostServerHoldsUntilItIsDeleted(t *testing.T) {
	s := up(t, "mode: require", two()+"---\n{kind: MailRule, name: audit, spec: {servers: [a], match: header.Subject ~ *held*, action: hold}}\n")
	for _, to := range []string{"held@flow.test", "free@wait.test"} {
		harness.Must(s.T, s.submit(sender, "audited", to))
		s.owe("audited", to)
	}
	s.holds(2, 2)

	s.destroy("a")
	s.start("a")
	s.lists(1, "node = b and hold = rule and recipient = held@flow.test")
	s.lists(1, "node = b and hold = none and recipient = free@wait.test")
	if out := s.ctl("get MailRule audit -o wide"); !strings.Contains(out, "holds 1") {
		t.Errorf("the rule does not count the message:\n%s", out)
	}
	s.ctl("delete MailRule audit")
	s.release()
	s.account()
}

func TestDisabledOutboundOutlivesTheDisk(t *testing.T) {
	s := up(t, "mode: require", two())
	s.ctl("node outbound disable --node a --yes --reason outbreak")
	held := s.send("flow.test")
	// The end of a later message is told no sooner than the order.
	harness.Must(s.T, s.submit(sender, "", "later@flow.test"))
	s.ctl("message delete --node a --yes --no-ndr --reason test --filter", "recipient = later@flow.test")
	s.holds(batch, batch)

	s.destroy("a")
	s.start("a")
	s.lists(batch, "node = b and state = frozen")
	held = append(held, s.send("flow.test")...)
	s.lists(batch, "node = a and connector = flow")
	s.holds(2*batch, 2*batch)
	for _, to := range held {
		if s.got(to) != nil {
			t.Fatalf("%s has left against the order", to)
		}
	}
	s.ctl("node outbound enable --node a --yes")
	s.ctl("message thaw --yes --node b --filter", "recipient ~ *@flow.test")
	s.account()
}

func TestLargeMessage(t *testing.T) {
	s := up(t, "mode: require", two())
	s.survives(s.post(lines(30<<20), "wait.test"))
}

// damage changes a text in the owner's files, and says whether one had it.
func (s *site) damage(pattern, text string) (found bool) {
	files, err := filepath.Glob(filepath.Join(s.spool("a"), pattern))
	harness.Must(s.T, err)
	for _, file := range files {
		b, err := os.ReadFile(file)
		harness.Must(s.T, err)
		if i := bytes.Index(b, []byte(text)); i >= 0 {
			b[i] ^= 1
			harness.Must(s.T, os.WriteFile(file, b, 0o600))
			found = true
		}
	}
	return found
}

func TestDamageIsMended(t *testing.T) {
	for name, c := range map[string]struct {
		files string
		size  int
		// A small body is read before its commands are sent, so its damage costs no connection.
		small bool
	}{"body file": {"bodies/*", 2 << 20, false}, "table block": {"*/*.sst", 1000, true}} {
		t.Run(name, func(t *testing.T) {
			s := up(t, "mode: require", two())
			s.send("wait.test")
			to := s.post(lines(c.size/4)+"the weak spot\r\n"+lines(c.size), "wait.test")
			s.send("wait.test")
			s.kill("a")
			s.start("a") // makes a table of the log
			s.holds(2*batch+1, 2*batch+1)
			s.kill("a")
			s.slow.Store(true) // sound mail on the same connection must not come twice
			if !s.damage(c.files, "the weak spot") {
				t.Fatalf("the message is not in %s", c.files)
			}
			s.start("a")
			s.account()
			s.takenOver(to)
			lost := harness.With(strings.Split(harness.ReadFile(t, s.Node("a").Log), "\n"), `"event":"connection_lost"`)
			if c.small && len(lost) > 0 {
				t.Errorf("a connection was given up: %s", lost)
			}
		})
	}
}
