//go:build integration

package member

import (
	"slices"
	"testing"
)

func TestMemberWithName(t *testing.T) {
	c := Config{
		Name: "a", ClientAddress: "a.test:2379", PeerAddress: "a.test:2380", TLS: &TLSFiles{},
		Members: map[string]string{"a": "a.test:2380", "b": "192.0.2.2:2380", "c": "[2001:db8::3]:2380", "d": "localhost:2380"},
	}
	cfg, _, err := c.server()
	if err != nil {
		t.Fatal(err)
	}
	got := []string{cfg.ListenClientUrls[0].Host, cfg.ListenPeerUrls[0].Host, cfg.AdvertiseClientUrls[0].Host, cfg.AdvertisePeerUrls[0].Host}
	if want := []string{"0.0.0.0:2379", "0.0.0.0:2380", "a.test:2379", "a.test:2380"}; !slices.Equal(got, want) {
		t.Errorf("it listens on and announces %v, want %v", got, want)
	}
	if got := c.NamedPeers(); !slices.Equal(got, []string{"a.test:2380"}) {
		t.Errorf("peers with names: %v", got)
	}
	c.TLS = nil
	if _, _, err := c.server(); err == nil {
		t.Error("a member without TLS would listen on all addresses")
	}
}
