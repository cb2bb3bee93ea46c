package codec

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	spoolv1 "github.com/postroad/postroad/proto/postroad/spool/v1"
)

// EnvelopeItems counts the fields of an encoded envelope at all depths, up to any damage. Two octets can
// decode to hundreds, so an envelope that a user has written is counted before it is decoded.
func EnvelopeItems(b []byte) int { return items((&spoolv1.Envelope{}).ProtoReflect().Descriptor(), b) }

func items(of protoreflect.MessageDescriptor, b []byte) (count int) {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		count++
		if f := of.Fields().ByNumber(number); f != nil && f.Message() != nil && kind == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			inner, _ := protowire.ConsumeBytes(b[tag:])
			count += items(f.Message(), inner)
		}
		b = b[size:]
	}
	return count
}
