//go:build integration

package transfers

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/postroad/postroad/test/e2e/harness"
)

const from = "scanner@example.test"

// letter is a message whose recipients get no other.
type letter struct {
	name, text string
	to         []string
	// spare is how many copies beyond the first each recipient may get.
	spare int
}

// write makes a letter of about so many octets. Its lines are random, so a piece in the wrong place shows, and some begin with a dot.
func (s *sites) write(r *rand.Rand, octets int) *letter {
	const alphabet = "....abcdefghijklmnopqrstuvwxyz0123456789"
	l := &letter{name: fmt.Sprint("letter-", len(s.letters))}
	for i := range 1 + r.IntN(4) {
		l.to = append(l.to, fmt.Sprintf("%s-%d@outside.test", l.name, i))
	}
	var body strings.Builder
	for body.Len() < octets {
		for range r.IntN(120) {
			body.WriteByte(alphabet[r.IntN(len(alphabet))])
		}
		body.WriteString("\r\n")
	}
	l.text = harness.Letter(from, l.to[0], l.name+"@example.test", body.String()+"The end.")
	s.letters = append(s.letters, l)
	return l
}

// send hands letters to the sender, which must accept them.
func (s *sites) send(letters ...*letter) {
	s.t.Helper()
	address := s.Node(sender).SMTP
	for _, l := range letters {
		harness.Must(s.t, harness.Send(s.t, address, from, l.text, l.to...))
	}
}

// arrived checks that each recipient so far has a copy.
func (s *sites) arrived() error {
	for ; s.awaited < len(s.letters); s.awaited++ {
		l := s.letters[s.awaited]
		for _, to := range l.to {
			if len(s.outside.Mailbox(to)) == 0 {
				return fmt.Errorf("the message of %d octets for %s has not arrived", len(l.text), to)
			}
		}
	}
	return nil
}

// compare checks the number of copies, and that the nodes have only put headers before each. It returns the number of duplicates.
func (s *sites) compare(letters []*letter) (duplicates int) {
	s.t.Helper()
	for _, l := range letters {
		for _, to := range l.to {
			copies := s.outside.Mailbox(to)
			duplicates += len(copies) - 1
			if len(copies) == 0 || len(copies) > 1+l.spare {
				s.t.Errorf("%s got %d copies of %d octets, and may get 1 to %d", to, len(copies), len(l.text), 1+l.spare)
			}
			for _, text := range copies {
				added, whole := strings.CutSuffix(text, l.text)
				if !whole || strings.Contains(added, "\r\n\r\n") {
					s.t.Errorf("%s got %d octets that are not the %d that were sent. They begin:\n%.1500s", to, len(text), len(l.text), text)
				}
			}
		}
	}
	return duplicates
}
