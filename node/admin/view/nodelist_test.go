package view

import (
	"slices"
	"testing"
	"time"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

func TestNodesNameTheirForwarders(t *testing.T) {
	m := &nodev1.NodesResponse{Nodes: []*nodev1.StatusResponse{{Name: "hub"}, {Name: "oslo"}}}
	usual := len(Nodes(m, time.Now()).Columns)
	m.Via = map[string]string{"oslo": "hub"}
	got := Nodes(m, time.Now())
	if !slices.Equal(got.Columns[usual:], []Column{{Name: "VIA"}}) || got.Rows[0][usual] != "-" || got.Rows[1][usual] != "hub" {
		t.Errorf("got %v", got)
	}
}
