package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

// TestBridgeheads returns the servers that can test an SMTP connector: first this node, and last the servers that are down.
func (tp *topology) TestBridgeheads(connector string) (names []string, exists bool) {
	conf := tp.catalog.Config()
	c, exists := conf.SMTPConnector(connector)
	if !exists {
		return nil, false
	}
	rank := func(name string) int {
		switch s, _ := conf.Server(name); {
		case name == tp.node:
			return 0
		case !tp.stages.Table.Down(s.GUID):
			return 1
		}
		return 2
	}
	names = tp.stages.Table.Bridgeheads(c.Name)
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return names, true
}

// TestConnector sends a test message from this node. An error means that nothing was tried.
func (tp *topology) TestConnector(ctx context.Context, connector string, from, to mail.Address) (*probev1.TestConnectorResponse, error) {
	c, exists := tp.catalog.Config().SMTPConnector(connector)
	if !exists {
		return nil, fmt.Errorf("the connector %s has just been deleted", connector)
	}
	ctx, lines := recordDialogue(ctx)
	test, err := tp.stages.TestConnector(ctx, c, from, to)
	if err != nil {
		return nil, err
	}
	o := test.Outcome
	return &probev1.TestConnectorResponse{
		Connector: c.Name, Node: tp.node, Id: test.ID.String(), Accepted: o.Result == mail.Delivered, Lines: lines(), ExcludedByRouting: test.Excluded,
		Remote: strings.ToValidUTF8(o.Remote, "?"), Reason: strings.ToValidUTF8(o.Text, "?"), Fix: strings.ToValidUTF8(test.Fix, "?"),
	}, nil
}
