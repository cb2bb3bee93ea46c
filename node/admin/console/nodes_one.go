package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

type nodePage struct {
	nodeView
	Absence string
	Faults  []string
	Facts   []nodeFact
	// Progress says what still keeps a drained node from being empty.
	Progress                       state
	Pressure, Certificates, Copies table
	Webhooks                       table
}

type nodeFact struct {
	Name string
	cell
}

func loadNode(r *request) (*content, error) {
	name := r.PathValue("name")
	nodes, _, answers, err := askNodes(r)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(nodes, func(n nodeView) bool { return n.Name == name })
	if i < 0 {
		return nil, status.Errorf(codes.NotFound, "There is no node %s. The Nodes page lists all.", name)
	}
	p := nodePage{nodeView: nodes[i], Absence: answers.absence()}
	c := &content{title: name, template: "nodes_one", data: &p}
	if why, silent := answers.Value.GetMissing()[name]; silent {
		c.missing = silence(map[string]string{name: why})
	}
	n := p.Status
	if n == nil {
		return c, nil
	}
	p.Faults = verify.NodeFaults(&nodev1.NodesResponse{Nodes: []*nodev1.StatusResponse{n}}, r.now)
	p.Facts = []nodeFact{{"Routing group", cell{Text: p.Group}}, {"SMTP address", cell{Text: n.GetSmtpAddress()}},
		{"Process ID", cell{Text: fmt.Sprint(n.GetPid())}}}
	level, takesMail := view.TakesMail(n)
	p.Facts = append(p.Facts, nodeFact{"Accepts mail", cell{Level: level, Text: takesMail}})
	for _, f := range nodeColumns() {
		p.Facts = append(p.Facts, nodeFact{heading(f.name), f.cell(n, r.now)})
	}
	p.Pressure = pressureTable(n)
	p.Certificates = certificateTable(n, r.now)
	p.Copies = secondCopyTable(n.GetSecondCopy())
	p.Webhooks = webhookTable(n.GetWebhooks())
	if p.Drained {
		p.Progress = drainProgress(r, name)
	}
	return c, nil
}

func drainProgress(r *request, name string) state {
	left := latest(r, "backlog "+name, live/2, func(r *request) (*verify.Backlog, error) {
		m, err := everyQueue(r, "messages > 0")
		return verify.BacklogOf(&topologyv1.DrainResponse{Kind: "Server", Name: name, Nodes: []string{name}}, m, r.now), err
	})()
	switch b := left.Value; {
	case left.absence() != "":
		return state{idle, left.absence()}
	case b.Empty():
		return state{good, strings.Join(append([]string{"The node is drained and empty"}, b.Copies...), "; ") + "."}
	case b.Left == 0 && b.Events == 0:
		return state{warning, "The node does not answer, so it is not known whether it is empty."}
	default:
		return state{warning, view.DrainLeftover(b)}
	}
}

func pressureTable(n *nodev1.StatusResponse) table {
	v := view.NewTable("RESOURCE", "LEVEL", "NOW", "SLOWS MAIL AT", "REFUSES MAIL AT")
	for _, p := range n.GetPressure() {
		amount := func(x float64) string {
			switch p.GetResource() {
			case "disk":
				return syntax.RoundSize(int64(x)) + " free"
			case "inodes":
				return fmt.Sprintf("%.1f %% free", x)
			case "memory":
				return fmt.Sprintf("%.0f %% used", x)
			}
			return view.Thousands(int64(x))
		}
		v.Add(p.GetResource(), p.GetLevel(), amount(p.GetValue()), amount(p.GetMedium()), amount(p.GetHigh()))
	}
	t := plainTable(v)
	for i, p := range n.GetPressure() {
		t.Rows[i].Cells[1].Level = pressureLevel(p.GetLevel())
	}
	return t
}

func certificateTable(n *nodev1.StatusResponse, now time.Time) table {
	t := plainTable(view.NewTable("USE", "VALIDITY", "EXPIRES", "FILE"))
	for _, c := range certificatesOf(n) {
		t.Rows = append(t.Rows, row{Cells: []cell{{Text: c.GetUse()}, expiryCell(n, c, now),
			{Text: time.UnixMilli(c.GetExpiresUnixMs()).Format(time.DateOnly)}, {Text: c.GetFile()}}})
	}
	if issuer := n.GetRenewal().GetIssuer(); issuer != "" {
		t.Notes = []string{"The node's certificate is renewed automatically by " + issuer + "."}
	}
	return t
}

func webhookTable(all []*nodev1.WebhookStatus) table {
	v := view.NewTable("WEBHOOK", "BACKLOG", "SENT", "DROPPED", "LAST ERROR")
	for _, w := range all {
		v.Add(w.GetName(), view.Thousands(w.GetBacklog()), view.Thousands(w.GetSent()), view.Thousands(w.GetDropped()), view.Dash(w.GetLastError()))
	}
	return plainTable(v)
}

func secondCopyTable(s *nodev1.SecondCopyStatus) table {
	t := plainTable(view.NewTable("NODE", "ROLE", "STATE", "COPIES", "PROBLEM"))
	add := func(node, role string, connected bool, copies int64, problem string) {
		link := cell{Text: "connected", Level: good}
		if !connected {
			link = cell{Text: "away", Level: warning}
		}
		t.Rows = append(t.Rows,
			row{Cells: []cell{{Text: node, Link: nodeLink(node)}, {Text: role}, link, {Text: view.Thousands(copies)}, {Text: view.Dash(problem)}}})
	}
	for _, k := range s.GetKeepers() {
		add(k.GetNode(), "keeps copies for this node", k.GetConnected(), k.GetCopies(), k.GetProblem())
	}
	for _, o := range s.GetOwners() {
		add(o.GetNode(), "has its copies kept here", o.GetConnected(), o.GetCopies(), "")
	}
	return t
}
