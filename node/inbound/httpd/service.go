package httpd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

// Bounds of requests.
const (
	maxBody = 64 << 20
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
	// elsewhere asks the other nodes behind the same load balancer.
	elsewhere Receipts
	// organization returns the key for the marks in IDs, which all nodes know and strangers do not.
	organization func() mail.GUID
	lookups      chan struct{}
	bodies       underWay
	memory       *budget.Budget
	folder       string
	lobby        requestlimit.Lobby
}

// New makes the service. It starts nothing. Large requests lie in folder while they are under way, in files without a name.
func New(notes Notes, follow Follow, elsewhere Receipts, organization func() mail.GUID, memory *budget.Budget, folder string) *Service {
	return &Service{
		receipts: &receipts{notes: notes, busy: map[string]bool{}}, follow: follow, elsewhere: elsewhere, organization: organization,
		lookups: make(chan struct{}, maxLookups), bodies: underWay{byAccount: map[string]int64{}}, memory: memory, folder: folder,
	}
}

// call is one request of a client that has signed in.
type call struct {
	*Service
	account string
	key     []string // the values of Idempotency-Key
	log     *zap.Logger
	body    *body
	room    *budget.Claim // from reserve until the message is composed

	mu       sync.Mutex // gRPC runs a method in a goroutine that can outlive the request
	dialogue *smtpd.Request
}

// signIn begins a call. Unless it fails, the caller must call end.
func (s *Service) signIn(b Binding, r *http.Request, protocol string) (*call, *failure) {
	name, password, given := loginOf(r)
	if !given {
		return nil, failf(http.StatusUnauthorized, reasonUnauthenticated,
			"Authorization: is missing, or neither Bearer nor Basic; give an API key, or the name and the password of an Account")
	}
	dialogue, refusal := b.Engine.Begin(r.Context(), r.Context().Value(connKey{}).(*tls.Conn), protocol)
	if refusal != nil {
		return nil, refused(refusal)
	}
	if refusal := dialogue.Auth(name, password); refusal != nil {
		dialogue.End()
		return nil, refused(refusal)
	}
	requestlimit.Admit(r)
	account := b.Account(dialogue.Conn())
	return &call{
		Service: s, dialogue: dialogue, account: account, key: r.Header.Values("Idempotency-Key"),
		log: b.Logger, body: &body{content: draft.NewBody(s.folder), underWay: &s.bodies, account: account},
	}, nil
}

// loginOf returns a bearer token as a password without a name, because an API key identifies its account.
func loginOf(r *http.Request) (name, password string, given bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		token = strings.TrimSpace(token)
		return "", token, token != ""
	}
	return r.BasicAuth()
}

func (c *call) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.body.release()
	c.room.Release()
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
	if c.room.Resize(bodyGrowth*c.body.size+itemsWeight(req)) != nil {
		return nil, busy()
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
	content := draft.NewBody(c.folder)
	defer content.Close()
	size, err := m.writeTo(content)
	if _, ofFile := errors.AsType[*fs.PathError](err); ofFile {
		return nil, notHeld(err)
	}
	if err != nil {
		return nil, invalid(err)
	}
	// Filters and second copies can take minutes, and need nothing of the request.
	m.write = nil
	proto.Reset(req)
	c.room.Release()
	c.dialogue.ID = c.newID(time.Now())
	c.dialogue.Metadata = m.metadata
	c.dialogue.Given = mail.NewGiven(c.dialogue.ID, m.to)
	c.dialogue.Notes = func(id mail.ID) []mail.SpoolNote { return c.notesFor(claim, id, m, now) }
	if f := c.transact(m, content.Reader(), size); f != nil {
		return nil, f
	}
	return &submissionv1.SendResponse{Id: c.dialogue.ID.String()}, nil
}

// transact gives the content only if every recipient is accepted.
func (c *call) transact(m *message, content io.Reader, size int64) *failure {
	if refusal := c.dialogue.Mail(m.from, int(size), m.utf8); refusal != nil {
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
	if refusal := c.dialogue.Data(content, size); refusal != nil {
		return refused(refusal)
	}
	return nil
}

func replyLine(r *mail.Reply) string {
	return strings.ToValidUTF8(strings.ReplaceAll(r.String(), "\n", " "), "?")
}
