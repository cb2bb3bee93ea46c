package httppost

import (
	"errors"
	"io/fs"
	"net/url"
	"strings"
	"unicode"

	"github.com/postroad/postroad/store/secretfile"
)

// ReadSecret returns the single word that a file holds, however an editor has saved it. Its error is an
// [*Error] that repeats nothing of the content.
func ReadSecret(file string) (string, error) {
	if strings.Contains(file, "://") {
		return "", &Error{Text: "a URL stands in place of a file's name", Cure: "write the URL into a file, and name that file"}
	}
	secret, err := secretfile.Word(file)
	if err != nil {
		problem, fix := secretfile.Explain(err)
		if errors.Is(err, fs.ErrNotExist) {
			problem = file + " does not exist"
		}
		return "", &Error{Text: problem, Cure: fix}
	}
	return secret, nil
}

// ReadURL returns the URL that a file holds. Its error is an [*Error] that repeats nothing of the content.
func ReadURL(file string) (*url.URL, error) {
	text, err := ReadSecret(file)
	if err != nil {
		return nil, err
	}
	u, ok := ParseURL(text)
	if !ok {
		return nil, &Error{Text: file + " holds no URL that begins with https:// or http://", Cure: "write the whole URL into the file, without quotes"}
	}
	return u, nil
}

// ParseURL reads a URL to which requests can be sent. It gives no error, since those of net/url repeat the text.
func ParseURL(text string) (*url.URL, bool) {
	u, err := url.Parse(text)
	if err != nil {
		return nil, false
	}
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	if !isHTTP || u.Hostname() == "" || strings.ContainsFunc(text, unicode.IsSpace) {
		return nil, false
	}
	return u, true
}
