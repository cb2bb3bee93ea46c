package requestlimit

import (
	"fmt"
	"runtime"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
)

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the second empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestWeightIsNearWhatDecodingKeeps(t *testing.T) {
	const n = 50_000
	people := &directoryv1.ApplyRequest{}
	servers := &directoryv1.ApplyRequest{}
	headers := map[string]string{}
	for i := range n {
		name := fmt.Sprint("person", i)
		people.Objects = append(people.Objects, &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name},
			Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{Addresses: []string{name + "@example.test"}}}})
		servers.Objects = append(servers.Objects, &directoryv1.Object{Spec: &directoryv1.Object_VirtualServer{VirtualServer: &directoryv1.VirtualServer{}}})
		headers[name] = ""
	}
	for name, m := range map[string]proto.Message{
		"people":         people,
		"empty messages": servers,
		"empty strings":  &submissionv1.SendRequest{To: make([]string, 10*n)},
		"a map":          &submissionv1.SendRequest{Headers: headers},
		"bytes":          &submissionv1.SendRequest{Raw: make([]byte, 100*n)},
	} {
		wire, _ := proto.Marshal(m)
		weight, err := Weight(m.ProtoReflect().Descriptor(), wire)
		decoded := m.ProtoReflect().New().Interface()
		before := heapInUse()
		if err != nil || proto.Unmarshal(wire, decoded) != nil {
			t.Fatalf("%s: %v", name, err)
		}
		kept := heapInUse() - before
		runtime.KeepAlive(decoded)
		runtime.KeepAlive(wire)
		t.Logf("%s: %d octets weigh %d, and keep %d", name, len(wire), weight, kept)
		if weight < kept*8/10 || weight > 4*kept {
			t.Errorf("%s: the weight is too far from what is kept", name)
		}
	}
}

func TestWeightRefusesDeepMessages(t *testing.T) {
	deep := structpb.NewNullValue()
	for range maxDepth {
		deep = structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{deep}})
	}
	wire, _ := proto.Marshal(deep)
	if _, err := Weight(deep.ProtoReflect().Descriptor(), wire); err != errTooDeep {
		t.Errorf("the error is %v", err)
	}
}

func FuzzWeight(f *testing.F) {
	f.Add([]byte("\x0a\x01a\x22\x02\x12\x00\x4a\x06\x0a\x04\x0a\x02\x01\x02"))
	f.Add([]byte("\x22\x7f"))
	f.Fuzz(func(t *testing.T, wire []byte) {
		m := &descriptorpb.FileDescriptorProto{} // it has fields of all kinds
		weight, err := Weight(m.ProtoReflect().Descriptor(), wire)
		if proto.Unmarshal(wire, m) == nil && err != errTooDeep && (err != nil || weight <= 0) {
			t.Errorf("a valid message weighs %d: %v", weight, err)
		}
	})
}
