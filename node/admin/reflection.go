package admin

import (
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/reflection"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	reflectionv1alpha "google.golang.org/grpc/reflection/grpc_reflection_v1alpha"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	schema "github.com/postroad/postroad/proto"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// registerReflection is reflection.Register with the comments of the schemas.
func registerReflection(g reflection.GRPCServer) {
	options := reflection.ServerOptions{Services: g, DescriptorResolver: &commented{}}
	reflectionv1.RegisterServerReflectionServer(g, reflection.NewServerV1(options))
	reflectionv1alpha.RegisterServerReflectionServer(g, reflection.NewServer(options)) // Older clients know no other version.
}

// commented finds the descriptors of this program, and adds their comments when they are first
// asked for.
type commented struct {
	mu    sync.Mutex
	files protoregistry.Files
}

func (c *commented) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	plain, err := protoregistry.GlobalFiles.FindFileByPath(path)
	if err != nil || !strings.HasPrefix(path, "postroad/") {
		return plain, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.load(plain)
}

func (c *commented) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	plain, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
	if err != nil || !strings.HasPrefix(string(name), "postroad.") {
		return plain, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := c.load(plain.ParentFile()); err != nil {
		return nil, err
	}
	return c.files.FindDescriptorByName(name)
}

// load returns a file with its comments. Its imports get theirs too, since they are sent along.
func (c *commented) load(plain protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if f, err := c.files.FindFileByPath(plain.Path()); err == nil {
		return f, nil
	}
	for i := range plain.Imports().Len() {
		if _, err := c.load(plain.Imports().Get(i)); err != nil {
			return nil, err
		}
	}
	p := protodesc.ToFileDescriptorProto(plain)
	comments := schema.Comments(plain)
	p.SourceCodeInfo = &descriptorpb.SourceCodeInfo{}
	declarations(plain, nil, func(d protoreflect.Descriptor, path []int32) {
		// Clients print declarations in the order of their spans, so each gets the next line.
		at := &descriptorpb.SourceCodeInfo_Location{Path: path, Span: []int32{int32(len(p.SourceCodeInfo.Location)), 0, 0}}
		if text := commentOf(d, comments); text != "" {
			at.LeadingComments = new(" " + strings.ReplaceAll(text, "\n", "\n ") + "\n")
		}
		p.SourceCodeInfo.Location = append(p.SourceCodeInfo.Location, at)
	})
	f, err := protodesc.NewFile(p, &c.files)
	if err != nil {
		return nil, err
	}
	return f, c.files.RegisterFile(f)
}

// commentOf returns the comment of a declaration. A block of settings in the configuration is
// described once, at its type, so its field borrows the first sentence from there.
func commentOf(d protoreflect.Descriptor, comments map[protoreflect.FullName]string) string {
	text := comments[d.FullName()]
	f, ok := d.(protoreflect.FieldDescriptor)
	if text != "" || !ok || f.Message() == nil || d.ParentFile().Path() != directoryv1.File_postroad_directory_v1_directory_proto.Path() {
		return text
	}
	text = comments[f.Message().FullName()]
	if end := sentenceEnd().FindStringIndex(text); end != nil {
		return text[:end[0]+1]
	}
	return text
}

var sentenceEnd = lazyregexp.New(`\.\s`)

// declarations visits all that is declared within parent. A path consists of field numbers of
// descriptor.proto and indexes, as in its message SourceCodeInfo.
func declarations(parent protoreflect.Descriptor, path []int32, visit func(protoreflect.Descriptor, []int32)) {
	switch d := parent.(type) {
	case protoreflect.FileDescriptor:
		each(d.Messages(), path, 4, visit)
		each(d.Enums(), path, 5, visit)
		each(d.Services(), path, 6, visit)
	case protoreflect.MessageDescriptor:
		each(d.Fields(), path, 2, visit)
		each(d.Messages(), path, 3, visit)
		each(d.Enums(), path, 4, visit)
		each(d.Oneofs(), path, 8, visit)
	case protoreflect.EnumDescriptor:
		each(d.Values(), path, 2, visit)
	case protoreflect.ServiceDescriptor:
		each(d.Methods(), path, 2, visit)
	}
}

type descriptors[D protoreflect.Descriptor] interface {
	Len() int
	Get(int) D
}

func each[D protoreflect.Descriptor](list descriptors[D], path []int32, field int32, visit func(protoreflect.Descriptor, []int32)) {
	for i := range list.Len() {
		at := slices.Concat(path, []int32{field, int32(i)})
		visit(list.Get(i), at)
		declarations(list.Get(i), at, visit)
	}
}
