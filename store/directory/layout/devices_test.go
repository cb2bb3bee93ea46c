package layout

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const scanner = "\n---\n{kind: Device, name: scanner, spec: {addresses: [10.2.0.40], owner: Facilities, virtualServers: [mx]}}"

func TestAllowDevice(t *testing.T) {
	l := read(t, organization+scanner)
	given := &directoryv1.Device{Addresses: []string{"10.2.0.40", "10.2.0.41"}}
	if _, err := l.AllowDevice("payroll", given); !strings.Contains(fmt.Sprint(err), "--virtual-server, among mx") {
		t.Errorf("without a virtual server for relay clients: %v", err)
	}
	e, err := l.AllowDevice("Scanner", given)
	if err != nil || len(e.Put) != 1 {
		t.Fatal(e, err)
	}
	if d := e.Put[0].GetDevice(); !slices.Equal(d.Addresses, given.Addresses) || d.Owner != "Facilities" || len(d.VirtualServers) != 1 {
		t.Errorf("the device became %v", d)
	}
}

func TestDevicesFollowToANewServerInside(t *testing.T) {
	l := read(t, organization+scanner)
	for perimeter, want := range map[bool][]string{false: {"mx", "paris-3-mx"}, true: {"mx"}} {
		e, _, err := l.AddServer(NewServer{Name: "paris-3", Group: "paris", Like: "paris-1", Perimeter: perimeter})
		if got := l.After(e).Of(directory.KindDevice)[0].GetDevice().GetVirtualServers(); err != nil || !slices.Equal(got, want) {
			t.Errorf("perimeter %v: got %v, want %v (%v)", perimeter, got, want, err)
		}
	}
}
