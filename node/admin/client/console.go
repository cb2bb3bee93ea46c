package client

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/authority/trust"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// ConsoleSessionLife is how long a session of the web console lasts at most.
const ConsoleSessionLife = 8 * time.Hour

// consoleActions are the calls with which the web console changes something or shows held mail. Their
// permits have no digest, so a compromised node can make any change that these calls can make, short
// of lowering a protection or getting a secret.
var consoleActions = []string{
	directoryv1.DirectoryService_Apply_FullMethodName,
	directoryv1.DirectoryService_ApplyAll_FullMethodName,
	directoryv1.DirectoryService_ApplyLabelled_FullMethodName,
	directoryv1.DirectoryService_ApplyProvisionally_FullMethodName,
	directoryv1.DirectoryService_Confirm_FullMethodName,
	directoryv1.DirectoryService_Delete_FullMethodName,
	directoryv1.DirectoryService_Undo_FullMethodName,
	probev1.ProbeService_Matrix_FullMethodName,
	probev1.ProbeService_TestConnector_FullMethodName,
	queuev1.QueueService_Act_FullMethodName,
	queuev1.QueueService_Preview_FullMethodName,
	queuev1.QueueService_Retry_FullMethodName,
	topologyv1.TopologyService_Drain_FullMethodName,
}

// ConsoleActions returns the methods that a session of the web console needs signed.
func ConsoleActions() []string { return slices.Clone(consoleActions) }

// ConsoleLink asks the node for a link to its web console. A browser cannot sign what it asks the
// node to do, so by signs the console's actions in advance, for that node and one session. by may
// be nil on a socket.
func ConsoleLink(ctx context.Context, conn grpc.ClientConnInterface, by *trust.Identity, now time.Time) (*consolev1.CreateLinkResponse, error) {
	req := &consolev1.CreateLinkRequest{}
	if by != nil {
		s, err := nodev1.NewNodeServiceClient(conn).Status(ctx, &nodev1.StatusRequest{})
		if err != nil {
			return nil, err
		}
		node := trust.Name{Organization: by.Name.Organization, Role: trust.RoleServer, Name: s.GetName()}
		proof, err := by.Delegate(node, consolev1.ConsoleService_CreateLink_FullMethodName, now)
		if err != nil {
			return nil, err
		}
		req.Delegations = map[string][]byte{consolev1.ConsoleService_CreateLink_FullMethodName: proof}
		for _, method := range consoleActions {
			if !by.Name.Role.MayDelegate(method) {
				continue
			}
			permit := trust.Permit{Node: node.String(), Method: method, Session: true}
			// A delegation lasts some minutes beyond the given time, which covers the link's own life.
			if req.Delegations[method], err = by.Sign(permit, now.Add(ConsoleSessionLife)); err != nil {
				return nil, err
			}
		}
	}
	return consolev1.NewConsoleServiceClient(conn).CreateLink(ctx, req)
}
