package etcd

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/grpc/metadata"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// RestartMember passes the request on to the member that it names. That member's refusal is a gRPC status.
func (d *Directory) RestartMember(ctx context.Context, req *directoryv1.RestartMemberRequest) error {
	members := d.Members(ctx)
	i := slices.IndexFunc(members, func(m *directoryv1.Member) bool { return m.GetId() != "" && m.GetId() == req.GetId() })
	if i < 0 {
		return fmt.Errorf("member of etcd with the ID %q: %w", req.GetId(), directory.ErrNotFound)
	}
	conn, err := d.client.Dial("https://" + members[i].GetAddress())
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = directoryv1.NewDirectoryServiceClient(conn).RestartMember(ctx, req)
	return err
}

// startedIn returns 0 for a member that cannot be asked to restart.
func startedIn(header metadata.MD) (unixMs int64) {
	for _, value := range header.Get(protocol.StartedKey) {
		unixMs, _ = strconv.ParseInt(value, 10, 64)
	}
	return unixMs
}
