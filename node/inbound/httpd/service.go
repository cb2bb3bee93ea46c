package httpd

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

// Bounds of requests.
const (
	maxBody = 64 << 20
	// The bodies of one account's requests may have maxBody together, and those of all accounts twice as much. Bodies up to
	// smallBody may exceed each share by smallReserve, so that large uploads that stall do not stop ordinary mail.
	smallBody, smallReserve = 1 << 20, 8 << 20
	// maxItems bounds the addresses, header fields and attachments of a request, which cost far
	// more memory than the two octets that each can take in a body.
	maxItems   = 20_000
	maxRefused = 100 // recipients that an error lists
	maxLookups = 4   // searches of the tracking log at once
)

// Service is the API of one node, shared by all its ports. It is safe for many goroutines.
type Service struct {
	receipts *receipts
	follow   Follow
	lookups  chan struct{}
	bodies   budget
}

// New makes the service. It starts nothing.
func New(notes Notes, follow Follow) *Service {
	return &Service{
		receipts: &receipts{notes: notes, busy: map[string]bool{}}, follow: follow, lookups: make(chan struct{}, maxLookups),
		bodies: budget{byAccount: map[string]int64{}},
	}
}

// call is one request of a client that has signed in.
type call struct {
	*Service
	account string
	key     []string // the values of Idempotency-Key
	log     *zap.Logger
	body    *body

	mu       sync.Mutex // gRPC runs a method in a goroutine that can outlive the request
	dialogue *smtpd.Request
}

// signIn begins a call. Unless it fails, the caller must call end.
func (s *Service) signIn(b Binding, r *http.Request, protocol string) (*call, *failure) {
	name, password, given := r.BasicAuth()
	if !given {
		return nil, failf(http.StatusUnauthorized, reasonUnauthenticated, "Authorization: is missing or not Basic; give the name and the password of an Account")
	}
	dialogue, refusal := b.Engine.Begin(r.Context(), r.Context().Value(connKey{}).(*tls.Conn), protocol)
	if refusal != nil {
		return nil, refused(refusal)
	}
	if refusal := dialogue.Auth(name, password); refusal != nil {
		dialogue.End()
		return nil, refused(refusal)
	}
	account := b.Account(dialogue.Conn())
	return &call{
		Service: s, dialogue: dialogue, account: account, key: r.Header.Values("Idempotency-Key"),
		log: b.Logger, body: &body{ReadCloser: r.Body, budget: &s.bodies, account: account},
	}, nil
}

func (c *call) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.body.release()
	dialogue := c.dialogue
	c.dialogue = nil
	dialogue.End()
}

// send submits a message, unless a request with the same key has done so.
func (c *call) send(ctx context.Context, req *submissionv1.SendRequest) (*submissionv1.SendResponse, *failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dialogue == nil || ctx.Err() != nil {
		return nil, unavailable("The request was cancelled")
	}
	key, err := parseKey(c.key)
	if err != nil {
		return nil, invalid(err)
	}
	now := time.Now()
	claim, f := c.claim(key, req, now)
	if f != nil {
		return nil, f
	}
	defer claim.release()
	if !claim.earlier.IsZero() {
		return &submissionv1.SendResponse{Id: claim.earlier.String(), Repeated: true}, nil
	}
	m, err := compose(req, now)
	if err != nil {
		return nil, invalid(err)
	}
	c.dialogue.Notes = func(id mail.ID) []mail.SpoolNote { return c.notesFor(claim, id, m.to, now) }
	if f := c.transact(m); f != nil {
		return nil, f
	}
	return &submissionv1.SendResponse{Id: c.dialogue.ID.String()}, nil
}

// transact gives the content only if every recipient is accepted.
func (c *call) transact(m *message) *failure {
	if refusal := c.dialogue.Mail(m.from, len(m.content), m.utf8); refusal != nil {
		return refused(refusal)
	}
	var worst *failure
	var list []*submissionv1.RefusedRecipient
	for _, to := range m.to {
		refusal := c.dialogue.Rcpt(to)
		if refusal == nil {
			continue
		}
		if f := refused(refusal); worst == nil || worst.Temporary && !f.Temporary {
			worst = f
			worst.Message = "Nothing was sent, because " + to.String() + " was refused: " + f.Message
		}
		list = append(list, &submissionv1.RefusedRecipient{Address: to.String(), SmtpReply: replyLine(refusal)})
		if len(list) == maxRefused || c.dialogue.Closed() {
			break
		}
	}
	if worst != nil {
		worst.Recipients = list
		return worst
	}
	if refusal := c.dialogue.Data(m.content); refusal != nil {
		return refused(refusal)
	}
	return nil
}

func replyLine(r *mail.Reply) string {
	return strings.ToValidUTF8(strings.ReplaceAll(r.String(), "\n", " "), "?")
}

// budget counts the octets of the bodies that are in memory.
type budget struct {
	mu        sync.Mutex
	all       int64
	byAccount map[string]int64
}

// add counts octets, and returns the sums of the account and of all accounts.
func (b *budget) add(account string, n int64) (own, all int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all += n
	if b.byAccount[account] += n; b.byAccount[account] == 0 {
		delete(b.byAccount, account)
	}
	return b.byAccount[account], b.all
}

// body counts the octets of a request against maxBody and the budget.
type body struct {
	io.ReadCloser
	budget  *budget
	account string

	mu      sync.Mutex // gRPC reads in a goroutine of its own
	size    int64
	refusal *failure
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.refusal != nil {
		return 0, b.refusal
	}
	b.size += int64(n)
	share := int64(maxBody)
	if b.size <= smallBody {
		share += smallReserve
	}
	switch own, all := b.budget.add(b.account, int64(n)); {
	case b.size > maxBody:
		b.refusal = tooLarge()
	case (own > share || all > 2*share) && n > 0:
		b.refusal = unavailable("Too many large requests are under way; try again later")
	default:
		return n, err
	}
	return 0, b.refusal
}

// refused says why reading has stopped, if a bound was the cause.
func (b *body) refused() *failure {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refusal
}

func (b *body) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.budget.add(b.account, -b.size)
	b.size, b.refusal = 0, unavailable("The request has ended")
}
