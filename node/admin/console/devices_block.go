package console

import (
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

type blockPage struct {
	Name, Verb, Path string
	// Headline and Nodes are the outcome, or its preview. They are empty while no client is named.
	Headline string
	Nodes    []string
	Problem  string
	// Done says that the form was carried out, and Partial that a node has failed or not answered.
	Done, Partial bool
}

// loadBlock shows how much mail a block or an unblock would affect, and carries it out when the form is posted.
func loadBlock(r *request) (*content, error) {
	req := &queuev1.BlockClientRequest{Name: tidy(r.Form.Get("name")), Unblock: r.URL.Path == "/devices/unblock", By: r.who.Name, AllNodes: true,
		Reason: strings.TrimSpace(r.PostForm.Get("reason")), DryRun: r.Method != http.MethodPost}
	p := &blockPage{Name: req.GetName(), Verb: "Block", Path: r.URL.Path}
	if req.GetUnblock() {
		p.Verb = "Unblock"
	}
	c := &content{title: p.Verb + " a client", template: "devices_block", data: p}
	if p.Name == "" {
		return c, nil
	}
	if !req.GetDryRun() && !req.GetUnblock() && req.GetReason() == "" {
		req.DryRun, p.Problem, c.status = true, "Nothing was changed, because the reason is missing.", http.StatusBadRequest
	}
	m, err := queuev1.NewQueueServiceClient(r.conn).BlockClient(r.Context(), req)
	if code := status.Code(err); code == codes.NotFound || code == codes.InvalidArgument {
		p.Problem, c.status = status.Convert(err).Message(), http.StatusBadRequest
		return c, nil
	} else if err != nil {
		return nil, err
	}
	p.Headline, p.Nodes = view.BlockOutcome(req, m)
	p.Done, p.Partial, c.missing = !req.GetDryRun(), len(m.GetMissing()) > 0, silence(m.GetMissing())
	for _, node := range m.GetResults() {
		p.Partial = p.Partial || node.GetError() != ""
	}
	return c, nil
}

func blockTable(r *request, blocks []view.Block) table {
	t := plainTable(view.BlockTable(blocks, r.now))
	if !r.who.Role.Includes(trust.RoleOperator) {
		return t
	}
	t.Columns = append(t.Columns, column{Column: view.Column{Name: "ACTION"}})
	for i, b := range blocks {
		t.Rows[i].Cells = append(t.Rows[i].Cells, blockAction(b.Name, true))
	}
	return t
}

func blockAction(name string, blocked bool) cell {
	if blocked {
		return cell{Text: "Unblock", Link: link("/devices/unblock", "name", name)}
	}
	return cell{Text: "Block", Link: link("/devices/block", "name", name)}
}
