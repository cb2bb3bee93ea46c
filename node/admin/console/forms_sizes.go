package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// mostSizeLimits bounds the other limits that a page names.
const mostSizeLimits = 5

// sizeAsTyped keeps 80MB as it is, which [syntax.FormatSize] writes as 78125KiB.
func sizeAsTyped(size int64) string {
	text := syntax.FormatSize(size)
	if strings.HasSuffix(text, "KiB") && size%1e6 == 0 {
		return fmt.Sprint(size/1e6, "MB")
	}
	return text
}

// editableFields returns the fields of an object with their values as a form shows them.
func editableFields(o *directoryv1.Object) []document.EditableField {
	// The schema keeps a field that has lost its effect only so that old files and stored objects open.
	fields := slices.DeleteFunc(document.Editable(o), func(e document.EditableField) bool { return strings.HasPrefix(e.Text, "Deprecated:") })
	for i, e := range fields {
		if size, err := syntax.ParseSize(e.Value); err == nil && e.Type == "size" {
			fields[i].Value = sizeAsTyped(size)
		}
	}
	return fields
}

// sizeLimit is a setting that limits the size of messages.
type sizeLimit struct {
	object directory.Key
	path   string // empty if the kind has no such setting
	size   int64  // math.MaxInt64 if it is not set
	// mail is the mail to which the limit applies.
	mail string
	// ofProvider is true if the size comes from a connector's preset. The provider would refuse larger messages.
	ofProvider bool
}

// effect completes the sentence "The object limits".
func (l sizeLimit) effect() string {
	text := l.mail + " to " + sizeAsTyped(l.size)
	if l.ofProvider {
		text += ", which is the limit of its provider"
	}
	return text
}

func sizeLimitOf(o *directoryv1.Object) sizeLimit {
	limit := func(path string, size int64, mail string) sizeLimit {
		return sizeLimit{object: directory.KeyOf(o), path: path, size: cmp.Or(size, math.MaxInt64), mail: mail}
	}
	const restriction, routed = "restrictions.maxMessageSize", "the mail that takes this connector"
	switch s := o.GetSpec().(type) {
	case *directoryv1.Object_Organization:
		return limit("maxMessageSize", s.Organization.GetMaxMessageSize(), "all mail")
	case *directoryv1.Object_VirtualServer:
		return limit("limits.maxMessageSize", s.VirtualServer.GetLimits().GetMaxMessageSize(), "the mail that arrives there")
	case *directoryv1.Object_SmtpConnector:
		size := directory.WithConnectorPreset(s.SmtpConnector).GetRestrictions().GetMaxMessageSize()
		l := limit(restriction, size, routed)
		l.ofProvider = size != s.SmtpConnector.GetRestrictions().GetMaxMessageSize()
		return l
	case *directoryv1.Object_RoutingGroupConnector:
		return limit(restriction, s.RoutingGroupConnector.GetRestrictions().GetMaxMessageSize(), routed)
	case *directoryv1.Object_ForeignConnector:
		return limit(restriction, s.ForeignConnector.GetRestrictions().GetMaxMessageSize(), routed)
	}
	return limit("", 0, "")
}

// otherSizeLimits returns the limits that an object's mail can meet elsewhere. That of the Organization is the first.
func (r *request) otherSizeLimits(own directory.Key) (limits []sizeLimit, err error) {
	for _, kind := range []string{directory.KindOrganization, directory.KindVirtualServer, directory.KindSMTPConnector,
		directory.KindRoutingGroupConnector, directory.KindForeignConnector} {
		if kind == own.Kind && kind != directory.KindRoutingGroupConnector { // only those follow each other on a route
			continue
		}
		objs, err := r.objects(kind)
		if err != nil {
			return nil, err
		}
		for _, o := range objs {
			disabled := o.GetSmtpConnector().GetDisabled() || o.GetRoutingGroupConnector().GetDisabled() || o.GetForeignConnector().GetDisabled()
			l := sizeLimitOf(o)
			if session := o.GetVirtualServer().GetLimits().GetMaxSessionSize(); session > 0 && session < l.size {
				l.path = "limits.maxSessionSize"
				l.size = session
			}
			if l.size < math.MaxInt64 && !disabled && l.object != own {
				limits = append(limits, l)
			}
		}
	}
	return limits, nil
}

// explainSizeLimits names the other size limits beside the input of an object's own. If the change raises
// that limit, the review warns of each that stays lower. before is nil for a new object.
func (f *form) explainSizeLimits(before, after *directoryv1.Object) error {
	own := sizeLimitOf(after)
	if own.path == "" {
		return nil
	}
	others, err := f.r.otherSizeLimits(own.object)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(f.Fields, func(fd *field) bool { return fd.Path == own.path }); i >= 0 {
		for _, l := range others[:min(len(others), mostSizeLimits)] {
			f.Fields[i].Links = append(f.Fields[i].Links, formLink{fmt.Sprintf("%s also limits %s", l.object, l.effect()), settingsLink(l.object)})
		}
	}

	was := sizeLimitOf(before).size
	if len(others) > 0 && others[0].object.Kind == directory.KindOrganization {
		// An empty field stands for the Organization's limit.
		inherited := func(size int64) int64 {
			if size == math.MaxInt64 {
				return others[0].size
			}
			return size
		}
		was = inherited(was)
		own.size = inherited(own.size)
	}
	if !f.ready() || own.size <= was {
		return nil
	}
	lower := slices.DeleteFunc(others, func(l sizeLimit) bool { return l.size >= own.size })
	for _, l := range lower[:min(len(lower), mostSizeLimits)] {
		note := fmt.Sprintf("%s still limits %s.", l.object, l.effect())
		if !l.ofProvider {
			note += fmt.Sprintf(" To allow larger messages, raise its %s too.", l.path)
		}
		f.edit.Notes = append(f.edit.Notes, note)
	}
	if more := len(lower) - mostSizeLimits; more > 0 {
		f.edit.Notes = append(f.edit.Notes, fmt.Sprintf("The size limit is also lower in %s.", syntax.Count(more, "other object")))
	}
	if len(lower) > 0 && lower[0].object.Kind == directory.KindOrganization {
		f.say("The Organization still limits all mail to %s. The next page has its settings, where you can raise that limit.", sizeAsTyped(lower[0].size))
		f.done = settingsLink(lower[0].object)
	}
	return nil
}
