package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// refusing is a node that refuses every call until a given time.
type refusing struct {
	grpc.ClientConnInterface
	code  codes.Code
	until time.Time
}

func (r refusing) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	if time.Now().Before(r.until) {
		return status.Error(r.code, "not now")
	}
	return nil
}

func TestRemovalOutlastsAnElection(t *testing.T) {
	for name, c := range map[string]struct {
		code, want codes.Code
		lasts      time.Duration
	}{
		"etcd elects":        {codes.Unavailable, codes.OK, 3 * time.Second},
		"etcd stays away":    {codes.Unavailable, codes.Unavailable, time.Hour},
		"rights are missing": {codes.PermissionDenied, codes.PermissionDenied, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &removal{cli: &cli{dialer: dialer{connection: connection{conn: refusing{code: c.code, until: time.Now().Add(c.lasts)}}}}, name: "paris-1"}
				if _, err := r.drainHard(t.Context(), "node remove", false); status.Code(err) != c.want {
					t.Errorf("the drain ends with %v, want %v", err, c.want)
				}
			})
		})
	}
}

// keepingFailedMail is a node that lists one failed message, and another each second until a given time. It then keeps the last, or none.
type keepingFailedMail struct {
	grpc.ClientConnInterface
	until     time.Time
	keepsLast bool
}

func (k keepingFailedMail) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if left := max(time.Until(k.until), 0); left > 0 || k.keepsLast {
		reply.(*queuev1.MessagesResponse).Messages = []*queuev1.Message{{QueueId: left.String()}}
	}
	return nil
}

func TestRemovalAsksOnlyAboutFailedMailThatStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inAnHour := time.Now().Add(time.Hour)
		for _, c := range []struct {
			node grpc.ClientConnInterface
			want string
		}{
			{keepingFailedMail{until: inAnHour}, ""},
			{keepingFailedMail{until: inAnHour, keepsLast: true}, "paris-1 keeps failed mail that no other node has taken"},
			{refusing{code: codes.Unavailable, until: inAnHour.Add(time.Hour)}, "paris-1 does not say whether it keeps failed mail"},
		} {
			var asked strings.Builder
			r := &removal{cli: &cli{cmd: &cobra.Command{}}, name: "paris-1", w: io.Discard}
			r.conn = c.node
			r.stderr = &asked
			r.cmd.SetIn(strings.NewReader("n\n"))
			_, err := r.settleFailedMail(t.Context())
			if (err == nil) != (c.want == "") || !strings.Contains(asked.String(), c.want) {
				t.Errorf("%v after %q, want %q", err, asked.String(), c.want)
			}
		}
	})
}

func TestAFailedHandoverDoesNotStopARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			code   codes.Code
			lasts  time.Duration
			handed bool
		}{
			{codes.Unavailable, sampled, true},
			{codes.Unavailable, time.Hour, false},
			{codes.Unimplemented, sampled, false},
		} {
			var said strings.Builder
			r := &removal{cli: &cli{}, name: "paris-1", answers: true, w: io.Discard}
			r.conn, r.stderr = refusing{code: c.code, until: time.Now().Add(c.lasts)}, &said
			m, err := r.handOverHistory(t.Context())
			if err != nil || (m != nil) != c.handed || strings.Contains(said.String(), "handover failed") == c.handed {
				t.Errorf("%v for %v: got %v, %v after %q", c.code, c.lasts, m, err, said.String())
			}
			interrupted, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := r.handOverHistory(interrupted); err == nil {
				t.Error("the removal goes on after an interruption")
			}
		}
	})
}
