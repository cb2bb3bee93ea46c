package essential

import (
	"context"
	"net"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// FindMember returns the etcd member on the host of a server, or nil. objs must include all Servers.
//
// Members that were set up by hand have names of their own, so it also compares addresses, and may ask DNS until ctx ends.
// An address that several servers share says nothing about whose member is there.
func FindMember(ctx context.Context, members []*directoryv1.Member, server *directory.Object, objs []*directory.Object) *directoryv1.Member {
	name := server.GetMetadata().GetName()
	others := slices.DeleteFunc(slices.Clone(objs), func(o *directory.Object) bool { return o.GetServer() == nil || o.GetMetadata().GetName() == name })
	members = slices.DeleteFunc(slices.Clone(members), func(m *directoryv1.Member) bool {
		return slices.ContainsFunc(others, func(o *directory.Object) bool { return o.GetMetadata().GetName() == m.GetName() })
	})
	sharesAddress := slices.ContainsFunc(others, func(o *directory.Object) bool { return hostOf(o) == hostOf(server) })
	if named := MemberOf(members, name, nil); named != nil || len(members) == 0 || sharesAddress {
		return named
	}
	addresses, _ := net.DefaultResolver.LookupHost(ctx, hostOf(server)) // the name of a lost host may be gone too
	return MemberOf(members, name, append(addresses, hostOf(server), server.GetServer().GetFqdn()))
}

func hostOf(server *directory.Object) string {
	host, _, _ := net.SplitHostPort(directory.AdminAddress(server.GetServer()))
	return host
}

// MemberOf finds the etcd member of a server: the one with its name, or else the only one at an
// address of its host. It returns nil if there is none.
func MemberOf(members []*directoryv1.Member, server string, hosts []string) *directoryv1.Member {
	var there []*directoryv1.Member
	for _, m := range members {
		if strings.EqualFold(m.GetName(), server) {
			return m
		}
		host := strings.Trim(m.GetAddress()[:max(0, strings.LastIndex(m.GetAddress(), ":"))], "[]")
		if slices.ContainsFunc(hosts, func(h string) bool { return strings.EqualFold(h, host) }) {
			there = append(there, m)
		}
	}
	if len(there) != 1 {
		return nil
	}
	return there[0]
}
