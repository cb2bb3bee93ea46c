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

// keepingFailedMail is a node that lists one message.
type keepingFailedMail struct{ grpc.ClientConnInterface }

func (keepingFailedMail) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if m, ok := reply.(*queuev1.MessagesResponse); ok {
		m.Messages = []*queuev1.Message{{}}
	}
	return nil
}

func TestRemovalAsksAboutFailedMail(t *testing.T) {
	var asked strings.Builder
	c := &cli{cmd: &cobra.Command{}}
	c.conn = keepingFailedMail{}
	c.stderr = &asked
	r := &removal{cli: c, name: "paris-1", answers: true, w: io.Discard}
	r.cmd.SetIn(strings.NewReader("n\n"))
	if err := r.empty(t.Context(), nil); err == nil || !strings.Contains(asked.String(), "paris-1 keeps failed mail") {
		t.Errorf("%v after %q", err, asked.String())
	}
}
