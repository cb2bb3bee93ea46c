package judge

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// exposure says how a change could send the content of a server's file to a host of the author's
// choice, or give mail to a program behind a server's socket. It is empty if the change cannot.
func exposure(ch directory.Change) string {
	if ch.After == nil || ch.Key().Kind == directory.KindRecipient {
		return ""
	}
	known := filesOf(ch.Before)
	for _, file := range filesOf(ch.After) {
		if !slices.Contains(known, file) {
			return fmt.Sprintf("name a file on the servers, as %s does with `%s`", ch.Key(), file)
		}
	}
	if login := loginOf(ch.After); login != nil && !proto.Equal(login, loginOf(ch.Before)) {
		return fmt.Sprintf("change where or how %s sends its password", ch.Key())
	}
	return ""
}

var fileField = lazyregexp.New(`_(files?|socket)$`)

// filesOf returns each setting of an object that names a file or a socket, as "passwordFile: PATH". It goes by
// the names of the fields and the form of the values, so that it also covers settings that are added later.
func filesOf(o *directory.Object) (files []string) {
	_ = protorange.Range(o.ProtoReflect(), func(v protopath.Values) error {
		last := v.Index(-1)
		field := last.Step.FieldDescriptor()
		if last.Step.Kind() == protopath.ListIndexStep {
			field = v.Index(-2).Step.FieldDescriptor()
		}
		path, ok := last.Value.Interface().(string)
		if ok && field != nil && (directory.IsSocket(path) || fileField().MatchString(string(field.Name()))) {
			files = append(files, field.JSONName()+": "+path)
		}
		return nil
	})
	return files
}

// loginOf returns the settings that may decide who gets the password of an object, or nil if the
// object has no credentials.
func loginOf(o *directory.Object) proto.Message {
	connector := o.GetSmtpConnector()
	switch server := o.GetVirtualServer(); {
	case server.GetOutbound().GetCredentials() != nil:
		return &directoryv1.VirtualServer{SmartHost: server.GetSmartHost(), Outbound: server.GetOutbound()}
	case connector.GetCredentials() == nil && connector.GetDequeue().GetCredentials() == nil && o.GetDirectorySource().GetCredentials() == nil:
		return nil
	}
	spec := specOf(proto.CloneOf(o))
	for _, harmless := range []protoreflect.Name{
		"address_spaces", "connected_groups", "weight", "senders", "restrictions", "limits", "bandwidth", "schedule", "disabled", "drain", "drain_note",
		"paused", "interval", "full_interval", "home_servers", "max_removal",
	} {
		if field := spec.Descriptor().Fields().ByName(harmless); field != nil {
			spec.Clear(field)
		}
	}
	return spec.Interface()
}
