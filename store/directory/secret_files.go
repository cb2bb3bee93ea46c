package directory

import (
	"crypto/rand"
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"
)

// SecretFile returns the field in which an object names a file with its secret, and the path, which may
// be empty. Only the program that has read the object from a file of its own host may open that path.
func SecretFile(o *Object) (field, path string) {
	if k := o.GetDkimKey(); k != nil {
		return "privateKeyFile", k.GetPrivateKeyFile()
	}
	return "passwordFile", o.GetAccount().GetPasswordFile()
}

// CheckSecretFile says what is wrong with the field of [SecretFile], without opening the file.
func CheckSecretFile(o *Object) error {
	switch _, path := SecretFile(o); {
	case path == "":
		return nil
	case strings.Contains(path, "PRIVATE KEY") || strings.Contains(path, "\n"):
		return errors.New("must be the path of a file; put the secret itself into that file")
	case HasPassword(o) || HasSecrets(o):
		return errors.New("is set, and the object holds the secret itself too; keep one of the two")
	}
	return nil
}

// refuseSecretFile keeps paths out of the configuration. A node that opened one would let every caller
// of the API read that node's files.
func refuseSecretFile(o *Object) error {
	field, path := SecretFile(o)
	if path == "" {
		return nil
	}
	return Invalid([]Problem{NewProblem(KeyOf(o), field,
		"is read only by `postroadctl apply` and from a followed file; apply this object from a file, or write %s instead", strings.TrimSuffix(field, "File"))})
}

// WithoutSecretFile returns an object for a preview that lacks the file with its secret. A stored object
// keeps its secret, and a new one gets a random secret. The result is not meant to be stored.
func WithoutSecretFile(o *Object, stored bool) *Object {
	if _, path := SecretFile(o); path == "" {
		return o
	}
	o = proto.CloneOf(o)
	if k := o.GetDkimKey(); k != nil {
		k.PrivateKeyFile = ""
		return o
	}
	o.GetAccount().PasswordFile = ""
	if !stored {
		o.GetAccount().Password = rand.Text()
	}
	return o
}
