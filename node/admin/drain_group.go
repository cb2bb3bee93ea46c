package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// checkGroupDrain refuses the drain of a routing group while a node would ignore it. The review warns of nodes that do
// not answer, because a site that has failed must be drainable too.
func checkGroupDrain(group *directoryv1.Object, nodes []*nodev1.StatusResponse) error {
	gaps := vocabulary.GapsOf(vocabulary.Novelties([]directory.Change{{After: group}}), nodes)
	if len(gaps) == 0 {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "nothing was drained, because the version of these nodes cannot drain a routing group: %s; "+
		"upgrade them first, or run `postroadctl node drain` for each server of %s", strings.Join(gaps[0].Nodes, ", "), group.GetMetadata().GetName())
}

// stopsWith begins to ask what stops with the servers of a routing group. The result waits for the warnings.
func (s *Server) stopsWith(ctx context.Context, servers []string, mode directoryv1.DrainMode) func() []string {
	if len(servers) == 0 {
		return func() []string { return nil }
	}
	answer := make(chan []string, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, spared(ctx, time.Minute)/2) // The change itself needs time too.
		defer cancel()
		facts, _, err := s.stopFacts(ctx, servers)
		if err != nil {
			answer <- []string{"what stops with the routing group is not known: " + status.Convert(err).Message()}
			return
		}
		answer <- facts.GroupPreview(mode == directoryv1.DrainMode_DRAIN_MODE_HARD)
	}()
	return func() []string { return <-answer }
}

// remainingDrains warns of the servers that stay more drained than the changed server or routing group says.
func (s *Server) remainingDrains(ctx context.Context, changed *directoryv1.Object) (warnings []string) {
	name := changed.GetMetadata().GetName()
	if server := changed.GetServer(); server != nil {
		group, _ := s.cfg.Directory.Get(ctx, directory.KindRoutingGroup, server.GetRoutingGroup()) // Without etcd, the change fails too.
		if mode := group.GetRoutingGroup().GetDrain(); mode > server.GetDrain() {
			warnings = append(warnings, fmt.Sprintf("%s stays drained (%s), because its routing group is drained; `postroadctl group undrain %s` ends that drain",
				name, directory.DrainWord(mode), server.GetRoutingGroup()))
		}
	} else if group := changed.GetRoutingGroup(); group != nil {
		for _, o := range s.serverObjects() {
			if mode := o.GetServer().GetDrain(); mode > group.GetDrain() && o.GetServer().GetRoutingGroup() == name {
				warnings = append(warnings, fmt.Sprintf("%[1]s stays drained (%[2]s), because it has a drain of its own; `postroadctl node undrain %[1]s` ends that drain",
					o.GetMetadata().GetName(), directory.DrainWord(mode)))
			}
		}
	}
	return warnings
}
