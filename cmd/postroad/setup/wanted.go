package setup

import (
	"cmp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Sources are the parts of the configuration of a container or of pods.
type Sources struct {
	// Basic are the objects of the variables or the chart's values.
	Basic []*directoryv1.Object
	// Own are the objects of the mounted file or of the value objects, and Written are the fields of their Organization.
	Own     []*directoryv1.Object
	Written document.WrittenFields
	// Stored must include the stored Organization. It is empty at the first start.
	Stored []*directoryv1.Object
	// StoredProtections takes omitted protections from the stored Organization, and not from the basic one.
	// A container needs that, because its Organization may be older than a protection, or may have been patched.
	StoredProtections bool
}

// Wanted returns the user's own objects, and the basic objects that they do not replace. It does no I/O, and leaves its sources as they are.
func (a Answers) Wanted(s Sources) []*directoryv1.Object {
	var own []*directoryv1.Object
	for _, o := range s.Own {
		o = proto.CloneOf(o)
		switch {
		case o.GetOrganization() != nil:
			s.completeOrganization(o)
		case o.GetVirtualServer() != nil && a.InsideOnly():
			o.GetVirtualServer().ConnectorsOnly = true // Otherwise it would send outside mail straight to the MX hosts.
		}
		own = append(own, o)
	}
	return overlay(s.Basic, own)
}

// completeOrganization adds the defaults that the user's Organization does not mention.
func (s Sources) completeOrganization(o *directoryv1.Object) {
	own, basic := o.GetOrganization(), counterpart(s.Basic, o).GetOrganization()
	if basic == nil { // Validation refuses an Organization with another name.
		return
	}
	stored := cmp.Or(counterpart(s.Stored, o).GetOrganization(), basic)
	protections := basic
	if s.StoredProtections {
		protections = stored
	}
	// An empty value switches neither a protection nor second copies off.
	own.Security = cmp.Or(own.Security, protections.Security)
	own.ProtectChanges = cmp.Or(own.ProtectChanges, protections.ProtectChanges)
	own.DistrustOwnAddress = cmp.Or(own.DistrustOwnAddress, protections.DistrustOwnAddress)
	fillIn(own.ProtoReflect(), basic.ProtoReflect(), stored.ProtoReflect(), s.Written)
	own.SecondCopy = cmp.Or(own.SecondCopy, protections.SecondCopy)
}

// fillIn copies the fields that are not written. A default that is not stored stays out, so that an upgrade changes nothing.
func fillIn(own, basic, stored protoreflect.Message, written document.WrittenFields) {
	for fd, value := range basic.Range {
		switch block, isWritten := written[fd.Name()]; {
		case !stored.Has(fd):
		case !isWritten && !own.Has(fd):
			own.Set(fd, value)
		case block != nil:
			fillIn(own.Mutable(fd).Message(), value.Message(), stored.Get(fd).Message(), block)
		}
	}
}

// keepPatches gives the fields that are not written their stored values, if a person has set those.
func keepPatches(path string, own, stored protoreflect.Message, written document.WrittenFields, patched func(field string) bool) {
	fields := own.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		field := directory.FieldPath(path, fd.JSONName())
		switch block, isWritten := written[fd.Name()]; {
		case isWritten && block == nil:
		case directory.IsBlock(fd) && !fd.IsList() && stored.Has(fd):
			wanted := own.Has(fd) || patched(field)
			inner := own.Mutable(fd).Message()
			keepPatches(field, inner, stored.Get(fd).Message(), block, patched)
			if !wanted && proto.Size(inner.Interface()) == 0 {
				own.Clear(fd)
			}
		case isWritten || !patched(field):
		case stored.Has(fd):
			own.Set(fd, stored.Get(fd))
		default:
			own.Clear(fd)
		}
	}
}
