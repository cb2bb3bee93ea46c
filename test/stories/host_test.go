package stories

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// stage is a point of the dialogue at which a host can wait or refuse.
type stage string

const (
	atConnect  stage = "connect"
	atGreeting stage = "greeting"
	atHello    stage = "EHLO"
	atAuth     stage = "AUTH"
	atMail     stage = "MAIL"
	atRcpt     stage = "RCPT"
	atDot      stage = "dot"
)

var stages = []stage{atConnect, atGreeting, atHello, atAuth, atMail, atRcpt, atDot}

// security is the TLS that a host offers, that a session has, or that a policy demands.
type security int

const (
	clearText security = iota
	untrusted          // encrypted, with a certificate of an unknown authority
	verified
)

// offers has the words of a story for each security.
var offers = []string{"no TLS", "an untrusted certificate", "a good certificate"}

// sighting is an entry in a host's own log: it was told a recipient, or has read a message.
type sighting struct {
	host     string
	began    time.Time // at MAIL
	at       time.Time
	security security
	from     string // in angle brackets; empty at RCPT
	to       []string
	content  string // empty at RCPT
	accepted bool   // the content
}

// reaction is what a host does at a stage. With the zero value it agrees at once.
type reaction struct {
	wait        time.Duration
	until       <-chan struct{}
	reply       string
	disconnects bool
	keeps       bool // it delivers the message although it disconnects
}

// rule chooses a reaction. about has the name of the node and the addresses in question. Calls for one host do not overlap.
type rule func(at stage, about string) reaction

// host is the behaviour of the SMTP server at one address.
type host struct {
	name        string
	address     netip.Addr
	connections atomic.Int64
	offered     atomic.Pointer[security] // By default it has a good certificate on port 587, and no TLS on the others.
	// These are set before the first connection.
	withoutDSN bool
	content    string                            // the extensions for content, in place of CHUNKING and 8BITMIME
	inbox      func(to []string, content string) // gets each message that the host accepts

	mu        sync.Mutex
	rules     []rule
	recovered chan struct{}
	process   context.Context
	stop      context.CancelFunc
}

func newHost(name string, address netip.Addr) *host {
	h := &host{name: name, address: address, recovered: make(chan struct{})}
	h.process, h.stop = context.WithCancel(context.Background())
	return h
}

// running returns a context that ends when the host stops.
func (h *host) running() context.Context {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process
}

func (h *host) follow(r rule) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rules = append(h.rules, r)
}

func (h *host) react(at stage, about string) reaction {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, choose := range slices.Backward(h.rules) {
		if r := choose(at, about); r != (reaction{}) {
			return r
		}
	}
	return reaction{}
}

func (h *host) recover() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.recovered)
	h.rules, h.recovered = nil, make(chan struct{})
	if h.process.Err() != nil {
		h.process, h.stop = context.WithCancel(context.Background())
	}
}
