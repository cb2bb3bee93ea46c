package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// A host that takes no connection on any path within connectWithin counts as lost. A survivor has answerWithin
// for each question, because it asks the lost hosts too.
const (
	connectWithin = 10 * time.Second
	answerWithin  = 30 * time.Second
)

// survivor is a host that takes connections on its admin port. nodes is nil if it has not answered.
type survivor struct {
	nodes *nodev1.NodesResponse
	// exposed says that the node is in the perimeter, where it is most easily taken over.
	exposed bool
	// identity names the etcd in which revision counts; "" if the node does not tell.
	identity    string
	revision    int64
	withdrawals []*trustv1.Withdrawal
}

// findSurvivors asks all Servers of the backup, and then those that a survivor's configuration adds or helps to reach.
func (r *rescue) findSurvivors(ctx context.Context) (map[string]*survivor, error) {
	found := map[string]*survivor{}
	first := r.config
	servers := first.Servers()
	if _, known := first.Server(r.server); !known && !r.fresh {
		servers = append(slices.Clone(servers), r.serverCalled(r.server))
	}
	if err := r.askAll(ctx, servers, found); err != nil {
		return nil, err
	}
	copies := newestFirst(found, r.backup.Origin)
	if err := r.readNewest(ctx, copies); err != nil {
		return nil, err
	}
	if err := r.askAll(ctx, slices.DeleteFunc(slices.Clone(r.config.Servers()), func(s directory.Server) bool {
		_, asked := first.Server(s.Name)
		worthRetry := r.config != first && found[s.Name] == nil && isHeard(found, s.Name)
		return asked && !worthRetry
	}), found); err != nil {
		return nil, err
	}
	if all := newestFirst(found, r.backup.Origin); len(all) > 0 && !slices.Contains(copies, all[0]) && isAhead(found, all[0], copies) {
		r.newer, r.weakened = "", nil
		if err := cmp.Or(r.use(r.backup.Origin, r.backup.Objects), r.readNewest(ctx, all), r.updateDialer(ctx)); err != nil {
			return nil, err
		}
	}
	for name, s := range found {
		s.exposed = s.exposed || exposed(r.serverCalled(name))
	}
	var record trust.Record
	record, r.leftOut = gatherWithdrawals(r.visitor.Record(), found, r.backup.Escrow.Root(), time.Now())
	_, err := r.visitor.Learn(record)
	return found, err
}

// readNewest takes over the first copy that can be used.
func (r *rescue) readNewest(ctx context.Context, names []string) error {
	for _, name := range names {
		err := r.readKept(ctx, name)
		if err == nil {
			break
		}
		if errors.Is(err, directory.ErrTooOld) { // the backup would take all later changes back
			return fmt.Errorf("the configuration that %s has kept: %w", name, err)
		}
		r.say("The configuration that %s has kept cannot be used: %v.", name, err)
	}
	return nil
}

// isHeard reports whether a survivor has had an answer from a node.
func isHeard(found map[string]*survivor, name string) bool {
	for _, s := range found {
		if slices.ContainsFunc(s.nodes.GetNodes(), func(n *nodev1.StatusResponse) bool { return n.GetName() == name }) {
			return true
		}
	}
	return false
}

// isAhead reports whether the newest survivor has a position that none of the others has.
func isAhead(found map[string]*survivor, newest string, others []string) bool {
	return !slices.ContainsFunc(others, func(name string) bool {
		return found[name].identity == found[newest].identity && found[name].revision == found[newest].revision
	})
}

// newestFirst names the survivors whose configuration may be restored. Revisions of different etcds
// cannot be compared: an etcd that the backup succeeds is outdated, and one that it does not know came later.
func newestFirst(found map[string]*survivor, backup *directoryv1.BackupOrigin) []string {
	era := func(name string) int {
		if id := found[name].identity; id != "" && id != backup.GetIdentity() {
			return 1
		}
		return 0
	}
	names := slices.SortedFunc(maps.Keys(found), func(a, b string) int {
		return cmp.Or(cmp.Compare(era(b), era(a)), cmp.Compare(found[b].revision, found[a].revision), cmp.Compare(a, b))
	})
	return slices.DeleteFunc(names, func(name string) bool {
		s := found[name]
		return s.nodes == nil || s.exposed || slices.Contains(backup.GetSucceeds(), s.identity)
	})
}

// aheadOf names the survivor that has come furthest beyond a position of the same etcd; "" if none has.
func aheadOf(at directory.Position, found map[string]*survivor) (ahead string) {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if s := found[name]; s.identity != "" && s.identity == at.Identity && s.revision > at.Revision {
			ahead = name
			at.Revision = s.revision
		}
	}
	return ahead
}

// gatherWithdrawals adds the survivors' withdrawals to a record. Those that only perimeter nodes
// know are left out and named, because one such node could otherwise shut the administrators out.
func gatherWithdrawals(record trust.Record, found map[string]*survivor, root trust.KeyID, now time.Time) (_ trust.Record, leftOut []string) {
	var doubtful []trust.Withdrawal
	for _, s := range found {
		known := believable(s.withdrawals, root, now)
		if s.exposed {
			doubtful = append(doubtful, known...)
		} else {
			record, _ = record.Merge(trust.Record{Withdrawn: known})
		}
	}
	return record, lacking(record, doubtful)
}

// lacking names the holders and keys of the withdrawals that a record does not have.
func lacking(record trust.Record, withdrawals []trust.Withdrawal) (names []string) {
	for _, w := range withdrawals {
		if _, news := record.Merge(trust.Record{Withdrawn: []trust.Withdrawal{w}}); news {
			names = append(names, cmp.Or(w.Name, string(w.Key)))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// serverCalled also knows this host when the backup is older than its Server.
func (r *rescue) serverCalled(name string) directory.Server {
	s, ok := r.config.Server(name)
	if !ok {
		s.Name = name
		s.Spec = &directoryv1.Server{Fqdn: "localhost"}
	}
	return s
}

// askAll asks Servers at the same time, and adds those that take a connection to found.
func (r *rescue) askAll(ctx context.Context, servers []directory.Server, found map[string]*survivor) error {
	if err := r.updateDialer(ctx); err != nil {
		return err
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, server := range servers {
		asking.Go(func() {
			connecting, cancel := context.WithTimeout(ctx, connectWithin)
			defer cancel()
			conn, err := r.dialAdmin(connecting, server)
			if errors.Is(err, syscall.ECONNREFUSED) {
				mu.Lock()
				defer mu.Unlock()
				r.refusing = append(r.refusing, server.Name)
			}
			if err != nil {
				return
			}
			_ = conn.Close()
			s := &survivor{exposed: exposed(server)}
			_ = r.call(ctx, server, answerWithin, func(ctx context.Context, conn *grpc.ClientConn) error { // without an answer the host is unsure
				own, errStatus := nodev1.NewNodeServiceClient(conn).Status(ctx, &nodev1.StatusRequest{})
				nodes, errNodes := nodev1.NewNodeServiceClient(conn).Nodes(ctx, &nodev1.NodesRequest{})
				list, errList := trustv1.NewTrustServiceClient(conn).List(ctx, &trustv1.ListRequest{})
				if err := errors.Join(errStatus, errNodes, errList); err != nil {
					return err
				}
				s.nodes = nodes
				s.revision = own.GetDirectoryRevision()
				s.withdrawals = list.GetWithdrawals()
				if !s.exposed {
					s.identity = keptIdentity(ctx, conn)
				}
				return nil
			})
			mu.Lock()
			defer mu.Unlock()
			found[server.Name] = s
		})
	}
	asking.Wait()
	return nil
}

// keptIdentity asks which etcd a node follows. Only the first part of its copy says so.
func keptIdentity(ctx context.Context, conn *grpc.ClientConn) string {
	parts, err := directoryv1.NewDirectoryServiceClient(conn).Backup(client.Declaring(ctx), &directoryv1.BackupRequest{Kept: true, DkimOptional: true})
	if err != nil {
		return ""
	}
	first, _ := parts.Recv() // readKept reports a copy that cannot be read
	return first.GetOrigin().GetIdentity()
}

// call runs f with an administrator's connection to a node.
func (r *rescue) call(ctx context.Context, s directory.Server, within time.Duration, f func(context.Context, *grpc.ClientConn) error) error {
	conn, err := grpc.NewClient("passthrough:///"+directory.AdminAddress(s.Spec), grpc.WithNoProxy(),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return r.dialAdmin(ctx, s) }),
		grpc.WithTransportCredentials(credentials.NewTLS(r.visitor.ClientTLS(s.Name))), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return f(ctx, conn)
}

// believable converts the withdrawals of a node. One compromised node must not lock everybody out, so
// the root that has just opened that node stays valid, and no withdrawal reaches into the future.
func believable(all []*trustv1.Withdrawal, root trust.KeyID, now time.Time) (kept []trust.Withdrawal) {
	for _, w := range all {
		at := time.UnixMilli(w.GetAtUnixMs()).UTC()
		key := trust.KeyID(w.GetKey())
		if key == root {
			continue
		}
		if at.After(now) {
			at = now.Add(-time.Minute)
		}
		kept = append(kept, trust.Withdrawal{Key: key, Role: trust.Role(w.GetRole()), Name: w.GetName(), At: at, By: w.GetBy(), Reason: w.GetReason()})
	}
	return kept
}

// readKept takes over a survivor's own copy of the configuration, if that is newer than the backup.
func (r *rescue) readKept(ctx context.Context, name string) error {
	var text bytes.Buffer
	if err := r.call(ctx, r.serverCalled(name), time.Hour, func(ctx context.Context, conn *grpc.ClientConn) error {
		rescuer := vocabulary.Postroad()
		rescuer.Cure = "upgrade postroad on this host, and run the command again"
		_, _, err := client.Backup(ctx, answerWithin, conn, &directoryv1.BackupRequest{Kept: true, DkimOptional: true}, rescuer, &text)
		return err
	}); err != nil {
		return err
	}
	kept, origin, err := document.DecodeBackup(&text, name)
	if err != nil {
		return err
	}
	record, err := trustsync.Decode([]byte(origin.GetTrustRecord()))
	if err == nil {
		_, err = r.visitor.Learn(trust.Record{Authorities: record.Authorities})
	}
	id := origin.GetIdentity()
	old := r.backup.Origin
	superseded := slices.Contains(old.GetSucceeds(), id)
	notNewer := id == old.GetIdentity() && origin.GetRevision() <= old.GetRevision()
	if err != nil || id == "" || superseded || notNewer {
		return err
	}
	r.origin = proto.CloneOf(old)
	if id != old.GetIdentity() { // nodes follow only an etcd that succeeds the one they know
		r.origin.Succeeds = append(r.origin.Succeeds, id)
	}
	merged, changed := newerObjects(r.backup.Objects, kept)
	if len(changed) == 0 {
		return nil
	}
	if r.BackupOnly {
		return r.use(r.origin, overNewer(r.backup.Objects, kept))
	}
	r.newer = fmt.Sprintf("the copy on %s, in which %s changed since the backup: %s",
		name, syntax.Count(len(changed), "object"), strings.Join(changed[:min(len(changed), 20)], ", "))
	var deleted []string
	r.weakened, deleted = lostSince(r.backup.Objects, merged)
	r.origin.DeletedServers = append(r.origin.DeletedServers, deleted...)
	return r.use(r.origin, merged)
}

// overNewer returns the objects of a backup as a restore would write them over a node's newer copy: without the
// API keys that an Account has lost since, and with the newer `security` if the backup has none.
func overNewer(backup, kept []*directoryv1.Object) (objs []*directoryv1.Object) {
	now := byKey(kept)
	for _, o := range backup {
		current := now[directory.KeyOf(o)]
		if directory.SameAccount(o, current) {
			o = directory.WithoutAPIKeys(o, directory.APIKeysOnlyIn(o, current))
		}
		objs = append(objs, directory.KeepingSecurity(o, current))
	}
	return objs
}

func byKey(objs []*directoryv1.Object) map[directory.Key]*directoryv1.Object {
	index := make(map[directory.Key]*directoryv1.Object, len(objs))
	for _, o := range objs {
		index[directory.KeyOf(o)] = o
	}
	return index
}

// lostSince returns the protections and the Servers that the backup has and a node's copy lacks. The
// copy does not record deleted Servers, whose certificates a new etcd would otherwise accept again.
func lostSince(backup, kept []*directoryv1.Object) (protections, servers []string) {
	now := byKey(kept)
	for _, o := range backup {
		key := directory.KeyOf(o)
		if o.GetServer() != nil && now[key] == nil {
			servers = append(servers, key.Name)
			continue
		}
		for _, setting := range directory.LostProtections(o, now[key]) {
			protections = append(protections, fmt.Sprintf("`%s` of %s", setting, key))
		}
	}
	return protections, servers
}

// newerObjects returns a node's objects, and the names of those that differ from the backup. A node
// that does not sign has no private DKIM keys, so the backup's keys take their place.
func newerObjects(backup, kept []*directoryv1.Object) (merged []*directoryv1.Object, changed []string) {
	isKey := func(o *directoryv1.Object) bool { return o.GetDkimKey() != nil }
	merged = kept
	if slices.ContainsFunc(kept, func(o *directoryv1.Object) bool { return directory.Withheld(o.GetDkimKey()) }) {
		merged = slices.Concat(slices.DeleteFunc(slices.Clone(kept), isKey),
			slices.DeleteFunc(slices.Clone(backup), func(o *directoryv1.Object) bool { return !isKey(o) }))
	}
	was := byKey(backup)
	for _, o := range merged {
		if key := directory.KeyOf(o); !proto.Equal(o, was[key]) {
			changed = append(changed, key.String())
		}
		delete(was, directory.KeyOf(o))
	}
	for key := range was {
		changed = append(changed, key.String())
	}
	slices.Sort(changed)
	return merged, changed
}
