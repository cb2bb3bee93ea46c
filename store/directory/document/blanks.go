package document

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// blank is a field that a file names without giving it a value.
type blank struct {
	path     string
	field    protoreflect.FieldDescriptor
	explicit bool // it is [] or "", and not null
}

func (d *decoder) noteBlank(path string, fd protoreflect.FieldDescriptor, v any) {
	list, isList := v.([]any)
	text, isText := v.(string)
	emptyList := isList && len(list) == 0
	emptyText := isText && strings.TrimSpace(text) == ""
	if v == nil || emptyList || emptyText {
		d.blanks = append(d.blanks, blank{path, fd, v != nil})
	}
}

// refuseBlanks needs the whole object, because the meaning of a blank can depend on other fields.
func (d *decoder) refuseBlanks(o *directoryv1.Object) {
	for _, b := range d.blanks {
		if fault := directory.BlankFault(o, b.field, b.explicit); fault != "" {
			d.fail(b.path, "%s", fault)
		}
	}
}
