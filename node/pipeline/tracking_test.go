package pipeline

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/cluster/load"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
)

// What was sent is counted by where it goes, and survives a restart.
func TestSentMailIsCounted(t *testing.T) {
	p := newPipeline(t)
	oslo, _ := p.Catalog.Config().Server("oslo-1")
	for d, connector := range map[mail.Destination]string{
		{Place: mail.PlaceServer, Server: oslo.GUID}:                    "paris-berlin",
		{Place: mail.PlaceForeign, Type: "SMTP", Domain: "example.net"}: "internet",
	} {
		p.events.record(mail.Event{Kind: mail.EventSend, Size: 1000, Connector: connector, Sent: &mail.Sent{Destination: d, Entered: true}})
	}
	p.Traffic.save(time.Now())
	got := map[load.Purpose]int64{}
	for _, f := range newTraffic(p.Traffic.path, p.Logger, time.Now()).Flows(time.Now()) {
		got[f.Purpose] = f.EnteredBytes
	}
	if len(got) != 2 || got[load.Purpose{Connector: "paris-berlin", Group: "oslo"}] != 1000 || got[load.Purpose{Connector: "internet", Space: "SMTP:*"}] != 1000 {
		t.Errorf("counted %v", got)
	}
}

// `topology whatif` must not call a route unused because its mail has also had other destinations.
func TestAMessageCountsOnceForAConnectorAndOnceForEachRoute(t *testing.T) {
	now := time.Now()
	traffic := newTraffic(filepath.Join(t.TempDir(), "counts"), zap.NewNop(), now)
	oslo, rome, backup := load.Purpose{Connector: "hub", Group: "oslo"}, load.Purpose{Connector: "hub", Group: "rome"}, load.Purpose{Connector: "spare", Group: "rome"}
	for _, to := range []load.Purpose{oslo, rome, oslo, rome, backup} {
		traffic.count(&mail.Event{At: now, Origin: mail.ID{1}, Size: 10, Sent: &mail.Sent{Entered: true}}, to)
	}
	whole := load.Count{Messages: 1, Bytes: 10, Entered: 1, EnteredBytes: 10}
	want := []load.Flow{{Purpose: oslo, Count: whole}, {Purpose: rome, Count: load.Count{Entered: 1, EnteredBytes: 10}}, {Purpose: backup, Count: whole}}
	if got := traffic.Flows(now); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The peer of a message that was received is the client, the node by its name, or the host's user.
func TestReceivedEvent(t *testing.T) {
	p := newPipeline(t)
	oslo, _ := p.Catalog.Config().Server("oslo-1")
	env := &mail.Envelope{ID: mail.ID{1}, Origin: mail.ID{1}, MessageID: "in@x", ClientName: "client.example", ClientHost: "192.0.2.1", Received: time.Now()}
	p.events.received(env)
	env.MessageID = "node@x"
	env.FromNode = oslo.GUID
	p.events.received(env)
	p.events.received(&mail.Envelope{ID: mail.ID{2}, Origin: mail.ID{2}, MessageID: "local@x", UserID: "33", Received: time.Now()})
	var peers []string
	for _, id := range []string{"in@x", "node@x", "local@x"} {
		found, err := p.Tracking.Find(track.Query{Message: id})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range found.Events {
			peers = append(peers, e.Peer)
		}
	}
	if want := []string{"client.example [192.0.2.1]", "oslo-1", "uid 33"}; !reflect.DeepEqual(peers, want) {
		t.Errorf("peers %q, want %q", peers, want)
	}
}

// Counts that a full disk did not take are written when it has room, though nothing was counted since.
func TestTrafficIsSavedAfterAFullDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "away", "counts")
	now := time.Now()
	traffic := newTraffic(path, zap.NewNop(), now)
	traffic.Sent(load.Purpose{Connector: "internet"}, 9, true, now)
	traffic.save(now)
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	traffic.save(now)
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}
