package directory

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// hiddenValue stands in an error for a value that may hold a password. Errors are logged.
const hiddenValue = "(hidden: it may hold a password)"

// onlyAddress is what a mistyped host, socket or milter looks like while it has no room for a
// password: an optional scheme, then a path, or one host with a numeric port.
var onlyAddress = lazyregexp.New(`(?i)^((unix|local):[^@]*|/[^@]*|` +
	`(inet6?:|tcp:|\w+://)?(\d*@)?([^\s@=?/:]*|\[?(ipv6:)?[\da-f.]*(:[\da-f.]*){2,}\]?)(:[^\pL\pN]*\d{0,5}[^\pL\pN]*)?)$`)

// mayHoldPassword says whether an address is written like "user:password@host", like a line of
// Postfix's sasl_passwd, or in any other way that has more than an address.
func mayHoldPassword(address string) bool {
	return !onlyAddress().MatchString(strings.TrimSpace(address))
}

// shown is a refused address as an error may repeat it.
func shown(address string) string {
	if mayHoldPassword(address) {
		return hiddenValue
	}
	return address
}

// userInfo is the user and password of a URL.
var userInfo = lazyregexp.New(`://.*@`)

// HideSecrets takes out of an object what only nodes and backups may have. The keys of accounts
// are among it: they allow guessing offline.
func HideSecrets(o *Object) {
	if a := o.GetAccount(); a != nil {
		a.Keys, a.Password = nil, ""
	}
	if u := o.GetConsoleUser(); u != nil {
		u.Keys, u.Password = nil, ""
	}
	if k := o.GetDkimKey(); k != nil {
		k.PrivateKey = ""
	}
	if s := o.GetSrs(); s != nil {
		s.Secrets = nil
	}
}

// HasSecrets says whether [HideSecrets] would take something out of an object.
func HasSecrets(o *Object) bool { return passwordKeys(o) != nil || len(SigningSecrets(o)) > 0 }

// HasPassword reports whether an object holds a password in the clear, as one from a file may.
func HasPassword(o *Object) bool {
	return o.GetAccount().GetPassword()+o.GetConsoleUser().GetPassword() != ""
}

func passwordKeys(o *Object) *directoryv1.ScramKeys {
	return cmp.Or(o.GetAccount().GetKeys(), o.GetConsoleUser().GetKeys())
}

// SigningSecrets are the private part of a DKIMKey, or the secrets of SRS.
func SigningSecrets(o *Object) []string {
	if key := o.GetDkimKey().GetPrivateKey(); key != "" {
		return []string{key}
	}
	return o.GetSrs().GetSecrets()
}

// WithoutSigningSecrets gives a copy without them, or the object itself if it has none.
func WithoutSigningSecrets(o *Object) *Object {
	if len(SigningSecrets(o)) > 0 {
		o = proto.CloneOf(o)
		HideSecrets(o)
	}
	return o
}
