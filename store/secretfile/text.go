package secretfile

import (
	"bytes"
	"strings"
	"unicode"

	"github.com/postroad/postroad/store/textfile"
)

const writeOneLine = "write the secret into the file as its only line"

// Password returns a password or a client secret without the line ends behind it. Spaces stay, because they may
// belong to it. doubt is that of [textfile.Password], and is also set with [ErrEmpty].
func Password(path string) (password, doubt string, err error) {
	content, err := Read(path)
	if err != nil {
		return "", "", err
	}
	if password, doubt = textfile.Password(content); password == "" {
		err = empty(path)
	}
	if strings.Contains(password, "PRIVATE KEY-----") { // in PEM, or inside Google's JSON
		return "", "", unusable(path, "holds a private key, which must not be sent as a password", "write the password into it, and keep the key in a file of its own")
	}
	return password, doubt, err
}

// BindPassword is [Password] for an LDAP directory. It refuses several lines, which are some other file, such as a key.
func BindPassword(path string) (password, doubt string, err error) {
	if password, doubt, err = Password(path); strings.ContainsAny(password, "\n\x00") {
		return "", "", unusable(path, "has more than one line, or is not text", writeOneLine)
	}
	return password, doubt, err
}

// Word returns a secret that cannot contain a space, such as a URL, without the spaces around it.
func Word(path string) (string, error) {
	text, err := Text(path)
	word := strings.TrimSpace(string(text))
	if strings.ContainsFunc(word, unicode.IsSpace) {
		return "", unusable(path, "does not hold exactly one line without spaces", writeOneLine)
	}
	return word, err
}

// Text returns a file that has a syntax of its own, such as JSON, with "\n" as its line end. It must not be empty.
func Text(path string) ([]byte, error) {
	content, err := Read(path)
	if err != nil {
		return nil, err
	}
	text := decode(content)
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, empty(path)
	}
	return text, nil
}

// decode passes bytes that are not UTF-8, such as those in the names that OpenSSL writes before a PEM block.
func decode(content []byte) []byte {
	text := bytes.ReplaceAll(textfile.Unmark(content), []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}
