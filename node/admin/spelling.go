package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// spelled corrects the names in a request before it is handled or passed on, so that all behind
// it may compare them exactly.
func (s *Server) spelled(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	s.spellRequest(req)
	return next(ctx, req)
}

func (s *Server) spellRequest(req any) {
	if m, ok := req.(proto.Message); ok {
		s.spellServers(m.ProtoReflect())
	}
	connectors := drainKinds[1:]
	switch r := req.(type) {
	case *linkstatev1.WatchRequest:
		r.Connector = s.spell(r.Connector, connectors...)
	case *nodev1.ObjectsRequest:
		r.Name = s.spell(r.Name, r.Kind)
	case *queuev1.DequeueRequest:
		r.Connector = s.spell(r.Connector, directory.KindSMTPConnector)
	case *queuev1.MessagesRequest:
		r.Queue = strings.ToLower(r.Queue)
	case *queuev1.RetryRequest:
		r.Queue = strings.ToLower(r.Queue)
	case *queuev1.ActRequest:
		for i, id := range r.Queues {
			r.Queues[i] = strings.ToLower(id)
		}
		if strings.Contains(r.GetLike().GetConnector(), "/") { // else it is a pattern, of any letter case
			r.Like.Connector = s.spell(r.Like.Connector, connectors...)
		}
		r.To = s.spellWay(r.To)
	case *topologyv1.ResolveRequest:
		r.VirtualServer = s.spell(r.VirtualServer, directory.KindVirtualServer)
	case *topologyv1.DrainRequest:
		switch r.Kind {
		case "":
			r.Kind, r.Name = s.spellDrained(r.Kind, r.Name, drainKinds[:])
		case anyConnector:
			r.Kind, r.Name = s.spellDrained(r.Kind, r.Name, connectors)
		default:
			r.Name = s.spell(r.Name, r.Kind)
		}
	case *topologyv1.WhatIfRequest:
		for i, name := range r.Degraded {
			r.Degraded[i] = s.spell(name, connectors...)
		}
		for _, c := range r.Costs {
			c.Connector = s.spell(c.Connector, connectors...)
		}
		for _, d := range r.Drains {
			d.Name = s.spell(d.Name, drainKinds[:]...)
		}
	}
}

// spellServers corrects the fields that name a server in every request that has them.
func (s *Server) spellServers(m protoreflect.Message) {
	for _, field := range []protoreflect.Name{"node", "node_a", "node_b", "server", "from"} {
		if fd := m.Descriptor().Fields().ByName(field); fd != nil && m.Has(fd) {
			if name, ok := m.Get(fd).Interface().(string); ok {
				m.Set(fd, protoreflect.ValueOfString(s.spell(name, directory.KindServer)))
			}
		}
	}
}

// spellDrained keeps the kind of "Kind/name": connectors of two kinds may have one name.
func (s *Server) spellDrained(kind, name string, kinds []string) (string, string) {
	if i := slices.IndexFunc(kinds, func(k string) bool { return directory.TrimKind(k, name) != name }); i >= 0 {
		kind = kinds[i]
	}
	return kind, s.spell(name, kinds...)
}

// serversMeant returns the server with a name, or else the servers of the routing group with that name. It returns
// none if neither exists.
func (s *Server) serversMeant(typed string) ([]string, error) {
	if name, ok := s.known(typed, directory.KindServer); ok {
		return []string{name}, nil
	}
	group, ok := s.known(typed, directory.KindRoutingGroup)
	if !ok {
		return nil, nil
	}
	servers := layout.Layout(s.serverObjects()).ServersIn(group)
	if len(servers) == 0 {
		return nil, status.Errorf(codes.InvalidArgument, "the routing group %s has no server", group)
	}
	return servers, nil
}

// otherMeanings warns if a name was taken for a "server" or a "connector", and could mean other servers too.
func (s *Server) otherMeanings(typed, taken string) (warnings []string) {
	meant, _ := s.serversMeant(taken + "/" + typed) // none for a connector
	for _, kind := range []string{directory.KindServer, directory.KindRoutingGroup} {
		if servers, _ := s.serversMeant(kind + "/" + typed); len(servers) > 0 && !slices.Equal(servers, meant) {
			warnings = append(warnings, fmt.Sprintf("%q is taken as the %s; write %s/%[1]s to mean %[4]s", typed, taken, kind, strings.Join(servers, ", ")))
		}
	}
	return warnings
}

// spellDown corrects the names of the objects that are supposed to be down, and writes servers, also those of a routing
// group, as "Server/NAME". A connector goes before a server of the same name.
func (s *Server) spellDown(req *topologyv1.WhatIfRequest) (down, warnings []string, err error) {
	for _, typed := range req.GetDown() {
		connector, isConnector := s.known(typed, drainKinds[1:]...)
		isNew := slices.ContainsFunc(req.GetObjects(), func(o *directoryv1.Object) bool {
			return o.GetMetadata().GetName() == typed && slices.Contains(drainKinds[1:], directory.KindOf(o))
		})
		if isConnector || isNew {
			down, warnings = append(down, connector), append(warnings, s.otherMeanings(typed, "connector")...)
			continue
		}
		servers, err := s.serversMeant(typed)
		if err != nil {
			return nil, nil, err
		}
		if len(servers) == 0 { // The what-if words the error.
			down = append(down, typed)
		}
		for _, name := range servers {
			down = append(down, directory.KindServer+"/"+name)
		}
		if _, isServer := s.known(typed, directory.KindServer); isServer {
			warnings = append(warnings, s.otherMeanings(typed, "server")...)
		}
	}
	return down, warnings, nil
}

// spellWay corrects where mail is redirected to; a host stays as it is.
func (s *Server) spellWay(to string) string {
	switch word, name, _ := strings.Cut(to, ":"); {
	case strings.EqualFold(to, "auto"):
		return "auto"
	case name != "" && strings.EqualFold(word+":", directory.ConnectorPrefix):
		return directory.ConnectorPrefix + s.spell(name, drainKinds[1:]...)
	case strings.Contains(to, "/"):
		return directory.ConnectorPrefix + s.spell(to, drainKinds[1:]...)
	}
	return to
}

// spell gives "name" or "Kind/name", in any letter case, as the object of one of the kinds is
// called. What the node does not know stays.
func (s *Server) spell(typed string, kinds ...string) string {
	name, _ := s.known(typed, kinds...)
	return name
}

// known is [Server.spell], and reports whether the object exists.
func (s *Server) known(typed string, kinds ...string) (found string, exists bool) {
	found = typed
	for _, kind := range kinds {
		name := directory.TrimKind(kind, typed)
		for _, known := range s.cfg.Catalog.Names(kind) {
			if known == name {
				return name, true
			}
			if strings.EqualFold(known, name) {
				found, exists = known, true
			}
		}
	}
	return found, exists
}

// inAnyCase does something with an object in etcd, under its right name if it has none as typed.
// The catalog is not asked: it may not have the object yet.
func (s *Server) inAnyCase(ctx context.Context, kind, name string, do func(name string) error) error {
	name = directory.TrimKind(kind, name)
	err := do(name)
	if errors.Is(err, directory.ErrNotFound) {
		right, err := s.cfg.Directory.Spelling(ctx, kind, name)
		if err != nil {
			return err // the object may well exist
		}
		if right != "" {
			return do(right)
		}
	}
	return err
}
