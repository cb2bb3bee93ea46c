package changes

import (
	"context"

	"google.golang.org/grpc"

	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
)

// Unserved reports whether etcd answers and none of its members makes changes for nodes. The
// members are then too old to let the nodes of a strict organisation do their duties.
func (c Client) Unserved(ctx context.Context) bool {
	served, err := c.Call(ctx, func(ctx context.Context, conn grpc.ClientConnInterface, answered func()) error {
		stream, err := changev1.NewChangeServiceClient(conn).Change(ctx)
		if err != nil {
			return err
		}
		if _, err = stream.Recv(); err == nil {
			answered()
		}
		return err
	})
	return err == nil && !served
}
