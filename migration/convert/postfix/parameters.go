package postfix

import (
	_ "embed"
	"path"
	"slices"
	"strings"
)

//go:embed parameters.txt
var parametersFile []byte

// row is a row of parameters.txt, which explains the kinds.
type row struct {
	kind, feature string
	names         []string
	detail, cure  string
}

// rows is never written.
var rows = parseRows(parametersFile)

func parseRows(file []byte) (rows []row) {
	lines, _ := logicalLines(file) // a test reads the file
	for _, l := range lines {
		columns := strings.Split(l.text+"|", "|")
		r := row{names: strings.Fields(columns[1]), detail: strings.Join(strings.Fields(columns[2]), " "), cure: strings.Join(strings.Fields(columns[3]), " ")}
		r.kind, r.feature = cutWord(columns[0])
		rows = append(rows, r)
	}
	return rows
}

// covers says whether a row is about a parameter with the value that it has in the view.
func (v view) covers(r row, name string) bool {
	matches := func(pattern, text string) bool {
		ok, _ := path.Match(pattern, text) // a test checks the patterns
		return ok
	}
	return slices.ContainsFunc(r.names, func(pattern string) bool {
		pattern, values, limited := strings.Cut(pattern, "=")
		if rest, ok := strings.CutPrefix(pattern, "@"); ok {
			return slices.ContainsFunc(v.source.services, func(s *service) bool {
				own, ok := strings.CutPrefix(name, s.name)
				return ok && s.hasParameters() && matches(rest, own)
			})
		}
		return matches(pattern, name) && (!limited || !slices.ContainsFunc(v.words(name), func(word string) bool {
			return !slices.ContainsFunc(list(values), func(choice string) bool { return matches(choice, word) })
		}))
	})
}

// words is a value as rows compare it. A list whose words depend on each other is evaluated first.
func (v view) words(name string) []string {
	words := list(strings.ToLower(v.get(name)))
	switch {
	case strings.Contains(name, "_tls_") && strings.HasSuffix(name, "_protocols") && allowsModernTLS(v.get(name)):
		return []string{"modern"}
	case name == "smtp_sasl_mechanism_filter" && (allowsMechanism(words, "plain") || allowsMechanism(words, "login")):
		return []string{"password"}
	case name == "smtp_sasl_security_options" && !strings.Contains(strings.ToLower(v.peekValue("smtp_sasl_tls_security_options")), "noplaintext"):
		return slices.DeleteFunc(words, func(word string) bool { return word == "noplaintext" }) // it applies only without TLS
	}
	return words
}

// allowsMechanism evaluates a list of SASL mechanisms, in which the first match counts.
func allowsMechanism(words []string, mechanism string) bool {
	i := slices.IndexFunc(words, func(word string) bool {
		return strings.TrimPrefix(word, "!") == mechanism || strings.ContainsAny(word, ":/")
	})
	return i >= 0 && (words[i] == mechanism || strings.HasPrefix(words[i], "static:"))
}

// The reasons for which any parameter may be no gap.
const (
	usualValue  = "It has the value that it would have anyway."
	emptyTables = "It names no table that has entries."
	unusedWay   = "No mail takes that service."
	idle        = "It changes nothing in this configuration."
)

// accountForRest gives a finding to each service and setting that has none.
func (c *converter) accountForRest() {
	for _, s := range c.source.services {
		switch {
		case s.kind == "inet" && !s.used:
			c.NotPossible(s.String(), "Postroad does not run the program "+s.command+", so nothing listens on that port.", "Move its clients to SMTP.")
		case s.kind != "inet":
			c.NotNeeded("the unix services in master.cf",
				"They are Postfix's own programs. The transports that mail takes have become connectors, or are reported.")
		}
	}
	accounted := map[string]bool{}
	for _, f := range c.Findings {
		setting, _, _ := strings.Cut(f.Setting, ", ") // a part of its value may follow
		accounted[setting] = true
	}
	// Accounting reads parameters too, which must not count as their conversion.
	before := make([]setting, len(c.source.settings))
	for i, s := range c.source.settings {
		before[i] = *s
	}
	on := c.features()
	for _, s := range before {
		if !accounted[s.String()] {
			view{c, s.service}.accountFor(&s, on)
		}
	}
}

func (v view) accountFor(s *setting, on map[string]bool) {
	if why := v.withoutEffect(s); why != "" {
		v.NotNeeded(s.String(), why)
		return
	}
	for _, r := range rows {
		switch {
		case r.kind == "needs" && on[r.feature], r.kind == "read" && s.service != nil, !v.covers(r, s.name):
			continue
		case r.kind == "lacks":
			v.NotPossible(s.String(), r.detail, r.cure)
		default:
			v.NotNeeded(s.String(), r.detail)
		}
		return
	}
	switch known := v.source.knows(s.name); {
	case s.read:
		v.NotNeeded(s.String(), idle)
	case !known && s.referenced && s.service == nil:
		v.Converted(s.String(), "the settings that refer to it")
	case !known && slices.Contains(v.main.list("smtpd_restriction_classes"), s.name):
		v.NotNeeded(s.String(), "No restriction names this class.")
	case !known && v.source.collected && !v.source.refersTo(s.name):
		v.NotNeeded(s.String(), "Postfix "+v.source.host.Version+" has no such parameter, and has ignored it.")
	case !known:
		v.NotPossible(s.String(), "The converter does not know this parameter.",
			"If `postconf` calls it unused, it had no effect. Otherwise look for a field like it with `postroadctl explain`.")
	case s.service != nil:
		v.NotPossible(s.String(), "The converter does not read this parameter for that service, so the value in main.cf applies.",
			"Look for a field like it with `postroadctl explain`.")
	default:
		v.NotPossible(s.String(), "The parameter is not converted, so Postroad follows its own rules here.",
			"Read what it does in postconf(5), and look for a field like it with `postroadctl explain`.")
	}
}

// withoutEffect says why a setting does nothing, whatever its parameter means.
func (v view) withoutEffect(s *setting) string {
	if s.service != nil && !s.service.used && slices.Contains([]string{"smtp", "lmtp", "pipe", "spawn"}, s.service.command) {
		return unusedWay
	}
	if why := v.unreached(s); why != "" && !v.source.refersTo(s.name) {
		return why
	}
	otherwise := v.usual(s.name)
	if s.service != nil {
		otherwise = v.main.peek(s.name)
	}
	value := s.value
	err := error(nil)
	if !isLiteral(s.name) {
		otherwise, _ = (&expansion{lookup: v.peek}).expand(otherwise)
		if value, err = (&expansion{lookup: v.peek}).expand(value); err != nil {
			return ""
		}
	}
	a, isTime := parseTime(value, 1)
	b, _ := parseTime(otherwise, 1)
	startsWithDigit := otherwise != "" && strings.Contains("0123456789", otherwise[:1])
	sameTime := isTime && a == b && startsWithDigit
	if slices.EqualFunc(list(value), list(otherwise), strings.EqualFold) || sameTime {
		return usualValue
	}
	namesTables := strings.HasSuffix(s.name, "_maps") || strings.HasSuffix(s.name, "_checks") || s.name == "relay_clientcerts" || s.name == "smtp_tls_per_site"
	if namesTables && !s.read && !slices.ContainsFunc(list(value), func(spec string) bool { return !v.isEmptyTable(spec) }) {
		return emptyTables
	}
	return ""
}

// unreached says why no program that reads a parameter gets this value of it.
func (v view) unreached(s *setting) string {
	if s.service != nil {
		foreign := map[string][]string{"smtpd": {"smtp_", "lmtp_", "header_checks", "mime_header_checks", "body_checks", "non_smtpd_milters"},
			"smtp": {"smtpd_"}, "lmtp": {"smtpd_"}, "postscreen": {"smtpd_sasl_"}}
		if slices.ContainsFunc(foreign[s.service.command], func(prefix string) bool { return strings.HasPrefix(s.name, prefix) }) {
			return "The program of that service does not read this parameter."
		}
		return ""
	}
	readers := slices.DeleteFunc(slices.Clone(v.listeners), func(l *listener) bool { return !l.signIn })
	if strings.HasPrefix(s.name, "smtpd_sasl_") && len(readers) > 0 && !s.read &&
		!slices.ContainsFunc(readers, func(l *listener) bool { return l.setting(s.name).service == nil }) {
		return "Each service that lets clients sign in has a value of its own."
	}
	return ""
}

// knows says whether Postfix has a parameter. Some former names live on in the defaults of their successors.
func (s *source) knows(name string) bool {
	all := defaults
	if s.collected {
		all = s.host.Defaults
	}
	if _, ok := all[name]; ok {
		return true
	}
	for _, value := range all {
		if refers(value, name) {
			return true
		}
	}
	return !s.collected && slices.ContainsFunc(s.services, func(x *service) bool { // postconf -d has listed those of the services
		return x.hasParameters() && strings.HasPrefix(name, x.name+"_") && x.name != "smtp" && x.name != "relay"
	})
}

// hasParameters says whether Postfix has parameters that begin with the name of the service.
func (s *service) hasParameters() bool { return s.kind == "unix" || s.command == "spawn" }

func (s *source) refersTo(name string) bool {
	return slices.ContainsFunc(s.settings, func(x *setting) bool { return refers(x.value, name) })
}

func refers(value, name string) bool {
	return slices.ContainsFunc(strings.Split(value, "$")[1:], func(reference string) bool {
		found, _ := cutName(strings.TrimLeft(reference, "{("))
		return found == name
	})
}
