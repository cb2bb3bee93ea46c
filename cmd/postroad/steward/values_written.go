package steward

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"sigs.k8s.io/yaml"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// written is an entry of the value objects as its author wrote it. Unlike a decoded object, it tells
// a field that is left out from one that is false, and it can be read although it has a mistake.
type written struct {
	Kind, Name string
	Spec       map[string]any
}

func (v values) written() (all []written) {
	for text := range strings.SplitSeq(v.own, "\n---\n") {
		var w written
		if yaml.Unmarshal([]byte(text), &w) == nil {
			all = append(all, w)
		}
	}
	return all
}

// specOf returns the spec of an object as it is written, or nil.
func specOf(all []written, o *directoryv1.Object) map[string]any {
	key := directory.KeyOf(o)
	for _, w := range all {
		if strings.EqualFold(w.Kind, key.Kind) && w.Name == key.Name {
			return w.Spec
		}
	}
	return nil
}

// keepUnmentioned gives the user's own Organization the defaults of the basic one that it does not mention.
// A default that the stored Organization lacks stays out, so that an upgrade changes no existing release.
func (v values) keepUnmentioned(own, basic, stored *directoryv1.Object) {
	if own == nil {
		return
	}
	if stored == nil {
		stored = basic
	}
	fillIn(own.GetOrganization().ProtoReflect(), basic.GetOrganization().ProtoReflect(), stored.GetOrganization().ProtoReflect(), specOf(v.written(), own))
}

func fillIn(own, basic, stored protoreflect.Message, mentioned map[string]any) {
	basic.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		text, isMentioned := mentioned[f.JSONName()]
		if !isMentioned {
			text, isMentioned = mentioned[f.TextName()]
		}
		fields, hasFields := text.(map[string]any)
		switch {
		case !stored.Has(f):
		case !isMentioned && !own.Has(f):
			own.Set(f, value)
		case hasFields && f.Message() != nil && !f.IsMap():
			fillIn(own.Mutable(f).Message(), value.Message(), stored.Get(f).Message(), fields)
		}
		return true
	})
}

// putPasswords gives each stored Account the password that its file has now, and reports whether there was any.
// It leaves an Account alone whose file cannot be used.
func (v values) putPasswords(stored []*directoryv1.Object) (found bool) {
	all := v.written()
	for _, o := range stored {
		file, _ := specOf(all, o)["passwordFile"].(string)
		read := &directoryv1.Account{PasswordFile: file}
		account := o.GetAccount()
		if account == nil || file == "" || document.ReadSecret(&directoryv1.Object{Spec: &directoryv1.Object_Account{Account: read}}) != nil {
			continue
		}
		account.Keys = nil
		account.Password = read.GetPassword()
		found = true
	}
	return found
}
