package post

import (
	"errors"
	"io"
	"io/fs"
	"net/url"
	"os"
	"strings"
	"syscall"
	"unicode"

	"github.com/postroad/postroad/store/textfile"
)

// maxFile is far above the longest URLs, which are those of Teams.
const maxFile = 8 << 10

// ReadSecret returns the single word that a file holds, however an editor has saved it. Its error is an
// [*Error] that repeats nothing of the content.
func ReadSecret(file string) (string, error) {
	if strings.Contains(file, "://") {
		return "", &Error{Text: "a URL stands in place of a file's name", Cure: "write the URL into a file, and name that file"}
	}
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block the caller
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", &Error{Text: file + " does not exist", Cure: "create the file on this host, so that the user postroad can read it"}
	case err != nil:
		return "", &Error{Text: err.Error(), Cure: "let the user postroad read " + file}
	}
	defer func() { _ = f.Close() }()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > maxFile {
		return "", &Error{Text: file + " is not a plain file of at most 8 KiB", Cure: "name the file that holds the secret"}
	}
	b, err := io.ReadAll(io.LimitReader(f, maxFile))
	if err != nil {
		return "", &Error{Text: err.Error(), Cure: "let the user postroad read " + file}
	}
	secret := strings.TrimSpace(string(textfile.Unmark(b)))
	if secret == "" || strings.ContainsFunc(secret, unicode.IsSpace) {
		return "", &Error{Text: file + " does not hold exactly one line without blanks", Cure: "write the secret into the file, and nothing else"}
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
