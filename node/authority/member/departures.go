package member

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/postroad/postroad/store/etcd/protocol"
	"github.com/postroad/postroad/store/safefile"
)

// departures knows when a member or a Server was last removed. The hand-made certificate of a lost
// member looks like that of a node whose Server is not applied yet. Only its age tells them apart.
//
// etcd keeps no time of a removal, so each member notes when it first saw one. For a removal under
// an earlier version that is the first start of this one, which shuts out more and never less.
type departures struct {
	file string
	keys protocol.Keys
	etcd *etcdserver.EtcdServer

	mu      sync.Mutex
	known   departureCount
	members []types.ID // when the removed members were last counted
}

type departureCount struct {
	Members int       `json:"removedMembers"`
	Servers int       `json:"deletedServers"`
	Last    time.Time `json:"last,omitzero"`
}

// openDepartures counts from nothing if the file is missing or damaged.
func openDepartures(dir string, keys protocol.Keys, s *etcdserver.EtcdServer) *departures {
	d := &departures{file: filepath.Join(TrustFolder(dir), "departures.json"), keys: keys, etcd: s}
	if text, err := os.ReadFile(d.file); err != nil || json.Unmarshal(text, &d.known) != nil {
		d.known = departureCount{}
	}
	d.look(context.Background())
	return d
}

// last is the zero time if no host has ever left.
func (d *departures) last() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.known.Last
}

// look notices new removals.
func (d *departures) look(ctx context.Context) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.known
	var members []types.ID
	for _, m := range d.etcd.Cluster().Members() {
		members = append(members, m.ID)
	}
	if !slices.Equal(members, d.members) {
		_, removed := schema.NewMembershipBackend(d.etcd.Logger(), d.etcd.Backend()).MustReadMembersFromBackend()
		d.members = members
		now.Members = len(removed)
	}
	marks := d.keys.Deleted("")
	if r, err := d.etcd.KV().Range(ctx, []byte(marks), []byte(clientv3.GetPrefixRangeEnd(marks)), mvcc.RangeOptions{CountOnly: true}); err == nil {
		now.Servers = r.Count
	}
	if now.Members > d.known.Members || now.Servers > d.known.Servers {
		now.Last = time.Now().Truncate(time.Second) // certificates know no fractions
	}
	if now != d.known {
		d.known = now
		text, _ := json.Marshal(now)            // nothing in it can fail
		_ = safefile.Write(d.file, text, 0o600) // without it, the next start counts as the time of the removal
	}
}
