package admin

import (
	"context"
	"io"
	"time"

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

// Node is what the API shows of the node it runs on. A method may block: those for
// queues, messages and tracking wait for the queue or read the disk, actions wait until they are
// stored, and Resolve and Dequeue wait for the network. Only a method with a context can be cancelled.
type Node interface {
	TopologySource
	LinkStateSource
	QueueSource
	TrackingSource

	Status() *nodev1.StatusResponse
	// AcceptLoss gives up the mail of earlier spools.
	AcceptLoss(spools [][16]byte) error
	// SecondCopy is that part of Status.
	SecondCopy() *nodev1.SecondCopyStatus
	// TakeOver makes the copies kept for a node mail of this one, and returns when that is done.
	TakeOver(ctx context.Context, owner, who string) (messages int64, err error)
	// Ledger is what this node counted.
	Ledger() *nodev1.NodeLedger
	// Objects says what this node made of objects of the directory; "" means all.
	Objects(kind, name string) []*nodev1.ObjectStatus
	// Peers are the organisation's other nodes by the catalog.
	Peers() []Peer
}

// TopologySource is the part of a Node for the topology service.
type TopologySource interface {
	Topology() *topologyv1.ShowResponse
	// TopologyAt is the map of an earlier routing table.
	TopologyAt(version uint64) (*topologyv1.ShowResponse, error)
	// Explain answers for this node's own view.
	Explain(*topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error)
	// Resolve says what DNS names for a domain, by the name servers of a virtual server
	// ("": of the one that sends where no connector names one). It may wait for DNS.
	Resolve(ctx context.Context, domain, virtualServer string) (*topologyv1.ResolveResponse, error)
	// History lists the last changes of the routing table, newest first; 0: all.
	History(limit int) *topologyv1.HistoryResponse
	// WhatIf weighs what would change with the traffic of the nodes.
	WhatIf(*topologyv1.WhatIfRequest, []*topologyv1.TrafficResponse) (*topologyv1.WhatIfResponse, error)
	Traffic() *topologyv1.TrafficResponse
	// SinglePoints finds the hosts whose loss would stop the mail of other hosts.
	SinglePoints() verify.SinglePoints
}

// LinkStateSource is the part of a Node for the link state service.
type LinkStateSource interface {
	LinkState() *linkstatev1.ListResponse
	// LinkTable is the link state by which this node routes.
	LinkTable() *linkstate.Table
	// SubscribeLinks has f called after the link state table changed, until cancel.
	// f does not block.
	SubscribeLinks(f func()) (cancel func())
	// Checks judges the map as this node sees it, and the load of the nodes.
	Checks([]*topologyv1.TrafficResponse, []*issuerv1.NewHost) []verify.Check
}

// QueueSource is the part of a Node for the queue service.
type QueueSource interface {
	Queues() []*queuev1.Queue
	// Freezes are those that hold for queues to come.
	Freezes() []*queuev1.StandingFreeze
	// Blocks are the blocks of clients.
	Blocks() []*queuev1.ClientBlock
	// ResolveClient finds the clients that a request names. The error says that there are none.
	ResolveClient(*queuev1.BlockClientRequest) (*queuev1.ClientBlock, error)
	// BlockClient blocks or unblocks the clients in req.Resolved; who is for the logs.
	BlockClient(ctx context.Context, req *queuev1.BlockClientRequest, who string) *queuev1.BlockClientResult
	// Messages gives a page of this node's messages, in order of their queue_id and,
	// below it, queue. Page tokens are "QUEUE_ID.QUEUE" of the place that was looked at
	// last; as texts they sort as the places do. The error is a *filter.SyntaxError, or
	// says that there is no such queue.
	Messages(*queuev1.MessagesRequest) (*queuev1.MessagesResponse, error)
	// Shape counts this node's messages by age, for each destination or sender's
	// domain. It reads them all.
	Shape(ctx context.Context, by string) (*queuev1.ShapeResponse, error)
	// Sample has at most limit of this node's messages, for the review of a change. 0 means the node's own limit.
	Sample(ctx context.Context, limit int) (*queuev1.SampleResponse, error)
	// Retry makes waiting links try now; "" means all. It returns how many. The error
	// says that there is no such queue.
	Retry(queue string) (int, error)
	// Show says of one message when it will leave each queue that it is in; nothing of
	// one that is not here. more says that the search for a Message-ID has stopped early.
	Show(message string) (outlooks []*queuev1.Outlook, more bool, err error)
	// KeptCopies are the second copies of a message that this node keeps, or has taken over, for
	// nodes that are not connected to it.
	KeptCopies(message string) []*queuev1.KeptCopy
	// KeptFailed returns the failed message with that queue ID, if this node keeps it.
	KeptFailed(queueID string) []*queuev1.Message
	// ProviderAccounts has the limits of the accounts with which this node sends, and their use.
	ProviderAccounts() []*queuev1.ProviderAccount
	// Content opens a waiting or quarantined message. Opening and reading fail with
	// fs.ErrNotExist if the message is not here, or has left meanwhile.
	Content(mail.ID) (io.ReadCloser, error)
	// Quarantine releases or deletes messages that were set aside.
	Quarantine(*queuev1.QuarantineRequest) *queuev1.QuarantineResponse
	// Dequeue asks the provider of a connector for mail, and waits for it; node alone is
	// given back where that is another bridgehead's turn, and nothing for a connector
	// that does not exist.
	Dequeue(ctx context.Context, connector string) (resp *queuev1.DequeueResponse, node string, err error)
	// Act and Outbound change what is given out; who is for the logs. An error means
	// that the request is wrong and nothing was done.
	Act(ctx context.Context, req *queuev1.ActRequest, who string) (*queuev1.ActResult, error)
	Outbound(req *queuev1.OutboundRequest, who string) (*queuev1.OutboundResult, error)
}

// TrackingSource is the part of a Node for the tracking service.
type TrackingSource interface {
	// Search finds events in the tracking log of this node.
	Search(*trackingv1.SearchRequest) (*trackingv1.SearchResponse, error)
	// Waiting says which of some messages are still in the queues of this node.
	Waiting([]mail.ID) (*trackingv1.WaitingResponse, error)
}

// Peer is another node's admin listener.
type Peer struct{ Name, Address string }

// Directory is the organisation's configuration in etcd.
type Directory interface {
	Apply(ctx context.Context, objs []*directoryv1.Object, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	// ApplyLabelled is Apply for objects that get a label; prune deletes the others that have it.
	ApplyLabelled(ctx context.Context, objs []*directoryv1.Object, label string, prune, dryRun bool) ([]directory.Change, int64, []directory.Problem, error)
	// Import makes recipients of the entries of a file.
	Import(ctx context.Context, req *directoryv1.ImportRequest) (directory.Imported, error)
	Get(ctx context.Context, kind, name string) (*directoryv1.Object, error)
	// File is the file that an object comes from, or nil.
	File(ctx context.Context, key directory.Key) (*directoryv1.File, error)
	// Spelling is the name of the one object that is called so in any letter case; "": there is none.
	Spelling(ctx context.Context, kind, name string) (string, error)
	// Read gives all objects of a kind, or with "" everything, in pages of one revision.
	Read(ctx context.Context, kind string, revision int64, fn func(page []*directoryv1.Object, revision int64) error) (int64, error)
	// ReadWhole is Read for a backup, which must not lack the objects of unknown kinds.
	ReadWhole(ctx context.Context, revision int64, fn func(page []*directoryv1.Object) error) error
	Delete(ctx context.Context, kind, name string, revision int64, dryRun bool) (directory.Change, int64, error)
	// Accept has nodes take over what etcd has, and says why they did not.
	Accept(ctx context.Context) (reason string, revision int64, err error)
	// Log gives the last changes, newest first; 0: all. Their author is the [directory.Author] of the context.
	Log(ctx context.Context, limit int) ([]*directoryv1.LogEntry, error)
	// Logged gives one of them by its revision.
	Logged(ctx context.Context, revision int64) (*directoryv1.LogEntry, []directory.Change, error)
	// Undo puts back what a change has changed, with force also what others have changed since.
	Undo(ctx context.Context, revision int64, force, dryRun bool) ([]directory.Change, int64, error)
	// ApplyProvisionally is Apply for what is undone unless Confirm follows within that time.
	ApplyProvisionally(ctx context.Context, objs []*directoryv1.Object, within time.Duration) ([]directory.Change, int64, []directory.Problem, error)
	Confirm(ctx context.Context) (*directoryv1.Unconfirmed, error)
	// Unconfirmed is the change that waits for Confirm; nil: none.
	Unconfirmed(ctx context.Context) (*directoryv1.Unconfirmed, error)
	Origin(ctx context.Context) (*directoryv1.BackupOrigin, error)
	Restore(ctx context.Context, origin *directoryv1.BackupOrigin, objs []*directoryv1.Object, seen int64, dryRun bool) ([]directory.Change, int64, error)
	// Members are those of etcd, and how they are.
	Members(ctx context.Context) []*directoryv1.Member
	// HasMajority reports whether etcd would take a change from this node now.
	HasMajority(ctx context.Context) bool
	// UseMembers adds the client URLs of members to those that the node tries.
	UseMembers(urls []string) error
	// RestartMember has one stop and start again.
	RestartMember(ctx context.Context, req *directoryv1.RestartMemberRequest) error
	// RemoveMember takes one out of etcd for good, and says how many are left.
	RemoveMember(ctx context.Context, name string) (*directoryv1.Member, int, error)
}

// Catalog answers in the directory's place while etcd does not.
type Catalog interface {
	Objects(kind, name string) (objs []*directoryv1.Object, revision int64, ageMS int64, err error)
	// Each passes the objects of a kind, or with "" of all kinds, to fn, and stops at its first error.
	Each(kind string, fn func(*directoryv1.Object) error) error
	// Version returns the revision of the catalog, and how long ago etcd has confirmed it.
	Version() (revision, ageMS int64)
	// Page returns one page of the objects of a kind, or with "" of all kinds, without their secrets.
	Page(kind string, page *directoryv1.Page) (*directoryv1.ListResponse, error)
	// Names are those of all servers, virtual servers, or connectors of a kind.
	Names(kind string) []string
	// Identity is that of the directory which it is a replica of.
	Identity() string
	// Configured returns all objects but recipients, without waiting for the disk. They must not be changed.
	Configured() []*directoryv1.Object
	// UnknownKinds returns the objects in etcd whose kind this version does not know.
	UnknownKinds() []directory.Key
}
