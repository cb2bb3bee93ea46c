package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// filterEcho is a node that answers an action with the filter that it got.
type filterEcho struct{ *fakeNode }

func (n filterEcho) Act(_ context.Context, req *queuev1.ActRequest, _ string) (*queuev1.ActResult, error) {
	return &queuev1.ActResult{Node: n.name, Sample: []string{req.GetFilter()}}, nil
}

// Only paris knows the devices, as if oslo had an older version.
func TestDevicesInFilters(t *testing.T) {
	device := func(name string, addresses ...string) *directory.Object {
		return &directory.Object{Metadata: &directoryv1.Metadata{Kind: directory.KindDevice, Name: name, Guid: uuid.NewString()},
			Spec: &directoryv1.Object_Device{Device: &directoryv1.Device{Addresses: addresses}}}
	}
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf("2001:db8:1111:2222:3333:4444:5555:%x", 2*i))
	}
	conf, err := directory.NewConfiguration(1, []*directory.Object{device("scanner-3", "10.0.0.3", "10.0.1.0-10.0.1.2"), device("farm", many...)})
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	far := &fakeNode{name: "oslo"}
	oslo := w.start(far, trustsNodes, func(c *Config) { c.Node = filterEcho{far} })
	near := &fakeNode{name: "paris", peers: []Peer{{"oslo", oslo.address}}}
	paris := w.start(near, func(c *Config) {
		c.Node = filterEcho{near}
		c.Configuration = func() *directory.Configuration { return conf }
	})
	socket := queuev1.NewQueueServiceClient(w.signedLocal(paris, "ada"))
	operator := queuev1.NewQueueServiceClient(w.remote(paris, trust.RoleOperator, "otto"))
	viewer := queuev1.NewQueueServiceClient(w.remote(paris, trust.RoleViewer, "vera"))
	const scanner = "client = 10.0.0.3 or client = 10.0.1.0/31 or client = 10.0.1.2"
	for _, c := range []struct {
		who    queuev1.QueueServiceClient
		filter string
		code   codes.Code
		want   string
	}{
		{socket, "client = Scanner-3", codes.OK, scanner},
		{operator, "not client = scanner-3", codes.OK, "not (" + scanner + ")"},
		{operator, "client=10.0.0.3", codes.OK, "client=10.0.0.3"},
		{operator, "oldest > 2h", codes.OK, "oldest > 2h"},
		{operator, "client = scanner-3 or error ~ *x*", codes.OK, scanner + " or error.redacted ~ *x*"},
		{operator, "client = scanner-3 and header.Subject ~ a*", codes.PermissionDenied, "header fields"},
		{operator, "client != scanner-4", codes.InvalidArgument, "name of a Device"},
		{socket, "client != scanner-4", codes.InvalidArgument, "name of a Device"},
		{operator, "not client ~ scanner-*", codes.InvalidArgument, "whole name"},
		{operator, "client = farm", codes.InvalidArgument, "too long"},
		{viewer, "client = scanner-4", codes.PermissionDenied, "needs the role operator"},
	} {
		m, err := c.who.Act(t.Context(), &queuev1.ActRequest{Action: queuev1.Action_ACTION_FREEZE, Filter: c.filter, AllNodes: true})
		switch {
		case status.Code(err) != c.code, err != nil && !strings.Contains(err.Error(), c.want), err == nil && len(m.GetResults()) != 2:
			t.Errorf("%s: %v, %v", c.filter, m, err)
		}
		for _, r := range m.GetResults() {
			if got := r.GetSample()[0]; got != c.want {
				t.Errorf("%s: %s got %q, want %q", c.filter, r.GetNode(), got, c.want)
			}
		}
	}
}
