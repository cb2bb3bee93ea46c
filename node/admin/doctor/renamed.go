package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Codes of the checks about the names of hosts.
const (
	NameUnresolved = "name-unresolved"
	RenameLeft     = "rename-unfinished"
)

// Unresolved returns the finding for a server whose name a node cannot look up.
func Unresolved(name, host string) Finding {
	return Finding{Code: NameUnresolved, Result: Warn, Object: server(name), DependsOn: []string{host},
		Text: fmt.Sprintf("The name %s does not resolve. Nodes that remember its address keep working, but a new host cannot reach it.", host),
		Cure: "Put the name into DNS or /etc/hosts. If the host has a new name, write that into fqdn and any addresses of its Server, " +
			"and run doctor again to see what is left.",
		Paste: patchCommand(server(name), "fqdn=NEW-NAME"),
		InPod: advise("The name exists only while its pod does. Check that the pod runs, and that the cluster's DNS works.")}
}

// OldCertificate returns the finding for a node whose certificate lacks the fqdn of its Server.
func OldCertificate(name, fqdn string, names []string) Finding {
	return Finding{Code: RenameLeft, Result: Warn, Object: server(name), DependsOn: []string{Etcd + " " + name},
		Text: fmt.Sprintf("The host is called %s, but the node's certificate is still for %s. A renewal keeps those names.", fqdn, strings.Join(names, ", ")),
		Cure: rejoinCure, Paste: "postroadctl node add " + shellWord(name)}
}

const rejoinCure = "Make a new token with this command, and run the line that it prints on that host. The host keeps its mail and its data."

// renamed finds the members that `init` or `join` has set up under a name that their Server no longer has.
func (c ClusterFacts) renamed() (found []Finding) {
	for _, m := range c.Members {
		i := slices.IndexFunc(c.Servers, func(o *directoryv1.Object) bool { return o.GetMetadata().GetName() == m.GetName() })
		host := withoutPort(m.GetAddress())
		if _, err := netip.ParseAddr(host); i < 0 || err == nil || onLoopback(m) || m.GetRenewal().GetSignedBy() == "" {
			continue
		}
		spec := c.Servers[i].GetServer()
		if strings.EqualFold(host, withoutPort(directory.AdminAddress(spec))) || strings.EqualFold(host, spec.GetFqdn()) {
			continue
		}
		found = append(found, Finding{Code: RenameLeft, Result: Warn, Object: memberObject(m), Nodes: []string{m.GetName()},
			Text: fmt.Sprintf("The host is called %s, but its member of etcd still has the name %s in etcd.env, in its certificate and in "+
				"etcd's list of members. New hosts are given that name, and cannot use the member once the name is gone from DNS.", spec.GetFqdn(), host),
			Cure: rejoinCure, Paste: "postroadctl node add " + shellWord(m.GetName()) + " --etcd"})
	}
	return found
}

func withoutPort(address string) string {
	return strings.Trim(address[:max(0, strings.LastIndex(address, ":"))], "[]")
}
