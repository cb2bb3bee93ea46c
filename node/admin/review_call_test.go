package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/review"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestReviewCallKnowsTheOrigin(t *testing.T) {
	w := newWorld(t)
	conn := w.local(w.start(&fakeNode{name: "paris"}))
	short := account()
	short.GetAccount().SendAs = nil
	const ofStore = "Account/alice: password: is short"
	for origin, resets := range map[review.Origin]int{review.Written: 1, review.Edited: 0, review.Restored: 0} {
		req := review.Request{Origin: origin, Changes: []directory.Change{{Action: directoryv1.Action_ACTION_CHANGED, Before: account(), After: short}},
			Validated: true, Validation: []directory.Problem{{Kind: directory.KindAccount, Name: "alice", Field: "password", Rule: "is short"}}}
		resp, err := client.Review(t.Context(), time.Minute, conn, req.Message())
		if got := strings.Join(resp.GetWarnings(), "\n"); err != nil || strings.Count(got, "resets sendAs") != resets || strings.Count(got, ofStore) != 1 {
			t.Errorf("origin %d: warnings %q, error %v", origin, got, err)
		}
	}
}

func TestReviewCallTakesMoreThanOneMessageHolds(t *testing.T) {
	w := newWorld(t)
	req := new(directoryv1.ReviewRequest)
	for _, letter := range "abcdefghijklmnopqrstuvwxyz" {
		o := account()
		o.Metadata.Name = string(letter)
		o.GetAccount().SendAs = []string{strings.Repeat("x", 300<<10) + "@example.com"}
		short := account()
		short.Metadata.Name = string(letter)
		short.GetAccount().SendAs = nil
		req.Changes = append(req.Changes, &directoryv1.Change{Action: directoryv1.Action_ACTION_CHANGED, Before: o, After: short})
	}
	resp, err := client.Review(t.Context(), time.Minute, w.local(w.start(&fakeNode{name: "paris"})), req)
	if got := strings.Join(resp.GetWarnings(), "\n"); err != nil || !strings.Contains(got, "the same holds for 25 more") {
		t.Errorf("warnings %.500q, error %v", got, err)
	}
}

// reviewedRelay has the exits internet and backup, of which link state knows the first to be down, and one recent client.
func reviewedRelay(t *testing.T, w *world) (*running, map[string]*directory.Object) {
	t.Helper()
	list, err := document.DecodeYAML(strings.NewReader(strings.ReplaceAll(`{kind: Organization, name: example}
{kind: RoutingGroup, name: paris}
{kind: Server, name: paris, spec: {routingGroup: paris, fqdn: paris.test}}
{kind: VirtualServer, name: mx, spec: {server: paris, relay: {networks: [10.0.0.0/24]}}}
{kind: SMTPConnector, name: internet, spec: {routingGroup: paris, addressSpaces: ["SMTP:*"], smartHosts: [a.test]}}
{kind: SMTPConnector, name: backup, spec: {routingGroup: paris, addressSpaces: ["SMTP:*;50"], smartHosts: [b.test]}}`, "\n", "\n---\n")), "test")
	if err != nil {
		t.Fatal(err)
	}
	byName := map[string]*directory.Object{}
	for _, o := range list {
		o.Metadata.Guid = uuid.NewString()
		byName[o.GetMetadata().GetName()] = o
	}
	guid := func(name string) linkstate.GUID {
		return linkstate.GUID(uuid.MustParse(byName[name].GetMetadata().GetGuid()))
	}
	links := linkstate.TableOf([]*linkstate.Record{
		{Server: guid("paris"), Status: linkstate.Alive, Connectors: []linkstate.ConnectorState{{Connector: guid("internet"), Down: true}}},
	})
	return w.start(&fakeNode{name: "paris", links: links}, func(c *Config) {
		c.Catalog = &fakeCatalog{objs: list}
		c.Sessions = func(time.Time) *trackingv1.GetDeviceRecordsResponse {
			return &trackingv1.GetDeviceRecordsResponse{Sessions: []*trackingv1.ClientSession{{Client: "10.0.0.7", Local: "10.0.0.1:25", Hello: "scanner",
				Sender: "scan@example.test", Recipients: []*trackingv1.SessionRecipient{{Address: "lawyer@far.test"}}}}}
		}
	}), byName
}

func TestEveryRoleIsToldOfLockedOutClients(t *testing.T) {
	w := newWorld(t)
	r, stored := reviewedRelay(t, w)
	closed := proto.CloneOf(stored["mx"])
	closed.GetVirtualServer().Relay = nil
	closed.GetVirtualServer().Tls = &directoryv1.ServerTLS{CertificateFile: "/etc/guess.crt", KeyFile: "/etc/guess.key"}
	req := &directoryv1.ReviewRequest{Changes: []*directoryv1.Change{{Action: directoryv1.Action_ACTION_CHANGED, Before: stored["mx"], After: closed}}}
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleOperator, trust.RoleHelpDesk, trust.RoleAdmin} {
		resp, err := client.Review(t.Context(), time.Minute, w.remote(r, role, "a-"+string(role)), req)
		got, isAdmin := strings.Join(resp.GetWarnings(), "\n"), role == trust.RoleAdmin
		if !strings.Contains(got, "refuses 1 recent client") || strings.Contains(got, "lawyer") != isAdmin || strings.Contains(got, "is missing on") != isAdmin {
			t.Errorf("%s: warnings %q, error %v", role, got, err)
		}
	}
}

func TestAReviewHasLinkState(t *testing.T) {
	w := newWorld(t)
	r, stored := reviewedRelay(t, w)
	const want = "during the present outage (SMTPConnector/internet is down)"
	deletion := directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: stored["backup"]}
	resp, err := client.Review(t.Context(), time.Minute, w.local(r), review.Request{Changes: []directory.Change{deletion}}.Message())
	if got := strings.Join(resp.GetWarnings(), "\n"); !strings.Contains(got, want) {
		t.Errorf("the call Review: warnings %q, error %v", got, err)
	}
	_, _, warnings, err := r.reviewed(t.Context(), intent{dryRun: true}, func(context.Context) ([]directory.Change, int64, []directory.Problem, error) {
		r.node.links = nil // Link state follows the change.
		return []directory.Change{deletion}, 0, nil, nil
	})
	if got := fmt.Sprint(warnings); !strings.Contains(got, want) {
		t.Errorf("a change: warnings %q, error %v", got, err)
	}
}

func TestReviewCallRefuses(t *testing.T) {
	w := newWorld(t)
	r := w.start(&fakeNode{name: "paris"})
	_, err := client.Review(t.Context(), time.Minute, w.remote(r, trust.RoleServer, "oslo"), new(directoryv1.ReviewRequest))
	requireCode(t, err, codes.PermissionDenied)
	admin := w.remote(r, trust.RoleAdmin, "ada")
	_, err = client.Review(t.Context(), time.Minute, admin, new(directoryv1.ReviewRequest))
	requireCode(t, err, codes.OK)
	other := account()
	other.Metadata.Name = "bob"
	created := &directoryv1.Change{Action: directoryv1.Action_ACTION_CREATED, After: account()}
	for _, req := range []*directoryv1.ReviewRequest{
		{Origin: 9},
		{Changes: []*directoryv1.Change{{}}},
		{Changes: []*directoryv1.Change{{Action: directoryv1.Action_ACTION_DELETED, After: account()}}},
		{Changes: []*directoryv1.Change{{Action: directoryv1.Action_ACTION_CREATED, After: new(directoryv1.Object)}}},
		{Changes: []*directoryv1.Change{{Action: directoryv1.Action_ACTION_CHANGED, Before: account(), After: other}}},
		{Changes: []*directoryv1.Change{created, created}},
	} {
		_, err := client.Review(t.Context(), time.Minute, admin, req)
		requireCode(t, err, codes.InvalidArgument)
	}
}
