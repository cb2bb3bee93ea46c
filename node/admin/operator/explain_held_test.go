package operator

import (
	"fmt"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The sender of held mail may be forged, so it must not bounce before an administrator has seen it.
func TestHeldMailWithoutARouteIsKept(t *testing.T) {
	c := comparison{t: t, op: startNode(t, fmt.Appendf(nil, oneServer, startSink(t, 2))), seen: map[string]int{}}
	var letters []letter
	for i, to := range []string{"x@held.test", "x@far.test"} {
		l := letter{id: fmt.Sprintf("m%d@letters.test", i), from: "boss@corp.test", to: to, local: true}
		l.text = fmt.Sprintf("From: %s\r\nMessage-ID: <%s>\r\n\r\ntext\r\n", l.from, l.id)
		send(t, c.op, l)
		letters = append(letters, l)
	}
	run(t, c.op.stages.RunPickup)
	for i, want := range []string{"held", "failed"} {
		l := letters[i]
		said := c.explain(&topologyv1.ExplainRequest{Address: l.to, Sender: l.from, Local: true})
		if got := said.GetRoutes()[0].GetResult(); got != want {
			t.Fatalf("%s is %s, want %s", l.to, got, want)
		}
		c.await(l.to, l.id, said)
	}
}
