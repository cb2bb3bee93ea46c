// Package callout verifies addresses with the hosts that would get their mail, as Postfix's verify(8) does.
// It remembers the answers and limits the open questions, because strangers choose the addresses.
package callout

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const (
	// A client waits only for a while. The question goes on, so that its next attempt finds the answer.
	clientWait, timeout = 6 * time.Second, time.Minute

	// An answer is used without a new question for this long.
	keepAccepted, keepRefused, keepDeferred = 24 * time.Hour, 10 * time.Minute, time.Minute

	// One slow domain must not take all connections.
	maxOpen, maxOpenPerDomain = 100, 20
	maxAnswers, maxText       = 50_000, 200
)

// Verifier may be used from many goroutines.
type Verifier struct {
	ask func(context.Context, mail.Address) mail.Outcome

	mu sync.Mutex
	// The two kinds of answers are bounded separately, so that guessed addresses cannot push out the real ones.
	accepted, others map[string]answer
	open             map[string]chan struct{}
	openByDomain     map[string]int
}

type answer struct {
	result mail.Result
	text   string
	until  time.Time
}

// New returns a Verifier that gets its answers from ask.
func New(ask func(context.Context, mail.Address) mail.Outcome) *Verifier {
	return &Verifier{ask: ask, accepted: map[string]answer{}, others: map[string]answer{}, open: map[string]chan struct{}{}, openByDomain: map[string]int{}}
}

// Verify returns the result and the text that mail for an address would get. The result is Deferred while no answer is known.
func (v *Verifier) Verify(ctx context.Context, a mail.Address) mail.Outcome {
	if done := v.refresh(ctx, a); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(clientWait):
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, ok := v.accepted[a.Key()]; ok {
		return mail.Outcome{Result: mail.Delivered}
	}
	if known := v.others[a.Key()]; time.Now().Before(known.until) {
		return mail.Outcome{Result: known.result, Text: known.text}
	}
	return mail.Outcome{Result: mail.Deferred, Text: "the next host has not answered yet, or too many addresses are being verified"}
}

// refresh starts a question if one is due and allowed. It returns the channel that ends the open question, or nil.
func (v *Verifier) refresh(ctx context.Context, a mail.Address) <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	key := a.Key()
	domain := mail.DomainKey(a.Domain)
	now := time.Now()
	fresh := now.Before(v.accepted[key].until) || now.Before(v.others[key].until)
	if fresh || v.open[key] != nil || len(v.open) >= maxOpen || v.openByDomain[domain] >= maxOpenPerDomain {
		return v.open[key]
	}
	v.open[key] = make(chan struct{})
	v.openByDomain[domain]++
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		v.remember(key, domain, v.ask(ctx, a))
	}()
	return v.open[key]
}

// remember ends a question. An accepted address stays accepted while its host is down, so that its mail is queued.
func (v *Verifier) remember(key, domain string, o mail.Outcome) {
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.open[key])
	delete(v.open, key)
	if v.openByDomain[domain]--; v.openByDomain[domain] == 0 {
		delete(v.openByDomain, domain)
	}
	into := v.others
	keep := keepDeferred
	switch o.Result {
	case mail.Delivered:
		into = v.accepted
		keep = keepAccepted
		o.Text = ""
	case mail.Failed:
		keep = keepRefused
		delete(v.accepted, key)
	}
	for other := range into {
		if len(into) < maxAnswers {
			break
		}
		delete(into, other)
	}
	into[key] = answer{o.Result, fmt.Sprintf("%.*s", maxText, o.Text), time.Now().Add(keep)}
}
