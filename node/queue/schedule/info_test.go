package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichQueuesMoveWithoutHelp(t *testing.T) {
	for _, i := range []Info{{State: Retry}, {State: Frozen}, {State: Remote}, {Kind: KindUnreachable}, {Kind: KindReroute}} {
		if i.Moves() != (i.State == Retry) {
			t.Errorf("%v %s moves: %v", i.State, i.Kind, i.Moves())
		}
	}
}

func TestWhichIDsSelectAQueue(t *testing.T) {
	local := Info{Name: "queue", ID: "q1", Kind: KindLocal}
	for name, c := range map[string]struct {
		queue Info
		id    string
		want  bool
	}{
		"its own ID":                {local, "q1", true},
		"the ID of its kind":        {local, IDLocal, true},
		"another ID":                {local, "q2", false},
		"a queue without a kind":    {Info{Name: "queue"}, "q2", false},
		"a placeholder has no mail": {Info{ID: IDLocal}, IDLocal, false},
	} {
		if c.queue.Is([]string{c.id}) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestOnlyForeignAddressTypesNeedAGateway(t *testing.T) {
	for d, want := range map[mail.Destination]string{
		{Place: mail.PlaceForeign, Type: "FAX"}: KindNextHop,
		{Place: mail.PlaceForeign}:              KindRemote,
		{Place: mail.PlaceServer, Type: "FAX"}:  KindRemote,
	} {
		if got := KindOf(d, mail.Hop{Kind: mail.HopNode}); got != want {
			t.Errorf("%+v is %q, want %q", d, got, want)
		}
	}
}
