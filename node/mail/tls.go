package mail

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// TLS says how one hop was protected. It is made once for each connection. Its words are the level, then the version if the
// connection was encrypted, then the method and the name if the other host was verified:
//
//	none
//	encrypted 1.2
//	verified 1.3 dane mx.example.com
//
// The zero value says nothing: no connection was open, or an older version has recorded the event.
type TLS string

// The levels of [TLS].
const (
	LevelNone      = "none"      // clear text over a network
	LevelEncrypted = "encrypted" // TLS with a host whose identity was not checked, or failed a check that is not enforced
	LevelVerified  = "verified"  // TLS with a host that has proved a name
	LevelLocal     = "local"     // no network: a maildir, a folder, a Unix socket or a content scanner on loopback
	LevelUnknown   = "unknown"
)

// The hops without TLS.
const (
	ClearText TLS = LevelNone
	NoNetwork TLS = LevelLocal
)

// The methods by which a host is verified.
const (
	VerifiedByCA      = "ca" // a trusted certificate authority, for a name that the settings ask for
	VerifiedByDANE    = "dane"
	VerifiedByMTASTS  = "mta-sts"
	VerifiedByCluster = "cluster-ca" // the organisation's own authority, for a node
)

// maxVerifiedName is the length of the longest name in DNS.
const maxVerifiedName = 253

// Encrypted describes a connection whose other host was not verified. version is that of crypto/tls.
func Encrypted(version uint16) TLS {
	switch version { // each request to the submission API asks, so the usual versions allocate nothing
	case tls.VersionTLS13:
		return LevelEncrypted + " 1.3"
	case tls.VersionTLS12:
		return LevelEncrypted + " 1.2"
	}
	return TLS(LevelEncrypted + " " + versionWord(version))
}

// Verified describes a connection whose other host has proved a name. The name may come from a certificate, so only visible
// ASCII is kept of it.
func Verified(version uint16, method, name string) TLS {
	name = strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '?'
		}
		return r
	}, name)
	return TLS(LevelVerified + " " + versionWord(version) + " " + method + " " + name[:min(len(name), maxVerifiedName)])
}

func versionWord(version uint16) string { return strings.TrimPrefix(tls.VersionName(version), "TLS ") }

// Level returns one of the five levels. Text that this version cannot read is [LevelUnknown].
func (t TLS) Level() string {
	switch level := t.word(0); level {
	case LevelNone, LevelEncrypted, LevelVerified, LevelLocal:
		return level
	}
	return LevelUnknown
}

// Version returns the version of TLS, such as "1.3". It is empty without TLS.
func (t TLS) Version() string { return t.word(1) }

// Method says how the other host was verified. It is empty if the host was not.
func (t TLS) Method() string { return t.word(2) }

// Name returns the name that the other host has proved, if any.
func (t TLS) Name() string { return t.word(3) }

func (t TLS) word(n int) (word string) {
	rest := string(t)
	for range n + 1 {
		word, rest, _ = strings.Cut(rest, " ")
	}
	return word
}

// Left reports whether the event hands mail to a mailbox or to a host that is no node of the organisation.
func (e *Event) Left() bool {
	return (e.Kind == EventSend || e.Kind == EventDeliver) && e.NextNode == ""
}

// LeftWithoutTLS reports whether an outside host has accepted the message in clear text over a network.
func (e *Event) LeftWithoutTLS() bool { return e.Left() && e.TLS == ClearText }

// IsHop reports whether an event of this kind and source has moved mail, so that a missing TLS means [LevelUnknown].
func IsHop(kind EventKind, source string) bool {
	if kind == EventReceive { // the other sources are copies that the node has made
		return source == "SMTP" || source == "HTTP" || source == "GRPC"
	}
	return kind == EventSend || kind == EventDeliver
}

// CheckTLSLevels returns an error for the first word that is no level of TLS.
func CheckTLSLevels(words []string) error {
	levels := []string{LevelNone, LevelEncrypted, LevelVerified, LevelLocal, LevelUnknown}
	for _, word := range words {
		if !slices.Contains(levels, word) {
			return fmt.Errorf("%q must be one of none, encrypted, verified, local and unknown", word)
		}
	}
	return nil
}
