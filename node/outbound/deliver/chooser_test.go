package deliver

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// saying is a script that answers one command. "end" stands for the end of the message.
func saying(at, what string) func(string, string) string {
	return func(verb, _ string) string {
		if verb == at || at == "end" && (verb == "DOT" || verb == "BDAT") {
			return what
		}
		return ""
	}
}

// fixedChoice dials the addresses with these indexes.
type fixedChoice []int

func (*fixedChoice) Delay() time.Duration             { return 0 }
func (*fixedChoice) Measured(time.Duration)           {}
func (*fixedChoice) Waiting(time.Duration)            {}
func (*fixedChoice) Resolved([]mail.HostAddress) bool { return true }

func (c *fixedChoice) NextAddress(*mail.Outcome) (index int) {
	if len(*c) == 0 {
		return -1
	}
	index, *c = (*c)[0], (*c)[1:]
	return index
}

func TestAMessageGoesToTheChosenAddress(t *testing.T) {
	well := saying("", "")
	for name, c := range map[string]struct {
		choice      fixedChoice
		asked, want string
	}{
		"it works":                  {fixedChoice{2, 0}, "CA", "delivered 2.0.0"},
		"the next one works":        {fixedChoice{0, 1, 2}, "ABC", "delivered 2.0.0"},
		"its refusal fails no mail": {fixedChoice{0, 1}, "AB", "deferred 4.4.1"},
	} {
		hosts, m := newHostsABC("pipelining+chunking", well, refusesHello, well), message(body, "u0@x.example")
		m.Redial = true
		feed := newFeed(t, m)
		err := hosts.agent().Serve(mail.WithOpening(t.Context(), &c.choice), hosts.hop(), feed)
		hosts.dialer.wg.Wait()
		if got := feed.check()["u0@x.example"]; got != c.want || hosts.asked != c.asked || err != nil {
			t.Errorf("%s: %s after hosts %s, with error %v", name, got, hosts.asked, err)
		}
	}
}

func refusesHello(verb, _ string) string {
	return map[string]string{"EHLO": "550 no", "HELO": "550 no"}[verb]
}

func TestAnUntriedAddressKeepsMailFromBouncing(t *testing.T) {
	hosts := newHostsABC("nothing", refusesHello)
	err := hosts.agent().Serve(mail.WithOpening(t.Context(), &fixedChoice{0}), hosts.hop(), newFeed(t))
	hosts.dialer.wg.Wait()
	if c, ok := errors.AsType[*ConnectError](err); !ok || !c.Temporary {
		t.Errorf("the error is %#v, want a temporary one", err)
	}
}

// hostsABC are three smart hosts.
type hostsABC struct {
	fakes  [3]*fake
	mu     sync.Mutex
	asked  string
	dialer *dialTo
}

func newHostsABC(ext string, scripts ...func(string, string) string) *hostsABC {
	h := &hostsABC{}
	for i, script := range scripts {
		h.fakes[i] = &fake{ext: combinations[ext], script: script}
	}
	return h
}

func (h *hostsABC) agent() *Agent {
	h.dialer = &dialTo{server: func(address string, conn net.Conn) {
		i := address[len("192.0.2.")] - '1'
		h.mu.Lock()
		h.asked += string('A' + i)
		h.mu.Unlock()
		h.fakes[i].serve(0, conn)
	}}
	now := time.Now()
	return New(Options{Hostname: "me.example", Dialer: h.dialer, Clock: func() time.Time { return now }})
}

func (h *hostsABC) hop() mail.Hop {
	hop := smartHost()
	hop.Hosts = []string{"192.0.2.1:25", "192.0.2.2:25", "192.0.2.3:25"}
	return hop
}
