package console

import (
	"encoding/base64"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/inbound/smtpd"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Bound on the body of a request to the console: 16 KiB without a session and 4 MiB with one, and never multipart. A large
// form claims four times its size. Beyond the bound, the answer is 400, 415 or 503.
func TestEveryRouteBoundsItsBody(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	r := newRig(t, newFake())
	cfg := rigConfig(t, newFake())
	cfg.Sessions, _ = refusingProvider(t)
	cfg.Guard = smtpd.NewAuthGuard().Try
	cfg.Logger = zap.NewNop()
	var err error
	if r.console, err = New(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.console.Close)
	routes := limittest.Routes(t, r.console.routes())
	if len(routes) < len(sections()) {
		t.Fatalf("only these routes were found: %v", routes)
	}
	for role, most := range map[trust.Role]int64{"": maxSignInForm, trust.RoleAdmin: maxForm} {
		for _, route := range routes {
			r.cookies[trust.RoleAdmin] = r.signIn(rigUser(trust.RoleAdmin)) // one route signs out
			for _, body := range limittest.Bodies(40 << 20) {
				req := httptest.NewRequest(route.Method, "http://localhost"+route.Path, body)
				req.Header.Set("Content-Type", body.Type)
				r.do(role, req)
				if body.Taken > most+1 {
					t.Errorf("%v has read %d octets of %s for the role %q", route, body.Taken, body.Type, role)
				}
			}
		}
	}
	if files, _ := os.ReadDir(temporary); len(files) > 0 {
		t.Errorf("%d temporary files were made", len(files))
	}
}

func TestALargeFormNeedsMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, newFake())
		r.console.cfg.Memory = budget.New(1 << 30)
		if err := r.console.cfg.Memory.Open(budget.SignedIn, "alice").Grow(48 << 20); err != nil {
			t.Fatal(err)
		}
		r.post(trust.RoleViewer, "/nowhere", url.Values{"f": {strings.Repeat("a", 2<<20)}}).is(http.StatusServiceUnavailable).has("no memory")
		r.post(trust.RoleViewer, "/nowhere", url.Values{"f": {"a"}}).is(http.StatusNotFound)
	})
}

// Bound on YAML and the original object in the console's editor: they claim an estimate of their decoded size, up to a
// quarter of the memory. Beyond the bound, the page refuses the text.
func TestTheEditorWeighsItsFormBeforeItDecodes(t *testing.T) {
	r := newRig(t, newFake())
	r.console.cfg.Memory = budget.New(128 << 20)
	heavy, err := proto.Marshal(&directoryv1.Object{Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{Addresses: make([]string, 1<<20)}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, form := range []url.Values{
		{"yaml": {"spec: [" + strings.Repeat("a,", 900_000) + "]"}},
		{"original": {base64.RawURLEncoding.EncodeToString(heavy)}},
	} {
		r.post(trust.RoleAdmin, editAnn, form).is(http.StatusBadRequest).has("quarter of the node")
	}
}
