package signin

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/postroad/postroad/node/mail"
)

const (
	requestLimit = 20 * time.Second
	// usualLife is assumed if a service names none. No token is used for longer than longestLife.
	usualLife, longestLife = time.Hour, 24 * time.Hour
	// maxToken is several times the size of Microsoft's tokens.
	maxToken = 16 << 10
	// maxAnswer is for the header of an answer, and for its body after decompression.
	maxAnswer = 1 << 20
)

// Token is an access token.
type Token struct {
	Value string
	// Until is the end of its use, which comes a sixth of its life before it expires. Microsoft's
	// High Volume Email refuses a token of an hour in its last ten minutes.
	Until time.Time
	life  time.Duration
}

// Fetch requests a token that is not kept or shared. It shows whether the secret still works.
func (t *Tokens) Fetch(ctx context.Context, o mail.OAuth, user string) (Token, *Problem) {
	g, p := readGrant(t.Place, o)
	if p != nil {
		return Token{}, p
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	client := &http.Client{
		Transport: boundTransport{ctx, t.transport},
		// A redirect would carry the secret to a host that nobody has configured.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	got, err := g.request(context.WithValue(ctx, oauth2.HTTPClient, client), user)
	switch {
	case err != nil && ctx.Err() != nil:
		return Token{}, g.problem(errors.New("no answer in time"))
	case err != nil:
		return Token{}, g.problem(err)
	case got.AccessToken == "" || len(got.AccessToken) > maxToken || strings.ContainsFunc(got.AccessToken, func(r rune) bool { return r <= ' ' || r > '~' }):
		return Token{}, g.problem(errors.New("the answer has no usable access_token"))
	}
	life := usualLife
	if !got.Expiry.IsZero() {
		life = min(max(time.Until(got.Expiry), 0), longestLife)
	}
	return Token{Value: got.AccessToken, Until: time.Now().Add(life - life/6), life: life}, nil
}

// boundTransport ends requests with a context, which the library omits for service accounts. It also
// bounds the answers.
type boundTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

func (b boundTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := b.next.RoundTrip(r.WithContext(b.ctx))
	if err == nil {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	}
	return answer, err
}
