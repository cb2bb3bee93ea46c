package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Effects asks what changes of the configuration would do to the ways of mail. It returns nil if no
// change concerns routing. It sends the objects without their revisions, because the node may
// not have seen the latest ones yet.
func Effects(ctx context.Context, conn grpc.ClientConnInterface, changes []*directoryv1.Change) (*topologyv1.WhatIfResponse, error) {
	req := &topologyv1.WhatIfRequest{}
	for _, ch := range changes {
		// Recipients, accounts, devices and mail rules have no part in the map, and secrets are not shown.
		if o := routed(ch); o != nil && o.GetRecipient() == nil && o.GetAccount() == nil && o.GetDevice() == nil &&
			o.GetMailRule() == nil && ch.GetAction() != directoryv1.Action_ACTION_UNCHANGED {
			o = proto.CloneOf(o)
			o.GetMetadata().Revision = 0
			req.Objects = append(req.Objects, o)
		}
		if ch.GetAfter() == nil && ch.GetBefore().GetServer() != nil { // the routes without a server are those of a hard drain
			req.Drains = append(req.Drains, &topologyv1.NewDrain{Name: ch.GetBefore().GetMetadata().GetName()})
		}
	}
	if len(req.Objects)+len(req.Drains) == 0 {
		return nil, nil
	}
	return topologyv1.NewTopologyServiceClient(conn).WhatIf(ctx, req)
}

// routed returns the object after a change. A deleted connector is returned as a disabled one.
func routed(ch *directoryv1.Change) *directoryv1.Object {
	if ch.GetAfter() != nil {
		return ch.GetAfter()
	}
	o := proto.CloneOf(ch.GetBefore())
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_RoutingGroupConnector:
		s.RoutingGroupConnector.Disabled = true
	case *directoryv1.Object_SmtpConnector:
		if s.SmtpConnector.Disabled = true; len(s.SmtpConnector.GetSenders()) > 0 {
			s.SmtpConnector.AddressSpaces = nil // its senders would wait for a disabled one
		}
	case *directoryv1.Object_ForeignConnector:
		s.ForeignConnector.Disabled = true
	default:
		return nil
	}
	return o
}
