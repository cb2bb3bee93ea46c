// Package limittest has what the tests share that walk all routes and methods of a server.
package limittest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Route is a request that a pattern of a [http.ServeMux] answers.
type Route struct{ Method, Path string }

// Routes returns requests for all patterns that are registered. A ServeMux does not list them, so
// Routes reads its tree, and fails the test if it finds none there.
func Routes(t testing.TB, mux *http.ServeMux) (routes []Route) {
	t.Helper()
	wildcard := regexp.MustCompile(`\{\w+(\.\.\.)?\}`)
	found := map[string]bool{}
	collectPatterns(reflect.ValueOf(mux).Elem().FieldByName("tree"), found)
	for pattern := range found {
		methods := []string{http.MethodGet, http.MethodPost}
		if method, path, has := strings.Cut(pattern, " "); has {
			methods = []string{method}
			pattern = path
		}
		for _, method := range methods {
			routes = append(routes, Route{method, wildcard.ReplaceAllString(strings.TrimSuffix(pattern, "{$}"), "x")})
		}
	}
	if len(routes) == 0 {
		t.Fatal("no pattern was found; has http.ServeMux changed?")
	}
	slices.SortFunc(routes, func(a, b Route) int { return strings.Compare(a.Path+a.Method, b.Path+b.Method) })
	return routes
}

func collectPatterns(v reflect.Value, found map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer:
		collectPatterns(v.Elem(), found)
	case reflect.Slice:
		for i := range v.Len() {
			collectPatterns(v.Index(i), found)
		}
	case reflect.Map:
		for _, child := range v.Seq2() {
			collectPatterns(child, found)
		}
	case reflect.Struct:
		if v.Type().Name() == "pattern" {
			found[v.FieldByName("str").String()] = true
			return
		}
		for i := range v.NumField() {
			collectPatterns(v.Field(i), found)
		}
	}
}

// Body is a long body that costs its sender no memory, and knows how much of it was read.
type Body struct {
	Type  string
	Taken int64
	io.Reader
}

// Bodies returns a body of that size for each type that a server might parse.
func Bodies(size int64) (bodies []*Body) {
	for _, kind := range [][2]string{
		{"multipart/form-data; boundary=b", "--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"f\"\r\n\r\n"},
		{"application/x-www-form-urlencoded", "f="},
		{"application/json", `{"text":"`},
		{"message/rfc822", "From: a@x.test\r\n\r\n"},
	} {
		bodies = append(bodies, &Body{Type: kind[0], Reader: io.LimitReader(io.MultiReader(strings.NewReader(kind[1]), letters{}), size)})
	}
	return bodies
}

func (b *Body) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.Taken += int64(n)
	return n, err
}

type letters struct{}

func (letters) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'a'
	}
	return len(p), nil
}

// Methods returns the full names of the methods of a server.
func Methods(services map[string]grpc.ServiceInfo) (names []string) {
	for service, info := range services {
		for _, method := range info.Methods {
			names = append(names, "/"+service+"/"+method.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Heavy returns a request of about that size for a method, which takes as much memory as it can:
// a list of empty elements, or one unknown field if the request has no list.
func Heavy(t testing.TB, method string, size int) []byte {
	t.Helper()
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(method[1:], "/", ".")))
	if err != nil {
		t.Fatalf("%s: %v", method, err)
	}
	if wire := emptyElements(found.(protoreflect.MethodDescriptor).Input(), size, 4); wire != nil {
		return wire
	}
	return field(protowire.MaxValidNumber, make([]byte, size))
}

func emptyElements(of protoreflect.MessageDescriptor, size, depth int) []byte {
	for i := range of.Fields().Len() {
		f := of.Fields().Get(i)
		if f.IsList() && (f.Message() != nil || f.Kind() == protoreflect.StringKind) {
			empty := field(f.Number(), nil)
			return bytes.Repeat(empty, size/len(empty))
		}
		if f.Message() == nil || depth == 0 {
			continue
		}
		if inner := emptyElements(f.Message(), size, depth-1); inner != nil {
			return field(f.Number(), inner)
		}
	}
	return nil
}

func field(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// Call sends one message as it is to a method of any kind, and returns the error that ends the call.
func Call(ctx context.Context, conn grpc.ClientConnInterface, method string, wire []byte, options ...grpc.CallOption) error {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method, append(options, grpc.ForceCodecV2(asIs{}))...)
	if err != nil {
		return err
	}
	_ = stream.SendMsg(wire) // RecvMsg tells why that has failed
	_ = stream.CloseSend()
	for err == nil {
		err = stream.RecvMsg(nil)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

type asIs struct{}

func (asIs) Name() string                         { return "proto" }
func (asIs) Unmarshal(mem.BufferSlice, any) error { return nil }

func (asIs) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// Allocated returns the octets that the whole process allocates while work runs.
func Allocated(work func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}
