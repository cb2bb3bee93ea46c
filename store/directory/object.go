package directory

import (
	"fmt"
	"iter"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Object is one entry of the directory.
type Object = directoryv1.Object

// Kinds of objects.
const (
	KindOrganization          = "Organization"
	KindRoutingGroup          = "RoutingGroup"
	KindServer                = "Server"
	KindVirtualServer         = "VirtualServer"
	KindRoutingGroupConnector = "RoutingGroupConnector"
	KindSMTPConnector         = "SMTPConnector"
	KindForeignConnector      = "ForeignConnector"
	KindRecipientPolicy       = "RecipientPolicy"
	KindRecipient             = "Recipient"
	KindMessageFilter         = "MessageFilter"
	KindMessageFormat         = "MessageFormat"
	KindAccount               = "Account"
	KindSchedule              = "Schedule"
	KindMailRule              = "MailRule"
	KindDirectorySource       = "DirectorySource"
	KindDKIMKey               = "DKIMKey"
	KindSRS                   = "SRS"
	KindChannel               = "Channel"
	KindSignIn                = "SignIn"
	KindConsoleUser           = "ConsoleUser"
	KindDevice                = "Device"
	KindWebhook               = "Webhook"
)

// Kinds lists all kinds in the order of the schema, in which each kind mostly
// refers to the ones before it.
func Kinds() []string {
	fields := specOneof().Fields()
	kinds := make([]string, fields.Len())
	for i := range kinds {
		kinds[i] = string(fields.Get(i).Message().Name())
	}
	return kinds
}

// IsKind says whether kind is one of [Kinds], written exactly so.
func IsKind(kind string) bool { return slices.Contains(Kinds(), kind) }

// KindOf names the kind of the object's spec; "" without a spec.
func KindOf(o *Object) string {
	if o.GetRecipient() != nil {
		return KindRecipient // without reflection, because there may be a million
	}
	fd := o.ProtoReflect().WhichOneof(specOneof())
	if fd == nil {
		return ""
	}
	return string(fd.Message().Name())
}

func specOneof() protoreflect.OneofDescriptor {
	return (*Object)(nil).ProtoReflect().Descriptor().Oneofs().ByName("spec")
}

// SpecField returns the field of Object that holds specs of the kind; nil if there is none.
func SpecField(kind string) protoreflect.FieldDescriptor {
	fields := specOneof().Fields()
	for i := range fields.Len() {
		if string(fields.Get(i).Message().Name()) == kind {
			return fields.Get(i)
		}
	}
	return nil
}

// maxPart is well below what gRPC takes in one message, 4 MiB.
const maxPart = 1 << 20

// Parts cuts a list for messages: none is too large for gRPC unless a single entry is. It
// gives one part at least.
func Parts[M proto.Message](list []M) iter.Seq[[]M] {
	return func(yield func([]M) bool) {
		from, size := 0, 0
		for i, m := range list {
			n := proto.Size(m)
			if size += n; size > maxPart && i > from {
				if !yield(list[from:i]) {
					return
				}
				from, size = i, n
			}
		}
		yield(list[from:])
	}
}

// Key names an object: names are unique within a kind.
type Key struct{ Kind, Name string }

// String is "Kind/name".
func (k Key) String() string { return k.Kind + "/" + k.Name }

// KeyOf is the key of an object; its kind is that of the spec.
func KeyOf(o *Object) Key { return Key{KindOf(o), o.GetMetadata().GetName()} }

// GUID names an object for good, whatever the object is called.
type GUID = mail.GUID

// ParseGUID reads the dashed form only.
func ParseGUID(s string) (GUID, error) {
	if len(s) == 36 {
		if u, err := uuid.Parse(s); err == nil && u != uuid.Nil {
			return GUID(u), nil
		}
	}
	return GUID{}, fmt.Errorf("GUID %q: must look like 01234567-89ab-cdef-0123-456789abcdef and not be zero", s)
}

// Position is how far a follower of the directory has come. Revisions of two etcds cannot be
// compared, so it includes the identity that the first change gave to the organisation.
type Position struct {
	Identity string
	Revision int64
	Last     Mark
	// Salt is that of the recipients, if they come [Hashed]. It changes only with a snapshot.
	Salt string
	// Partial: an older version has come so far, passing over kinds that it did not know.
	Partial bool
}

// Mark is the last change that a follower knows. By it, another history shows that has the
// same identity, as after the restore of an older copy.
type Mark struct {
	Key      Key    `json:"key"`
	Revision int64  `json:"revision"` // 0: none is known
	Sum      uint64 `json:"sum"`      // of what was stored; 0: it was deleted
}

// Event is what happened since the last one. A snapshot comes as several
// events, in the order of kinds (Recipient last) and names: the first has Begin,
// the last has End, and an object that is in none of them does not exist any
// more. Events without changes say that nothing was missed up to Position.
type Event struct {
	Position     Position
	Put          []*directoryv1.Object // created or changed
	Deleted      []Key                 // never in a snapshot
	UnknownKinds []Key                 // created or changed, but of a kind that this version does not know
	Snapshot     bool
	Begin, End   bool
	// CaughtUp says that Position includes every change that the directory had when the follower began.
	CaughtUp bool
}

// FieldPath appends a field to the path of its block, as in "retry.first".
func FieldPath(path, field string) string {
	if path == "" {
		return field
	}
	return path + "." + field
}

// EnumText returns the written form of an enumeration value: FALLBACK_LESS_SPECIFIC
// is "less-specific". The schema's lint rule guarantees the prefix, which is
// what all names up to that of the zero value have in common.
func EnumText(ed protoreflect.EnumDescriptor, v protoreflect.EnumValueDescriptor) string {
	prefix := strings.TrimSuffix(string(ed.Values().ByNumber(0).Name()), "UNSPECIFIED")
	short := strings.TrimPrefix(string(v.Name()), prefix)
	return strings.ToLower(strings.ReplaceAll(short, "_", "-"))
}
