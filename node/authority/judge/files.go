package judge

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// exposure says how a change could send the content of a server's file to a host of the author's
// choice, write into a server's folder, or give mail to a program behind a server's socket. It is
// empty if the change cannot.
func exposure(ch directory.Change) string {
	if ch.After == nil || ch.Key().Kind == directory.KindRecipient {
		return ""
	}
	known := pathsOf(ch.Before)
	for _, named := range pathsOf(ch.After) {
		if !slices.ContainsFunc(known, named.same) {
			return fmt.Sprintf("name a file, a folder or a socket on the servers, as %s does with `%s`", ch.Key(), named.written)
		}
	}
	if login := loginOf(ch.After); login != nil && !proto.Equal(login, loginOf(ch.Before)) {
		return fmt.Sprintf("change where or how %s sends its password", ch.Key())
	}
	return ""
}

// namedPath is a file, a folder or a socket that a setting names.
type namedPath struct {
	// setting is the way to the field without the positions in lists, so that a path which serves one
	// purpose cannot be given another.
	setting string
	path    string
	written string // as "passwordFile: PATH"
}

func (p namedPath) same(other namedPath) bool {
	return p.setting == other.setting && p.path == other.path
}

// pathsOf returns all files, folders and sockets that an object names.
func pathsOf(o *directory.Object) (paths []namedPath) {
	_ = protorange.Range(o.ProtoReflect(), func(v protopath.Values) error {
		text, isText := v.Index(-1).Value.Interface().(string)
		if !isText {
			return nil
		}
		var setting string
		var field protoreflect.FieldDescriptor
		for _, step := range v.Path {
			if step.Kind() == protopath.FieldAccessStep {
				field = step.FieldDescriptor()
				setting += "." + field.JSONName()
			}
		}
		if path, ok := pathIn(field, text); ok {
			paths = append(paths, namedPath{setting, path, field.JSONName() + ": " + text})
		}
		return nil
	})
	return paths
}

var pathField = lazyregexp.New(`(^|_)(files?|socket|directory|folder|root|path)$`)

// pathIn returns the path that the value of a field names. An address is read by the parser with
// which the node connects to it. TestEveryPathOfTheSchemaIsJudged finds a field that is missing here.
func pathIn(field protoreflect.FieldDescriptor, value string) (path string, ok bool) {
	if pathField().MatchString(string(field.Name())) {
		return value, true
	}
	switch field.ContainingMessage().Name() + "." + field.Name() {
	case "Milter.address", "PolicyService.address":
		network, address, _ := directory.MilterAddress(value)
		return address, network == "unix"
	case "LMTP.address", "MailRule.to":
		return mail.SocketPath(value)
	}
	return value, directory.IsSocket(value)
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
