package operator

import (
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/cluster/topo"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// RouteAround says where routing sends the mail of a connector that fails, as seen from its bridgeheads. It is nil for an unknown connector.
func (tp *topology) RouteAround(connector string) *doctorv1.Outcome {
	return tp.table.RouteAround(connector, degradedIn(tp.links.Table()), time.Now())
}

// DefaultRoute says where routing sends this node's mail for a domain that no address space names. It is nil if no connector takes such mail.
func (tp *topology) DefaultRoute() *doctorv1.Outcome { return tp.table.DefaultRoute(time.Now()) }

// SinglePoints finds the hosts whose loss would stop the mail of other hosts, whatever is up or drained now.
func (tp *topology) SinglePoints() verify.SinglePoints {
	conf := tp.table.Configuration()
	if last := tp.singlePoints.Load(); last != nil && last.conf == conf && conf == tp.catalog.Config() {
		return last.found
	}
	current := tp.catalog.Config()
	found := verify.FindSinglePoints(topo.AsConfigured(current, tp.self), tp.table.OrdinaryMessages())
	if current == conf { // Otherwise the sample messages are those of an earlier configuration.
		tp.singlePoints.Store(&foundIn{conf, found})
	}
	return found
}

// foundIn keeps the single points of a configuration, because each `status` asks, and the search grows with the square of the sites.
type foundIn struct {
	conf  *directory.Configuration
	found verify.SinglePoints
}
