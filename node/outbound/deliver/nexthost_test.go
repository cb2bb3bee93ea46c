package deliver

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// saying is a script that answers one command. "end" stands for the end of the message, and "RCPT u0" for one recipient.
func saying(at, what string) func(string, string) string {
	return func(verb, line string) string {
		if verb == at || at == "end" && (verb == "DOT" || verb == "BDAT") || at == "RCPT u0" && strings.HasPrefix(line, "RCPT TO:<u0@") {
			return what
		}
		return ""
	}
}

func TestTheNextHostGetsMailInTheSameAttempt(t *testing.T) {
	const trouble = "451 4.3.0 local error"
	well := saying("", "")
	for name, c := range map[string]struct {
		a, b    func(string, string) string
		limited bool
		asked   string // the hosts, in order
		want    string // the outcome of u0
		fails   bool   // the link
	}{
		"451 at RCPT":              {a: saying("RCPT", trouble), b: well, asked: "AB", want: "delivered 2.0.0"},
		"451 for one recipient":    {a: saying("RCPT u0", trouble), b: well, asked: "AB", want: "delivered 2.0.0"},
		"a bare 451":               {a: saying("RCPT", "451 later"), b: well, asked: "AB", want: "delivered 2.0.0"},
		"452 at MAIL":              {a: saying("MAIL", "452 4.3.1 no room"), b: well, asked: "AB", want: "delivered 2.0.0"},
		"451 at the end":           {a: saying("end", trouble), b: well, asked: "AB", want: "delivered 2.0.0"},
		"421":                      {a: saying("RCPT", "421 4.3.2 going down"), b: well, asked: "AB", want: "delivered 2.0.0"},
		"421 under limits":         {a: saying("RCPT", "421 4.3.2 going down"), b: well, limited: true, asked: "A", want: "deferred 4.3.2", fails: true},
		"greylisting":              {a: saying("RCPT", "450 4.2.0 Greylisted"), b: well, asked: "A", want: "deferred 4.2.0"},
		"a throttle":               {a: saying("MAIL", "451 4.3.2 rate limit"), b: well, asked: "A", want: "deferred 4.3.2"},
		"no reply to the end":      {a: saying("end", "drop"), b: well, asked: "A", want: "deferred 4.4.2", fails: true},
		"two sessions at most":     {a: saying("RCPT", trouble), b: saying("RCPT", "452 4.3.1 no room"), asked: "AB", want: "deferred 4.3.1"},
		"the second is down":       {a: saying("RCPT", trouble), b: saying("CONNECT", "drop"), asked: "ABC", want: "delivered 2.0.0"},
		"the second takes no mail": {a: saying("RCPT", trouble), b: saying("CONNECT", "521 never"), asked: "ABC", want: "delivered 2.0.0"},
	} {
		for _, ext := range []string{"nothing", "pipelining", "pipelining+chunking"} {
			t.Run(name+"/"+ext, func(t *testing.T) {
				hosts := newHostsABC(ext, c.a, c.b, well)
				m := message(body, "u0@x.example", "u1@x.example")
				m.Limited = c.limited
				feed := newFeed(t, m)
				err := hosts.serve(t, feed)
				if got := feed.check()["u0@x.example"]; got != c.want || hosts.asked != c.asked || (err != nil) != c.fails {
					t.Errorf("%s after hosts %s, with error %v; want %s after %s", got, hosts.asked, err, c.want, c.asked)
				}
				for _, to := range []string{"u0@x.example", "u1@x.example"} {
					if n := hosts.fakes[0].taken[to] + hosts.fakes[1].taken[to] + hosts.fakes[2].taken[to]; n > 1 || n == 0 && feed.got[to].Result == mail.Delivered {
						t.Errorf("%s has arrived %d times", to, n)
					}
				}
				if o := feed.got["u0@x.example"]; o.Result == mail.Delivered && !strings.Contains(o.Text, "(after [192.0.2.1]:25 had deferred it: 4") {
					t.Errorf("tracking would not tell of the first host: %s", o.Text)
				}
			})
		}
	}
}

// The first host is up, so neither does the link fail, nor does the refusal of the others bounce the message.
func TestWithoutANextHostTheFirstDeferralStands(t *testing.T) {
	for _, others := range []string{"drop", "521 never"} {
		hosts := newHostsABC("pipelining+chunking", saying("RCPT", "451 4.3.0 local error"), saying("CONNECT", others), saying("CONNECT", others))
		feed := newFeed(t, many(1)...)
		if err := hosts.serve(t, feed); err != nil {
			t.Errorf("%s: %v", others, err)
		}
		feed.expect(map[string]string{"u0@x.example": "deferred 4.3.0"})
		if o := feed.got["u0@x.example"]; o.Remote != "[192.0.2.1]:25" {
			t.Errorf("%s: the deferral is that of %s", others, o.Remote)
		}
	}
}

// A backlog does not cost the other hosts a connection for each message.
func TestAHostThatHasJustFailedStandsInForNoOther(t *testing.T) {
	trouble := saying("RCPT", "451 4.3.0 local error")
	for want, others := range map[string]func(string, string) string{"ABCA": saying("CONNECT", "421 4.7.0 too many connections"), "ABACA": trouble} {
		hosts := newHostsABC("nothing", trouble, others, others)
		feed := newFeed(t, many(10)...)
		agent := hosts.agent()
		for len(feed.todo) > 0 {
			_ = agent.Serve(t.Context(), hosts.hop(), feed)
			hosts.dialer.wg.Wait()
		}
		if got := feed.check(); hosts.asked != want || len(got) != 10 {
			t.Errorf("hosts %s were asked, want %s; outcomes %v", hosts.asked, want, got)
		}
	}
}

func TestTheAddressesOfOneNameAreOneHost(t *testing.T) {
	at := endpoint{address: "192.0.2.1:25", host: "smtp.example", listed: "smtp.example", smart: true}
	for other, want := range map[*endpoint]bool{
		{address: "192.0.2.2:25", host: "smtp.example", listed: "smtp.example", smart: true}:    false,
		{address: "192.0.2.1:25", host: "alias.example", listed: "alias.example", smart: true}:  false,
		{address: "192.0.2.2:25", host: "mx.example"}:                                           false,
		{address: "192.0.2.2:25", host: "mx2.example", listed: "smtp.example", smart: true}:     true,
		{address: "192.0.2.1:26", host: "smtp.example", listed: "smtp.example:26", smart: true}: true,
	} {
		if got := other.standsIn(at, false); got != want {
			t.Errorf("%+v stands in: %v", other, got)
		}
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

func (h *hostsABC) serve(t *testing.T, feed mail.Feed) error {
	err := h.agent().Serve(t.Context(), h.hop(), feed)
	h.dialer.wg.Wait()
	return err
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
