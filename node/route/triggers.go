package route

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/routing"
)

// triggers lists the differences between the inputs of two routing tables, which tell an administrator why the second
// table was built. The revision of the directory (the cluster's configuration) comes first. The routing groups (sets of
// servers), the servers and the connectors (one-way routes for mail) follow. The list is cut after maxLines lines.
// [History.Note] calls triggers for each table except the first.
func triggers(before, after *snapshot) []string {
	var out boundedLines
	if was, is := before.config.Revision(), after.config.Revision(); was != is {
		out.add(fmt.Sprintf(string(phrase.NewRevision), is, was))
	}
	ignoreChange := func(_, _ *routing.Group) string { return "" }
	addDifferences(&out, "group", before.topology.Groups, after.topology.Groups, identifyGroup, ignoreChange)
	addDifferences(&out, "server", before.topology.Servers, after.topology.Servers, identifyServer, describeServerChange)
	addDifferences(&out, "connector", before.topology.Connectors, after.topology.Connectors, identifyConnector,
		func(was, is *routing.Connector) string {
			// A connector can have many changes of its bridgeheads, so these are added directly.
			for _, change := range after.describeBridgeheadChanges(was, is) {
				out.add("connector " + is.Name + ": " + change)
			}
			return describeConnectorChange(was, is)
		})
	return out.lines()
}

// These functions return the GUID and the name of an object for addDifferences.

func identifyGroup(g *routing.Group) (routing.GUID, string)         { return g.GUID, g.Name }
func identifyServer(s *routing.Server) (routing.GUID, string)       { return s.GUID, s.Name }
func identifyConnector(c *routing.Connector) (routing.GUID, string) { return c.GUID, c.Name }

// addDifferences compares two lists of objects of one kind by GUID. It adds a line for each object that is new or gone, and
// for each remaining object for which describeChange returns a text.
func addDifferences[T any](out *boundedLines, kind string, before, after []T, identify func(*T) (routing.GUID, string), describeChange func(was, is *T) string) {
	unmatched := make(map[routing.GUID]*T, len(before))
	for i := range before {
		guid, _ := identify(&before[i])
		unmatched[guid] = &before[i]
	}
	for i := range after {
		guid, name := identify(&after[i])
		was := unmatched[guid]
		delete(unmatched, guid)
		if was == nil {
			out.add(kind + " " + name + ": new")
		} else if change := describeChange(was, &after[i]); change != "" {
			out.add(kind + " " + name + ": " + change)
		}
	}
	for i := range before {
		guid, name := identify(&before[i])
		if unmatched[guid] != nil {
			out.add(kind + " " + name + ": gone")
		}
	}
}

// describeServerChange returns the most important change of a server, or "" if nothing that affects routing has changed.
//
// A server is Up until it is declared down, so an Up server can also be Unheard. Unheard without a Reason means that the
// server has not reported to the cluster yet. Unheard with a Reason means that this server cannot connect to its mail port.
func describeServerChange(was, is *routing.Server) string {
	switch {
	case was.Up && !is.Up:
		return cmp.Or(is.Reason, "down")
	case !was.Up && is.Up:
		return "up"
	case was.Refusal != is.Refusal && is.Refusal == "":
		return "takes mail again"
	case was.Refusal != is.Refusal:
		return "refuses mail: " + is.Refusal
	case was.Drain != is.Drain && is.Drain == routing.DrainNone:
		return "no longer drained"
	case was.Drain != is.Drain:
		return "drained (" + describeDrain(is.Drain) + ")"
	case is.GroupDrain && !was.GroupDrain:
		return "drained only with its routing group"
	case was.GroupDrain && !is.GroupDrain:
		return "drained (hard) by itself"
	case !was.SlowDisk && is.SlowDisk:
		return "its disk is slow"
	case was.SlowDisk && !is.SlowDisk:
		return "its disk is no longer slow"
	case was.Group != is.Group:
		return "in another group"
	case was.Unheard && !is.Unheard && was.Reason != "":
		return "takes connections again"
	case was.Unheard && !is.Unheard:
		return "heard of for the first time"
	case !was.Unheard && is.Unheard:
		return cmp.Or(is.Reason, "no longer heard of")
	}
	return ""
}

// describeConnectorChange returns the most important change of a connector's settings, or "" if there is none. It ignores
// the bridgeheads, which describeBridgeheadChanges covers. A target is a routing group to which the connector leads, with
// a cost.
func describeConnectorChange(was, is *routing.Connector) string {
	withoutBridgeheads := func(connector routing.Connector) routing.Connector {
		connector.Bridgeheads = nil
		return connector
	}
	if reflect.DeepEqual(withoutBridgeheads(*was), withoutBridgeheads(*is)) {
		return ""
	}
	hasOneTarget := len(was.Targets) == 1 && len(is.Targets) == 1
	switch {
	case !was.Disabled && is.Disabled:
		return "disabled"
	case was.Disabled && !is.Disabled:
		return "enabled"
	case hasOneTarget && was.Targets[0].Group != is.Targets[0].Group:
		return "leads to another group"
	case hasOneTarget && was.Targets[0].Cost != is.Targets[0].Cost:
		return "cost " + strconv.Itoa(is.Targets[0].Cost) + ", was " + strconv.Itoa(was.Targets[0].Cost)
	}
	return "configured otherwise"
}

// describeBridgeheadChanges compares the bridgeheads of a connector, which are the servers that send over it. It returns a
// line for each bridgehead that was added or removed, or that reports another state of its link. s supplies the names
// of the servers, so a server that has left the configuration appears as its GUID.
func (s *snapshot) describeBridgeheadChanges(before, after *routing.Connector) []string {
	unmatched := make(map[routing.GUID]*routing.Bridgehead, len(before.Bridgeheads))
	for i := range before.Bridgeheads {
		unmatched[before.Bridgeheads[i].Server] = &before.Bridgeheads[i]
	}
	var changes []string
	for i := range after.Bridgeheads {
		is := &after.Bridgeheads[i]
		was := unmatched[is.Server]
		delete(unmatched, is.Server)
		switch {
		case was == nil:
			changes = append(changes, s.serverName(is.Server)+" became a bridgehead")
		case was.Up && !is.Up:
			changes = append(changes, "down at "+s.serverName(is.Server)+", which cannot send to the next hop: "+cmp.Or(is.Reason, "no reason given"))
		case !was.Up && is.Up:
			changes = append(changes, "up at "+s.serverName(is.Server))
		case was.Degraded != is.Degraded:
			changes = append(changes, describeDegraded(is, s.serverName(is.Server)))
		case was.Damped != is.Damped:
			// Only a link that is down can be damped (kept down because it flaps), so this link is down in both tables.
			// The change matters because routing still uses a damped link as a last resort.
			changes = append(changes, "down at "+s.serverName(is.Server)+" otherwise: "+cmp.Or(is.Reason, "no reason given"))
		}
	}
	for i := range before.Bridgeheads {
		if server := before.Bridgeheads[i].Server; unmatched[server] != nil {
			changes = append(changes, s.serverName(server)+" is no longer a bridgehead")
		}
	}
	return changes
}

// describeDegraded words the new verdict of a bridgehead on its link.
func describeDegraded(b *routing.Bridgehead, server string) string {
	switch b.Degraded {
	case routing.NotDegraded:
		return "no longer degraded at " + server
	case routing.DegradedOnTrial:
		return "on trial at " + server
	}
	return "degraded at " + server + ": " + cmp.Or(b.Reason, "no reason given")
}
