package requestlimit

import (
	"bytes"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/budget"
)

// call holds the memory of the messages that one handler has received.
type call struct {
	server *Server
	conn   *meteredConn
	claim  *budget.Claim
	kept   int64 // the weight of the messages that the handler has
}

// receive gets the next message from gRPC as octets, and decodes it once its memory is claimed.
func (c *call) receive(next func(any) error, into any) error {
	if !c.server.cfg.Collects {
		c.kept = 0
		_ = c.hold(0) // less memory is never refused while the call lasts
	}
	var raw undecoded
	c.conn.change(func() {
		c.conn.receiving++
		c.conn.collected += c.kept
	})
	err := next(&raw)
	c.conn.change(func() {
		c.conn.receiving--
		c.conn.collected -= c.kept
		c.conn.buffered = max(c.conn.buffered-int64(raw.Len()), 0)
	})
	defer raw.Free()
	if err != nil {
		return err
	}
	if err := c.hold(2 * int64(raw.Len())); err != nil {
		return err
	}
	whole := raw.MaterializeToBuffer(mem.DefaultBufferPool())
	defer whole.Free()
	wire := whole.ReadOnlyData()
	if isCompressed(wire) {
		if wire, err = c.inflate(wire); err != nil {
			return err
		}
	}
	return c.decode(wire, into.(proto.Message))
}

func (c *call) inflate(compressed []byte) ([]byte, error) {
	limit := int64(c.server.cfg.MaxMessage)
	size, err := InflatedSize(bytes.NewReader(compressed), limit)
	if err != nil {
		return nil, unreadable(err)
	}
	if size > limit {
		return nil, status.Errorf(codes.ResourceExhausted, "the request is larger than %d MiB after decompression; send it in parts", limit>>20)
	}
	if err := c.hold(2*int64(len(compressed)) + size); err != nil {
		return nil, err
	}
	return inflate(compressed, size)
}

func (c *call) decode(wire []byte, into proto.Message) error {
	weight, err := Weight(into.ProtoReflect().Descriptor(), wire)
	if err != nil {
		return unreadable(err)
	}
	c.kept += weight
	if most := c.server.cfg.Memory.Most(); c.kept > most {
		return status.Errorf(codes.ResourceExhausted,
			"the request would take more than %d MiB when it is decoded, which is a quarter of the node's memory; send it in parts, or give the node more memory", most>>20)
	}
	if err := c.hold(2 * int64(len(wire))); err != nil {
		return err
	}
	if err := proto.Unmarshal(wire, into); err != nil {
		return unreadable(err)
	}
	return nil
}

// hold claims memory for buffers, and twice the weight of the messages, because handlers copy them.
func (c *call) hold(buffers int64) error {
	if err := c.claim.Resize(max(buffers+2*c.kept-c.server.free(), 0)); err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// unreadable has the code that gRPC itself gives.
func unreadable(err error) error {
	return status.Errorf(codes.Internal, "the request is no valid protocol buffer: %v", err)
}

// undecoded is a message as it came.
type undecoded struct{ mem.BufferSlice }

// codec encodes as usual, and leaves decoding to [call.receive].
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(grpcproto.Name)} }

func (codec) Unmarshal(data mem.BufferSlice, into any) error {
	raw := into.(*undecoded)
	raw.Free() // gRPC decodes a second message of a unary call before it refuses it
	data.Ref()
	raw.BufferSlice = data
	return nil
}
