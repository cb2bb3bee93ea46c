package requestlimit

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Sizes in octets of what generated code makes of a message.
const (
	messageHead = 48
	// entrySize is an element of a list or a map, with the room that these keep for growth.
	entrySize  = 32
	numberSize = 16 // an element of a list of numbers, with that room
	maxDepth   = 100
)

var errTooDeep = errors.New("its messages lie too deep inside each other")

// Weight estimates the memory that a protocol buffer takes when it is decoded, without taking that
// memory. Two octets can stand for a message with a hundred fields, so its length says little.
func Weight(of protoreflect.MessageDescriptor, wire []byte) (int64, error) {
	return scale{}.weigh(of, wire, 0)
}

// scale remembers the size of the struct of each message.
type scale map[protoreflect.MessageDescriptor]int64

func (s scale) weigh(of protoreflect.MessageDescriptor, wire []byte, depth int) (int64, error) {
	if depth > maxDepth {
		return 0, errTooDeep
	}
	weight := s.structSize(of)
	for len(wire) > 0 {
		number, kind, length := protowire.ConsumeField(wire)
		if length < 0 {
			return 0, protowire.ParseError(length)
		}
		encoded := wire[:length]
		wire = wire[length:]
		field := of.Fields().ByNumber(number)
		if field == nil || kind != protowire.BytesType {
			weight += 2 * int64(length) // an unknown field is kept as it came
			if field != nil && field.IsList() {
				weight += numberSize
			}
			continue
		}
		_, _, tag := protowire.ConsumeTag(encoded)
		value, _ := protowire.ConsumeBytes(encoded[tag:])
		if field.Cardinality() == protoreflect.Repeated {
			weight += entrySize
		}
		switch field.Kind() {
		case protoreflect.MessageKind:
			inner, err := s.weigh(field.Message(), value, depth+1)
			if err != nil {
				return 0, err
			}
			weight += inner
		case protoreflect.StringKind, protoreflect.BytesKind:
			weight += int64(length)
		default: // packed numbers, of which each octet can be one
			weight += numberSize * int64(length)
		}
	}
	return weight, nil
}

func (s scale) structSize(of protoreflect.MessageDescriptor) int64 {
	if size, known := s[of]; known {
		return size
	}
	size := int64(messageHead + 24*of.Oneofs().Len())
	for i := range of.Fields().Len() {
		switch field := of.Fields().Get(i); {
		case field.ContainingOneof() != nil:
		case field.IsList() || field.Kind() == protoreflect.BytesKind:
			size += 24
		case field.Kind() == protoreflect.StringKind:
			size += 16
		default:
			size += 8
		}
	}
	s[of] = size
	return size
}
