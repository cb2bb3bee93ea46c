package view

import (
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// MayEdit reports whether an editor is offered for an object that comes from a file, which may be nil.
// An account from a mounted file has one, because the editor is the way to lock it.
func MayEdit(kind string, file *directoryv1.File) bool {
	return !file.GetMounted() || kind == directory.KindAccount
}

// ComesFrom tells a person who is about to change an object of its file. It is empty without a file.
func ComesFrom(kind string, file *directoryv1.File) string {
	switch {
	case file == nil:
		return ""
	case !file.GetMounted():
		return "This object comes from the file " + file.GetName() + ". Make your change in that file too, or the file will be outdated."
	case MayEdit(kind, file):
		return "This object comes from the mounted file " + file.GetName() + ". Only the field disabled can be changed here."
	}
	return "This object comes from the mounted file " + file.GetName() + ", and can be changed only there."
}
