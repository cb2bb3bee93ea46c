package admin

import (
	"strings"
	"testing"

	"google.golang.org/grpc/health"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/requestlimit"
)

// Users read the comments with `grpcurl describe`, so each call, and all that it takes or returns,
// needs a sentence.
func TestReflectionExplainsEverything(t *testing.T) {
	g := requestlimit.NewServer(requestlimit.Config{MaxMessage: maxRequest, Window: requestWindow, MaxCalls: maxCalls})
	resolver := &commented{}
	(&Server{health: health.NewServer()}).add(nil, g)
	seen := map[protoreflect.FullName]bool{}
	var check func(d protoreflect.Descriptor, _ []int32)
	reach := func(d protoreflect.Descriptor) {
		if d != nil && !seen[d.FullName()] && strings.HasPrefix(string(d.FullName()), "postroad.") {
			check(d, nil)
			declarations(d, nil, check)
		}
	}
	check = func(d protoreflect.Descriptor, _ []int32) {
		if seen[d.FullName()] {
			return
		}
		seen[d.FullName()] = true
		text := d.ParentFile().SourceLocations().ByDescriptor(d).LeadingComments
		if !madeByCompiler(d) && (len(strings.Fields(text)) < 3 || !strings.Contains(text, ".")) {
			t.Errorf("%s: %s needs a sentence above it; it has %q", d.ParentFile().Path(), d.FullName(), text)
		}
		switch d := d.(type) {
		case protoreflect.MethodDescriptor:
			reach(d.Input())
			reach(d.Output())
		case protoreflect.FieldDescriptor:
			reach(d.Message())
			reach(d.Enum())
		}
	}
	for name := range g.GetServiceInfo() {
		service, err := resolver.FindDescriptorByName(protoreflect.FullName(name))
		if err != nil {
			t.Fatal(err)
		}
		reach(service)
	}
	if !seen["postroad.directory.v1.Quota"] || !seen["postroad.queue.v1.Queue.id"] {
		t.Errorf("only %d declarations were reached", len(seen))
	}
}

// madeByCompiler is true for the entry of a map with its fields, and for the oneof of an optional field.
func madeByCompiler(d protoreflect.Descriptor) bool {
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		return d.IsMapEntry()
	case protoreflect.FieldDescriptor:
		return d.ContainingMessage().IsMapEntry()
	case protoreflect.OneofDescriptor:
		return d.IsSynthetic()
	}
	return false
}
