package etcd

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/store/directory"
)

// exactProgress says whether a version of etcd answers progress requests with what it has
// sent. Up to 3.5.7 the answer overtakes events, which are lost with the connection then;
// up to 3.5.12 there is none for a watch that has had no event.
func exactProgress(version string) bool {
	var major, minor, patch int
	if n, _ := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); n < 3 {
		return false
	}
	return major > 3 || major == 3 && (minor > 5 || minor == 5 && patch >= 13)
}

// memberVersion asks for the version of the member that serves a watch; empty: it is not
// known. Which member answers is the balancer's choice, they take turns.
func (d *Directory) memberVersion(ctx context.Context, member uint64) string {
	ctx, cancel := d.line.within(ctx, d.requestTimeout)
	defer cancel()
	c := pb.NewMaintenanceClient(d.client.ActiveConnection())
	for range 2 * len(d.client.Endpoints()) {
		s, err := c.Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return ""
		}
		if s.GetHeader().GetMemberId() == member {
			return s.GetVersion()
		}
	}
	return ""
}

// beatEvery is the pause between two beats. A beat is the cheapest question, and its answer saves the others, see [lull].
func (d *Directory) beatEvery() time.Duration { return d.heartbeat / 2 }

// beat asks etcd for a sign of life: how far the watch has come, or, where the answer to
// that cannot be trusted, only whether it is the same directory still.
func (f *follower) beat(ctx context.Context) error {
	// Without the version, the catalog's revision would stay behind those of the other nodes until an object changes.
	if f.stream != 0 && f.version == "" {
		f.version = f.d.memberVersion(ctx, f.member)
	}
	switch {
	case f.stream != 0 && f.stream != f.d.streams.Load():
		return errResumed
	case f.stream != 0 && !exactProgress(f.version):
		return f.contact(ctx)
	}
	if silence := time.Duration(f.missed) * f.d.beatEvery(); silence >= f.d.silenceLimit() {
		return fmt.Errorf("%w: no heartbeat for %s", directory.ErrUnavailable, silence)
	}
	f.missed++
	if err := f.d.client.RequestProgress(clientv3.WithRequireLeader(ctx)); err != nil {
		return classify(err)
	}
	return nil
}

func (f *follower) contact(ctx context.Context) error {
	resp, err := f.d.get(ctx, f.d.keys.Identity())
	if err != nil {
		return err
	}
	identity := ""
	for _, kv := range resp.Kvs {
		identity = string(kv.Value)
	}
	if identity != f.at.Identity {
		return f.replaced()
	}
	return f.emit(directory.Event{Position: f.at})
}

// findLastChange reads how far a follower has to come to catch up. The revision of etcd would
// also count other keys, and the watch reports those only with the next heartbeat.
func (f *follower) findLastChange(ctx context.Context) error {
	if f.caughtUp {
		return nil
	}
	resp, err := f.d.get(ctx, f.d.keys.Touched())
	if err != nil {
		return err
	}
	f.lastChange = resp.Header.Revision // the first versions did not mark their changes
	for _, kv := range resp.Kvs {
		f.lastChange = kv.ModRevision
	}
	return nil
}

// confirmNothingMissed tells a follower that has missed no change that it has caught up.
func (f *follower) confirmNothingMissed() error {
	if f.caughtUp || f.at.Revision < f.lastChange {
		return nil
	}
	return f.emit(directory.Event{Position: f.at})
}
