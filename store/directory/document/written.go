package document

import (
	"bufio"
	"bytes"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/textfile"
)

// WrittenFields has the fields that an author has written, each with the fields of its block. Unlike a decoded
// object, it tells a field that is left out from one that is false or empty.
type WrittenFields map[protoreflect.Name]WrittenFields

// OrganizationFields returns the fields in the spec of a file's Organization, or nil if it has none. [DecodeYAML] reports the mistakes.
func OrganizationFields(text []byte) WrittenFields {
	docs := documents{in: bufio.NewReader(textfile.NewReader(bytes.NewReader(text)))}
	for e, err := range docs.entries() {
		if err != nil {
			break
		}
		m, _ := e.value.(map[string]any)
		respell(m)
		if m["kind"] == directory.KindOrganization {
			return writtenFields(directory.SpecField(directory.KindOrganization), m["spec"])
		}
	}
	return nil
}

func writtenFields(block protoreflect.FieldDescriptor, value any) WrittenFields {
	m, isBlock := value.(map[string]any)
	if !isBlock || block.Message() == nil {
		return nil
	}
	written := WrittenFields{}
	for key, inner := range m {
		if fd := fieldNamed(block.Message().Fields(), key); fd != nil {
			written[fd.Name()] = writtenFields(fd, inner)
		}
	}
	return written
}
