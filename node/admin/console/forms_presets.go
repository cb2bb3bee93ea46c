package console

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// presetNotes returns a sentence for the path of each field to which the object's preset gives another value.
// The inputs keep the stored values, so that saving the form does not copy the preset into the object.
func presetNotes(o *directoryv1.Object) map[string]string {
	applied := proto.CloneOf(o)
	switch s := applied.GetSpec().(type) {
	case *directoryv1.Object_VirtualServer:
		s.VirtualServer = directory.WithPreset(s.VirtualServer)
	case *directoryv1.Object_SmtpConnector:
		s.SmtpConnector = directory.WithConnectorPreset(s.SmtpConnector)
	default:
		return nil
	}
	stored := map[string]string{}
	for _, e := range editableFields(o) {
		stored[e.Path] = e.Value
	}
	notes := map[string]string{}
	for _, e := range editableFields(applied) {
		var does string
		switch {
		case e.Value == stored[e.Path]:
			continue
		case e.Value == "":
			does = "turns this off"
		case e.Switch:
			does = "turns this on"
		default:
			does = "sets this to " + someOf(strings.Split(e.Value, "\n"))
		}
		notes[e.Path] = fmt.Sprintf("The preset %s %s.", stored["preset"], does)
	}
	return notes
}
