package admin

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/top"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// countsOneMessage answers Top after it has changed the request.
func countsOneMessage(t *testing.T, change func(*trackingv1.TopRequest)) func(*Config) {
	c := top.New(t.TempDir(), nil, zap.NewNop())
	c.Count([]mail.Event{{Kind: mail.EventReceive, Tally: mail.Tally{Counts: mail.CountsMessage | mail.CountsRecipients}}})
	return func(cfg *Config) {
		cfg.Top = func(req *trackingv1.TopRequest) (*trackingv1.TopResponse, error) {
			change(req)
			return c.Top(req, time.Now())
		}
	}
}

func TestTopNamesANodeThatIgnoresThePeriod(t *testing.T) {
	w := newWorld(t)
	asItIs := func(*trackingv1.TopRequest) {}
	old := w.start(&fakeNode{name: "old"}, countsOneMessage(t, func(req *trackingv1.TopRequest) { req.SinceUnixMs, req.UntilUnixMs = 0, 0 }))
	oslo := w.start(&fakeNode{name: "oslo"}, countsOneMessage(t, asItIs))
	paris := w.start(&fakeNode{name: "paris", peers: []Peer{{"old", old.address}, {"oslo", oslo.address}}}, countsOneMessage(t, asItIs))
	service := trackingv1.NewTopServiceClient(w.local(paris))
	for name, c := range map[string]struct {
		req            *trackingv1.TopRequest
		messages, gaps int
		lacksOld       bool
	}{
		"the default view": {&trackingv1.TopRequest{}, 3, 0, false},
		"two days":         {&trackingv1.TopRequest{Seconds: 48 * 3600}, 3, 0, false},
		"a quarter":        {&trackingv1.TopRequest{Seconds: 90 * 86400}, 2, 2, true},
		"an earlier hour":  {&trackingv1.TopRequest{UntilUnixMs: time.Now().Add(-30 * time.Minute).UnixMilli()}, 0, 0, true},
	} {
		c.req.AllNodes = true
		m, err := service.Top(t.Context(), c.req)
		if err != nil {
			t.Fatal(name, err)
		}
		named := strings.Contains(m.GetMissing()["old"], "another period")
		if m.GetTotals().GetMessages() != int64(c.messages) || named != c.lacksOld || len(m.GetGaps()) != c.gaps {
			t.Errorf("%s: totals %v, missing %v, gaps %v", name, m.GetTotals(), m.GetMissing(), m.GetGaps())
		}
		if c.gaps > 0 && m.GetGaps()[0].GetNode()+" "+m.GetGaps()[1].GetNode() != "oslo paris" {
			t.Errorf("%s: the gaps are %v", name, m.GetGaps())
		}
	}
	_, err := service.Top(t.Context(), &trackingv1.TopRequest{Node: "old", Seconds: 90 * 86400})
	requireCode(t, err, codes.FailedPrecondition)
}
