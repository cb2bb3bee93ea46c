package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func nodesSection() section {
	return section{Name: "Nodes", Path: "/nodes", Icon: "M4 4h16v6H4zM4 14h16v6H4zM7.5 7h.5M7.5 17h.5", pages: []page{
		{pattern: "GET /nodes", refresh: live, load: loadNodes},
		{pattern: "GET /nodes/{name}", refresh: live, load: loadNode},
		{pattern: "GET /nodes/{name}/drain", role: trust.RoleAdmin, load: loadDrain},
		{pattern: "POST /nodes/{name}/drain", role: trust.RoleAdmin, load: loadDrain},
		{pattern: "GET /groups/{name}/drain", role: trust.RoleAdmin, load: loadGroupDrain},
		{pattern: "POST /groups/{name}/drain", role: trust.RoleAdmin, load: loadGroupDrain},
	}}
}

// nodeView joins what link state knows of a node with the node's own answer.
type nodeView struct {
	Name, Group, Link string
	// Drained is true for any drain, GroupDrained for that of the routing group, and OwnDrain for the node's own.
	Drained, GroupDrained, OwnDrain bool
	State                           state
	// Status is nil if the node has not answered.
	Status *nodev1.StatusResponse
}

func nodeLink(name string) string { return "/nodes/" + url.PathEscape(name) }

func groupDrainLink(name string) string { return "/groups/" + url.PathEscape(name) + "/drain" }

// GroupDrainLink leads to the drain of the node's routing group.
func (n nodeView) GroupDrainLink() string { return groupDrainLink(n.Group) }

// askNodes returns every node of the configuration, so that one which does not answer keeps its row.
func askNodes(r *request) ([]nodeView, *topologyv1.ShowResponse, reading[*nodev1.NodesResponse], error) {
	read := latest(r, "nodes", live, func(r *request) (*nodev1.NodesResponse, error) {
		return nodev1.NewNodeServiceClient(r.conn).Nodes(r.Context(), &nodev1.NodesRequest{})
	})
	links, err := topologyv1.NewTopologyServiceClient(r.conn).Show(r.Context(), &topologyv1.ShowRequest{})
	answers := read()
	var nodes []nodeView
	for _, g := range links.GetGroups() {
		for _, s := range g.GetServers() {
			n := nodeView{Name: s.GetName(), Group: g.GetName(), Link: nodeLink(s.GetName()), Drained: s.GetDrain() != "",
				State: newState(view.ServerState(s)), Status: verify.Named(answers.Value.GetNodes(), s.GetName())}
			n.GroupDrained, n.OwnDrain = g.GetDrain() != "", n.Drained && !s.GetDrainedWithGroup()
			if _, silent := answers.Value.GetMissing()[n.Name]; silent && s.GetState() == "up" {
				n.State = state{warning, "no answer"}
			} else if n.Status.GetMailPortClosed() != "" && n.State.Level == good {
				n.State = state{bad, "mail port closed"}
			}
			nodes = append(nodes, n)
		}
	}
	return nodes, links, answers, err
}

// nodeColumn is one fact about a node, and its place when nodes are sorted by that fact.
type nodeColumn struct {
	name string
	cell func(n *nodev1.StatusResponse, now time.Time) cell
	rank func(n *nodev1.StatusResponse) int64 // nil sorts by level and text
}

func nodeColumns() []nodeColumn {
	return []nodeColumn{
		{"PRESSURE", func(n *nodev1.StatusResponse, _ time.Time) cell {
			return cell{Text: view.Pressure(n), Level: pressureLevel(n.GetBackPressure())}
		}, nil},
		{"QUEUED", func(n *nodev1.StatusResponse, _ time.Time) cell { return cell{Text: view.Thousands(n.GetQueued())} },
			func(n *nodev1.StatusResponse) int64 { return -n.GetQueued() }},
		{"SECOND COPIES", copiesCell, nil},
		{"CERTIFICATE", certificateCell, func(n *nodev1.StatusResponse) int64 { return firstToExpire(n).GetExpiresUnixMs() }},
		{"CONFIGURATION", configurationCell, nil},
		{"LEDGER", func(n *nodev1.StatusResponse, _ time.Time) cell {
			c := cell{Text: strings.ToLower(view.Balance(n.GetLedgerImbalance(), n.GetMailLost()))}
			if n.GetLedgerImbalance() != "" || n.GetMailLost() != "" {
				c.Level = bad
			}
			return c
		}, nil},
		{"VERSION", func(n *nodev1.StatusResponse, _ time.Time) cell { return cell{Text: n.GetVersion()} }, nil},
		{"UPTIME", func(n *nodev1.StatusResponse, now time.Time) cell {
			return cell{Text: view.RoughSpan(now.Sub(time.UnixMilli(n.GetStartedUnixMs())))}
		}, func(n *nodev1.StatusResponse) int64 { return -n.GetStartedUnixMs() }},
	}
}

// pressureLevel is empty for a normal pressure, so that only the exceptions have a colour.
func pressureLevel(pressure string) string {
	return map[string]string{"medium": warning, "high": bad}[pressure]
}

func copiesCell(n *nodev1.StatusResponse, _ time.Time) cell {
	s := n.GetSecondCopy()
	c := cell{Text: view.Dash(s.GetMode())}
	if s.GetProblem() != "" {
		c.Text = c.Text + ", no keeper"
		c.Level = warning
	} else if s.GetWithout() > 0 {
		c.Text += ", " + view.Thousands(s.GetWithout()) + " without"
	}
	if s.GetKept() > 0 {
		c.Text += ", keeps " + view.Thousands(s.GetKept())
	}
	return c
}

func configurationCell(n *nodev1.StatusResponse, _ time.Time) cell {
	switch {
	case !n.GetDirectoryConnected():
		return cell{Text: "etcd unreachable for " + view.RoughSpan(time.Duration(n.GetCatalogAgeMs())*time.Millisecond), Level: warning}
	case n.GetDirectoryRefused() != "":
		return cell{Text: "refused", Level: bad}
	}
	return cell{Text: fmt.Sprint("revision ", n.GetDirectoryRevision())}
}

// certificateCell shows the certificate that expires first, and names it unless it is the node's own.
func certificateCell(n *nodev1.StatusResponse, now time.Time) cell {
	first := firstToExpire(n)
	c := expiryCell(n, first, now)
	if first != nil && first.GetUse() != verify.UseNode {
		c.Text += " (" + strings.TrimPrefix(first.GetUse(), "VirtualServer/") + ")"
	}
	return c
}

func certificatesOf(n *nodev1.StatusResponse) []*nodev1.CertificateInUse {
	return slices.Concat(n.GetCertificates(), n.GetPublicCertificates())
}

func firstToExpire(n *nodev1.StatusResponse) *nodev1.CertificateInUse {
	all := certificatesOf(n)
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b *nodev1.CertificateInUse) int {
		return cmp.Compare(a.GetExpiresUnixMs(), b.GetExpiresUnixMs())
	})
}

// expiryCell says how long a certificate lasts, and warns of it when the command line would.
func expiryCell(n *nodev1.StatusResponse, c *nodev1.CertificateInUse, now time.Time) cell {
	left := time.UnixMilli(c.GetExpiresUnixMs()).Sub(now)
	switch {
	case c.GetExpiresUnixMs() == 0:
		return cell{Text: "-"}
	case left <= 0:
		return cell{Text: "expired", Level: bad}
	}
	out := cell{Text: view.RoughSpan(left) + " left"}
	if slices.Contains(n.GetPublicCertificates(), c) {
		if left < (doctor.Certificate{Use: doctor.UsePublic, Begins: time.UnixMilli(c.GetBeginsUnixMs()), Ends: now.Add(left)}).Warning() {
			out.Level = warning
		}
		return out
	}
	alone := &nodev1.StatusResponse{Certificates: []*nodev1.CertificateInUse{c}, Renewal: n.GetRenewal()}
	if verify.Certificates([]*nodev1.StatusResponse{alone}, nil, nil, now).Message().GetWarning() {
		out.Level = warning
	}
	return out
}

type nodesPage struct {
	Figures  []keyFigure
	Faults   []string
	Absence  string
	Columns  []column
	Rows     []nodeRow
	Etcd     table
	Channels channelList
}

type nodeRow struct {
	nodeView
	Cells []cell
}

func loadNodes(r *request) (*content, error) {
	facts := nodeColumns()
	names := []string{"node", "group", "state"}
	for _, f := range facts {
		names = append(names, strings.ToLower(f.name))
	}
	sort, err := oneOf(r, "sort", names)
	if err != nil {
		return nil, err
	}
	sort = max(sort-1, 0)
	readChannels := latestChannels(r)
	nodes, links, answers, err := askNodes(r)
	if err != nil {
		return nil, err
	}
	m := answers.Value
	p := nodesPage{Absence: answers.absence(), Faults: verify.NodeFaults(m, r.now), Etcd: etcdTable(m.GetEtcd()),
		Figures: append([]keyFigure{view.LinkHealthOf(links).NodeFigure(m.GetMissing())}, nodeFigures(m)...)}
	p.Figures[0].Link = ""
	p.Channels = readChannels()
	for _, name := range names {
		p.Columns = append(p.Columns,
			column{Column: view.Column{Name: strings.ToUpper(name)}, Link: address(r.URL.Path, r.URL.Query(), []string{"sort", name})})
	}
	p.Columns[sort].Sorted = "ascending"
	wanted := strings.ToLower(strings.TrimSpace(r.Form.Get("q")))
	for _, n := range nodes {
		row := nodeRow{n, []cell{{Text: n.Name, Link: n.Link}, {Text: n.Group}, {Text: n.State.Word, Level: n.State.Level}}}
		for _, f := range facts {
			c := cell{Text: "-"}
			if n.Status != nil {
				c = f.cell(n.Status, r.now)
			}
			row.Cells = append(row.Cells, c)
		}
		if slices.ContainsFunc(row.Cells, func(c cell) bool { return strings.Contains(strings.ToLower(c.Text), wanted) }) {
			p.Rows = append(p.Rows, row)
		}
	}
	slices.SortFunc(p.Rows, func(a, b nodeRow) int {
		x := a.Cells[sort]
		y := b.Cells[sort]
		order := cmp.Or(gravity(state{Level: y.Level})-gravity(state{Level: x.Level}), cmp.Compare(x.Text, y.Text))
		if i := sort - (len(names) - len(facts)); i >= 0 && facts[i].rank != nil {
			order = cmp.Compare(facts[i].rank(a.Status), facts[i].rank(b.Status))
		}
		return cmp.Or(order, cmp.Compare(a.Name, b.Name))
	})
	return &content{title: "Nodes", template: "nodes", data: p, missing: silence(m.GetMissing())}, nil
}

func nodeFigures(m *nodev1.NodesResponse) []keyFigure {
	if m == nil {
		return nil
	}
	var queued, copied, without int64
	versions := map[string]bool{}
	for _, n := range m.GetNodes() {
		queued = queued + n.GetQueued()
		copied = copied + n.GetSecondCopy().GetCopied()
		without = without + n.GetSecondCopy().GetWithout()
		versions[n.GetVersion()] = true
	}
	copies := keyFigure{Name: "Second copies", Value: "off", Detail: "on all nodes that answer"}
	if verify.AnyCopies(m.GetNodes()) {
		copies.Value = view.Thousands(copied)
		copies.Detail = view.Thousands(without) + " without a copy"
	}
	up := len(slices.DeleteFunc(slices.Clone(m.GetEtcd()), func(e *directoryv1.Member) bool { return e.GetRole() == "" }))
	etcd := keyFigure{Name: "etcd members", Value: fmt.Sprintf("%d of %d", up, len(m.GetEtcd())), Level: good, Detail: "all up", Link: "#etcd"}
	if len(m.GetEtcd()) == 0 {
		etcd.Value = "–"
		etcd.Level = warning
		etcd.Detail = "not known"
	} else if up < len(m.GetEtcd()) {
		etcd.Level = bad
		etcd.Detail = fmt.Sprint(len(m.GetEtcd())-up, " down")
	}
	return []keyFigure{etcd, {Name: "Queued", Value: view.Thousands(queued), Detail: "messages", Link: "/queues"}, copies,
		{Name: "Versions", Value: fmt.Sprint(len(versions)), Detail: view.Some(slices.Sorted(maps.Keys(versions)), ", ")}}
}

func etcdTable(members []*directoryv1.Member) table {
	t := plainTable(view.EtcdMembers(members))
	t.Columns[0].Name = "MEMBER"
	for i, m := range members {
		c := &t.Rows[i].Cells[2]
		c.Text = strings.Replace(c.Text, "DOWN", "down", 1)
		c.Level = good
		if m.GetRole() == "" || m.GetError() != "" || len(m.GetAlarms()) > 0 {
			c.Level = bad
		}
	}
	return t
}
