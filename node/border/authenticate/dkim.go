package authenticate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/node/border/dkim"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
)

// Bounds on the work for one message.
const (
	maxSignatures   = 5        // are verified: each costs a lookup and a pass over the body
	maxCandidates   = 50       // are read to choose those
	maxSignature    = 16 << 10 // octets of the field
	maxSignedFields = 256      // names in h=
)

// Signature is a DKIM-Signature field, and what was found of it.
type Signature struct {
	Finding
	field header.RawField
	tags  map[string]string
}

// tagsOf reads a tag list (RFC 6376 section 3.2) and drops all white space in values. Of a tag
// that is there twice the first counts.
func tagsOf(list string) map[string]string {
	tags := map[string]string{}
	for tag := range strings.SplitSeq(list, ";") {
		name, value, ok := strings.Cut(tag, "=")
		name = strings.TrimSpace(name)
		if _, twice := tags[name]; ok && !twice {
			tags[name] = strings.Join(strings.Fields(value), "")
		}
	}
	return tags
}

// signaturesOf chooses the signatures to verify. Those that may be aligned come first: the
// author's is the lowest in the header, below those of all lists and forwarders.
func signaturesOf(h header.Fields, authors []string) []Signature {
	var near, others []Signature
	for _, f := range slices.Backward(h) {
		if !f.Is("DKIM-Signature") || len(near)+len(others) == maxCandidates {
			continue
		}
		s := Signature{field: f, tags: tagsOf(f[:min(len(f), maxSignature)].Value())}
		s.Domain = domainKey(s.tags["d"])
		if slices.ContainsFunc(authors, func(a string) bool { return within(s.Domain, lastLabels(a, 2)) }) {
			near = append(near, s)
		} else {
			others = append(others, s)
		}
	}
	all := append(near, others...)
	return all[:min(len(all), maxSignatures)]
}

// verify sets Result and Reason (RFC 6376 section 6.1). An error is a body that cannot be read.
func (s *Signature) verify(ctx context.Context, r Resolver, m *draft.Draft) error {
	var keys []publicKey
	err := s.validate(time.Now())
	if err == nil {
		keys, err = s.keys(ctx, r)
	}
	switch _, partial := s.tags["l"]; {
	case errors.Is(err, errNoAnswer):
		s.Result, s.Reason = TempError, noAnswer
		return nil
	case err != nil:
		s.Result = PermError
		s.Reason = err.Error()
		return nil
	case partial: // anybody can add text behind the part that is signed
		s.Result = Fail
		s.Reason = "message contains an insecure body length tag"
		return nil
	}
	headerForm, bodyForm := s.forms()
	body := dkim.NewHasher()
	if bodyForm == simple {
		body = dkim.NewSimpleHasher()
	}
	if _, err := io.Copy(body, m.Body.Reader()); err != nil {
		return err
	}
	digest := s.digest(m.Header, headerForm)
	value := decodeBase64(s.tags["b"])
	switch {
	case !slices.Equal(body.Sum(), decodeBase64(s.tags["bh"])):
		s.Result = Fail
		s.Reason = "body hash did not verify"
	case !slices.ContainsFunc(keys, func(verifies publicKey) bool { return verifies(digest[:], value) }):
		s.Result = Fail
		s.Reason = "signature did not verify"
	default:
		s.Result = Pass
	}
	return nil
}

// The canonical forms of RFC 6376 section 3.4.
const (
	simple  = "simple"
	relaxed = "relaxed"
)

func (s *Signature) forms() (ofHeader, ofBody string) {
	ofHeader, ofBody, _ = strings.Cut(strings.ToLower(s.tags["c"]), "/")
	return cmp.Or(ofHeader, simple), cmp.Or(ofBody, simple)
}

func (s *Signature) algorithms() (key, hash string) {
	key, hash, _ = strings.Cut(strings.ToLower(s.tags["a"]), "-")
	return key, hash
}

// identity is the domain of i=, which is that of d= unless the signature names another.
func (s *Signature) identity() string {
	i, ok := s.tags["i"]
	if !ok {
		return s.Domain
	}
	return domainKey(i[strings.LastIndexByte(i, '@')+1:])
}

// validate says why a field is no signature that can be verified (RFC 6376 section 6.1.1).
func (s *Signature) validate(now time.Time) error {
	if len(s.field) > maxSignature || strings.Count(s.tags["h"], ":") >= maxSignedFields {
		return errors.New("signature is too large")
	}
	tags := 0
	for tag := range strings.SplitSeq(s.field.Value(), ";") {
		if strings.TrimSpace(tag) != "" {
			tags++
		}
	}
	_, hash := s.algorithms()
	headerForm, bodyForm := s.forms()
	expires, err := strconv.ParseInt(s.tags["x"], 10, 64)
	switch {
	case tags != len(s.tags):
		return errors.New("malformed signature tags: one is there twice or has no value")
	case s.tags["v"] != "1":
		return errors.New("incompatible signature version")
	case slices.ContainsFunc([]string{"a", "b", "bh", "d", "h", "s"}, func(name string) bool { return s.tags[name] == "" }):
		return errors.New("signature missing required tag")
	case !within(s.identity(), s.Domain):
		return errors.New("domain mismatch: the identity is outside the signing domain")
	case !lists(s.tags["h"], "from"):
		return errors.New("the From field is not signed")
	case s.tags["x"] != "" && err != nil:
		return errors.New("malformed expiration time")
	case s.tags["x"] != "" && now.Unix() > expires:
		return errors.New("signature has expired")
	case !lists(cmp.Or(s.tags["q"], "dns/txt"), "dns/txt"):
		return errors.New("unsupported public key query method")
	case hash == "sha1": // RFC 8301 section 3.1
		return errors.New("hash algorithm too weak: sha1")
	case hash != "sha256":
		return errors.New("unsupported hash algorithm")
	case headerForm != simple && headerForm != relaxed, bodyForm != simple && bodyForm != relaxed:
		return errors.New("unsupported canonicalization algorithm")
	case decodeBase64(s.tags["b"]) == nil, decodeBase64(s.tags["bh"]) == nil:
		return errors.New("malformed signature or body hash")
	}
	return nil
}

// digest hashes the fields that the signature names, each name from the bottom up, and then the
// signature's own field without its value (RFC 6376 sections 3.7 and 5.4.2).
func (s *Signature) digest(h header.Fields, form string) [sha256.Size]byte {
	names := strings.Split(strings.ToLower(s.tags["h"]), ":")
	named := make(map[string]header.Fields, len(names))
	for _, name := range names {
		named[name] = nil
	}
	for _, f := range h {
		name := strings.ToLower(f.Name())
		if above, signed := named[name]; signed && f != s.field {
			named[name] = append(above, f)
		}
	}
	var text []byte
	add := func(name string, f header.RawField) {
		if form == simple {
			text = append(text, f...)
		} else {
			text = append(dkim.AppendRelaxed(text, name, f.Unfolded()), "\r\n"...)
		}
	}
	for _, name := range names {
		if last := len(named[name]) - 1; last >= 0 {
			add(name, named[name][last])
			named[name] = named[name][:last]
		}
	}
	add("dkim-signature", withoutSignature(s.field))
	return sha256.Sum256(text[:len(text)-len("\r\n")])
}

// withoutSignature empties the tag b=, and no other tag that has "b=" in its value.
func withoutSignature(f header.RawField) header.RawField {
	field, _, _ := strings.Cut(string(f), ":")
	tags := strings.Split(f.Value(), ";")
	for i, tag := range tags {
		if name, _, _ := strings.Cut(tag, "="); strings.TrimSpace(name) == "b" {
			tags[i] = name + "="
		}
	}
	return header.RawField(field + ":" + strings.Join(tags, ";") + "\r\n")
}

// lists says whether a tag's list of words has one, which is given in lower case.
func lists(value, word string) bool {
	return slices.Contains(strings.Split(strings.ToLower(value), ":"), word)
}

// decodeBase64 takes a value with or without its padding, and gives nil for a bad one.
func decodeBase64(value string) []byte {
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
	if err != nil {
		return nil
	}
	return b
}
