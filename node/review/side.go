package review

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// side is the stored configuration with one side of the changes laid over it. The node's code takes it for its directory.
type side struct {
	stored Stored
	// objects are all but the recipients.
	objects []*directory.Object
	conf    *directory.Configuration
	index         // of the changed recipients
	unread  error // of the first recipient that could not be read
	// listedSenders is the result of [listedSendersOf].
	listedSenders map[string][]directory.Sender
	// fitting caches [side.Fitting].
	fitting map[string][]string

	// live routes as the nodes would now, cluster as they will once the outage has ended, and undrained once all drains have too.
	live, cluster, undrained *simulate.Cluster
}

// readSides builds both sides. After an error they are empty, so that no check finds a difference between them.
func (c *comparison) readSides() error {
	stored := c.request.Stored.Configured()
	var errBefore, errAfter error
	c.before, errBefore = newSide(c.request.Stored, stored, c.changes, func(ch directory.Change) *directory.Object { return ch.Before })
	c.after, errAfter = newSide(c.request.Stored, stored, c.changes, func(ch directory.Change) *directory.Object { return ch.After })
	err := cmp.Or(errBefore, errAfter)
	if err != nil {
		c.before.use(new(directory.Configuration))
		c.after.use(new(directory.Configuration))
	}
	if c.outage = outageIn(c.before.conf, c.request.Links); c.outage.exists() {
		c.before.live = simulate.New(c.before, simulate.Options{Links: c.outage.links})
		c.after.live = simulate.New(c.after, simulate.Options{Links: c.outage.links})
	}
	return err
}

func newSide(stored Stored, configured []*directory.Object, changes []directory.Change, pick func(directory.Change) *directory.Object) (*side, error) {
	s := &side{stored: stored, index: newIndex(), fitting: map[string][]string{}}
	changed := map[directory.Key]bool{}
	for _, ch := range changes {
		key := ch.Key()
		o := pick(ch)
		if key.Kind == directory.KindRecipient {
			s.add(key.Name, o)
			continue
		}
		changed[key] = true
		if o != nil {
			s.objects = append(s.objects, o)
		}
	}
	for _, o := range configured {
		if !changed[directory.KeyOf(o)] {
			s.objects = append(s.objects, o)
		}
	}
	conf, err := directory.NewConfiguration(1, s.objects)
	if err == nil {
		s.use(conf)
	}
	return s, err
}

func (s *side) use(conf *directory.Configuration) {
	s.conf = conf
	s.listedSenders = listedSendersOf(conf.Objects())
	s.cluster = simulate.New(s, simulate.Options{})
	s.live, s.undrained = s.cluster, s.cluster
	if slices.ContainsFunc(s.objects, isDrained) {
		s.undrained = simulate.New(s, simulate.Options{Undrained: true})
	}
}

func isDrained(o *directory.Object) bool {
	return cmp.Or(o.GetServer().GetDrain(), o.GetSmtpConnector().GetDrain(), o.GetForeignConnector().GetDrain(),
		o.GetRoutingGroupConnector().GetDrain(), o.GetRoutingGroup().GetDrain()) != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
}

// serverSpec returns the Server with a name, or nil.
func (s *side) serverSpec(name string) *directoryv1.Server {
	server, _ := s.conf.Server(name)
	return server.Spec
}

func (s *side) Config() *directory.Configuration { return s.conf }

func (s *side) Lookup(addressKey string) (*directory.Object, bool, error) {
	if o, found := s.byAddress[addressKey]; found {
		return o, true, nil
	}
	o, found, err := s.stored.Lookup(addressKey)
	s.unread = cmp.Or(s.unread, err)
	if _, changed := s.byName[o.GetMetadata().GetName()]; changed {
		return nil, false, err
	}
	return o, found, err
}

func (s *side) RecipientByName(name string) (*directory.Object, bool, error) {
	if o, changed := s.byName[name]; changed {
		return o, o != nil, nil
	}
	return s.stored.RecipientByName(name)
}

// GroupsOf takes the unchanged groups from the stored index, and asks the changed ones themselves.
func (s *side) GroupsOf(name string) (groups []string, err error) {
	if indexed, ok := s.stored.(groupIndex); ok {
		if groups, err = indexed.GroupsOf(name); err != nil {
			return nil, err
		}
	}
	groups = slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		_, changed := s.byName[group]
		return changed
	})
	if len(s.groups) == 0 {
		return groups, nil
	}
	member, _, err := s.RecipientByName(name)
	for _, o := range s.groups {
		if hasMember(o.GetRecipient().GetGroup(), member) {
			groups = append(groups, o.GetMetadata().GetName())
		}
	}
	return groups, err
}

func hasMember(group *directoryv1.DistributionGroup, member *directory.Object) bool {
	if member == nil {
		return false
	}
	if slices.Contains(group.GetMembers(), member.GetMetadata().GetName()) {
		return true
	}
	if group.GetFilter() == "" || member.GetRecipient().GetGroup() != nil {
		return false
	}
	q, err := directory.ParseQuery(group.GetFilter())
	return err == nil && q.Fits(member)
}

// Fitting takes the members of an unchanged group from the stored index, and asks the changed recipients themselves.
func (s *side) Fitting(group string) ([]string, error) {
	if members, known := s.fitting[group]; known {
		return members, nil
	}
	o, _, err := s.RecipientByName(group)
	if err != nil {
		return nil, err
	}
	q, err := directory.ParseQuery(o.GetRecipient().GetGroup().GetFilter())
	if err != nil {
		return nil, err
	}
	fits := func(o *directory.Object) bool { return o != nil && o.GetRecipient().GetGroup() == nil && q.Fits(o) }
	members, err := s.storedFitting(group, fits)
	if err != nil {
		return nil, err
	}
	members = slices.DeleteFunc(members, s.isChanged)
	for name, o := range s.byName {
		if fits(o) {
			members = append(members, name)
		}
	}
	slices.Sort(members)
	s.fitting[group] = members
	return members, nil
}

// storedFitting searches all recipients for a changed group, because the index has only one of its two filters.
func (s *side) storedFitting(group string, fits func(*directory.Object) bool) (members []string, err error) {
	if indexed, ok := s.stored.(groupIndex); ok && !s.isChanged(group) {
		members, err = indexed.Fitting(group)
		return slices.Clone(members), err
	}
	err = s.stored.Each(directory.KindRecipient, func(o *directory.Object) error {
		if fits(o) {
			members = append(members, o.GetMetadata().GetName())
		}
		return nil
	})
	return members, err
}

func (s *side) isChanged(recipient string) bool {
	_, changed := s.byName[recipient]
	return changed
}

func (s *side) Revision() int64 { return 1 }
