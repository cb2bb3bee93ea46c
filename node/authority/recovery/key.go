package recovery

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"strings"

	"filippo.io/age"

	"github.com/postroad/postroad/store/textfile"
)

// Key is a recovery key. It is an identity of age, so the program age decrypts backups too.
type Key struct{ identity *age.X25519Identity }

// NewKey makes a recovery key.
func NewKey() (Key, error) {
	//lint:ignore SA1019 Existing keys are X25519, and the age of Debian 12 reads no post-quantum key.
	identity, err := age.GenerateX25519Identity()
	return Key{identity}, err
}

// ParseKey finds the key in a text. Its error never quotes the text.
func ParseKey(text []byte) (Key, error) {
	for word := range strings.FieldsSeq(string(textfile.Unmark(text))) {
		if identity, err := age.ParseX25519Identity(strings.ToUpper(word)); err == nil {
			return Key{identity}, nil
		}
	}
	return Key{}, errors.New("this is no recovery key, or it has a typing error; the key is one word of 74 characters that begins with AGE-SECRET-KEY-1")
}

// ReadKey reads the key from a file. Its error does not quote a key that was given in place of the path.
func ReadKey(path string) (Key, error) {
	if LooksLikeKey(path) {
		return Key{}, errors.New("must name a file, and not be the key itself")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return Key{}, err
	}
	return ParseKey(text)
}

// LooksLikeKey reports whether a text may hold a key, and must therefore not be quoted.
func LooksLikeKey(text string) bool {
	return strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-")
}

// Secret returns the key as people keep it.
func (k Key) Secret() string { return k.identity.String() }

// Public returns the half to which backups are encrypted.
func (k Key) Public() string { return k.identity.Recipient().String() }

// vouch returns a mark on roots that only the holder of the key can make or check.
func (k Key) vouch(roots string) []byte {
	mac := hmac.New(sha256.New, []byte(k.Secret()))
	mac.Write([]byte("postroad recovery anchors\x00" + roots))
	return mac.Sum(nil)
}

func (k Key) unseal(sealed io.Reader) ([]byte, error) {
	plain, err := age.Decrypt(sealed, k.identity)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(plain)
}

// sealer encrypts to the public half of a key. The result is complete only after Close.
func sealer(w io.Writer, public string) (io.WriteCloser, error) {
	//lint:ignore SA1019 Existing keys are X25519, and the age of Debian 12 reads no post-quantum key.
	recipient, err := age.ParseX25519Recipient(public)
	if err != nil {
		return nil, err
	}
	return age.Encrypt(w, recipient)
}

func seal(plain []byte, public string) ([]byte, error) {
	var sealed bytes.Buffer
	w, err := sealer(&sealed, public)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(plain)
	err = errors.Join(err, w.Close())
	return sealed.Bytes(), err
}
