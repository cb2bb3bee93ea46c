package secret

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// CureOfSplitValue says how a part of a value can come to be read as the name of a field, and what to do.
const CureOfSplitValue = "put a blank behind each colon, and quotes around a value that has a comma"

// maxName is far more octets than the name of a field has. It also bounds the time in which a key is sought in its text.
const maxName = 128

var (
	// nameLike leaves room for the invisible characters and typographic quotes that a copied name may have.
	nameLike = lazyregexp.New(`^[\pL\p{Cf}\pZ\p{Pi}\p{Pf}._-]+\d?$`)

	// byWayOfJSON matches the words that only say how a library reads YAML.
	byWayOfJSON = lazyregexp.New(`^(error unmarshaling JSON: |while decoding JSON: |json: |error converting YAML to JSON: )+`)
	// ofSyntax matches the errors of the libraries' scanners and parsers, whose words are fixed, and other fixed errors.
	ofSyntax = lazyregexp.New(`^(line \d+: )?(did not find|could not find|found|mapping|block sequence|exceeded|invalid (leading |trailing |length of a )?UTF|` +
		`invalid Unicode|incomplete UTF|control characters|document contains|map merge|!!binary|unknown problem)\b[^"\n]*$`)
	ofAlias        = lazyregexp.New(`^(?:unknown )?anchor '(.*)' `)
	ofRepeatedKey  = lazyregexp.New(`(?m)^\s*(line \d+: )key (.*) already set in map$`)
	ofUnknownField = lazyregexp.New(`unknown field (".*")$`)
)

// IsName reports whether an error may repeat a key that no field has. In "{password: a,b}" and
// "{password:a}", YAML takes a password or its end for a key.
func IsName(key string) bool { return len(key) <= maxName && nameLike().MatchString(key) }

// FromYAML rewords an error of the YAML libraries, or of the JSON decoder behind them, so that it repeats no value
// of the text. An error of YAML that it does not know loses its words, because it may quote anything.
func FromYAML(err error, text []byte) error {
	words, isYAML := strings.CutPrefix(byWayOfJSON().ReplaceAllString(err.Error(), ""), "yaml: ")
	if m := ofUnknownField().FindStringSubmatch(words); m != nil && !isYAML {
		if !isKeyOf(m[1], text) {
			return errors.New("unknown field " + Withheld + "; " + CureOfSplitValue)
		}
		return errors.New(m[0])
	}
	if !isYAML && !strings.HasPrefix(words, "unsupported map key") || ofSyntax().MatchString(words) {
		return errors.New(words)
	}
	if m := ofAlias().FindStringSubmatch(words); m != nil {
		return fmt.Errorf("%sa value begins with *, which stands for an anchor that is not defined before it; put quotes around the value",
			lineOf("*"+m[1], text))
	}
	if m := ofRepeatedKey().FindStringSubmatch(words); m != nil {
		if !isKeyOf(m[2], text) {
			m[2] = Withheld
		}
		return fmt.Errorf("%skey %s already set in map", m[1], m[2])
	}
	return errors.New("a value cannot be read, and is not shown because it may be a password; put quotes around values that begin with !, ?, [ or {")
}

// isKeyOf reports whether a quoted key is a name that a colon follows in the text.
func isKeyOf(quoted string, text []byte) bool {
	key, err := strconv.Unquote(quoted)
	return err == nil && IsName(key) && regexp.MustCompile(regexp.QuoteMeta(key)+`["']?\s*:`).Match(text)
}

// lineOf returns "line N: " for the first line that has a word.
func lineOf(word string, text []byte) string {
	before, _, found := bytes.Cut(text, []byte(word))
	if !found {
		return ""
	}
	return fmt.Sprintf("line %d: ", 1+bytes.Count(before, []byte("\n")))
}
