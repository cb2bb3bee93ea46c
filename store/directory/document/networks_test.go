package document

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestEachListOfClientsTakesMasksAndRanges(t *testing.T) {
	const (
		vs       = "VirtualServer"
		written  = "10.77.1.0 255.255.255.0; 10.77.2.0/255.255.255.0; 10.77.3.2-10.77.3.4"
		networks = "[10.77.1.0/24, 10.77.2.0/24, 10.77.3.2/31, 10.77.3.4/32]"
		ranges   = "[10.77.1.0/24, 10.77.2.0/24, 10.77.3.2-10.77.3.4]"
	)
	for _, c := range []struct{ kind, spec, stored string }{
		{vs, "relay: {networks: %s}", networks},
		{vs, "connectionControl: {networks: %s}", networks},
		{vs, "protocol: {proxyNetworks: %s}", networks},
		{vs, "protocol: {xclientNetworks: %s}", networks},
		{vs, "senderPolicy: {ownDomainsFrom: %s}", networks},
		{vs, "senderAuthentication: {exemptNetworks: %s}", networks},
		{vs, "blockLists: {exemptNetworks: %s}", networks},
		{vs, "rateLimits: [{except: %s}]", networks},
		{"SMTPConnector", "etrnNetworks: %s", networks},
		{vs, "clients: %s", ranges},
		{"Device", "addresses: %s", ranges},
	} {
		if got := objectWith(t, c.kind, fmt.Sprintf(c.spec, "["+written+"]")); !proto.Equal(got, objectWith(t, c.kind, fmt.Sprintf(c.spec, c.stored))) {
			t.Errorf("%s: got %v", c.spec, got)
		}
	}

	before := objectWith(t, vs, "relay: {networks: [127.0.0.1]}")
	want := objectWith(t, vs, "relay: {networks: [127.0.0.1, "+networks[1:]+"}")
	if got, err := patchedBy(before, "relay.networks+="+written); err != nil || !proto.Equal(got, want) {
		t.Errorf("+=: got %v, %v", got, err)
	}
	if got, err := patchedBy(want, "relay.networks-="+written); err != nil || !proto.Equal(got, before) {
		t.Errorf("-=: got %v, %v", got, err)
	}
	if got, err := patchedBy(before, "relay.networks[0]="+written); err == nil {
		t.Errorf("several entries took the place of one: %v", got)
	}
	if err := Set(before, "relay.networks", "127.0.0.1\n"+written); err != nil || !proto.Equal(before, want) {
		t.Errorf("a form: got %v, %v", before, err)
	}
}

// An entry must not vanish, because an empty list of clients admits everybody.
func TestOtherEntriesOfClientsStayAsWritten(t *testing.T) {
	entries := []string{"", ";", "10.0.0.1; printer", "255.255.255.0", "10.0.0.1 - 10.0.0.9"}
	o := objectWith(t, "VirtualServer", `clients: ["`+strings.Join(entries, `", "`)+`"]`)
	if got := o.GetVirtualServer().GetClients(); !slices.Equal(got, entries) {
		t.Errorf("got %q", got)
	}
}

func TestAFaultyMaskNamesItsEntry(t *testing.T) {
	_, err := DecodeYAML(strings.NewReader("{kind: Device, name: x, spec: {addresses: [10.0.0.1, 10.77.1.0 0.0.0.255]}}"), "test")
	if err == nil || !strings.Contains(err.Error(), "addresses[1]: has 0.0.0.255, which looks like a wildcard mask") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyFalseRemovesForwarding(t *testing.T) {
	stored := objectWith(t, "Organization", "forwarding: true")
	for spec, want := range map[string]bool{"": true, "forwarding: false": false} {
		file := &directoryv1.Object{Metadata: stored.Metadata, Spec: objectWith(t, "Organization", spec).Spec}
		if ch, err := directory.Merge(file, stored); err != nil || (ch.After.GetOrganization().Forwarding != nil) != want {
			t.Errorf("%q: got %v, %v", spec, ch.After, err)
		}
	}
}

func TestAFileCannotDropTheDistrustOfTheOwnAddress(t *testing.T) {
	stored := objectWith(t, "Organization", "distrustOwnAddress: true")
	for spec, want := range map[string]bool{"": true, "distrustOwnAddress: false": false} {
		file := &directoryv1.Object{Metadata: stored.Metadata, Spec: objectWith(t, "Organization", spec).Spec}
		if ch, err := directory.Merge(file, stored); err != nil || ch.After.GetOrganization().GetDistrustOwnAddress() != want {
			t.Errorf("%q: got %v, %v", spec, ch.After, err)
		}
	}
}
