package etcd

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
)

// Recall returns the record that this node has left with a member. Only `postroad etcd` keeps such records.
func (d *Directory) Recall(ctx context.Context) ([]byte, error) {
	ctx, cancel := d.line.within(context.WithValue(ctx, saltless{}, true), d.requestTimeout)
	defer cancel()
	resp, err := changev1.NewWitnessServiceClient(d.client.ActiveConnection()).Recall(ctx, &changev1.RecallRequest{})
	return resp.GetRecord(), err
}

// Remember replaces that record.
func (d *Directory) Remember(ctx context.Context, record []byte) error {
	ctx, cancel := d.line.within(context.WithValue(ctx, saltless{}, true), d.requestTimeout)
	defer cancel()
	_, err := changev1.NewWitnessServiceClient(d.client.ActiveConnection()).Remember(ctx, &changev1.RememberRequest{Record: record})
	return err
}

// IsWitness reports whether the member at the other end of a stream keeps such records, as members do since 0.6.0.
// A connection to several members may give the question to another member, whose answer proves nothing.
func IsWitness(ctx context.Context, conn grpc.ClientConnInterface, stream grpc.ClientStream) bool {
	var asked peer.Peer
	_, err := changev1.NewWitnessServiceClient(conn).Recall(context.WithValue(ctx, saltless{}, true), &changev1.RecallRequest{}, grpc.Peer(&asked))
	member, known := peer.FromContext(stream.Context())
	return err == nil && known && asked.Addr.String() == member.Addr.String()
}
