package main

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

// randomNode answers every call of the API with values that it draws from the schema. It therefore reports
// all kinds of faults, including those in fields that are added later. Seed 0 sets only the required fields, and seed 1 sets all.
type randomNode struct{ seed atomic.Int64 }

func (n *randomNode) serve(t *testing.T) string {
	return serveOnSocket(t, grpc.NewServer(grpc.UnknownServiceHandler(n.answer)))
}

func (n *randomNode) answer(_ any, stream grpc.ServerStream) error {
	name, _ := grpc.MethodFromServerStream(stream)
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(name[1:], "/", ".")))
	if err != nil {
		return err
	}
	method := found.(protoreflect.MethodDescriptor)
	request := dynamicpb.NewMessage(method.Input())
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	response := dynamicpb.NewMessage(method.Output())
	randomAnswer{n.seed.Load(), fmt.Sprint(request)}.fill(response, "")
	return stream.SendMsg(response)
}

// randomAnswer fills one response.
type randomAnswer struct {
	seed    int64
	request string
}

// omits reports whether a field stays unset.
func (a randomAnswer) omits(f protoreflect.FieldDescriptor, path string) bool {
	const deepest = 5
	switch {
	case f.Name() == "part", f.Name() == "event", path == "/total": // a node always sets these
		return false
	case f.Name() == "minutes", f.Name() == "counts" && f.IsList(): // their lengths must match
		return false
	case a.seed == 0, strings.Count(path, "/") > deepest, f.Name() == "next_page_token":
		return true
	case f.Parent().Name() == "Object" && f.ContainingOneof() != nil: // an object is a Server unless the request names a kind
		kind := string(f.Message().Name())
		return !strings.Contains(a.request, `"`+kind+`"`) && (kind != "Server" || strings.Contains(a.request, "kind"))
	}
	return a.seed > 1 && a.draw(path+"?", 3) == 0
}

// draw depends only on the seed and a field's path, so a new field leaves the values of the others alone.
func (a randomAnswer) draw(path string, choices int) int {
	return int(sha256.Sum256(fmt.Append(nil, a.seed, path))[0]) % choices
}

func (a randomAnswer) fill(m protoreflect.Message, parent string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		path := parent + "/" + string(f.Name())
		switch {
		case a.omits(f, path):
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(a.value(f.MapKey(), f.MapKey().Default(), path).MapKey(), a.value(f.MapValue(), entries.NewValue(), path))
		case f.IsList():
			list := m.Mutable(f).List()
			length := 2
			if f.Name() == "counts" { // queue shape has one more count than minutes
				length++
			}
			for k := range length {
				list.Append(a.value(f, list.NewElement(), fmt.Sprint(path, k)))
			}
		default:
			m.Set(f, a.value(f, m.NewField(f), path))
		}
	}
}

func (a randomAnswer) value(f protoreflect.FieldDescriptor, zero protoreflect.Value, path string) protoreflect.Value {
	number := 1 + a.draw(path, 2)
	switch v := zero.Interface().(type) {
	case protoreflect.Message:
		a.fill(v, path)
	case protoreflect.EnumNumber:
		values := f.Enum().Values()
		return protoreflect.ValueOf(values.Get(a.draw(path, values.Len())).Number())
	case string:
		return protoreflect.ValueOf(fmt.Sprint("x", number))
	case bool:
		return protoreflect.ValueOf(true)
	case int32:
		return protoreflect.ValueOf(int32(number))
	case uint32:
		return protoreflect.ValueOf(uint32(number))
	case uint64:
		return protoreflect.ValueOf(uint64(number))
	case int64:
		if strings.HasSuffix(path, "_unix_ms") { // an hour ago, or in an hour
			return protoreflect.ValueOf(time.Now().Add(time.Duration(2*number-3) * time.Hour).UnixMilli())
		}
		return protoreflect.ValueOf(int64(number))
	}
	return zero
}
