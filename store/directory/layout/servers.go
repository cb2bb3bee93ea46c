package layout

import (
	"errors"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// MoveServer puts a server into another routing group. It stops being a bridgehead of its old one.
func (l Layout) MoveServer(server, group string) (Edit, error) {
	s, err := l.Find(directory.KindServer, server)
	if err != nil {
		return Edit{}, err
	}
	g, err := l.Find(directory.KindRoutingGroup, group)
	if err != nil || s.GetServer().GetRoutingGroup() == nameOf(g) {
		return Edit{}, err
	}
	var e Edit
	e.change(s, func(o *directory.Object) { o.GetServer().RoutingGroup = nameOf(g) })
	l.keepListening(&e, s, e.Put[0])
	l.keepKeysInside(&e, s, nameOf(g))
	l.noteEmptied(&e, s)
	l.noteNewDrain(&e, s, g)
	return e, l.retire(&e, s)
}

// noteNewDrain says if a move begins or ends the drain that a server has from its routing group.
func (l Layout) noteNewDrain(e *Edit, server, newGroup *directory.Object) {
	oldGroup, _ := l.Find(directory.KindRoutingGroup, server.GetServer().GetRoutingGroup())
	was := directory.EffectiveDrain(server.GetServer(), oldGroup.GetRoutingGroup())
	if is := directory.EffectiveDrain(server.GetServer(), newGroup.GetRoutingGroup()); is != was {
		e.notef("The drain of %s follows its routing group, and changes from %s to %s.", nameOf(server), directory.DrainWord(was), directory.DrainWord(is))
	}
}

// keepListening gives a server that moves its own copy of each virtual server of its old routing group, unless the new
// group has one in its place. Otherwise the move would close the server's ports.
func (l Layout) keepListening(e *Edit, before, after *directory.Object) {
	server := nameOf(before)
	offered := l.After(*e).listenersOf(server)
	sender := l.senderOf(server).Name
	for _, o := range slices.DeleteFunc(l.listenersOf(server), func(o *directory.Object) bool { return !isShared(o) }) {
		v := o.GetVirtualServer()
		if i := slices.IndexFunc(offered, func(other *directory.Object) bool { return directory.Displaces(v, other.GetVirtualServer()) }); i >= 0 {
			e.notef("%s runs %s of its new routing group in place of %s.", server, directory.KeyOf(offered[i]), directory.KeyOf(o))
			l.warnOfLostClients(e, after, o, offered[i])
			continue
		}
		name := l.After(*e).freeName(server+"-"+nameOf(o), directory.KindVirtualServer)
		v.RoutingGroup = ""
		v.DefaultSender = sender == nameOf(o) &&
			!slices.ContainsFunc(offered, func(other *directory.Object) bool { return other.GetVirtualServer().GetDefaultSender() })
		e.Put = append(e.Put, &directory.Object{Metadata: metadata(directory.KindVirtualServer, name), Spec: o.GetSpec()})
		l.extendDevices(e, nameOf(o), name)
		e.notef("%s does not cover routing group %s, so %s gets the copy %s.", directory.KeyOf(o), after.GetServer().GetRoutingGroup(), server, name)
	}
}

// RemoveServer deletes a server with its virtual servers, and takes it out of the lists that name
// it. The Server is deleted last. Mailboxes are not in a Layout, so the caller has to ask for them.
func (l Layout) RemoveServer(server string) (Edit, error) {
	s, err := l.Find(directory.KindServer, server)
	if err != nil {
		return Edit{}, err
	}
	var e Edit
	if err := l.retire(&e, s); err != nil {
		return Edit{}, err
	}
	// The last name stays in a list, and is refused below, because an empty list means all servers.
	without := func(list *[]string) {
		if rest := slices.DeleteFunc(slices.Clone(*list), func(name string) bool { return name == nameOf(s) }); len(rest) > 0 {
			*list = rest
		}
	}
	for _, o := range l.Of(directory.KindMailRule) {
		e.change(o, func(o *directory.Object) { without(&o.GetMailRule().Servers) })
	}
	for _, o := range l.Of(directory.KindDirectorySource) {
		e.change(o, func(o *directory.Object) { without(&o.GetDirectorySource().Servers) })
	}
	for _, o := range l.Of(directory.KindChannel) {
		e.change(o, func(o *directory.Object) { without(&o.GetChannel().Servers) })
	}
	e.Delete = append(l.virtualServersOf(nameOf(s)), s)
	l.releaseDevices(&e)
	l.noteEmptied(&e, s)
	if err := l.unused(e); err != nil {
		return Edit{}, err
	}
	return e, l.keepersRemain(e)
}

// StopVirtualServers ends the SMTP sessions of a server's own virtual servers, each after its current message.
func (l Layout) StopVirtualServers(server string) (e Edit) {
	for _, o := range l.virtualServersOf(server) {
		e.change(o, func(o *directory.Object) { o.GetVirtualServer().State = directoryv1.RunState_RUN_STATE_STOPPED })
	}
	return e
}

// keepersRemain refuses a removal that takes the last keeper from a server that requires second copies.
func (l Layout) keepersRemain(e Edit) error {
	lost, err := l.LostKeepers(e)
	for _, k := range lost {
		if k.Required {
			return errors.New(k.String())
		}
	}
	return err
}

func (l Layout) noteEmptied(e *Edit, leaving *directory.Object) {
	if group := leaving.GetServer().GetRoutingGroup(); len(l.ServersIn(group)) == 1 {
		e.notef("Routing group %s is left without a server. 'postroadctl group remove %s' removes it.", group, group)
	}
}

func (l Layout) virtualServersOf(server string) []*directory.Object {
	return slices.DeleteFunc(l.Of(directory.KindVirtualServer), func(o *directory.Object) bool { return o.GetVirtualServer().GetServer() != server })
}
