package admin

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/observe/handover"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// estate is the nodes edge, inside and old. The node edge is in the perimeter, and old has been emptied for its removal.
type estate struct {
	*world
	nodes map[string]*running
	files map[string]*daily.Folder
	conf  *directory.Configuration
	// skipped is the time by which a test has put the clock of the handover forward.
	skipped atomic.Int64
}

func newEstate(t *testing.T) *estate {
	e := &estate{world: newWorld(t), nodes: map[string]*running{}, files: map[string]*daily.Folder{}}
	text := "{kind: Organization, name: example, spec: {}}\n---\n{kind: RoutingGroup, name: site}\n"
	for name, spec := range map[string]string{"edge": "perimeter: true", "inside": "", "old": "drain: hard, drainNote: {reason: " + directory.ReasonEmptied + "}"} {
		e.files[name] = &daily.Folder{Dir: t.TempDir(), Suffix: ".day", MaxSize: 3 << 20, Check: func([]byte) error { return nil }}
		e.nodes[name] = e.start(&fakeNode{name: name}, trustsNodes, func(c *Config) {
			c.Name, c.Configuration = name, func() *directory.Configuration { return e.conf }
			c.Handover = handover.Open(handover.Config{Dir: t.TempDir(), Name: name, Stores: map[string]handover.Store{"top": e.files[name]},
				LowOnSpace: func() bool { return false }, Now: e.now, Logger: zap.NewNop()})
		})
		text += fmt.Sprintf("---\n{kind: Server, name: %[1]s, spec: {fqdn: %[1]s.example.test, routingGroup: site, adminAddress: %q, %s}}\n",
			name, e.nodes[name].address, spec)
	}
	objs, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err == nil {
		objs, err = directory.Overlay(nil, objs)
	}
	if err != nil {
		t.Fatal(err)
	}
	e.configure(objs, "")
	return e
}

func (e *estate) now() time.Time {
	return time.Now().Add(time.Duration(e.skipped.Load()) - time.Second)
}

// configure gives all nodes the objects, less one Server.
func (e *estate) configure(all []*directory.Object, without string) {
	var objs []*directory.Object
	for _, o := range all {
		if o.GetMetadata().GetName() != without {
			objs = append(objs, o)
		}
	}
	var err error
	if e.conf, err = directory.NewConfiguration(1, objs); err != nil {
		e.t.Fatal(err)
	}
	for name, n := range e.nodes {
		n.directory.objs, n.node.peers = objs, nil
		for _, s := range e.conf.Servers() {
			if s.Name != name {
				n.node.peers = append(n.node.peers, peerOf(s))
			}
		}
		n.cfg.Handover.Observe(e.conf)
	}
}

func (e *estate) handOver(through, node string) (*handoverv1.HandOverResponse, error) {
	return handoverv1.NewHandoverServiceClient(e.signedLocal(e.nodes[through], "ada")).HandOver(e.t.Context(), &handoverv1.HandOverRequest{Node: node})
}

func TestHistoryGoesToAnInternalNodeOnce(t *testing.T) {
	e := newEstate(t)
	day := bytes.Repeat([]byte("x"), 3<<20)
	for i := range 3 {
		if err := os.WriteFile(e.files["old"].Path(time.Now().AddDate(0, 0, -i)), day, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, files := range []int64{3, 0} {
		if m, err := e.handOver("edge", "old"); err != nil || m.GetHeir() != "inside" || m.GetFiles() != files {
			t.Fatalf("got %v, %v; want %d files at inside", m, err, files)
		}
	}
	if got := e.nodes["edge"].survey(t.Context()).Inherited(); len(got) > 0 {
		t.Errorf("the copy counts beside its host: %v", got)
	}
	e.configure(e.conf.Objects(), "old")
	share := handover.ShareOf("inside", e.nodes["edge"].survey(t.Context()).Inherited())
	if got, err := e.files["inside"].List(slices.Collect(maps.Keys(share))...); len(got) != 3 {
		t.Errorf("the heir counts %v, %v", got, err)
	}
}

func TestWhoMayMoveHistory(t *testing.T) {
	e := newEstate(t)
	fetch := func(from string, role trust.Role, by string) error {
		conn := e.dial("passthrough:///"+e.nodes[from].address, credentials.NewTLS(e.identity(role, by).ClientTLS(from)))
		in, err := handoverv1.NewHandoverServiceClient(conn).Fetch(t.Context(), &handoverv1.FetchRequest{})
		if err == nil {
			_, err = in.Recv()
		}
		return err
	}
	requireCode(t, fetch("old", trust.RoleServer, "inside"), codes.OK)
	requireCode(t, fetch("old", trust.RoleServer, "edge"), codes.FailedPrecondition)
	requireCode(t, fetch("old", trust.RoleServer, "unlisted"), codes.FailedPrecondition)
	requireCode(t, fetch("old", trust.RoleAdmin, "inside"), codes.FailedPrecondition)
	requireCode(t, fetch("edge", trust.RoleServer, "inside"), codes.FailedPrecondition)
	_, err := e.handOver("inside", "edge")
	requireCode(t, err, codes.FailedPrecondition)
	_, err = e.handOver("inside", "nobody")
	requireCode(t, err, codes.NotFound)
	_, err = handoverv1.NewHandoverServiceClient(e.remote(e.nodes["inside"], trust.RoleOperator, "otto")).HandOver(t.Context(), &handoverv1.HandOverRequest{Node: "old"})
	requireCode(t, err, codes.PermissionDenied)
}

func TestSearchesNameARemovedHost(t *testing.T) {
	e := newEstate(t)
	e.skipped.Add(int64(time.Millisecond)) // a host that is added and removed in one millisecond has no period
	e.configure(e.conf.Objects(), "old")
	tracking := trackingv1.NewTrackingServiceClient(e.local(e.nodes["inside"]))
	found, err := tracking.Find(t.Context(), &trackingv1.FindRequest{AllNodes: true})
	summary, err2 := tracking.Search(t.Context(), &trackingv1.SearchRequest{AllNodes: true, Summary: true})
	later, err3 := tracking.Find(t.Context(), &trackingv1.FindRequest{AllNodes: true, SinceUnixUs: time.Now().UnixMicro()})
	single, err4 := tracking.Find(t.Context(), &trackingv1.FindRequest{})
	if err := errors.Join(err, err2, err3, err4); err != nil {
		t.Fatal(err)
	}
	if len(found.GetRemoved()) != 1 || len(summary.GetRemoved()) != 1 || len(found.GetMissing())+len(found.GetIncomplete()) > 0 {
		t.Errorf("got %v and %v, want one removed host and no gap", found, summary)
	}
	if len(later.GetRemoved())+len(single.GetRemoved()) > 0 {
		t.Errorf("got %v and %v, want no removed host", later, single)
	}
	_, err = tracking.Follow(t.Context(), &trackingv1.FollowRequest{Message: "one@example.test"})
	if requireCode(t, err, codes.NotFound); len(client.Unsearched(err)) != 1 {
		t.Errorf("%v does not name the host", err)
	}
}
