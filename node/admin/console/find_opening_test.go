package console

import (
	"context"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestFindOpensWithRecentMail(t *testing.T) {
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator, trust.RoleAdmin} {
		f := newFake()
		onlyMailOf(f, "")
		newRig(t, f).get(role, "/find").is(http.StatusOK).
			has("Recent mail", `href="/find/A"`, `href="/find?before=77&amp;since=7d"`, `href="/find.csv?since=7d"`, "autofocus", "What you can type")
		asked := f.asked(searchMethod)
		req := asked[0].(*trackingv1.SearchRequest)
		if age := time.Since(time.UnixMicro(req.GetSinceUnixUs())); len(asked) != 1 || req.GetLimit() != 20 || age < 7*wholeDay {
			t.Errorf("the searches are %v, want one for 20 messages of the whole week", asked)
		}
	}
}

func TestFindOpensWithoutRecentMail(t *testing.T) {
	const none = "No mail was recorded in the last 7 days"
	f := newFake().set(searchMethod, &trackingv1.SearchResponse{})
	r := newRig(t, f)
	open := func() reply { return r.get(trust.RoleViewer, "/find").is(http.StatusOK).has(`name="q"`) }
	open().has(none+".", "state=refused").lacks("Check the spelling")
	f.set(searchMethod, &trackingv1.SearchResponse{Missing: map[string]string{"oslo-1": "connection refused"}})
	open().has("oslo-1", none+" in the records that could be searched.")
	f.handle(searchMethod, func(ctx context.Context, _ proto.Message) ([]proto.Message, error) {
		if deadline, _ := ctx.Deadline(); time.Until(deadline) > 5*time.Second {
			t.Errorf("the form would wait until %v", deadline)
		}
		return nil, status.Error(codes.Unavailable, hostile)
	})
	open().isInert().has("Recent mail could not be listed").lacks(none)
}
