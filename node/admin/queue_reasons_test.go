package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// unroutedNode has a message whose reason for waiting quotes link state.
type unroutedNode struct{ deferringNode }

func (unroutedNode) block() *queuev1.Block {
	return &queuev1.Block{Text: "connector out: down: paris: " + linkstate.Brief(longReply)}
}

func (n unroutedNode) Queues() []*queuev1.Queue {
	return []*queuev1.Queue{{Kind: unreachableKind, Messages: 1, WaitingFor: n.block().GetText()}}
}

func (n unroutedNode) Show(string) ([]*queuev1.Outlook, bool, error) {
	return []*queuev1.Outlook{{Message: &queuev1.Message{Kind: n.Queues()[0].GetKind()}, Blocks: []*queuev1.Block{n.block()}}}, false, nil
}

func TestMailWithoutARouteShowsTheWholeReply(t *testing.T) {
	w, n := newWorld(t), &fakeNode{name: "paris"}
	paris := w.start(n, func(c *Config) { c.Node = unroutedNode{deferringNode{n, []string{"paris"}}} })
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleAdmin} {
		queues := queuev1.NewQueueServiceClient(w.remote(paris, role, string(role)))
		for _, text := range []string{
			fmt.Sprint(queues.List(t.Context(), &queuev1.ListRequest{})),
			fmt.Sprint(queues.Show(t.Context(), &queuev1.ShowRequest{Message: "m"})),
		} {
			if !strings.Contains(text, "again at paris") || strings.Contains(text, "secret") != (role == trust.RoleAdmin) {
				t.Errorf("%s sees %s", role, text)
			}
		}
	}
}
