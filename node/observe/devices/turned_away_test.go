package devices

import (
	"net/netip"
	"testing"
	"time"

	"go.uber.org/zap"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func (s *site) turnAway(address, hello, sender string) {
	s.nodes["a"].TurnedAway(netip.MustParseAddr(address), &trackingv1.RefusedClient{LastUnix: s.now.Unix(), Hello: hello, Sender: sender})
}

func (s *site) hasFormerClients(want int, when string) []FormerClient {
	s.Helper()
	list, _ := s.nodes["a"].FormerClients(s.now)
	if len(list) != want {
		s.Fatalf("%s: got %v, want %d clients", when, list, want)
	}
	return list
}

func TestAClientIsTurnedAwayUntilItSendsOrGivesUp(t *testing.T) {
	s := newSite(t, office)
	s.message("10.1.0.7", "", ":25", "scan@a.test", "x@far.test", 1)
	s.message("192.0.2.8", "shop", ":587", "shop@a.test", "x@far.test", 1)
	s.turnAway("10.1.0.7", "laptop", "pat@a.test")
	s.hasFormerClients(0, "another machine has the address")

	began := s.now.Unix()
	for range 3 {
		s.turnAway("10.1.0.7", "renamed", "scan@a.test")
		s.turnAway("192.0.2.8", "", "")
		s.now = s.now.Add(24 * time.Hour)
	}
	s.must(s.nodes["a"].save(s.now))
	s.nodes["a"] = Open(s.nodes["a"].path, zap.NewNop(), s.now)
	if list := s.hasFormerClients(2, "daily jobs, after a restart"); list[1].Refusal.GetFirstUnix() != began || len(list[1].Sessions) != 1 {
		t.Errorf("got %v, want one session and the first refusal at %d", list[1], began)
	}
	s.message("10.1.0.7", "", ":25", "other@a.test", "x@far.test", 1)
	s.hasFormerClients(1, "one address has sent")
	s.now = s.now.Add(time.Hour)
	s.hasFormerClients(0, "the other has given up")
	s.now = s.now.Add(30 * 24 * time.Hour)
	s.turnAway("10.1.0.7", "", "")
	s.hasFormerClients(0, "the last message is old")
}

// Bound on the records of refused clients: a host of the Internet that has never sent gets none.
func TestUnknownHostsAreNotRemembered(t *testing.T) {
	s := newSite(t, office)
	s.turnAway("198.51.100.1", "", "")
	if n := len(s.nodes["a"].allTurnedAway()); n != 0 {
		t.Errorf("got %d records", n)
	}
}

// Bound on the records of clients that may have come from another node, and on the question about them.
func TestAFloodOfAddressesCrowdsOutNoFormerClient(t *testing.T) {
	s := newSite(t, office)
	s.message("10.1.0.7", "", ":25", "scan@a.test", "x@far.test", 1)
	s.turnAway("10.1.0.7", "", "")
	s.now = s.now.Add(time.Minute)
	for ip, n := netip.MustParseAddr("fd00::1"), 0; n < 2*maxClients; ip, n = ip.Next(), n+1 {
		s.turnAway(ip.String(), "", "")
	}
	s.now = s.now.Add(time.Minute)
	s.hasFormerClients(1, "after the flood")
	if r := s.nodes["a"]; len(r.newcomers) > maxRefused || len(r.Question(nil, s.now)) != maxAsked {
		t.Errorf("got %d records, and a question about %d", len(r.newcomers), len(r.Question(nil, s.now)))
	}
}

func TestAFailedCommandBeforeEachMessageDoesNotHideItsRefusal(t *testing.T) {
	s := newSite(t, office)
	s.message("10.1.0.7", "", ":25", "scan@a.test", "x@far.test", 1)
	for i := range uint32(repeatedMessages) {
		s.now = s.now.Add(time.Hour)
		s.turnAway("10.1.0.7", "", "")
		s.nodes["a"].TurnedAway(netip.MustParseAddr("10.1.0.7"), &trackingv1.RefusedClient{LastUnix: s.now.Unix(), Setting: "milters[av]", Messages: []uint32{i}})
	}
	if c := s.hasFormerClients(1, "at the end")[0]; !c.IsRepeated() {
		t.Errorf("the refusals do not count as repeated: %v", c.Refusal)
	}
}

func TestWhatOtherNodesKnowOfANewcomer(t *testing.T) {
	const skew = 3 * day
	for name, c := range map[string]struct {
		hello string
		// last and now are the other node's times, relative to the refusal.
		last, now int64
		untimed   bool
		want      int
	}{
		"it has moved here":          {hello: "mfp", last: -hour, want: 1},
		"the other clock is ahead":   {hello: "mfp", last: skew - hour, now: skew, want: 1},
		"it still sends there":       {hello: "mfp"},
		"the other clock is behind":  {hello: "mfp", last: -skew, now: -skew},
		"another machine":            {hello: "laptop", last: -hour},
		"it only reads the greeting": {last: -hour},
		"a node of release 0.9.0":    {hello: "mfp", untimed: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, office)
			r := s.nodes["a"]
			s.turnAway("10.1.0.7", c.hello, "")
			session := &trackingv1.ClientSession{Client: "10.1.0.7", Local: "10.0.0.2:25", Hello: "mfp", Sender: "scan@a.test"}
			answer := &trackingv1.GetDeviceRecordsResponse{Sessions: []*trackingv1.ClientSession{session}}
			if !c.untimed {
				session.LastUnix, answer.SavedUnix = s.now.Unix()+c.last, s.now.Unix()+c.now
			}
			s.now = s.now.Add(time.Minute)
			answer.SavedUnix += 60
			r.Learn(r.Question(nil, s.now), []*trackingv1.GetDeviceRecordsResponse{answer}, s.now)
			s.hasFormerClients(c.want, "after the answer")
			if again := r.Question(nil, s.now.Add(time.Minute)); len(again) > 0 {
				t.Errorf("the node asks again about %v", again)
			}
		})
	}
}

// A busy client has its last message at one node and its first refusal at the next within a second.
func TestANewcomerCountsUnlessItKeepsSendingElsewhere(t *testing.T) {
	for _, hello := range []string{"mfp", ""} {
		for keepsSending, want := range map[bool]int{false: 1, true: 0} {
			s := newSite(t, office)
			r, last := s.nodes["a"], s.now.Unix()
			var list []FormerClient
			for range 45 {
				if keepsSending {
					last = s.now.Unix()
				}
				r.TurnedAway(netip.MustParseAddr("10.1.0.7"), &trackingv1.RefusedClient{LastUnix: s.now.Unix(), Hello: hello, Messages: []uint32{uint32(s.now.Unix() / 600)}})
				s.now = s.now.Add(time.Minute)
				var reported []netip.Addr
				if list, _ = r.FormerClients(s.now); len(list) > want {
					t.Fatalf("hello %q: a client is listed that sends through another node", hello)
				} else if len(list) > 0 {
					reported = append(reported, list[0].Address)
				}
				session := &trackingv1.ClientSession{Client: "10.1.0.7", Local: "10.0.0.2:25", Hello: "mfp", LastUnix: last}
				r.Learn(r.Question(reported, s.now), []*trackingv1.GetDeviceRecordsResponse{{SavedUnix: s.now.Unix(), Sessions: []*trackingv1.ClientSession{session}}}, s.now)
			}
			if len(list) != want {
				t.Errorf("hello %q: got %v, want %d clients", hello, list, want)
			}
		}
	}
}
