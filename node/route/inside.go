package route

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
)

// serverFor is the server of a destination. For [mail.Destination.Inside] it is the nearest that
// has the details of recipients; a drained, slow or dead one, or one that has yet to join, only if there
// is no other.
func (v *view) serverFor(dest mail.Destination, m *routing.Message) routing.GUID {
	if !dest.Inside() {
		return routing.GUID(dest.Server)
	}
	var best routing.GUID
	var least []int
	for _, s := range v.conf.Servers() {
		guid := routing.GUID(s.GUID)
		if s.Spec.GetHashedRecipients() || guid == v.top.Self {
			continue
		}
		d := v.table.ToServer(guid, m)
		_, down := v.down[guid]
		trouble := 0
		switch {
		case d.Kind == routing.NoRoute:
			trouble = 4
		case d.Kind == routing.Unreachable:
			trouble = 3
		case down || v.barred[guid] != "":
			trouble = 2
		case s.Spec.GetDrain() != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED || v.unheard[guid] || v.slowDisk(guid):
			trouble = 1
		}
		if rank := []int{trouble, d.Cost}; least == nil || slices.Compare(rank, least) < 0 {
			best, least = guid, rank
		}
	}
	return best
}

func (v *view) slowDisk(server routing.GUID) bool {
	return slices.ContainsFunc(v.top.Servers, func(s routing.Server) bool { return s.GUID == server && s.SlowDisk })
}
