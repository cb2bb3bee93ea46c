package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/node/route"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Topology is the map as this node routes by it.
func (tp *topology) Topology() *topologyv1.ShowResponse {
	table := tp.links.Table()
	out := tp.table.Map(func(server mail.GUID) string { return topo.ServerState(table, server) })
	tp.table.MarkDegraded(out, degradedIn(table))
	hasReason := func(k linkstate.ConnectorState) bool { return k.Reason != "" }
	if own := table.Get(linkstate.GUID(tp.self)); own != nil && slices.ContainsFunc(own.Connectors, hasReason) {
		verify.ReasonsOf(tp.LinkState()).CompleteMap(out) // for doctor, which judges each link at its bridgehead
	}
	out.Node = tp.node
	out.DirectoryRevision = tp.catalog.Revision()
	out.CatalogAgeMs = tp.CatalogAge()
	return out
}

// TopologyAt is the map as this node routed by it with an earlier table.
func (tp *topology) TopologyAt(version uint64) (*topologyv1.ShowResponse, error) {
	then, err := tp.table.At(&topologyv1.ExplainRequest{At: &topologyv1.ExplainRequest_AtVersion{AtVersion: version}})
	if err != nil {
		return nil, err
	}
	out := then.Routes.Map(func(server mail.GUID) string { return topo.ServerState(then.Links, server) })
	then.Routes.MarkDegraded(out, degradedIn(then.Links))
	out.Node = tp.node
	out.DirectoryRevision = then.Revision
	return out, nil
}

// degradedIn lists the links that half work or are on trial.
func degradedIn(table *linkstate.Table) (links []route.DegradedLink) {
	for _, r := range table.All() {
		for _, k := range r.Connectors {
			if k.Degraded != linkstate.Sound {
				links = append(links, route.DegradedLink{Connector: mail.GUID(k.Connector), Server: mail.GUID(r.Server),
					Cause: linkstatev1.Degradation(k.Degraded), Avoided: k.Down, Reason: k.Reason, SinceMS: k.Since})
			}
		}
	}
	return links
}

func reversePath(text string) (mail.Address, error) {
	if text == "<>" {
		return mail.Address{}, nil
	}
	from, err := mail.ParseAddress(text)
	if err != nil {
		err = fmt.Errorf("sender %q: %w; write x@example.com or <>", text, err)
	}
	return from, err
}

func priority(word string) (mail.Priority, error) {
	switch strings.ToLower(word) {
	case "", "normal":
		return mail.PriorityNormal, nil
	case "low":
		return mail.PriorityLow, nil
	case "high":
		return mail.PriorityHigh, nil
	}
	return 0, fmt.Errorf("priority %q: must be low, normal or high", word)
}

// sender says what the connectors' sender lists make of a sender, "" if nobody asked.
func (tp *topology) sender(text string) (mail.Sender, string, error) {
	restricted := !tp.catalog.Config().SenderLists().Empty()
	if text == "" {
		if restricted {
			return "", "connectors restrict senders; without --sender it is one whom none of their lists names", nil
		}
		return "", "", nil
	}
	from, err := reversePath(text)
	if err != nil {
		return "", "", err
	}
	s, err := tp.stages.Category.Sender(from)
	names := func(list []uint64) bool { // the null sender has an ID whether or not a list has it
		return slices.ContainsFunc(s.IDs(), func(id uint64) bool { return slices.Contains(list, id) })
	}
	switch {
	case err != nil:
		return "", "", err
	case !restricted:
		return s, "the sender " + text + " makes no difference to the route: no connector restricts senders", nil
	case !slices.ContainsFunc(tp.catalog.Config().SenderLists().Lists, names):
		return s, "no connector's list names the sender " + text, nil
	default:
		return s, fmt.Sprintf("lists of connectors name the sender %s, or a group it is in", text), nil
	}
}

// LinkState is the table as this node has it.
func (tp *topology) LinkState() *linkstatev1.ListResponse {
	out := tp.links.List(pipeline.NamesOf(tp.catalog.Config))
	out.Node = tp.node
	slices.SortFunc(out.Entries, func(a, b *linkstatev1.TableEntry) int {
		return cmp.Or(cmp.Compare(a.GetGroup(), b.GetGroup()), cmp.Compare(a.GetServer(), b.GetServer()))
	})
	for _, e := range out.Entries {
		slices.SortFunc(e.Connectors, func(a, b *linkstatev1.ConnectorEntry) int { return cmp.Compare(a.GetConnector(), b.GetConnector()) })
	}
	return out
}

// LinkTable is the link state by which this node routes.
func (tp *topology) LinkTable() *linkstate.Table { return tp.links.Table() }

// SubscribeLinks has f called after the table changed, until cancel.
func (tp *topology) SubscribeLinks(f func()) (cancel func()) { return tp.links.Subscribe(f) }

// Digest is the link state table's, in hexadecimal.
func (tp *topology) Digest() string { return tp.links.Table().Digest().String() }

// CatalogAge is the time in milliseconds since the directory last confirmed the
// catalog; -1 if it never did.
func (tp *topology) CatalogAge() int64 {
	age := tp.catalog.Age(time.Now())
	if age > 100*365*24*time.Hour {
		return -1
	}
	return age.Milliseconds()
}

// Group is the name of this node's routing group.
func (tp *topology) Group() string {
	return pipeline.NamesOf(tp.catalog.Config).Group(tp.self)
}

// History lists what changed this node's table, over restarts.
func (tp *topology) History(limit int) *topologyv1.HistoryResponse {
	return &topologyv1.HistoryResponse{Node: tp.node, Changes: tp.table.History(limit)}
}

// Checks judges the map as this node sees it now, and what all nodes sent over it.
func (tp *topology) Checks(of []*topologyv1.TrafficResponse, newHosts []*issuerv1.NewHost) []verify.Check {
	top := topo.Build(tp.catalog.Config(), tp.links.Table(), tp.self, tp.table.Newest())
	checks := append(verify.Map(top, newHosts...), verify.Loads(top, of))
	if self, _ := tp.catalog.Config().Server(tp.node); self.Spec.GetHashedRecipients() {
		checks = append(checks, verify.Hashed(tp.node, tp.catalog.Hashed()))
	}
	return checks
}

// Resolve implements admin.Node: what DNS says of a domain, by the code and the cache of
// delivery.
func (tp *topology) Resolve(ctx context.Context, domain, virtualServer string) (*topologyv1.ResolveResponse, error) {
	by, err := tp.virtualServer(virtualServer)
	if err != nil {
		return nil, err
	}
	now, err := tp.stages.DNS.Now(mail.Hop{VirtualServer: by})
	if err != nil {
		return nil, err
	}
	trace, hosts, err := now.Trace(ctx, domain)
	m := &topologyv1.ResolveResponse{Node: tp.node, Domain: domain, VirtualServer: virtualServer}
	for _, h := range trace.Hosts {
		host := &topologyv1.ResolvedHost{Preference: int32(h.Preference), Name: h.Name, LeftOut: h.LeftOut}
		for _, a := range h.Addrs {
			host.Addresses = append(host.Addresses, a.String())
		}
		m.Hosts = append(m.Hosts, host)
	}
	tp.inspect(ctx, m, by, hosts)
	for _, q := range trace.Questions {
		m.Questions = append(m.Questions, &topologyv1.DNSQuestion{
			Name: q.Name, Type: q.Kind, Records: int32(q.Records), Exists: q.Exists, Cached: q.Cached, Server: q.Server,
			AgeMs: q.Age.Milliseconds(), LeftMs: q.Left.Milliseconds(), Error: q.Err,
		})
	}
	if err != nil {
		m.Error = err.Error()
		if e, ok := errors.AsType[*resolve.Error](err); ok {
			m.Status = e.Status().String()
		}
	}
	return m, nil
}

// virtualServer finds one of this server by name; "" is none.
func (tp *topology) virtualServer(name string) (mail.GUID, error) {
	if name == "" {
		return mail.GUID{}, nil
	}
	v, ok := tp.catalog.Config().VirtualServerOn(tp.node, name)
	if !ok {
		return mail.GUID{}, fmt.Errorf("virtual server %[2]q: Server/%[1]s has none of that name; `postroadctl virtualserver list` names them", tp.node, name)
	}
	return v.GUID, nil
}
