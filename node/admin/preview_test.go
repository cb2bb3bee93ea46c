package admin

import (
	"io"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestOnlyAdministratorsPreviewAndOnlyHeldMail(t *testing.T) {
	const waitingID, goneID = "06H9CXMV4K3WMQ1BMJC6DBVH80", "06H9CXMV4K3WMQ1BMJC6DBVH84"
	w := newWorld(t)
	core, logs := observer.New(zap.InfoLevel)
	oslo := w.start(&fakeNode{name: "oslo", messages: []string{someID + ".held", waitingID + ".local"},
		content: func() io.Reader { return strings.NewReader("Subject: x\r\n\r\nsecret\r\n") }}, trustsNodes, func(c *Config) { c.Logger = zap.New(core) })
	ask := func(conn *grpc.ClientConn, id string, want codes.Code) string {
		t.Helper()
		m, err := queuev1.NewQueueServiceClient(conn).Preview(t.Context(), &queuev1.PreviewRequest{QueueId: id})
		requireCode(t, err, want)
		return m.GetText()
	}
	ada := w.remote(oslo, trust.RoleAdmin, "ada")
	ask(w.remote(oslo, trust.RoleOperator, "otto"), someID, codes.PermissionDenied)
	ask(w.remote(oslo, trust.RoleServer, "rome"), someID, codes.PermissionDenied)
	ask(ada, waitingID, codes.FailedPrecondition)
	ask(ada, goneID, codes.NotFound)
	ask(ada, "<1@example.net>", codes.InvalidArgument)
	if text := ask(ada, someID, codes.OK); text != "secret" {
		t.Errorf("the text is %q", text)
	}
	if read := logs.FilterMessage("message_content_read"); read.Len() != 1 || read.FilterField(zap.String("who", "ada")).Len() != 1 {
		t.Errorf("the log has %v, want one reading by ada", read.All())
	}
}
