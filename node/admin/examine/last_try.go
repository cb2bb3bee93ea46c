package examine

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// smartHostTry is the last run of the checks of the smart hosts. `postroadctl status` connects to none,
// and without mail no queue tells of a fault, so this is all that it can know.
type smartHostTry struct {
	at    time.Time
	found []doctor.Finding
}

// standingFailures returns the failures of the last try, unless mail has got through since or the smart host is no longer used.
func (n *Node) standingFailures() []*doctorv1.Finding {
	last := n.lastTry.Load()
	if last == nil {
		return nil
	}
	exits := n.Stages.Table.Exits()
	var codes []string
	var standing []doctor.Finding
	for _, f := range last.found {
		stands := func(e route.Exit) bool {
			return e.Object.String() == f.Object && e.Hop.Kind == mail.HopSmartHost && !n.Stages.WorkedSince(e.Hop, last.at)
		}
		if f.Result == doctor.Fail && slices.ContainsFunc(exits, stands) {
			codes = append(codes, f.Code)
			standing = append(standing, doctor.OfLastTry(f))
		}
	}
	slices.Sort(codes)
	return Complete(slices.Compact(codes), standing, n.Stages.Self.Name)
}
