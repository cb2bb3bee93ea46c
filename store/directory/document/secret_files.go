package document

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unicode/utf8"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
	"github.com/postroad/postroad/store/textfile"
)

// anchorSecretFiles makes the relative paths of secrets start at the folder of the file that names them.
// For standard input and other pipes, they start at the working folder.
func anchorSecretFiles(objs []*directoryv1.Object, file string) {
	if info, err := os.Stat(file); file == Stdin || err != nil || !info.Mode().IsRegular() || filepath.Dir(file) == "/dev" {
		return
	}
	anchor := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(filepath.Dir(file), path)
	}
	for _, o := range objs {
		if a := o.GetAccount(); a != nil {
			a.PasswordFile = anchor(a.GetPasswordFile())
		} else if k := o.GetDkimKey(); k != nil {
			k.PrivateKeyFile = anchor(k.GetPrivateKeyFile())
		}
	}
}

// ReadSecret replaces an object's passwordFile or privateKeyFile by the secret in that file. It must never
// see an object that came over the network. An error that wraps an [*os.PathError] means that the file is out of reach.
func ReadSecret(o *directoryv1.Object) error {
	return readSecret(o, secretfile.ReadInput)
}

func readSecret(o *directoryv1.Object, read func(path string) ([]byte, error)) error {
	field, path := directory.SecretFile(o)
	if path == "" {
		return nil
	}
	at := fmt.Sprintf("%s: %s", directory.KeyOf(o), field)
	if err := directory.CheckSecretFile(o); err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	text, err := read(path)
	if err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	if err := putSecret(o, text); err != nil {
		return fmt.Errorf("%s: %s %w", at, path, err)
	}
	return nil
}

// putSecret completes an object with the text of its file. The error never quotes that text.
func putSecret(o *directoryv1.Object, text []byte) error {
	if len(text) > secretfile.MaxSize { // a [Watch] has a reader of its own
		return fmt.Errorf("is larger than %d MiB; name the file that holds only the secret", secretfile.MaxSize>>20)
	}
	if k := o.GetDkimKey(); k != nil {
		private, _, err := directory.KeyPair(string(text))
		if err == nil {
			k.PrivateKey = private
			k.PrivateKeyFile = ""
		}
		return err
	}
	password, doubt := textfile.Password(text)
	if !utf8.ValidString(password) {
		return errors.New("is neither UTF-8 nor UTF-16; save it as UTF-8")
	}
	if doubt != "" { // Only a hash is stored, so nobody could find such a mistake later.
		return fmt.Errorf("has %s; write only the password into it, on one line", doubt)
	}
	o.GetAccount().Password = password
	o.GetAccount().PasswordFile = ""
	return nil
}
