package admin

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// fakeNode answers what these tests ask.
type fakeNode struct {
	waiting map[mail.ID]*trackingv1.WaitingMessage
	Node
	name   string
	digest string
	peers  []Peer
	queues []string
	// events are found by any ID in them, as in the tracking log.
	events     []*trackingv1.Event
	incomplete string // why a search of them is
	failure    error
	refused    string // why it does not follow etcd
	lost       int64  // messages, with an earlier spool
	limit      int    // of the last Messages
	dequeue    func(connector string) (*queuev1.DequeueResponse, string, error)

	forwarded *nodev1.ForwardedTargets
	links     *linkstate.Table

	content  func() io.Reader // of every message
	copies   []*queuev1.KeptCopy
	messages []string
	pace     int
	statuses atomic.Int32 // calls of Status

	mu      sync.Mutex // of the table
	table   []*linkstatev1.TableEntry
	changed map[int]func()
	owner   *nodev1.Owner // that it keeps copies for
	takenBy string
}

// learn replaces the link state table.
func (f *fakeNode) learn(table ...*linkstatev1.TableEntry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.table = table
	for _, tell := range f.changed {
		tell()
	}
}

func (f *fakeNode) SubscribeLinks(tell func()) func() {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := len(f.changed)
	if f.changed == nil {
		f.changed = make(map[int]func())
	}
	f.changed[id] = tell
	return func() { f.mu.Lock(); delete(f.changed, id); f.mu.Unlock() }
}

func (f *fakeNode) Status() *nodev1.StatusResponse {
	f.statuses.Add(1)
	s := &nodev1.StatusResponse{Name: f.name, LinkStateDigest: f.digest, DirectoryRefused: f.refused, SecondCopy: f.SecondCopy()}
	s.ForwardedTargets = f.forwarded
	if f.lost > 0 {
		s.LostSpools = []*nodev1.LostSpool{{Spool: make([]byte, 16), Messages: f.lost}}
	}
	return s
}

func (f *fakeNode) AcceptLoss([][16]byte) error { return nil }

func (f *fakeNode) Ledger() *nodev1.NodeLedger {
	return &nodev1.NodeLedger{Node: f.name, Queued: &nodev1.LedgerLine{Messages: int64(len(f.name))}}
}

func (f *fakeNode) TopologyAt(uint64) (*topologyv1.ShowResponse, error) { return f.Topology(), nil }

func (f *fakeNode) Topology() *topologyv1.ShowResponse {
	return &topologyv1.ShowResponse{Node: f.name, Connectors: []*topologyv1.Connector{{Name: "k", Kind: "SMTPConnector", Bridgeheads: []*topologyv1.Bridgehead{{Server: "paris"}}}, {Name: "idle"}}}
}

func (f *fakeNode) Traffic() *topologyv1.TrafficResponse {
	return &topologyv1.TrafficResponse{
		Node: f.name, Group: "g-" + f.name, Queued: map[string]int64{"k": int64(len(f.name))},
		Flows: []*topologyv1.Flow{{Connector: "k", TargetGroup: "x", Messages: 2, Bytes: 10}, {Connector: "k", AddressSpace: "SMTP:*", Messages: 1, Bytes: 1}},
	}
}

// WhatIf says which nodes' traffic it was given.
func (f *fakeNode) WhatIf(r *topologyv1.WhatIfRequest, of []*topologyv1.TrafficResponse) (*topologyv1.WhatIfResponse, error) {
	m := &topologyv1.WhatIfResponse{Node: f.name, MovedWays: int32(len(r.GetDown()))}
	for _, t := range of {
		m.CutOff = append(m.CutOff, &topologyv1.CutOff{Group: t.GetGroup()})
	}
	return m, f.failure
}

func (f *fakeNode) Explain(r *topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error) {
	return &topologyv1.ExplainResponse{Node: f.name, Address: r.GetAddress()}, f.failure
}

func (f *fakeNode) LinkState() *linkstatev1.ListResponse {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &linkstatev1.ListResponse{Node: f.name, Digest: f.digest, Entries: f.table}
}

func (f *fakeNode) LinkTable() *linkstate.Table { return f.links }

func (f *fakeNode) Queues() []*queuev1.Queue {
	var all []*queuev1.Queue
	for _, id := range f.queues {
		all = append(all, &queuev1.Queue{Node: f.name, Id: id})
	}
	return all
}

// Messages pages through f.messages, "QUEUE_ID.QUEUE" each; a page looks at f.pace
// of them at most, if that is set.
func (f *fakeNode) Messages(r *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
	f.limit = int(r.GetLimit())
	if f.failure != nil {
		return nil, f.failure
	}
	resp := &queuev1.MessagesResponse{}
	for i, place := range f.messages {
		if place <= r.GetPageToken() {
			continue
		}
		if n := int(resp.GetLookedAt()); n > 0 && n == f.pace || len(resp.GetMessages()) == f.limit {
			resp.NextPageToken = f.messages[i-1]
			break
		}
		resp.LookedAt++
		id, queue, _ := strings.Cut(place, ".")
		if r.GetFilter() == "" || queue == "meant" {
			resp.Messages = append(resp.Messages, &queuev1.Message{Node: f.name, QueueId: id, Queue: queue})
		}
	}
	return resp, nil
}

func (f *fakeNode) Shape(_ context.Context, by string) (*queuev1.ShapeResponse, error) {
	row := func(name string, n int64) *queuev1.ShapeRow {
		return &queuev1.ShapeRow{Name: name, Total: n, Counts: []int64{n, 0}}
	}
	return &queuev1.ShapeResponse{
		Minutes: []int32{5}, Total: row("TOTAL", 6), Rows: []*queuev1.ShapeRow{row("only "+f.name+by, 1), row("shared", 5)},
	}, f.failure
}

func (f *fakeNode) Sample(_ context.Context, limit int) (*queuev1.SampleResponse, error) {
	return &queuev1.SampleResponse{Partial: limit > 0}, f.failure
}

func (f *fakeNode) Quarantine(r *queuev1.QuarantineRequest) *queuev1.QuarantineResponse {
	return &queuev1.QuarantineResponse{Messages: r.GetMessages()}
}

func (f *fakeNode) Retry(string) (int, error) { return 3, f.failure }

func (f *fakeNode) Freezes() []*queuev1.StandingFreeze {
	return []*queuev1.StandingFreeze{{Node: f.name, Like: &queuev1.Likeness{NextHop: "h"}}}
}

// Show knows the messages that f.messages begins with.
func (f *fakeNode) Show(id string) (list []*queuev1.Outlook, more bool, err error) {
	for _, place := range f.messages {
		if own, queue, _ := strings.Cut(place, "."); own == id {
			list = append(list, &queuev1.Outlook{Message: &queuev1.Message{Node: f.name, QueueId: own, Queue: queue, Hold: map[string]string{"held": "hand"}[queue]}})
		}
	}
	return list, f.pace > 0 && len(f.messages) > f.pace, f.failure
}

func (f *fakeNode) Act(_ context.Context, req *queuev1.ActRequest, who string) (*queuev1.ActResult, error) {
	if f.failure != nil {
		return nil, f.failure
	}
	return &queuev1.ActResult{Node: f.name, Messages: 2, Sample: []string{who + ": " + req.GetReason()}}, nil
}

func (f *fakeNode) Blocks() []*queuev1.ClientBlock { return nil }

// ResolveClient knows only the device printer, and says which node has resolved it.
func (f *fakeNode) ResolveClient(req *queuev1.BlockClientRequest) (*queuev1.ClientBlock, error) {
	if req.GetName() != "printer" {
		return nil, fmt.Errorf("no client is called %q", req.GetName())
	}
	return &queuev1.ClientBlock{Name: "printer", Account: "resolved by " + f.name}, nil
}

func (f *fakeNode) BlockClient(_ context.Context, req *queuev1.BlockClientRequest, _ string) *queuev1.BlockClientResult {
	return &queuev1.BlockClientResult{Node: f.name, OtherBlocks: []string{req.GetResolved().GetAccount()}}
}

func (f *fakeNode) Outbound(req *queuev1.OutboundRequest, who string) (*queuev1.OutboundResult, error) {
	return &queuev1.OutboundResult{Node: f.name, Disabled: req.GetDisable()}, f.failure
}

func (f *fakeNode) Search(r *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	if f.failure != nil {
		return nil, f.failure
	}
	resp := &trackingv1.SearchResponse{}
	if f.incomplete != "" {
		resp.Incomplete = map[string]string{f.name: f.incomplete}
	}
	for _, e := range f.events {
		named := r.GetMessage() != "" && slices.Contains([]string{e.GetMessageId(), e.GetQueueId(), e.GetOriginId(), e.GetLinkedId()}, r.GetMessage())
		if (e.GetKind() == trackingv1.EventKind_EVENT_KIND_REFUSE) == r.GetRefused() &&
			(named || slices.Contains(r.GetOriginIds(), e.GetOriginId()) || slices.Contains(e.GetRecipients(), r.GetRecipient())) {
			resp.Events = append(resp.Events, e)
		}
	}
	slices.SortStableFunc(resp.Events, func(a, b *trackingv1.Event) int { return int(a.GetTimeUnixUs() - b.GetTimeUnixUs()) })
	return resp, nil
}

// Waiting knows the messages in the field waiting.
func (f *fakeNode) Waiting(ids []mail.ID) (*trackingv1.WaitingResponse, error) {
	resp := &trackingv1.WaitingResponse{Messages: map[string]*trackingv1.WaitingMessage{}}
	for _, id := range ids {
		if m := f.waiting[id]; m != nil {
			resp.Messages[id.String()] = m
		}
	}
	return resp, nil
}

func (f *fakeNode) Peers() []Peer { return f.peers }

// fakeDirectory gives what it holds, or fails.
type fakeDirectory struct {
	Directory // what no test here calls
	objs      []*directoryv1.Object
	changes   []directory.Change
	warnings  []directory.Problem
	err       error
	// applied is what was, without dry runs; conflicts is how often somebody else
	// comes first.
	applied   []*directoryv1.Object
	conflicts int
	entries   []*directoryv1.LogEntry
	author    directory.Author // of the last change

	unconfirmed *directoryv1.Unconfirmed
	lost        bool // etcd was emptied
}

func (f *fakeDirectory) Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) ([]directory.Change, int64, []directory.Problem, error) {
	if f.conflicts > 0 {
		f.conflicts--
		return nil, 0, nil, directory.ErrConflict
	}
	if !dryRun && f.err == nil {
		f.applied = append(f.applied, objs...)
		a, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
		f.author = a
		f.entries = append(f.entries, &directoryv1.LogEntry{Who: a.Who, Reason: a.Reason, Command: a.Command})
	}
	return f.changes, 7, f.warnings, f.err
}

func (f *fakeDirectory) File(context.Context, directory.Key) (*directoryv1.File, error) {
	return nil, nil
}

func (f *fakeDirectory) Get(_ context.Context, kind, name string) (*directoryv1.Object, error) {
	if f.err != nil {
		return nil, f.err
	}
	for _, o := range f.objs {
		if o.GetMetadata().GetKind() == kind && o.GetMetadata().GetName() == name {
			return proto.CloneOf(o), nil
		}
	}
	return nil, directory.ErrNotFound
}

func (f *fakeDirectory) Read(_ context.Context, kind string, _ int64, fn func([]*directoryv1.Object, int64) error) (int64, error) {
	if f.err != nil {
		return 0, f.err
	}
	for _, o := range f.objs {
		if kind == "" || o.GetMetadata().GetKind() == kind {
			if err := fn([]*directoryv1.Object{proto.CloneOf(o)}, 7); err != nil {
				return 0, err
			}
		}
	}
	return 7, nil
}

func (f *fakeDirectory) ReadWhole(ctx context.Context, revision int64, fn func([]*directoryv1.Object) error) error {
	_, err := f.Read(ctx, "", revision, func(page []*directoryv1.Object, _ int64) error { return fn(page) })
	return err
}

func (f *fakeDirectory) Origin(context.Context) (*directoryv1.BackupOrigin, error) {
	if f.lost {
		return &directoryv1.BackupOrigin{Revision: 1}, f.err
	}
	return &directoryv1.BackupOrigin{Identity: "it", Revision: 7}, f.err
}

// Restore keeps what it was given.
func (f *fakeDirectory) Restore(_ context.Context, _ *directoryv1.BackupOrigin, objs []*directoryv1.Object, seen int64, dryRun bool) ([]directory.Change, int64, error) {
	if seen == 1 {
		return nil, 0, directory.ErrConflict
	}
	if !dryRun && f.err == nil {
		f.objs = objs
	}
	return f.changes, 7, f.err
}

func (f *fakeDirectory) Delete(context.Context, string, string, int64, bool) (directory.Change, int64, error) {
	if f.err != nil {
		return directory.Change{}, 0, f.err
	}
	return f.changes[0], 7, nil
}

// Log has an entry for whoever applied something.
func (f *fakeDirectory) Log(context.Context, int) ([]*directoryv1.LogEntry, error) {
	return f.entries, f.err
}

func (f *fakeDirectory) Logged(context.Context, int64) (*directoryv1.LogEntry, []directory.Change, error) {
	return &directoryv1.LogEntry{Revision: 7}, f.changes, f.err
}

func (f *fakeDirectory) Undo(_ context.Context, revision int64, _, _ bool) ([]directory.Change, int64, error) {
	return f.changes, revision + 1, f.err
}

func (f *fakeDirectory) ApplyProvisionally(ctx context.Context, objs []*directoryv1.Object, within time.Duration) ([]directory.Change, int64, []directory.Problem, error) {
	f.unconfirmed = &directoryv1.Unconfirmed{Revision: 7, WithinS: int32(within / time.Second)}
	return f.Apply(ctx, objs, false)
}

func (f *fakeDirectory) Unconfirmed(context.Context) (*directoryv1.Unconfirmed, error) {
	return f.unconfirmed, f.err
}

func (f *fakeDirectory) Confirm(context.Context) (*directoryv1.Unconfirmed, error) {
	u := f.unconfirmed
	f.unconfirmed = nil
	return u, f.err
}

func (f *fakeDirectory) Accept(context.Context) (string, int64, error) { return "emptied", 7, f.err }

func (f *fakeDirectory) Members(context.Context) []*directoryv1.Member {
	return []*directoryv1.Member{{Name: "a", Role: "leader"}, {Name: "b", Error: `connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"`}}
}

func (f *fakeDirectory) HasMajority(context.Context) bool { return false }

func (f *fakeDirectory) UseMembers([]string) error { return f.err }

func (f *fakeDirectory) RemoveMember(_ context.Context, name string) (*directoryv1.Member, int, error) {
	return &directoryv1.Member{Name: name}, 1, f.err
}

type fakeCatalog struct {
	unknownKinds []directory.Key
	objs         []*directoryv1.Object
	err          error
}

func (f *fakeCatalog) Configured() []*directoryv1.Object { return f.objs }

func (f *fakeCatalog) UnknownKinds() []directory.Key { return f.unknownKinds }

func (f *fakeCatalog) Identity() string { return "kept" }

func (f *fakeCatalog) Each(kind string, fn func(*directoryv1.Object) error) error {
	objs, _, _, err := f.Objects(kind, "")
	for i := 0; i < len(objs) && err == nil; i++ {
		err = fn(objs[i])
	}
	return err
}

func (f *fakeCatalog) Version() (revision, ageMS int64) {
	_, revision, ageMS, _ = f.Objects("", "")
	return revision, ageMS
}

func (f *fakeCatalog) Objects(kind, name string) ([]*directoryv1.Object, int64, int64, error) {
	var all []*directoryv1.Object
	for _, o := range f.objs {
		m := o.GetMetadata()
		if (kind == "" || m.GetKind() == kind) && (name == "" || m.GetName() == name) {
			all = append(all, o)
		}
	}
	return all, 6, 90_000, f.err
}

func (f *fakeCatalog) Page(string, *directoryv1.Page) (*directoryv1.ListResponse, error) {
	return &directoryv1.ListResponse{Part: &directoryv1.GetResponse{Objects: f.objs}}, f.err
}

func (f *fakeCatalog) Names(string) []string { return nil }

func (f *fakeDirectory) Spelling(context.Context, string, string) (string, error) { return "", nil }

func (f *fakeNode) KeptCopies(string) []*queuev1.KeptCopy { return slices.Clone(f.copies) }

func (f *fakeNode) Content(mail.ID) (io.ReadCloser, error) {
	if f.content == nil {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(f.content()), nil
}

func (f *fakeNode) KeptFailed(string) []*queuev1.Message { return nil }

func (f *fakeNode) ProviderAccounts() []*queuev1.ProviderAccount { return nil }

func (f *fakeNode) Checks([]*topologyv1.TrafficResponse, []*issuerv1.NewHost) []verify.Check {
	return nil
}

func (f *fakeNode) SinglePoints() verify.SinglePoints { return verify.SinglePoints{} }
