//go:build integration

package setup

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Only some versions of Docker give a container on an internal network a default route, so the test sets the route itself.
func TestContainerWarnsOfItsGateway(t *testing.T) {
	f := newFleet(t)
	f.start("relay", "IMAGE init --domain example.com --hostname relay.example.com --admin ada --type relay "+
		"--relay-networks 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16", setUp)
	const route = "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' @@relay) ip route "
	doctor := func() string { return f.in("relay", "postroadctl doctor --one --all --check open-relay").Stdout }

	f.sh(route + "replace default via $(docker network inspect -f '{{(index .IPAM.Config 0).Gateway}}' " + f.name + ")").OK(t)
	harness.Shows(t, patience, doctor, "WARN", "The container's gateway")

	f.sh(route + "delete default").OK(t)
	harness.Shows(t, patience, doctor, "No virtual server relays for untrusted clients.")
}
