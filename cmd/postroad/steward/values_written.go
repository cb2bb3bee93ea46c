package steward

import (
	"strings"

	"sigs.k8s.io/yaml"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// written is an entry of the value objects as its author wrote it. Unlike a decoded object, it
// can be read although it has a mistake.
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
