package acme

import (
	"cmp"
	"context"
	"crypto"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mholt/acmez/v3"
	protocol "github.com/mholt/acmez/v3/acme"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

const (
	// idleRound and busyRound are the pauses between rounds, without and with a certificate that is due.
	idleRound = time.Minute
	busyRound = 2 * time.Second
	// keyPatience is how long a node without a key waits for a silent node that may have one.
	keyPatience = 2 * time.Minute
	// adviceInterval is how often the authority is asked when to renew (RFC 9773 section 4.3).
	adviceInterval = 6 * time.Hour
	orderLimit     = propagationLimit + 5*time.Minute
)

// hostName keeps the certificate of one host name current.
type hostName struct {
	set    *Set
	name   string
	folder folder
	log    *zap.Logger

	// settings are those with which it runs, and stop ends that. Both belong to the set's goroutine.
	settings *directoryv1.ACME
	stop     func()

	held     atomic.Pointer[certificate]
	ordering atomic.Bool
	trouble  atomic.Pointer[trouble] // nil: all is well

	// The other fields belong to the goroutine of the rounds.
	saved       *certificate
	silentSince time.Time
	advice      advice
}

// trouble is a problem, and the time of the next order if that is held back.
type trouble struct {
	*Problem
	next time.Time
}

// advice is the time at which the authority would have a certificate renewed.
type advice struct {
	about     *certificate
	info      protocol.RenewalInfo
	refreshAt time.Time
}

// follow runs rounds with these settings. An order with other settings is given up, so that a
// correction does not wait for it.
func (h *hostName) follow(ctx context.Context, s *directoryv1.ACME) {
	if h.settings != nil && digestOf(h.settings) == digestOf(s) {
		return
	}
	h.stop()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for pace.Sleep(ctx, h.step(ctx, s)) {
		}
	})
	h.settings = s
	h.stop = func() { cancel(); running.Wait() }
}

// step runs one round, records its problem, and returns the pause before the next round.
func (h *hostName) step(ctx context.Context, s *directoryv1.ACME) time.Duration {
	pause, t := h.round(ctx, s)
	if err := h.save(); err != nil {
		t = &trouble{Problem: problemf(causeStorage, "%v", err)}
	}
	if ctx.Err() != nil {
		return 0
	}
	if before := h.trouble.Swap(t); t != nil && !t.repeats(before) {
		h.log.Warn("acme_failed", zap.String("cause", t.Cause), zap.Error(t.Problem))
	}
	return pause
}

// repeats reports whether the trouble has the same text and the same next attempt as an earlier one, which may be nil.
func (t *trouble) repeats(before *trouble) bool {
	return before != nil && before.Text == t.Text && before.next.Equal(t.next)
}

func (h *hostName) round(ctx context.Context, s *directoryv1.ACME) (pause time.Duration, _ *trouble) {
	pause = busyRound/2 + rand.N(busyRound) // nodes that stepped back together do not meet again
	unreadable := h.load()
	chosen, keyErr := chosenKey(s)
	h.consult(ctx, s, chosen)
	if unreadable != nil && h.held.Load() == nil { // an order would replace a key that may still be rescued
		return pause, &trouble{Problem: problemf(causeStorage, "%v", unreadable)}
	}
	// The files are read in every round, so that a fault shows long before it stops a renewal.
	a, authorityErr := newAuthority(s, h.set.Version)
	solvers, solverErr := h.solvers(s)
	if err := cmp.Or(keyErr, authorityErr, solverErr); err != nil {
		return pause, &trouble{Problem: problemOf(err)}
	}
	h.askAdvice(ctx, a)
	if wait := time.Until(h.due(s, chosen)); wait > 0 {
		return min(wait, idleRound), nil
	}
	last := h.folder.attempt()
	if digest := digestOf(s); last.Settings != digest {
		last = attempt{Settings: digest}
	}
	if time.Now().Before(last.Next) {
		return pause, last.trouble()
	}

	h.ordering.Store(true)
	defer h.ordering.Store(false)
	busy, silent := h.consult(ctx, s, chosen)
	if busy || ctx.Err() != nil || time.Now().Before(h.due(s, chosen)) {
		return pause, last.trouble()
	}
	if silent != nil && h.held.Load() == nil && time.Since(h.silentSince) < keyPatience {
		return pause, &trouble{silent, h.silentSince.Add(keyPatience)}
	}
	return pause, h.attempt(ctx, a, solvers, chosen, last).trouble()
}

func (a attempt) trouble() *trouble {
	if a.Problem == nil {
		return nil
	}
	return &trouble{a.Problem, a.Next}
}

func digestOf(s *directoryv1.ACME) string {
	s = proto.CloneOf(s)
	s.Names = nil
	wire, _ := proto.MarshalOptions{Deterministic: true}.Marshal(s) // it came from the wire
	return fmt.Sprintf("%x", sha256.Sum256(wire))
}

// chosenKey returns the key of tls.acme.keyFile, or nil.
func chosenKey(s *directoryv1.ACME) (crypto.Signer, error) {
	if s.GetKeyFile() == "" {
		return nil, nil
	}
	key, err := secretfile.PrivateKey(s.GetKeyFile())
	if err != nil {
		return nil, problemf(causeFile, "tls.acme.keyFile: %v", err)
	}
	return key, nil
}

func (h *hostName) solvers(s *directoryv1.ACME) (map[string]acmez.Solver, error) {
	u := s.GetDnsUpdate()
	if u == nil {
		return map[string]acmez.Solver{protocol.ChallengeTypeHTTP01: httpSolver{h}}, h.set.portProblem(directory.ACMEBinding(s))
	}
	key, err := readTSIG(u.GetTsigKeyFile())
	resolvers := u.GetResolvers()
	if len(resolvers) == 0 {
		resolvers = h.set.Resolvers()
	}
	return map[string]acmez.Solver{protocol.ChallengeTypeDNS01: &dnsSolver{key: key, server: u.GetServer(), resolvers: resolvers}}, err
}

// load reads the stored certificate unless one is held.
func (h *hostName) load() (err error) {
	if h.held.Load() == nil {
		h.saved, err = h.folder.certificate(h.name)
		h.held.Store(h.saved)
	}
	return err
}

// save stores a new certificate. While the disk is full, the certificate is used from memory.
func (h *hostName) save() error {
	if c := h.held.Load(); c != h.saved {
		if err := h.folder.saveCertificate(c); err != nil {
			return err
		}
		h.saved = c
	}
	return nil
}

func (h *hostName) others() []string {
	return slices.DeleteFunc(h.set.Directory().ACMEServers(h.name), func(server string) bool { return server == h.set.Self })
}

// consult takes the best certificate of the other nodes. It says whether one of them is ordering,
// and which one did not answer.
func (h *hostName) consult(ctx context.Context, s *directoryv1.ACME, chosen crypto.Signer) (busy bool, silent *Problem) {
	servers := h.others()
	replies := make([]*acmev1.FetchResponse, len(servers))
	errs := make([]error, len(servers))
	var asking sync.WaitGroup
	for i, server := range servers {
		asking.Go(func() { replies[i], errs[i] = h.set.peers.FetchCertificate(ctx, server, h.name) })
	}
	asking.Wait()
	for i, reply := range replies {
		busy = busy || reply.GetOrdering()
		if m := reply.GetCertificate(); m != nil {
			errs[i] = h.consider(m, servers[i], s, chosen)
		}
		if errs[i] != nil {
			silent = problemf(causePeer, "%s serves the name too and may have its key, but did not give it: %v", servers[i], errs[i])
		}
	}
	if silent == nil {
		h.silentSince = time.Time{}
	} else if h.silentSince.IsZero() {
		h.silentSince = time.Now()
	}
	return busy, silent
}

// consider takes another node's certificate if it is better. A node keeps the key of its own keyFile,
// since two nodes with different files would otherwise order in turns for ever.
func (h *hostName) consider(m *acmev1.Certificate, from string, s *directoryv1.ACME, chosen crypto.Signer) error {
	c, err := parseCertificate(h.name, m)
	if err != nil {
		return err
	}
	held := h.held.Load()
	better := c.beats(held, directory.ACMEURL(s), time.Now())
	if chosen != nil && held != nil && c.hasKey(chosen) != held.hasKey(chosen) {
		better = c.hasKey(chosen)
	}
	if better {
		h.held.Store(c)
		h.log.Info("acme_certificate_fetched", zap.String("server", from), zap.Time("expires", c.pair.Leaf.NotAfter),
			zap.Bool("new_key", held == nil || !c.hasKey(held.key())))
	}
	return nil
}

// askAdvice keeps the earlier advice if the authority gives none. Renewal does not depend on it.
func (h *hostName) askAdvice(ctx context.Context, a *authority) {
	c := h.held.Load()
	if h.advice.about != c {
		h.advice = advice{about: c}
	}
	if c == nil || c.Url != a.client.Directory || time.Now().Before(h.advice.refreshAt) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	h.advice.refreshAt = time.Now().Add(adviceInterval)
	if info, err := a.client.GetRenewalInfo(ctx, c.pair.Leaf); err == nil && !info.SameWindow(h.advice.info) {
		h.advice.info = info
	}
}

// due returns the time from which the node wants a new certificate.
func (h *hostName) due(s *directoryv1.ACME, chosen crypto.Signer) time.Time {
	c := h.held.Load()
	if c == nil || c.Url != directory.ACMEURL(s) {
		return time.Time{}
	}
	if chosen != nil && !c.hasKey(chosen) {
		return time.Time{}
	}
	here := c.OrderedBy == h.set.Self
	switch {
	case h.advice.about != c:
		return c.renewalTime(here, time.Time{})
	case here:
		return c.renewalTime(true, h.advice.info.SelectedTime)
	}
	return c.renewalTime(false, h.advice.info.SuggestedWindow.End)
}

// attempt orders a certificate, and returns the record of how that went.
func (h *hostName) attempt(ctx context.Context, a *authority, solvers map[string]acmez.Solver, chosen crypto.Signer, record attempt) attempt {
	record.Failures++
	record.Next = time.Now().Add(backoff(record.Failures))
	record.Problem = problemf(causeOther, "the node stopped during the order")
	if err := h.folder.saveAttempt(record); err != nil {
		return attempt{Problem: problemf(causeStorage, "%v", err)}
	}
	c, err := h.order(ctx, a, solvers, chosen)
	switch {
	case err == nil:
		h.held.Store(c)
		h.log.Info("acme_certificate_issued", zap.Time("expires", c.pair.Leaf.NotAfter))
		// The pause matters if a wrong clock makes every new certificate look due.
		record = attempt{Settings: record.Settings, Next: time.Now().Add(min(c.life()/10, 6*time.Hour))}
	case ctx.Err() != nil:
		return record
	default:
		record.Problem = problemOf(err)
		record.Next = time.Now().Add(max(backoff(record.Failures), time.Until(a.retryAfter)))
	}
	if err := cmp.Or(h.save(), h.folder.saveAttempt(record)); err != nil {
		return attempt{Problem: problemf(causeStorage, "%v", err)}
	}
	return record
}

// order asks for a certificate with the chosen key, or else with the key in use.
func (h *hostName) order(ctx context.Context, a *authority, solvers map[string]acmez.Solver, key crypto.Signer) (_ *certificate, err error) {
	ctx, cancel := context.WithTimeout(ctx, orderLimit)
	defer cancel()
	held := h.held.Load()
	isChosen := key != nil
	if key == nil && held != nil {
		key = held.key()
	} else if key == nil {
		if key, err = newKey(); err != nil {
			return nil, err
		}
	}
	account, err := a.signIn(ctx, &h.set.account)
	if err != nil {
		return nil, err
	}
	m, err := a.order(ctx, account, h.name, key, held, solvers)
	if err != nil {
		return nil, err
	}
	m.OrderedBy = h.set.Self
	m.KeySinceUnixMs = time.Now().UnixMilli()
	m.KeyChosen = isChosen
	if held != nil && held.hasKey(key) {
		m.KeySinceUnixMs, m.KeyChosen = held.KeySinceUnixMs, held.KeyChosen
	}
	return parseCertificate(h.name, m)
}
