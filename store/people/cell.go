package people

import (
	"encoding/hex"
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// typeName is what Export-Csv writes for a list that was not joined.
var typeName = lazyregexp.New(`^(Deserialized\.)?(Microsoft\.(Exchange|ActiveDirectory)\.|System\.(Collections\.|\w+\[\]))[^@]*$`)

func unjoined(column string) string {
	return column + " has the name of a type in place of its values; export it with -join ';'"
}

// Scripts join lists by whatever they like, and values have these characters too. So a list is
// cut where the next value can be seen to begin: at the first group of these.
var (
	beforeType    = lazyregexp.New(`([;,+|\s])[A-Za-z][A-Za-z0-9]+:`)
	beforeDN      = lazyregexp.New(`(?i)dc=[\w-]+([,|\s]+)(?:cn|uid)=`)
	beforePath    = lazyregexp.New(`([,|\s]+)[\w-]+(?:\.[\w-]+)+/`)
	betweenValues = lazyregexp.New(`[^\\]([;\n]+)`)
	surnameFirst  = lazyregexp.New(`^\p{Lu}[^ ,@]*, \p{Lu}[^,@]*$`)
	csvdeEscapes  = strings.NewReplacer(`\\`, `\`, `\;`, `;`)
)

// values divides a cell.
func values(f field, cell string, csvde bool) []string {
	list := []string{cell}
	switch f {
	case address, addresses:
		if csvde && strings.Contains(cell, "X'") {
			list = cut(cell, betweenValues())
		} else {
			list = addressList(unbraced(cell))
		}
	case members, owner, acceptFrom, rejectFrom, forwardTo:
		list = referenceList(unbraced(cell))
	case kind:
		list = cut(cell, betweenValues())
	}
	if csvde {
		for i, v := range list {
			list[i] = unescape(v)
		}
	}
	return list
}

// unescape reads a value of csvde, which writes in hex all that is not ASCII.
func unescape(v string) string {
	if digits, ok := strings.CutPrefix(v, "X'"); ok {
		if b, err := hex.DecodeString(strings.TrimSuffix(digits, "'")); err == nil {
			return string(b)
		}
	}
	return csvdeEscapes.Replace(v)
}

// unbraced reads PowerShell's "{a, b}" and the ["a","b"] of Entra.
func unbraced(cell string) string {
	braced := strings.HasPrefix(cell, "{") && strings.HasSuffix(cell, "}")
	bracketed := strings.HasPrefix(cell, `["`) && strings.HasSuffix(cell, `"]`)
	if braced || bracketed || cell == "[]" {
		return strings.ReplaceAll(cell[1:len(cell)-1], `"`, "")
	}
	return cell
}

func cut(s string, at *regexp.Regexp) (list []string) {
	from := 0
	for _, m := range at.FindAllStringSubmatchIndex(s, -1) {
		if !strings.HasPrefix(strings.ToUpper(s[m[3]:m[1]]), "DDA:") { // a part of an X.400 address
			list = append(list, s[from:m[2]])
			from = m[3]
		}
	}
	return trimmed(append(list, s[from:]))
}

func trimmed(list []string) []string {
	for i, v := range list {
		list[i] = strings.TrimSpace(v)
	}
	return slices.DeleteFunc(list, func(v string) bool { return v == "" })
}

func split(s, separators string) []string {
	return trimmed(strings.FieldsFunc(s, func(r rune) bool { return strings.ContainsRune(separators, r) }))
}

func addressList(cell string) (list []string) {
	for _, typed := range cut(cell, beforeType()) {
		if typ, _ := addressType(typed); typ != "" && !strings.EqualFold(typ, "smtp") {
			list = append(list, strings.TrimSuffix(typed, ","))
			continue
		}
		for _, part := range split(typed, ";\n") {
			list = append(list, plainAddresses(part)...)
		}
	}
	return list
}

// plainAddresses cuts only between addresses: "ada byron@example.test" is a mistake, not Byron.
func plainAddresses(s string) (list []string) {
	if strings.Contains(s, "<") {
		if named, err := mail.ParseAddressList(s); err == nil && len(named) > 0 {
			for _, a := range named {
				list = append(list, a.Address)
			}
			return list
		}
	}
	if list = split(s, ",| \t"); slices.ContainsFunc(list, func(a string) bool { return !strings.Contains(a, "@") }) {
		return []string{s}
	}
	return list
}

func referenceList(cell string) (list []string) {
	parts := cut(cell, betweenValues())
	for _, part := range parts {
		switch addresses := plainAddresses(part); {
		case isDN(part):
			list = append(list, cut(part, beforeDN())...)
		case !slices.Equal(addresses, []string{part}):
			list = append(list, addresses...)
		case strings.Contains(part, "/"):
			list = append(list, cut(part, beforePath())...)
		case len(parts) > 1 || surnameFirst().MatchString(part):
			list = append(list, part)
		default:
			list = append(list, split(part, ",|")...)
		}
	}
	return list
}
