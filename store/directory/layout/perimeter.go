package layout

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// keepKeysInside is for a server that enters a routing group. A connector without bridgeheads would let
// it send, and so give it the DKIM keys. If it is the group's first server in the perimeter, such a
// connector therefore gets the present servers as its bridgeheads. Only a strict organisation withholds keys.
func (l Layout) keepKeysInside(e *Edit, server *directory.Object, group string) {
	inside := l.ServersIn(group)
	mixed := slices.ContainsFunc(l, func(o *directory.Object) bool {
		return o.GetServer().GetRoutingGroup() == group && directory.Exposed(o.GetServer())
	})
	if !directory.Exposed(server.GetServer()) || len(inside) == 0 || mixed || !slices.ContainsFunc(l, directory.IsStrict) {
		return
	}
	for _, o := range l.sentByAll(group) {
		if o.GetMetadata().GetLabel() == directory.MountedLabel {
			e.notef("%s is in the perimeter, and gets the DKIM keys. To prevent that, write localBridgeheads: [%s] into %s in its mounted file.",
				nameOf(server), strings.Join(inside, ", "), directory.KeyOf(o))
			continue
		}
		e.change(o, func(o *directory.Object) { o.GetSmtpConnector().LocalBridgeheads = slices.Clone(inside) })
		e.notef("%s is in the perimeter, so it does not send over %s, which would give it the DKIM keys. "+
			"To let it send, run 'postroadctl group bridgeheads %s --all --connector %s'.", nameOf(server), directory.KeyOf(o), group, nameOf(o))
	}
}

// notePerimeterAccess says which inside services an exposed server reaches, because the firewall's rules do not show that.
func (l Layout) notePerimeterAccess(e *Edit, server *directory.Object) {
	switch {
	case !directory.Exposed(server.GetServer()):
	case slices.ContainsFunc(l, func(o *directory.Object) bool { return o.GetOrganization().GetForwarding() }):
		e.notef("%s can reach etcd's client port and the issuer through its neighbours, even if the firewall allows only SMTP. "+
			"Nothing else is forwarded for it, and it forwards for no other host.", nameOf(server))
	default:
		e.notef("%s must reach etcd's client port and the issuer's admin port. To let its neighbours forward those connections, "+
			"run 'postroadctl patch Organization forwarding=true', and make a new token.", nameOf(server))
	}
}

// sentByAll returns the SMTP connectors over which every server of a routing group sends.
func (l Layout) sentByAll(group string) []*directory.Object {
	return slices.DeleteFunc(l.Of(directory.KindSMTPConnector), func(o *directory.Object) bool {
		return o.GetSmtpConnector().GetRoutingGroup() != group || len(o.GetSmtpConnector().GetLocalBridgeheads()) > 0
	})
}
