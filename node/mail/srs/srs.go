// Package srs is the Sender Rewriting Scheme. It packs the sender of forwarded mail into a local
// part of our own, so that the mail passes SPF and reports still find their way back:
//
//	ann@a.example                      becomes  SRS0=HASH=DAY=a.example=ann
//	SRS0=REST@b.example                becomes  SRS1=HASH=b.example==REST
//	SRS1=…=b.example==REST@c.example   becomes  SRS1=HASH=b.example==REST
//
// The hash covers the separators too. Without them, as in libsrs2, that of example.com=ann
// would also be that of example.co=mann.
package srs

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const (
	day       = 24 * time.Hour
	validDays = 21
	// Lifetime is the longest that an address is valid: the rest of its day, and 21 more.
	Lifetime = (validDays + 1) * day

	// maxLocal is the longest local part that a node takes. The 64 octets of RFC 5321 section
	// 4.5.3.1.1 have no room for the senders of bulk services, and that section asks hosts to take more.
	maxLocal = 256
	base32   = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
)

// Why an address does not lead back.
var (
	ErrInvalid = errors.New("this organisation has not made that SRS address")
	ErrExpired = errors.New("the SRS address is older than 21 days")
)

// Is says whether a local part looks rewritten, by whomever.
func Is(local string) bool {
	return len(local) > 5 && strings.EqualFold(local[:3], "SRS") && (local[3] == '0' || local[3] == '1') && isSeparator(local[4])
}

func isSeparator(c byte) bool { return c == '=' || c == '+' || c == '-' }

// Forward gives the local part that stands for a sender. There is none for a sender without a
// domain name, and none of more than 256 octets.
func Forward(secret string, from mail.Address, now time.Time) (local string, ok bool) {
	domain := mail.DomainKey(from.Domain)
	tag := "SRS0="
	rest := stamp(now) + "=" + domain + "=" + from.Local
	if host, opaque, ok := firstForwarder(from.Local, domain); ok {
		tag = "SRS1="
		rest = host + "=" + opaque
	}
	local = tag + hash(secret, tag+rest) + "=" + rest
	return local, len(local) <= maxLocal && mail.CheckDomain(domain) == nil
}

// firstForwarder is who has made the SRS0 address in a sender, and what follows its tag.
func firstForwarder(local, domain string) (host, opaque string, ok bool) {
	if !Is(local) {
		return "", "", false
	}
	if local[3] == '0' {
		return domain, local[4:], true
	}
	_, rest, _ := strings.Cut(local[5:], "=")
	host, opaque, _ = strings.Cut(rest, "=")
	return host, opaque, Is("SRS0"+opaque) && mail.CheckDomain(host) == nil
}

// Reverse gives where a report for a local part goes: to the sender, or for SRS1 to the first
// forwarder, who checks the age. Case does not count, for some hosts change it.
func Reverse(secrets []string, local string, now time.Time) (mail.Address, error) {
	if !Is(local) || len(local) > maxLocal {
		return mail.Address{}, ErrInvalid
	}
	given, rest, _ := strings.Cut(local[5:], "=")
	if !slices.ContainsFunc(secrets, func(secret string) bool {
		return hmac.Equal(lower(given), lower(hash(secret, local[:5]+rest)))
	}) {
		return mail.Address{}, ErrInvalid
	}
	if local[3] == '1' {
		host, opaque, ok := firstForwarder(local, "")
		if !ok {
			return mail.Address{}, ErrInvalid
		}
		return mail.Address{Local: "SRS0" + opaque, Domain: host}, nil
	}
	parts := strings.SplitN(rest, "=", 3)
	if len(parts) < 3 || mail.CheckDomain(parts[1]) != nil {
		return mail.Address{}, ErrInvalid
	}
	for age := -day; age <= validDays*day; age += day { // another node's clock may be past midnight
		if strings.EqualFold(parts[0], stamp(now.Add(-age))) {
			return mail.Address{Local: parts[2], Domain: parts[1]}, nil
		}
	}
	return mail.Address{}, ErrExpired
}

// stamp is the day, modulo 1024.
func stamp(t time.Time) string {
	n := t.Unix() / int64(day/time.Second)
	return string([]byte{base32[n>>5&31], base32[n&31]})
}

func hash(secret, text string) string {
	h := hmac.New(sha1.New, []byte(secret))
	h.Write(lower(text))
	return base64.StdEncoding.EncodeToString(h.Sum(nil)[:3])
}

func lower(s string) []byte { return []byte(strings.ToLower(s)) }
