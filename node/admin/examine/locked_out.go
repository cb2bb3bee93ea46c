package examine

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/simulate"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	// mostRemovedDevices is how many refused clients may have lost their Device on purpose. More look like a pruned file.
	mostRemovedDevices = 2
	// enoughSuspects is how many clients one setting must refuse, with no mail accepted since, to need no repeats from each.
	enoughSuspects = 3
)

func (w *world) lockedOut(ctx context.Context) []doctor.Finding {
	if w.FormerClients == nil {
		return []doctor.Finding{doctor.Undecided(doctor.ClientsLockedOut, "The node keeps no records of its clients.")}
	}
	return doctor.JudgeLockedOut(w.lockedOutClients(ctx))
}

// lockedOutClients chooses among the clients that had mail accepted, and have had only refusals since. One refusal is
// enough if a replay proves that the client's earlier mail would be refused too. Otherwise the refusals must repeat.
func (w *world) lockedOutClients(ctx context.Context) (clients []doctor.LockedOut, lastAccepted time.Time) {
	former, accepted := w.FormerClients(time.Now())
	if len(former) == 0 {
		return nil, lastAccepted
	}
	server := simulate.New(w.Stages.Catalog, simulate.Options{Undrained: true}).Server(w.self.GUID)
	var removed []doctor.LockedOut
	suspects := map[string][]doctor.LockedOut{} // by setting
	for _, c := range former {
		if ctx.Err() != nil {
			break
		}
		d, isDevice := w.conf.DeviceAt(c.Address)
		client := doctor.LockedOut{
			Address: c.Address.String(), Device: d.Name, VirtualServer: c.Refusal.GetVirtualServer(), Setting: c.Refusal.GetSetting(), Reply: c.Refusal.GetReply(),
			First: time.Unix(c.Refusal.GetFirstUnix(), 0), Last: time.Unix(c.Refusal.GetLastUnix(), 0),
		}
		replay := earlierMail{server, c}
		if setting, proven := replay.isAllRefused(ctx); proven {
			client.Setting = setting
			if !isDevice && slices.ContainsFunc(c.Sessions, (*trackingv1.ClientSession).GetNamedDevice) {
				removed = append(removed, client)
			} else {
				clients = append(clients, client)
			}
		} else if c.IsRepeated() && replay.mayMeetRefusal(ctx) {
			clients = append(clients, client)
		} else if !c.IsDeferred() && c.Refusal.GetFirstUnix() >= accepted && replay.mayMeetRefusal(ctx) {
			suspects[client.Setting] = append(suspects[client.Setting], client)
		}
	}
	if len(removed) > mostRemovedDevices {
		clients = append(clients, removed...)
	}
	for _, setting := range slices.Sorted(maps.Keys(suspects)) {
		if len(suspects[setting]) >= enoughSuspects {
			clients = append(clients, suspects[setting]...)
		}
	}
	return clients, time.Unix(accepted, 0)
}

// askEvery is how often a node may ask the others about the clients that it refuses.
const askEvery = time.Minute

// WatchMovedClients asks the other nodes for the sessions of refused clients until ctx ends, so that the check itself
// opens no connection.
func (n *Node) WatchMovedClients(ctx context.Context, records *devices.Recorder, ask func(context.Context, []string) []*trackingv1.GetDeviceRecordsResponse) error {
	for pace.Sleep(ctx, askEvery) {
		var reported []netip.Addr
		clients, _ := n.newWorld().lockedOutClients(ctx)
		for _, c := range clients {
			reported = append(reported, netip.MustParseAddr(c.Address))
		}
		if addresses := records.Question(reported, time.Now()); len(addresses) > 0 {
			answers := ask(ctx, addresses)
			records.Learn(addresses, answers, time.Now())
		}
	}
	return nil
}
