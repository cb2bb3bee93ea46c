// Package httppost sends HTTP requests to URLs that are secrets, such as those of Slack and of webhooks.
//
// No error repeats a URL's path, query or password. Redirects are not followed, answers are bounded,
// and the proxy of the environment and the CAs of the system are used.
package httppost

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/postroad/postroad/internal/envproxy"
	"github.com/postroad/postroad/internal/secret"
)

const (
	// Timeout bounds a request, from the connection to the end of the answer.
	Timeout = 15 * time.Second
	// maxAnswer is how much of an answer is read, and maxQuote how much of it an error repeats.
	maxAnswer = 16 << 10
	maxQuote  = 120
	// maxRetryAfter keeps a wrong Retry-After from silencing a sender for good.
	maxRetryAfter = time.Hour
)

// Error says why a request has failed. Text and Cure are clauses that begin in lower case.
type Error struct {
	Text, Cure string
	// Status is the HTTP status, or 0 if no answer came.
	Status int
	// RetryAfter is the pause that the receiver has asked for, or 0.
	RetryAfter time.Duration
}

func (e *Error) Error() string { return e.Text }

// Client sends requests, and keeps idle connections for a short time.
type Client struct{ transport *http.Transport }

// NewClient makes a client. It starts nothing.
func NewClient() *Client {
	return &Client{&http.Transport{
		Proxy: envproxy.For, OnProxyConnectResponse: proxyRefusal,
		MaxResponseHeaderBytes: 64 << 10, MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second,
	}}
}

// Close closes the idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Post sends one request. It returns nil for a status of 2xx, and an [*Error] otherwise. A user and a
// password in the URL are sent as Basic authentication.
func (c *Client) Post(ctx context.Context, to *url.URL, header http.Header, body []byte) error {
	return c.send(ctx, http.MethodPost, to, header, body)
}

// Get is [Client.Post] for a receiver that takes only GET. It asks caches to pass the request on.
func (c *Client) Get(ctx context.Context, to *url.URL) error {
	return c.send(ctx, http.MethodGet, to, http.Header{"Cache-Control": {"no-cache"}}, nil)
}

func (c *Client) send(ctx context.Context, method string, to *url.URL, header http.Header, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, to.String(), bytes.NewReader(body))
	if err != nil {
		return &Error{Text: "the URL is not valid", Cure: "copy the URL from the service again"}
	}
	req.Header.Set("User-Agent", "Postroad")
	if to.User != nil {
		password, _ := to.User.Password()
		req.SetBasicAuth(to.User.Username(), password)
	}
	maps.Copy(req.Header, header)
	// Unlike http.Client, a transport follows no redirect and does not put the URL into its errors.
	answer, err := c.transport.RoundTrip(req)
	if err != nil {
		return unanswered(to, err)
	}
	defer func() { _ = answer.Body.Close() }()
	said, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswer)) // the status alone decides
	if answer.StatusCode/100 == 2 {
		return nil
	}
	return refused(to, answer, string(said))
}

// errProxy tells the refusal of a proxy from that of the receiver.
var errProxy = errors.New("the proxy refuses the connection")

func proxyRefusal(_ context.Context, proxy *url.URL, _ *http.Request, answer *http.Response) error {
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	return fmt.Errorf("%w: %s answers %d", errProxy, proxy.Host, answer.StatusCode)
}

func unanswered(to *url.URL, err error) *Error {
	e := &Error{
		Text: fmt.Sprintf("no answer came from %s: %s", to.Host, quote(to, err.Error())),
		Cure: "let the node reach " + to.Host + ", or set " + strings.ToUpper(to.Scheme) + "_PROXY in the node's environment",
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		e.Cure = "if the receiver or a proxy has a CA of its own, add it to this host's trusted certificates and restart the node"
	}
	if errors.Is(err, envproxy.ErrInvalid) {
		e.Text, e.Cure = err.Error(), envproxy.Fix
	}
	if errors.Is(err, errProxy) {
		e.Cure = "check the user and the password in HTTPS_PROXY, and let the proxy allow " + to.Host
	}
	return e
}

func refused(to *url.URL, answer *http.Response, said string) *Error {
	status := answer.StatusCode
	e := &Error{Status: status, RetryAfter: retryAfter(answer.Header.Get("Retry-After"), time.Now())}
	e.Text = strings.TrimSpace(fmt.Sprintf("%s answers %d %s", to.Host, status, http.StatusText(status)))
	if words := quote(to, said); words != "" && status/100 != 3 && !strings.HasPrefix(words, "<") { // a page of HTML explains nothing
		e.Text += ": " + words
	}
	switch {
	case status/100 == 3:
		e.Cure = "use the URL to which the redirect leads, since redirects are not followed"
	case status == http.StatusTooManyRequests || status >= 500:
		e.Cure = "look at the receiver if this lasts"
	default:
		e.Cure = "check that the URL is complete and has not been withdrawn"
	}
	return e
}

// retryAfter reads both forms of RFC 9110 section 10.2.3.
func retryAfter(value string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

// quote returns the start of a receiver's words as one line. Receivers like to repeat the URL that they
// were asked for, so its parts are taken out.
func quote(to *url.URL, text string) string {
	for _, part := range secretParts(to) {
		text = strings.ReplaceAll(text, part, "*")
	}
	password, _ := to.User.Password()
	text = secret.Hide(text, "*", password) // it was sent in base64
	words := strings.FieldsFunc(strings.ToValidUTF8(text, "?"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	if len(line) > maxQuote {
		return string(line[:maxQuote]) + "..."
	}
	return string(line)
}

// secretParts returns the pieces of a URL that may be secret, as sent and as decoded, the longest first.
func secretParts(u *url.URL) []string {
	password, _ := u.User.Password()
	query, _ := url.QueryUnescape(u.RawQuery)
	parts := strings.FieldsFunc(u.RequestURI()+"/"+u.Path+"/"+query, func(r rune) bool { return strings.ContainsRune("/?&=", r) })
	parts = slices.DeleteFunc(append(parts, password, u.User.Username()), func(p string) bool { return len(p) < 4 })
	slices.SortFunc(parts, func(a, b string) int { return len(b) - len(a) })
	return parts
}
