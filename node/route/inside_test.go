package route

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestInsideIsTheNearestServerWithDetails(t *testing.T) {
	for state, want := range map[string]string{ // of paris-2, and of the line to oslo
		"up": "paris-2", "down": "oslo-1", "unheard": "oslo-1", "hashed": "oslo-1", "drained": "oslo-1", "drained, cut": "paris-2", "hashed, cut": "currently unreachable",
	} {
		conf := configuration(t)
		top := topology("paris-1")
		if strings.HasSuffix(state, "cut") {
			top = topology("paris-1", "paris-oslo", "dns")
		}
		top.Servers[1].Up, top.Servers[1].Unheard = state != "down", state == "unheard"
		s, _ := conf.Server("paris-2")
		s.Spec.HashedRecipients = strings.HasPrefix(state, "hashed")
		if strings.HasPrefix(state, "drained") {
			s.Spec.Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
		}
		r := New()
		inside := mail.Destination{Place: mail.PlaceServer}
		r.Update(top, conf)
		if h, x := r.Hop(inside, mail.Class{}, nil), r.Explain(inside, mail.Class{}, nil); h.Name != want || x.NextHop != want || x.Destination != "inside" {
			t.Errorf("%s: %s, explained as %s to %s; want %s", state, h.Name, x.NextHop, x.Destination, want)
		}
	}
}
