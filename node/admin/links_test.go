package admin

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/verify"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

func TestBridgeheadsAreAskedForThePresentReason(t *testing.T) {
	entry := func(server string, present *string) *linkstatev1.TableEntry {
		return &linkstatev1.TableEntry{Server: server, Connectors: []*linkstatev1.ConnectorEntry{{Connector: "north", Reason: "refused", WholeReason: present}}}
	}
	w := newWorld(t)
	gone := listen(t)
	gone.Close()
	flapping := entry("oslo", nil)
	flapping.Connectors[0].SuppressedUntilUnixMs = 60_000
	oslo := w.start(&fakeNode{name: "oslo", table: []*linkstatev1.TableEntry{entry("oslo", proto.String("no such host"))}})
	paris := w.start(&fakeNode{
		name: "paris", table: []*linkstatev1.TableEntry{flapping, entry("gone", nil)},
		peers: []Peer{{"oslo", oslo.address}, {"gone", gone.Addr().String()}},
	})
	table, err := linkstatev1.NewLinkStateServiceClient(w.local(paris)).List(t.Context(), &linkstatev1.ListRequest{AllNodes: true})
	if err != nil {
		t.Fatal(err)
	}
	links := verify.Check{Failures: []verify.Detail{{Object: "north", Bridgehead: "oslo", Reason: "refused"}, {Object: "north", Bridgehead: "gone", Reason: "refused"}}}
	other := verify.Check{Failures: []verify.Detail{{Object: "north", Reason: "drained"}}}
	verify.CompleteReasons([]verify.Check{links, other}, table)
	want := []string{"north from oslo: no such host; flapping, so not before 1970-01-01T00:01:00Z", "north from gone: refused", "north: drained"}
	if got := slices.Concat(links.Lines(), other.Lines()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
