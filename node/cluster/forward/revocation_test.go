package forward

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
)

func (n *network) identityOf(name string) identity { return n.nodes[name].cfg.Identity.(identity) }

func (n *network) revoke(name string, informed ...string) {
	record := trust.Record{Withdrawn: []trust.Withdrawal{{Key: trust.KeyOf(n.identityOf(name).Certificate().Leaf), At: time.Now()}}}
	for _, other := range informed {
		if _, err := n.identityOf(other).Learn(record); err != nil {
			n.t.Fatal(err)
		}
	}
}

func TestARevokedNodeLearnsOfItFromTheRefusal(t *testing.T) {
	n := newNetwork(t, connectorsOnly(t, "691"))
	for _, name := range []string{"rome", "dmz", "inner"} {
		n.revoke(name, "hub", "oslo-1", "oslo-2")
		_, err := n.nodes[name].throughNeighbour(t.Context(), &forwardv1.Open{Service: etcd, Name: member})
		if own := n.identityOf(name).OwnWithdrawal(); err == nil || own == nil {
			t.Errorf("%s: the dial gives %v, and the node knows %v", name, err, own)
		}
	}
	if err := n.identityOf("oslo-1").OwnWithdrawal(); err != nil {
		t.Errorf("the forwarder stops: %v", err)
	}
}

func TestOnlyTheIssuerCanStopANode(t *testing.T) {
	n := newNetwork(t, allowAll)
	n.revoke("inner", "oslo-1", "dmz")
	n.revoke("rome", "hub")
	inner := n.identityOf("inner")
	relabelled := n.nodes["oslo-1"].signRevocation(inner.Chain())
	relabelled.SignerChain = n.identityOf("hub").Certificate().Certificate
	for name, r := range map[string]*forwardv1.Revocation{
		"a neighbour":              n.nodes["oslo-1"].signRevocation(inner.Chain()),
		"the perimeter":            n.nodes["dmz"].signRevocation(inner.Chain()),
		"a wrong signature":        relabelled,
		"another node's statement": n.nodes["hub"].signRevocation(n.identityOf("rome").Chain()),
		"a request to the issuer":  n.nodes["hub"].signRevocation(inner.Chain()),
	} {
		n.nodes["inner"].checkRevocation(r)
		if inner.OwnWithdrawal() != nil {
			t.Fatalf("%s stops the node", name)
		}
	}
	n.refuses("oslo-1", inner, &forwardv1.Open{Service: issuer}, errRevoked)
}
