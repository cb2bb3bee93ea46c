package setup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/bounces"
	"github.com/postroad/postroad/node/admin/client"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// bounceScanTimeout keeps a long queue, or a node that does not start, from delaying a change.
const bounceScanTimeout = 15 * time.Second

// NodeDialer connects to the local node. It is nil where no node runs.
type NodeDialer func() (*grpc.ClientConn, error)

// messages waits for the node, because a container follows its variables while the node is still starting.
func (dial NodeDialer) messages(ctx context.Context, req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
	for {
		page, err := dial.messagesNow(ctx, req)
		if status.Code(err) != codes.Unavailable || !pace.Sleep(ctx, 200*time.Millisecond) {
			return page, err
		}
	}
}

func (dial NodeDialer) messagesNow(ctx context.Context, req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
	if dial == nil {
		return nil, errors.New("no node runs here")
	}
	conn, err := dial()
	if conn == nil {
		return nil, cmp.Or(err, errNoContext)
	}
	defer conn.Close()
	return client.Messages(ctx, conn, req)
}

// BounceWarnings warns of the queued mail that the changes of a dry run would bounce. After the change, that mail has left the queues.
func BounceWarnings(ctx context.Context, d Reader, changes []directory.Change, node NodeDialer) []directory.Problem {
	if !slices.ContainsFunc(changes, bounces.Affects) {
		return nil
	}
	c := &etcdCatalog{ctx: ctx, d: d}
	text := ""
	err := c.readBefore(changes)
	if err == nil {
		scan, cancel := context.WithTimeout(ctx, bounceScanTimeout)
		defer cancel()
		text, err = bounces.Warning(scan, c.configured, bounces.After(c.configured, changes), node.messages)
	}
	if err != nil {
		text = "this change may bounce queued mail, because its routes cannot be checked: " + err.Error()
	}
	if text == "" {
		return nil
	}
	return []directory.Problem{{Rule: text}}
}
