package secret

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"html"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

const (
	// piece is the length from which a part of a secret counts. Hosts cut what they repeat, or break it into lines.
	piece = 8
	// leastEncoded keeps the few letters that a very short secret has in base64 from matching ordinary words.
	leastEncoded = 4
)

var (
	base64Word = lazyregexp.New(`[\w+/-]+=*`)
	// signedToken matches a JSON Web Token. Libraries sign such tokens themselves, so no caller can name them.
	signedToken = lazyregexp.New(`eyJ[\w-]{10,}(\.[\w-]*)*`)
)

// Hide puts mark in place of the secrets in another host's text. It finds a secret in any letter case, escaped,
// in hexadecimal and within base64, and also finds longer parts of it.
func Hide(text, mark string, secrets ...string) string {
	var plain, encoded []string
	for _, s := range secrets {
		if s != "" {
			plain = append(plain, escaped(s)...)
			encoded = append(encoded, inBase64(s)...)
			encoded = append(encoded, inBase64(url.QueryEscape(s))...) // as in the Basic authentication of OAuth
		}
	}
	hidden, inEncoded := covered(text, plain), covered(text, encoded)
	// The rest of a word of base64 has the first and the last bits of the secret.
	for _, word := range base64Word().FindAllStringIndex(text, -1) {
		if slices.Contains(inEncoded[word[0]:word[1]], true) {
			cover(hidden[word[0]:word[1]])
		}
	}
	for _, token := range signedToken().FindAllStringIndex(text, -1) {
		cover(hidden[token[0]:token[1]])
	}
	var out strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString(mark)
		}
	}
	return strings.ToValidUTF8(out.String(), "?") // a part may end within a character
}

func escaped(s string) []string {
	inJSON, _ := json.Marshal(s) // a string cannot fail
	inGo := strconv.QuoteToASCII(s)
	return []string{
		s, url.QueryEscape(s), url.PathEscape(s), html.EscapeString(s), hex.EncodeToString([]byte(s)),
		string(inJSON[1 : len(inJSON)-1]), inGo[1 : len(inGo)-1],
	}
}

// inBase64 returns the letters that depend on s alone, for each of the three positions that it can have in a longer text.
func inBase64(s string) (forms []string) {
	for before := range 3 {
		whole := append(make([]byte, before), s...)
		first := (before*8 + 5) / 6
		end := len(whole) * 8 / 6
		if end-first >= leastEncoded {
			forms = append(forms, base64.StdEncoding.EncodeToString(whole)[first:end], base64.URLEncoding.EncodeToString(whole)[first:end])
		}
	}
	return forms
}

// covered says for each byte of a text whether it belongs to one of the forms, or to a piece of one.
func covered(text string, forms []string) []bool {
	pieces := map[string]bool{}
	for _, form := range forms {
		form = lowerASCII(form)
		size := min(piece, len(form))
		for i := range len(form) - size + 1 {
			pieces[form[i:i+size]] = true
		}
	}
	text = lowerASCII(text)
	found := make([]bool, len(text))
	for i := range len(text) {
		for end := i + 1; end <= min(i+piece, len(text)); end++ {
			if pieces[text[i:end]] {
				cover(found[i:end])
			}
		}
	}
	return found
}

func cover(bytes []bool) {
	for i := range bytes {
		bytes[i] = true
	}
}

// lowerASCII keeps each byte in its place, which [strings.ToLower] does not.
func lowerASCII(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}
