package signin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"net/http"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/envproxy"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/secretfile"
)

const (
	// The pauses after a request that has failed, and after one that the service has refused. A
	// change of the files ends them.
	failurePause, refusalPause = 5 * time.Second, time.Minute
	// replacePause is the least time between two tokens that are requested because a host has refused one.
	replacePause = 5 * time.Minute
	// unusedAfter is how long tokens are renewed for an account that no connection has used.
	unusedAfter = 3 * time.Hour
)

// Tokens keeps the tokens of all accounts of a node. Its methods may be called from many goroutines.
type Tokens struct {
	// Place is where the cures of problems must work. It may be set until the first token is requested.
	Place container.Place

	transport http.RoundTripper
	log       *zap.Logger
	ctx       context.Context
	cancel    context.CancelFunc
	requests  sync.WaitGroup

	mu       sync.Mutex
	accounts map[accountKey]*account
}

type accountKey struct {
	mail.OAuth
	user string
}

// keyOf leaves the user out for client credentials, whose token serves all mailboxes.
func keyOf(o mail.OAuth, user string) accountKey {
	if o.ServiceAccountFile == "" {
		user = ""
	}
	return accountKey{o, user}
}

type account struct {
	token   Token
	problem *Problem // of the last request
	files   [sha256.Size]byte
	// request is closed when the request in flight ends. It is nil if there is none.
	request                    chan struct{}
	timer                      *time.Timer
	used, replaced, pauseUntil time.Time
	received                   time.Time
}

// NewTokens makes an empty set. With a nil transport, it uses the proxy in HTTPS_PROXY and the
// host's trusted certificates.
func NewTokens(transport http.RoundTripper, log *zap.Logger) *Tokens {
	if transport == nil {
		transport = &http.Transport{Proxy: envproxy.For, OnProxyConnectResponse: proxyRefusal, DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer}
	}
	t := &Tokens{transport: transport, log: cmp.Or(log, zap.NewNop()), accounts: map[accountKey]*account{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Close ends all requests and renewals.
func (t *Tokens) Close() {
	t.mu.Lock()
	t.cancel()
	for _, a := range t.accounts {
		a.timer.Stop()
	}
	t.mu.Unlock()
	t.requests.Wait()
}

// Token returns the token of an account. It waits for the token service only if there is no usable one.
func (t *Tokens) Token(ctx context.Context, o mail.OAuth, user string) (Token, *Problem) {
	key := keyOf(o, user)
	files := digest(o.Files())
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.accounts[key]
	if a == nil {
		a = &account{timer: time.AfterFunc(unusedAfter, func() { t.renew(key) })}
		t.accounts[key] = a
	}
	a.used = time.Now()
	usable := a.used.Before(a.token.Until)
	due := !usable && !a.used.Before(a.pauseUntil)
	needsRequest := a.files != files || due
	if a.request == nil && needsRequest {
		a.files = files
		t.begin(key, a)
	}
	if usable {
		return a.token, nil
	}
	if request := a.request; request != nil {
		t.mu.Unlock()
		select {
		case <-request:
		case <-ctx.Done():
		}
		t.mu.Lock()
	}
	if a.problem == nil && a.token.Value != "" && ctx.Err() == nil {
		return a.token, nil
	}
	return Token{}, cmp.Or(a.problem, &Problem{Text: "no token has arrived yet", Cure: "wait, since the node asks again by itself"})
}

// Refused reports that a host has refused a token, and says whether another one is worth a try. A
// token may have been revoked, or may be older than a permission. If the next one is refused too,
// the cause lies elsewhere, and more requests would not help.
func (t *Tokens) Refused(o mail.OAuth, user string, token Token) (again bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.accounts[keyOf(o, user)]
	if a == nil || a.token.Value != token.Value {
		return true // Another connection has replaced it already.
	}
	if time.Since(a.replaced) < replacePause {
		return false
	}
	a.token = Token{}
	a.replaced = time.Now()
	return true
}

// ReceivedAt returns when the token service last accepted the secret of an account. It is zero if that is not known.
func (t *Tokens) ReceivedAt(o mail.OAuth, user string) (at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.accounts[keyOf(o, user)]; a != nil {
		at = a.received
	}
	return at
}

// renew runs when the timer of an account fires.
func (t *Tokens) renew(key accountKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch a := t.accounts[key]; {
	case a == nil || a.request != nil:
	case time.Since(a.used) >= max(unusedAfter, a.token.life):
		delete(t.accounts, key)
	default:
		t.begin(key, a)
	}
}

// begin requests a token in the background. The caller holds the lock.
func (t *Tokens) begin(key accountKey, a *account) {
	if t.ctx.Err() != nil {
		return
	}
	a.request = make(chan struct{})
	t.requests.Go(func() {
		token, problem := t.Fetch(t.ctx, key.OAuth, key.user)
		t.mu.Lock()
		defer t.mu.Unlock()
		close(a.request)
		a.request = nil
		if t.ctx.Err() == nil {
			a.settle(token, problem, t.log, key.Files()[0])
		}
	})
}

// settle takes the result of a request and plans the next one.
func (a *account) settle(token Token, problem *Problem, log *zap.Logger, file string) {
	before := a.problem
	a.problem = problem
	if problem == nil {
		log.Debug("token_received", zap.String("file", file), zap.Duration("valid_for", token.life))
		a.token, a.received = token, time.Now()
		a.pauseUntil = time.Time{}
		a.timer.Reset(max(token.life/2, failurePause))
		return
	}
	if fix := problem.Fix(""); before == nil || before.Fix("") != fix {
		log.Warn("token_failed", zap.String("file", file), zap.String("error", problem.Text), zap.String("cure", fix.String()))
	}
	a.pauseUntil = time.Now().Add(failurePause)
	if problem.refused {
		a.pauseUntil = time.Now().Add(refusalPause)
	}
	if time.Now().Before(a.token.Until) {
		a.timer.Reset(refusalPause)
	} else {
		a.timer.Reset(unusedAfter) // Waiting mail asks sooner.
	}
}

// digest changes with the content of the files.
func digest(files []string) [sha256.Size]byte {
	var all []byte
	for _, name := range files {
		b, _ := secretfile.Read(name) // The request reports a file that cannot be read.
		all = append(all, b...)
	}
	return sha256.Sum256(all)
}
