// Package channel sends notices to Slack, Microsoft Teams, ntfy, a webhook or a mailbox, and calls heartbeat URLs.
//
// It makes one attempt for each call, and remembers the last outcome of each channel. Its caller decides
// what is told, and when an attempt is repeated. Any text of a notice may quote a stranger, so each format
// uses only elements in which the service reads no markup and no mentions.
package channel

import (
	"context"
	"errors"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/postroad/postroad/node/httppost"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// placeholder stands for the name of the sending server in a URL.
const placeholder = "{server}"

// Config is what a Sender needs of its node.
type Config struct {
	// Server is the name of this node.
	Server    string
	Directory func() *directory.Configuration
	Mailer    Mailer
}

// Sender sends to the channels from one node. It is safe for concurrent use, and does nothing by itself.
type Sender struct {
	cfg    Config
	client *httppost.Client

	mu   sync.Mutex
	last map[directory.GUID]attempt
}

// attempt is the outcome of one call of a channel.
type attempt struct {
	time time.Time
	err  error
	// revision is that of the channel. An attempt says nothing about a channel that has changed since.
	revision int64
}

// NewSender makes a Sender.
func NewSender(cfg Config) *Sender {
	return &Sender{cfg: cfg, client: httppost.NewClient(), last: map[directory.GUID]attempt{}}
}

// Send tells a channel of the notices in one message. Notices that exceed the service's size limit are
// only counted. Mail counts as sent if it has reached one recipient, so that a wrong address does not make
// the caller repeat it to the others. The error is or wraps a [*httppost.Error].
func (s *Sender) Send(ctx context.Context, ch directory.Channel, notices []Notice) error {
	if err := s.Check(ch); err != nil || len(notices) == 0 {
		return err
	}
	m := newMessage(s.cfg.Directory().Organization().Name, s.cfg.Server, time.Now(), notices).fitted(ch.Spec.GetType())
	if ch.Spec.GetType() != directoryv1.ChannelType_CHANNEL_TYPE_MAIL {
		return s.remember(ctx, ch, s.send(ctx, ch, m))
	}
	reached, err := s.mail(ctx, ch, m)
	err = s.remember(ctx, ch, err)
	if !reached {
		return err
	}
	return nil
}

// Beat calls the URL of a heartbeat channel. The error is a [*httppost.Error].
func (s *Sender) Beat(ctx context.Context, ch directory.Channel) error {
	if err := s.Check(ch); err != nil {
		return err
	}
	return s.remember(ctx, ch, s.beat(ctx, ch))
}

// beat tries POST first, because a check at Healthchecks can be set to ignore other methods.
func (s *Sender) beat(ctx context.Context, ch directory.Channel) error {
	to, err := s.url(ch)
	if err != nil {
		return err
	}
	err = s.client.Post(ctx, to, http.Header{"Content-Type": {"text/plain"}}, []byte(s.cfg.Server+"\n"))
	if e, ok := errors.AsType[*httppost.Error](err); ok && mayWantGet(e.Status) {
		return s.client.Get(ctx, to)
	}
	return err
}

// mayWantGet says whether a receiver that takes only GET answers a POST with this status. Few
// of them say 405: Uptime Kuma 1 says 404, and gateways say 400 or 403.
func mayWantGet(status int) bool {
	return slices.Contains([]int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}, status)
}

// Check says whether this node has what it needs to send to a channel. It uses no network. Its errors are
// not remembered as attempts, so they end as soon as their cause does.
func (s *Sender) Check(ch directory.Channel) error {
	_, err := s.prepare(ch)
	return err
}

// prepare is Check, and also returns the ways of a channel of the type mail.
func (s *Sender) prepare(ch directory.Channel) ([]Way, error) {
	if ch.Spec.GetType() == directoryv1.ChannelType_CHANNEL_TYPE_MAIL {
		return s.ways(ch)
	}
	_, err := s.url(ch)
	return nil, err
}

func (s *Sender) lastAttempt(ch directory.Channel) (attempt, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a, ok := s.last[ch.GUID]
	return a, ok && a.revision == ch.Revision
}

func (s *Sender) remember(ctx context.Context, ch directory.Channel, err error) error {
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return err // the caller has given up, which is no fault of the channel
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last[ch.GUID] = attempt{time: time.Now(), err: err, revision: ch.Revision}
	return err
}

func (s *Sender) send(ctx context.Context, ch directory.Channel, m message) error {
	asJSON := http.Header{"Content-Type": {"application/json"}}
	switch ch.Spec.GetType() {
	case directoryv1.ChannelType_CHANNEL_TYPE_SLACK:
		return s.post(ctx, ch, asJSON, slack(m))
	case directoryv1.ChannelType_CHANNEL_TYPE_TEAMS:
		return s.post(ctx, ch, asJSON, teams(m))
	case directoryv1.ChannelType_CHANNEL_TYPE_WEBHOOK:
		return s.post(ctx, ch, asJSON, encode(m))
	case directoryv1.ChannelType_CHANNEL_TYPE_NTFY:
		return s.post(ctx, ch, ntfyHeader(m), ntfy(m))
	}
	return &httppost.Error{Text: "this node cannot send alerts to a channel of the type " + directory.ChannelTypeName(ch.Spec), Cure: "upgrade the node"}
}

// ntfyHeader lets only a failure ring through. ntfy decodes a title as RFC 2047 says.
func ntfyHeader(m message) http.Header {
	rank := m.Notices[0].rank()
	for _, n := range m.Notices { // A warning that mail waits can stand before a failure.
		rank = min(rank, n.rank())
	}
	return http.Header{
		"Content-Type": {"text/plain; charset=utf-8"},
		"X-Title":      {mime.BEncoding.Encode("utf-8", subject(m))},
		"X-Priority":   {[]string{"high", "default", "default"}[rank]},
		"X-Tags":       {[]string{"rotating_light", "warning", "white_check_mark"}[rank]},
	}
}

// subject is the title without the start of an encoded word, which a reader would decode into any text.
func subject(m message) string { return strings.ReplaceAll(m.Title, "=?", "= ?") }

func (s *Sender) post(ctx context.Context, ch directory.Channel, header http.Header, body []byte) error {
	to, err := s.url(ch)
	if err != nil {
		return err
	}
	return s.client.Post(ctx, to, header, body)
}

// url reads the file anew for each call, so that a new URL needs no restart.
func (s *Sender) url(ch directory.Channel) (*url.URL, error) {
	file := ch.Spec.GetUrlFile()
	text, err := httppost.ReadSecret(file)
	if err != nil {
		return nil, err
	}
	to, ok := httppost.ParseURL(strings.ReplaceAll(text, placeholder, s.cfg.Server))
	if !ok {
		return nil, &httppost.Error{Text: file + " holds no URL that begins with https:// or http://", Cure: "write the whole URL into the file, without quotes"}
	}
	if directory.IsHeartbeat(ch) && len(s.cfg.Directory().ChannelServers(ch)) > 1 && !strings.Contains(text, placeholder) {
		return nil, &httppost.Error{
			Text: "the URL in " + file + " is not called, because several servers share it and a live one would hide a dead one",
			Cure: "put " + placeholder + " into the URL, or make one Channel for each server and name that server in its field servers",
		}
	}
	return to, nil
}
