package directory

import (
	"cmp"
	"slices"
	"strings"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// SecondCopy is the setting in force for some mail. Mode is never unspecified.
type SecondCopy struct {
	Mode          directoryv1.SecondCopyMode
	TakeOverAfter time.Duration
	KeptIn        []string
	InsideOnly    bool

	// optional says that the mode is the Organization's prefer, which is the default and so holds before any server has a keeper.
	optional bool
	// placed says that a setting names KeptIn.
	placed bool
}

// Wanted says whether copies are made.
func (s SecondCopy) Wanted() bool { return s.Mode != directoryv1.SecondCopyMode_SECOND_COPY_MODE_OFF }

// Required says whether mail is refused without one.
func (s SecondCopy) Required() bool {
	return s.Mode == directoryv1.SecondCopyMode_SECOND_COPY_MODE_REQUIRE
}

// demanded says whether copies are wanted even of a server that has no possible keeper.
func (s SecondCopy) demanded() bool { return s.Wanted() && (s.placed || !s.optional) }

// MakesCopies says whether any mail on a server is to have a second copy. The Organization's mode
// prefer applies only to servers that have a possible keeper.
func (c *Configuration) MakesCopies(s Server) bool {
	all := c.SecondCopies(s)
	if slices.ContainsFunc(all, SecondCopy.demanded) {
		return true
	}
	return slices.ContainsFunc(all, SecondCopy.Wanted) && len(c.Keepers(s.GUID)) > 0
}

// SecondCopy is the setting for mail on a server that a virtual server took; zero: none did.
func (c *Configuration) SecondCopy(server, taker GUID) SecondCopy {
	s, _ := c.ServerByGUID(server)
	group, _ := c.Group(s.Spec.GetRoutingGroup())
	v, _ := c.VirtualServerByGUID(taker)
	return secondCopyOf(group.Name, c.Organization().Spec.GetSecondCopy(), group.Spec.GetSecondCopy(), v.Spec.GetSecondCopy())
}

// SecondCopies are the settings for all mail on a server.
func (c *Configuration) SecondCopies(s Server) []SecondCopy {
	all := []SecondCopy{c.SecondCopy(s.GUID, GUID{})}
	for _, v := range c.virtualServersOf[s.Name] {
		all = append(all, c.SecondCopy(s.GUID, v.GUID))
	}
	return all
}

// secondCopyOf lays settings over the defaults of a group, the Organization's first and the most specific last.
func secondCopyOf(group string, sets ...*directoryv1.SecondCopy) SecondCopy {
	out := SecondCopy{Mode: directoryv1.SecondCopyMode_SECOND_COPY_MODE_PREFER, TakeOverAfter: 15 * time.Minute, KeptIn: []string{group}, optional: true}
	for i, set := range sets {
		if set.GetMode() != directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED {
			out.Mode = set.GetMode()
			out.optional = i == 0 && !out.Required()
		}
		out.TakeOverAfter = cmp.Or(set.GetTakeOverAfter().AsDuration(), out.TakeOverAfter)
		out.InsideOnly = out.InsideOnly || set.GetInsideOnly()
		if len(set.GetKeptIn()) > 0 {
			out.KeptIn = set.GetKeptIn()
			out.placed = true
		}
	}
	return out
}

// placementOf is the setting by which the keepers of a server are chosen. takers are the settings of its virtual servers.
// Copies stay out of the perimeter by default. The exceptions are copies that an administrator has both switched on and
// placed, and a server that would refuse mail without them.
func placementOf(group string, organization, ofGroup *directoryv1.SecondCopy, takers []*directoryv1.SecondCopy) SecondCopy {
	out := secondCopyOf(group, organization, ofGroup)
	required := out.Required()
	hasMode := cmp.Or(organization.GetMode(), ofGroup.GetMode()) != directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED
	for _, set := range takers {
		required = required || set.GetMode() == directoryv1.SecondCopyMode_SECOND_COPY_MODE_REQUIRE
		hasMode = hasMode || set.GetMode() != directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED
	}
	mayUsePerimeter := required || hasMode && out.placed
	out.InsideOnly = out.InsideOnly || !mayUsePerimeter
	return out
}

func (c *Configuration) placement(s Server) SecondCopy {
	group, _ := c.Group(s.Spec.GetRoutingGroup())
	var takers []*directoryv1.SecondCopy
	for _, v := range c.virtualServersOf[s.Name] {
		takers = append(takers, v.Spec.GetSecondCopy())
	}
	return placementOf(group.Name, c.Organization().Spec.GetSecondCopy(), group.Spec.GetSecondCopy(), takers)
}

// keepersInGroup bounds the streams of a server.
const keepersInGroup = 4

// Keepers are the servers that may keep second copies for one, the preferred first. Each
// begins with another, so that all keep about as much. Drained ones count only if there is no other,
// and those that leave never do.
// A perimeter server keeps the mail of the inside only where [placementOf] allows it, and without keptIn only as the last resort.
func (c *Configuration) Keepers(server GUID) []Server {
	self, ok := c.ServerByGUID(server)
	if !ok {
		return nil
	}
	setting := c.placement(self)
	perimeterToo := self.Spec.GetPerimeter() || setting.placed
	keepers := c.bestKeepers(self, perimeterToo)
	if len(keepers) == 0 {
		return c.bestKeepers(self, true)
	}
	return keepers
}

func (c *Configuration) bestKeepers(self Server, perimeterToo bool) []Server {
	if keepers := c.keepers(self, perimeterToo, false); len(keepers) > 0 {
		return keepers
	}
	return c.keepers(self, perimeterToo, true)
}

func (c *Configuration) keepers(self Server, perimeterToo, drainedToo bool) []Server {
	var keepers []Server
	setting := c.placement(self)
	for place, group := range setting.KeptIn {
		ring := slices.DeleteFunc(slices.Clone(c.Servers()), func(s Server) bool {
			return s.Spec.GetRoutingGroup() != group || setting.wrongSide(s.Spec, self.Spec) != "" || s.Spec.GetPerimeter() && !perimeterToo
		})
		var first int
		if group == self.Spec.GetRoutingGroup() {
			ring, first = ringAfter(self, ring)
		} else {
			first = c.guestsBefore(self, group, place)
		}
		ring = slices.DeleteFunc(ring, func(s Server) bool {
			return lostTogether(s.Spec, self.Spec) || Leaves(s.Spec) || !drainedToo && c.DrainOf(s) != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
		})
		for i := range min(len(ring), keepersInGroup) {
			keepers = append(keepers, ring[(first+i)%len(ring)])
		}
	}
	return keepers
}

// ringAfter puts a group in a circle by failure domain and name, and opens it at self. A step
// as long as the largest domain leads everybody out of his own, and to another server: first is
// the place of that one among those of other domains.
func ringAfter(self Server, group []Server) (ring []Server, first int) {
	slices.SortStableFunc(group, func(a, b Server) int { return cmp.Compare(failureDomain(a.Spec), failureDomain(b.Spec)) })
	at := slices.IndexFunc(group, func(s Server) bool { return s.GUID == self.GUID })
	step := 1
	own := 1
	sizes := map[string]int{}
	for i, s := range group {
		if d := failureDomain(s.Spec); d != "" {
			sizes[d]++
			step = max(step, sizes[d])
		}
		if i > at && lostTogether(s.Spec, self.Spec) {
			own++
		}
	}
	return slices.Concat(group[at+1:], group[:at]), step - own
}

// guestsBefore counts the servers of other groups, before self by name, that have a group at
// that place of their keptIn.
func (c *Configuration) guestsBefore(self Server, group string, place int) (n int) {
	for _, s := range c.Servers() {
		if s.Name < self.Name && s.Spec.GetRoutingGroup() != group && sameSide(s.Spec, self.Spec) &&
			slices.Index(c.SecondCopy(s.GUID, GUID{}).KeptIn, group) == place {
			n++
		}
	}
	return n
}

func failureDomain(s *directoryv1.Server) string {
	return strings.ToLower(strings.TrimSpace(s.GetFailureDomain()))
}

func lostTogether(a, b *directoryv1.Server) bool {
	return failureDomain(a) != "" && failureDomain(a) == failureDomain(b)
}

// wrongSide returns "" if a keeper is on a side of the perimeter on which it may have an owner's mail.
// Otherwise it describes the server that is needed.
func (s SecondCopy) wrongSide(keeper, owner *directoryv1.Server) string {
	switch {
	case !sameSide(keeper, owner):
		return " with the same hashedRecipients"
	case s.InsideOnly && keeper.GetPerimeter() && !owner.GetPerimeter():
		return " that is not in the perimeter (see secondCopy.insideOnly)"
	}
	return ""
}

// sameSide keeps the mail of the inside from the perimeter.
func sameSide(a, b *directoryv1.Server) bool {
	return a.GetHashedRecipients() == b.GetHashedRecipients()
}
