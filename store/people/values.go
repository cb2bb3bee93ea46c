package people

import (
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
)

// clean makes text of a value: one that is not UTF-8 would cost the whole request.
func clean(s string) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\u00A0", " ")
	return norm.NFC.String(strings.TrimFunc(s, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)
	}))
}

// fold leaves of a word what does not depend on its spelling: "E-Mail" is "email".
func fold(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, norm.NFD.String(s))
}

func (r *reading) first(f field) (source, string) {
	for _, s := range r.sources[f] {
		for _, v := range r.Values[s.key] {
			if v = r.value(f, v); v != "" {
				return s, v
			}
		}
	}
	return source{}, ""
}

// localPart matches the local part of an address that needs no quotes.
var localPart = lazyregexp.New(`^[^\s.@"(),:;<>\[\]\\]+(\.[^\s.@"(),:;<>\[\]\\]+)*$`)

// value cleans a value, and makes an address of a user name. It is empty for a name that makes no address.
func (m *Mapping) value(f field, v string) string {
	v = clean(v)
	if m.domain == "" || f != address && f != routingAddress {
		return v
	}
	if !localPart().MatchString(v) || v == "*" { // * would be a catch-all
		return ""
	}
	return v + "@" + m.domain
}

func (r *reading) text(f field) string {
	_, v := r.first(f)
	return v
}

func (r *reading) all(f field) (list []string) {
	for _, s := range r.sources[f] {
		for _, v := range r.Values[s.key] {
			if v = r.value(f, v); v != "" {
				list = append(list, v)
			}
		}
	}
	return list
}

func (r *reading) references(f field) []string {
	list := r.all(f)
	for i, v := range list {
		list[i] = reference(v)
	}
	return list
}

// id writes a binary GUID as Windows does, so that LDAP and all exports agree on it.
func (r *reading) id() string {
	for _, s := range r.sources[id] {
		for _, v := range r.Values[s.key] {
			switch b := []byte(v); {
			case len(b) == 16 && strings.HasSuffix(s.key, "guid"):
				slices.Reverse(b[:4])
				slices.Reverse(b[4:6])
				slices.Reverse(b[6:8])
				h := hex.EncodeToString(b)
				return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
			case !utf8.Valid(b) || strings.ContainsFunc(v, unicode.IsControl):
				return hex.EncodeToString(b)
			case v != "":
				return strings.ToLower(strings.Trim(v, "{} "))
			}
		}
	}
	return ""
}

func (r *reading) flag(f field) bool {
	switch from, v := r.first(f); strings.ToLower(v) {
	case "true", "$true", "yes", "y", "x", "1", "on", "wahr", "ja", "vrai", "oui":
		return true
	case "", "false", "$false", "no", "n", "0", "off", "falsch", "nein", "faux", "non":
	default:
		r.fail("%s is %q, must be TRUE or FALSE; correct it", from.name, v)
	}
	return false
}

func unlimited(v string) bool { return v == "" || strings.EqualFold(v, "unlimited") }

// exactSize is how Exchange prints one: "35 MB (36,700,160 bytes)".
var exactSize = lazyregexp.New(`\(([\d,.'\pZ]+) bytes\)$`)

// size is in octets; a bare number is KB. A limit of 0 shuts a mailbox there and is none here, so
// it becomes the least one.
func (r *reading) size(f field) int64 {
	from, v := r.first(f)
	if unlimited(v) {
		return 0
	}
	text := v
	if m := exactSize().FindStringSubmatch(v); m != nil {
		text = fold(m[1])
	} else if isNumber(v) {
		text += "KiB"
	}
	n, err := syntax.ParseSize(text)
	if err != nil || n < 0 {
		r.fail("%s is %q, must be a size such as 10MiB, or unlimited; correct it", from.name, v)
	}
	return max(n, 1)
}

func isNumber(v string) bool { return v != "" && strings.Trim(v, "0123456789") == "" }

func (r *reading) count(f field) int32 {
	from, v := r.first(f)
	if unlimited(v) {
		return 0
	}
	n, err := strconv.ParseUint(v, 10, 64)
	if err != nil {
		r.fail("%s is %q, must be a whole number, or unlimited; correct it", from.name, v)
	} else if n == 0 {
		r.note("%s is 0 and becomes 1, the least limit; disable the Account of somebody who may not send", from.name)
	}
	return int32(min(max(n, 1), math.MaxInt32))
}

// joinRanges puts together the values that Active Directory gives in parts, "member;range=0-1499"
// up to "member;range=3000-*".
func (r *reading) joinRanges() {
	ends := map[string]map[string]string{} // by attribute and beginning
	for name := range r.Values {
		if attribute, span, ok := strings.Cut(name, ";range="); ok {
			if ends[attribute] == nil {
				ends[attribute] = map[string]string{}
			}
			from, to, _ := strings.Cut(span, "-")
			ends[attribute][from] = to
		}
	}
	if len(ends) == 0 {
		return
	}
	r.Values = maps.Clone(r.Values)
	for _, s := range slices.Concat(r.sources[:]...) {
		list := slices.Clone(r.Values[s.key])
		for next := 0; ends[s.key] != nil; {
			from := strconv.Itoa(next)
			to := ends[s.key][from]
			list = append(list, r.Values[s.key+";range="+from+"-"+to]...)
			if last, err := strconv.Atoi(to); err == nil && last >= next && last < math.MaxInt32 {
				next = last + 1
				continue
			}
			if to != "*" {
				r.fail("%s has only a part of its values, those from number %d on are missing; read it with a program that follows ranges", s.name, next)
			}
			r.Values[s.key] = list
			delete(ends, s.key)
		}
	}
}
