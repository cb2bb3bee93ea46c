package channel

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/mail"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// senderOf returns the Sender of the server paris in an organisation with one channel, and a server at the perimeter.
func senderOf(t *testing.T, spec string, m Mailer) (*Sender, directory.Channel) {
	t.Helper()
	objs, err := document.DecodeYAML(strings.NewReader(`
- {kind: Organization, name: example, guid: 00000000-0000-0000-0000-000000000001, spec: {postmaster: ada@example.test}}
- {kind: Server, name: paris, guid: 00000000-0000-0000-0000-000000000002, spec: {routingGroup: inside}}
- {kind: Server, name: edge, guid: 00000000-0000-0000-0000-000000000003, spec: {routingGroup: dmz, hashedRecipients: true}}
- {kind: SMTPConnector, name: internet, guid: 00000000-0000-0000-0000-000000000004, spec: {routingGroup: dmz}}
- {kind: Channel, name: c, guid: 00000000-0000-0000-0000-000000000005, spec: {`+spec+`}}`), "test")
	if err != nil {
		t.Fatal(err)
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return NewSender(Config{Server: "paris", Directory: func() *directory.Configuration { return conf }, Mailer: m}), conf.Channels()[0]
}

var trouble = []Notice{{Code: "disk-full", Result: Fail, Text: "The disk is full."}}

func TestTheLastResultIsRemembered(t *testing.T) {
	for kind, want := range map[string]string{"slack": `"blocks"`, "teams": "vnd.microsoft.card.adaptive", "webhook": `"code":"disk-full"`, "ntfy": "FAIL disk-full\n"} {
		t.Run(kind, func(t *testing.T) {
			var calls atomic.Int32
			service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), want) || !strings.Contains(string(body), "The disk is full.") {
					t.Errorf("got %s", body)
				}
				if calls.Add(1) == 1 {
					w.Header().Set("Retry-After", "7")
					w.WriteHeader(http.StatusTooManyRequests)
				}
			}))
			defer service.Close()
			file := filepath.Join(t.TempDir(), "url")
			s, ch := senderOf(t, "type: "+kind+", urlFile: "+file, nil)
			is := func(want channelv1.Outcome) {
				t.Helper()
				if r := s.Results()[0]; r.GetOutcome() != want {
					t.Errorf("got %v, want %v", r, want)
				}
			}
			if s.Send(t.Context(), ch, trouble) == nil {
				t.Error("it is sent without a URL")
			}
			is(channelv1.Outcome_OUTCOME_FAILED)
			if err := os.WriteFile(file, []byte(service.URL), 0o600); err != nil {
				t.Fatal(err)
			}
			is(channelv1.Outcome_OUTCOME_UNSPECIFIED)
			if e, ok := errors.AsType[*httppost.Error](s.Send(t.Context(), ch, trouble)); !ok || e.RetryAfter != 7*time.Second {
				t.Errorf("got %#v", e)
			}
			is(channelv1.Outcome_OUTCOME_FAILED)
			if err := s.Send(t.Context(), ch, trouble); err != nil {
				t.Error(err)
			}
			is(channelv1.Outcome_OUTCOME_ACCEPTED)
		})
	}
}

func TestAHeartbeatReachesAReceiverThatTakesOnlyGet(t *testing.T) {
	for _, c := range []struct {
		post, get int
		calls     string
		fails     bool
	}{
		{200, 200, "POST", false}, {404, 200, "POST GET", false}, {405, 204, "POST GET", false}, {501, 200, "POST GET", false},
		{404, 404, "POST GET", true}, {429, 200, "POST", true}, {503, 200, "POST", true},
	} {
		calls := make(chan string, 2)
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RequestURI() != "/push/paris?status=up" {
				t.Errorf("the call is for %s", r.URL)
			}
			calls <- r.Method
			w.WriteHeader(map[string]int{http.MethodPost: c.post, http.MethodGet: c.get}[r.Method])
		}))
		file := filepath.Join(t.TempDir(), "url")
		if err := os.WriteFile(file, []byte(service.URL+"/push/{server}?status=up"), 0o600); err != nil {
			t.Fatal(err)
		}
		s, ch := senderOf(t, "type: heartbeat, urlFile: "+file, nil)
		err := s.Beat(t.Context(), ch)
		service.Close()
		close(calls)
		var got []string
		for method := range calls {
			got = append(got, method)
		}
		if failed := s.Results()[0].GetOutcome() == channelv1.Outcome_OUTCOME_FAILED; strings.Join(got, " ") != c.calls || (err != nil) != c.fails || failed != c.fails {
			t.Errorf("%+v: the calls are %v, with the error %v", c, got, err)
		}
	}
}

// byLocalPart gives each recipient a way of its own, whose fate the local part names.
type byLocalPart struct{}

func (byLocalPart) Ways(e *mail.Envelope) (ways []Way, _ error) {
	for _, r := range e.Recipients {
		hop := mail.Hop{Kind: mail.HopSmartHost, Name: r.Address.Local, Exit: "internet"}
		if hop.Name == "far" {
			hop.Kind = mail.HopNode
		}
		ways = append(ways, Way{hop, e, []mail.Target{{Address: r.Address, Destination: mail.Destination{Place: mail.PlaceForeign}}}})
	}
	return ways, nil
}

func (byLocalPart) Serve(_ context.Context, hop mail.Hop, feed mail.Feed) error {
	switch hop.Name {
	case "closed":
		return errors.New("connection refused")
	case "unknown":
		feed.Done(feed.Next(), []mail.Outcome{mail.Fail(mail.StatusBadAddress, "no such user")})
	default:
		feed.Done(feed.Next(), []mail.Outcome{{Result: mail.Delivered}})
	}
	return nil
}

func TestMailIsSentIfItReachesAnybody(t *testing.T) {
	for to, want := range map[string]struct {
		sent   bool
		reason string
	}{
		"good@a.test":                 {true, ""},
		"good@a.test, unknown@a.test": {true, "no such user"},
		"unknown@a.test":              {false, "no such user"},
		"closed@a.test":               {false, "connection refused"},
		"far@a.test":                  {false, "cannot send it past the queues"}, // the only bridgehead sends no notices
	} {
		s, ch := senderOf(t, "type: mail, to: ["+to+"]", byLocalPart{})
		err := s.Send(t.Context(), ch, trouble)
		if r := s.Results()[0]; (err == nil) != want.sent || !strings.Contains(r.GetReason(), want.reason) ||
			(r.GetOutcome() == channelv1.Outcome_OUTCOME_FAILED) != (want.reason != "") {
			t.Errorf("%s: %v, %v; want %+v", to, err, r, want)
		}
	}
}
