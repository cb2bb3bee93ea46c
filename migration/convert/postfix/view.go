package postfix

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// view is the parameters as one service of master.cf sees them, or as main.cf has them.
type view struct {
	*converter
	service *service
}

// setting is nil for a parameter that has its default.
func (v view) setting(name string) *setting {
	if v.service != nil && v.service.options[name] != nil {
		return v.service.options[name]
	}
	return v.source.main[name]
}

// raw is a value with its $name references.
func (v view) raw(name string) string {
	if s := v.setting(name); s != nil {
		s.referenced = true
	}
	return v.peek(name)
}

// peek is raw without counting as a use of the parameter.
func (v view) peek(name string) string {
	if s := v.setting(name); s != nil {
		return s.value
	}
	return v.usual(name)
}

// usual is the value that a parameter has if no line sets it.
func (v view) usual(name string) string {
	h := &v.source.host
	switch {
	case h.Values[name] != "" && v.source.main[name] == nil:
		return h.Values[name]
	case name == "config_directory" && v.source.collected:
		return h.ConfigDirectory
	case name == "myhostname" && v.setting("mydomain") != nil:
		return "postfix.$mydomain"
	case name == "mydomain":
		if _, domain, ok := strings.Cut(v.get("myhostname"), "."); ok {
			return domain
		}
	}
	if value, ok := h.Defaults[name]; ok && name != "mynetworks" {
		return value
	}
	return defaults[name]
}

// get is the value that Postfix works with.
func (v view) get(name string) string {
	if s := v.setting(name); s != nil {
		s.read = true
	}
	if isLiteral(name) {
		return v.raw(name)
	}
	lookup := v.raw
	if name == "myhostname" && v.setting("mydomain") == nil && !v.source.collected { // each is the other's default
		lookup = func(name string) string {
			if name == "mydomain" {
				return defaults[name]
			}
			return v.raw(name)
		}
	}
	value, err := (&expansion{lookup: lookup}).expand(v.raw(name))
	if err != nil {
		v.fail(fmt.Errorf("%s: %w", v.label(name), err))
	}
	return strings.Trim(value, blanks)
}

// isLiteral says whether Postfix expands a parameter only when it uses it, with other names, or never.
func isLiteral(name string) bool {
	return strings.HasSuffix(name, "_expansion_filter") || strings.HasSuffix(name, "_reject_footer") || slices.Contains([]string{
		"default_rbl_reply", "forward_path", "luser_relay", "mailbox_command", "command_execution_directory", "debugger_command"}, name)
}

func (v view) list(name string) []string { return list(v.get(name)) }

func (v view) yes(name string) bool {
	value := strings.ToLower(v.get(name))
	if value != "yes" && value != "no" && value != "" {
		v.fail(fmt.Errorf("%s is %q, must be yes or no; correct it", v.label(name), value))
	}
	return value == "yes"
}

func (v view) number(name string) int64 {
	n, err := strconv.ParseInt(v.get(name), 10, 64)
	if err != nil || n < 0 {
		v.fail(fmt.Errorf("%s is %q, must be a number; correct it", v.label(name), v.get(name)))
	}
	return n
}

func (v view) time(name string, unit time.Duration) time.Duration {
	d, ok := parseTime(v.get(name), unit)
	if !ok {
		v.fail(fmt.Errorf("%s is %q, must be a time such as 30s or 5d; correct it", v.label(name), v.get(name)))
	}
	return d
}

// changed says whether a parameter differs from Postfix's default. The output of postconf names all
// parameters, so being set means nothing.
func (v view) changed(name string) bool {
	if v.setting(name) == nil {
		return false
	}
	usual := v.usual(name)
	if !isLiteral(name) {
		usual, _ = (&expansion{lookup: v.raw}).expand(usual)
	}
	return !slices.EqualFunc(list(usual), v.list(name), strings.EqualFold)
}

// matchesSubdomains says whether "example.com" stands for its subdomains too in a kind of table.
// Otherwise ".example.com" stands for them.
func (v view) matchesSubdomains(feature string) bool {
	return slices.Contains(v.list("parent_domain_matches_subdomains"), feature)
}

// label names a parameter in findings.
func (v view) label(name string) string {
	if s := v.setting(name); s != nil {
		return s.String()
	}
	return name + " (default)"
}

func (v view) converted(name, into string) { v.Converted(v.label(name), into) }

// convertedIfSet is for parameters whose defaults are not worth a word.
func (v view) convertedIfSet(into string, names ...string) {
	for _, name := range names {
		if v.changed(name) {
			v.converted(name, into)
		}
	}
}

func (v view) notPossible(name, consequence, cure string) {
	v.NotPossible(v.label(name), consequence, cure)
}

// lookupTables reads the tables that a parameter names.
func (v view) lookupTables(name string) (ts tables) {
	for _, spec := range v.list(name) {
		ts = append(ts, v.table(name, spec))
	}
	return ts
}

// table reads one table of a parameter, and reports the parts that it cannot read.
func (v view) table(name, spec string) *table {
	resolvesMTASTS := name == "smtp_tls_policy_maps" && mtaSTSResolver().MatchString(spec)
	importedFromLDAP := name == "relay_recipient_maps" && v.directorySource(name, spec) != nil
	if isPostsrsd(name, spec) || resolvesMTASTS || importedFromLDAP {
		return &table{name: spec} // it becomes an object of its own
	}
	aliases := name == "alias_maps"
	key := fmt.Sprint(aliases, spec)
	if t := v.tables[key]; t != nil {
		return t
	}
	t, err := v.readTable(spec, aliases)
	v.tables[key] = t
	switch {
	case err == nil:
	case aliases && !v.changed(name): // the default names NIS, and a file that a relay need not have
	case aliases && spec == "nis:mail.aliases":
		v.NotNeeded(v.label(name)+", "+spec, "The name comes from Postfix's default. If the host does use NIS, run `ypcat -k mail.aliases > "+
			v.exportOf(spec)+"` and collect again.")
	case errors.Is(err, errTableType):
		t.incomplete = true
		v.NotPossible(v.label(name)+", "+t.name, "Only Postfix can ask a table of this type, so its entries are missing.",
			v.exportCure(spec))
	default:
		t.incomplete = true
		v.NotPossible(v.label(name)+", "+t.name, fmt.Sprintf("The table's entries are missing, because %v.", err),
			v.source.missingFile())
	}
	for i := 0; i < len(t.entries); i++ {
		if e := t.entries[i]; e.err != nil {
			v.skip(e, fmt.Sprintf("The entry is left out, because %v.", e.err), "Write it in a simpler way in your copy of the table, and convert again.")
			if !errors.Is(e.err, errMalformed) { // Postfix skips a malformed line too
				t.incomplete = true
				v.cutOff(t, i)
			}
		}
	}
	t.entries = slices.DeleteFunc(t.entries, func(e *entry) bool { return e.err != nil })
	return t
}

// readTable prefers the entries that the archive has for a table to the table's file.
func (v view) readTable(spec string, aliases bool) (*table, error) {
	spec = strings.TrimPrefix(spec, "proxy:")
	if t, ok := v.readExport(spec); ok {
		return t, nil
	}
	text, exported := v.source.host.Tables[spec]
	if !exported {
		return parseTable(spec, aliases, v.open)
	}
	v.Converted(spec, "read from the entries that Postfix used, which are in "+hostFile+", and not from a text file")
	_, name, _ := strings.Cut(spec, ":")
	return parseTable("hash:"+name, aliases, func(string) ([]byte, error) { return []byte(text), nil })
}

func (v view) isEmptyTable(spec string) bool {
	t, err := v.readTable(spec, false)
	return err == nil && len(t.entries) == 0
}

// cutOff removes an entry that cannot be converted. If the order of the table counts, the entries
// behind it go too, since they would catch the mail that it was meant for.
func (c *converter) cutOff(t *table, i int) {
	if t.form == indexed {
		return
	}
	if n := len(t.entries) - i - 1; n > 0 {
		c.NotPossible(t.entries[i+1].where+" and all later lines",
			"These entries are left out, because they apply only if an earlier entry does not, and that one could not be converted.",
			"Correct or remove the earlier entry in your copy of the table, and convert again.")
	}
	t.entries = t.entries[:i]
}

var errEmpty = errors.New("it is empty")

func isDomain(text string) bool { return mail.CheckDomain(text) == nil }

func isAddress(text string) bool {
	a, err := mail.ParseAddress(text)
	return err == nil && a.Local != "" && a.Domain != ""
}

func domainOf(address string) string { return address[strings.LastIndexByte(address, '@')+1:] }
