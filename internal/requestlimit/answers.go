package requestlimit

import (
	"fmt"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// BoundAnswers makes a client refuse a message that has more octets than maxMessage, or whose
// [Weight] is more than maxWeight. Another node may be compromised, and then chooses its answers.
func BoundAnswers(maxMessage, maxWeight int64) grpc.DialOption {
	return grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(int(min(maxMessage, math.MaxInt32))),
		grpc.ForceCodecV2(weighing{encoding.GetCodecV2(grpcproto.Name), maxWeight}))
}

type weighing struct {
	encoding.CodecV2
	most int64
}

func (w weighing) Unmarshal(data mem.BufferSlice, into any) error {
	whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	answer := into.(proto.Message)
	weight, err := Weight(answer.ProtoReflect().Descriptor(), whole.ReadOnlyData())
	if err != nil {
		return err
	}
	if weight > w.most {
		return fmt.Errorf("the answer would take %d MiB of memory, and at most %d MiB are allowed", weight>>20, w.most>>20)
	}
	return proto.Unmarshal(whole.ReadOnlyData(), answer)
}
