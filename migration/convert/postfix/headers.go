package postfix

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail/recode"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// headerCheck is the pattern of a header check, which Postfix matches against a whole line, split
// into the names of header fields and a pattern for their value.
type headerCheck struct {
	names   []string
	pattern string // empty for any value
	first   int    // the number of groups before the value
	blank   bool   // the first group of the value took the blank after the colon
	// starts are the texts with which a name must begin, if pattern is for whole lines.
	starts []string
}

var (
	headerLine = lazyregexp.New(`^(\(\?-i\))?\^?(?:\\s\*|\[\[:space:\]\]\*)?(?:([\w\\-]+)|\((\?:)?([\w\\|-]+)\))(?::|\\:|$)(.*)$`)
	someBlanks = lazyregexp.New(`^(?:\\s|\\ | |\[\[:(?:space|blank):\]\]|\[ \\*t\])[*+?]?`)
	anyText    = lazyregexp.New(`^(?:\.[*+]\$?)?$`)
	openEnded  = lazyregexp.New(`^(?:\(?(?:\.[*+]|\[\^[^]\s\\:]+\]\*)|\(\\s\*\))`)
)

func parseHeaderCheck(e *entry) (h headerCheck, ok bool) {
	m := headerLine().FindStringSubmatch(e.pattern.text)
	if m == nil || e.pattern.negated || len(e.within) > 0 || !strings.Contains(e.pattern.text, ":") {
		return h, false
	}
	h.names = strings.Split(strings.ReplaceAll(m[2]+m[4], `\-`, "-"), "|")
	if m[4] != "" && m[3] == "" {
		h.first = 1
	}
	value := someBlanks().ReplaceAllString(m[5], "")
	switch {
	case slices.ContainsFunc(h.names, func(name string) bool { return name == "" || strings.Contains(name, `\`) }):
		return h, false
	case anyText().MatchString(value):
		return h, true
	case value == m[5] && !openEnded().MatchString(value), alternates(value):
		return h, false
	}
	h.blank = value == m[5] && value[0] == '('
	h.pattern = m[1] + "^" + value
	if strings.HasPrefix(value, ".*") && !strings.Contains(value, "(") {
		h.pattern = m[1] + strings.TrimPrefix(value[2:], "?")
	}
	_, err := regexp.Compile(h.pattern)
	return h, err == nil
}

var groupedName = lazyregexp.New(`^(\^?(?:\\s\*)?)\(([\w-]+:[\w ]*)\)($|[^?*+{].*)`)

// withPlainName turns an entry like /^(From:).*/ REPLACE $1 text into one whose pattern and result spell the field's name out.
func withPlainName(e *entry) *entry {
	m := groupedName().FindStringSubmatch(e.pattern.text)
	if m == nil {
		return withNameBeforeGroup(e)
	}
	plain := *e
	plain.pattern.text = m[1] + m[2] + m[3]
	plain.value = group().ReplaceAllStringFunc(e.value, func(reference string) string {
		if n, _ := strconv.Atoi(strings.Trim(reference, "${}()")); n == 1 {
			return m[2]
		} else if n > 1 {
			return "${" + strconv.Itoa(n-1) + "}"
		}
		return reference
	})
	return &plain
}

var nameInGroup = lazyregexp.New(`^(?:\^?(?:\\s\*)?\(|\(\^)([\w-]+:)(.*)`)

// withNameBeforeGroup turns an entry like /^(From:.*)<.*>/ REPLACE $1<a@example.com> into one whose first group begins behind the field's name.
func withNameBeforeGroup(e *entry) *entry {
	m := nameInGroup().FindStringSubmatch(e.pattern.text)
	if m == nil {
		return e
	}
	name := m[1]
	blank := someBlanks().FindString(m[2])
	rest := m[2][len(blank):]
	// Alternatives or a repetition of the group would apply to the name too.
	if end := outside(rest, ')'); end < 0 || alternates(rest[:end]) || strings.IndexAny(rest[end+1:], "?*+{") == 0 {
		return e
	}
	plain := *e
	plain.pattern.text = "^" + name + blank + "(" + rest
	if blank != "" {
		name += " "
	}
	plain.value = group().ReplaceAllStringFunc(e.value, func(reference string) string {
		if strings.Trim(reference, "${}()") == "1" {
			return name + "${1}"
		}
		return reference
	})
	return &plain
}

// alternates says whether a pattern has a "|" outside of all groups, which would begin a new line.
func alternates(pattern string) bool { return outside(pattern, '|') >= 0 }

// outside is the index of the first "|" or ")" that stands outside of all groups and brackets, or -1.
func outside(pattern string, operator byte) int {
	depth := 0
	for i := 0; i < len(pattern); i++ {
		if pattern[i] == operator && depth == 0 {
			return i
		}
		switch pattern[i] {
		case '\\':
			i++
		case '[':
			i += max(len(bracketExpression().FindString(pattern[i:]))-1, 0)
		case '(':
			depth++
		case ')':
			depth--
		}
	}
	return -1
}

func (h headerCheck) condition() condition {
	var each []condition
	for _, name := range h.names {
		if h.pattern == "" {
			each = append(each, is(filter.Header, name))
		} else {
			each = append(each, condition{text: filter.Compare{Field: filter.Header, Name: name, Op: filter.Regexp, Text: h.pattern}.String()})
		}
	}
	return or(each...)
}

// newLine splits the line that REPLACE or PREPEND writes for a field of the given name.
func (h headerCheck) newLine(text, matched string) (name, value string, ok bool) {
	ok = true
	text = group().ReplaceAllStringFunc(template(text), func(reference string) string {
		digit := strings.Trim(reference, "${}")
		n := strings.Index("0123456789", digit) - h.first
		switch {
		case reference == "$$":
			return reference
		case n == 0 && h.first == 1:
			return matched
		case n < 1 || len(digit) != 1:
			ok = false
		case n == 1 && h.blank:
			return " ${1}"
		}
		return "${" + string(rune('0'+n)) + "}"
	})
	name, value, found := strings.Cut(text, ":")
	value = strings.Trim(value, blanks)
	return name, value, ok && found && value != "" && !strings.ContainsAny(name, blanks+"$")
}

// headerChecks converts the entries of one parameter.
type headerChecks struct {
	view
	name    string
	stage   directoryv1.RewriteStage
	match   condition
	sees    func(field string) bool
	traces  []*directoryv1.HeaderEdit // of Received, which the node adds after the rules at arrival
	guards  []condition               // one for each rewrite rule
	edits   map[condition][]*directoryv1.HeaderEdit
	drafts  drafts
	earlier []earlierCheck
	added   []addedField
}

// earlierCheck is an entry that keeps later ones from a header field, since the first match counts.
type earlierCheck struct {
	headerCheck
	action string
	guard  condition // of an edit
}

// convertCleanups converts the header checks of each cleanup service, for the virtual servers that hand mail to it.
func (c *converter) convertCleanups() {
	usual := c.source.service(c.main.get("cleanup_service_name"), "unix")
	var order []*service
	served := map[*service]condition{}
	others := never
	for _, l := range c.listeners {
		if s := c.source.service(l.get("cleanup_service_name"), "unix"); s != usual && s != nil {
			if _, ok := served[s]; !ok {
				order = append(order, s)
				served[s] = never
			}
			served[s] = or(served[s], is(filter.VirtualServer, l.name))
			others = or(others, is(filter.VirtualServer, l.name))
			l.converted("cleanup_service_name", "match of the rules for its header checks")
		}
	}
	unchecked := c.entering(entrance.unchecked)
	view{c, usual}.convertHeaderChecks("header_checks", arrival, not(or(others, unchecked)))
	view{c, usual}.convertBodyChecks()
	for _, s := range order {
		view{c, s}.convertHeaderChecks("header_checks", arrival, and(served[s], not(unchecked)))
		view{c, s}.convertBodyChecks()
	}
}

// convertHeaderChecks converts a parameter, and the one that takes its place for the fields of MIME.
func (v view) convertHeaderChecks(name string, stage directoryv1.RewriteStage, match condition) {
	mime := strings.Replace(name, "header", "mime_header", 1)
	if slices.Equal(v.list(name), v.list(mime)) {
		addFields(v.convertFields(name, stage, match, func(string) bool { return true }))
		return
	}
	addFields(v.convertFields(name, stage, match, func(field string) bool { return !recode.IsMIMEField(field) }),
		v.convertFields(mime, stage, match, recode.IsMIMEField))
}

// convertFields converts all entries of a parameter, but leaves those with PREPEND to [addFields].
func (v view) convertFields(name string, stage directoryv1.RewriteStage, match condition, sees func(field string) bool) *headerChecks {
	c := &headerChecks{view: v, name: name, stage: stage, match: match, sees: sees, edits: map[condition][]*directoryv1.HeaderEdit{}}
	for _, t := range v.lookupTables(name) {
		for _, e := range t.entries {
			c.convert(c.withoutFolding(withPlainName(e)))
		}
	}
	c.drafts.finish(v.converter)
	for _, guard := range c.guards {
		c.rewrite(stage, guard, c.edits[guard]...)
	}
	if c.traces != nil {
		c.editTraces()
	}
	return c
}

// editTraces edits the Received fields at departure.
func (c *headerChecks) editTraces() {
	defer func(match condition) { c.match = match }(c.match)
	// Behind a content filter, a rule at departure no longer knows by which service the mail has entered.
	if c.match == not(c.returning()) {
		c.match = always
	} else if c.returning() != never && c.match != always {
		c.NotPossible(c.label(c.name)+", Received", "Received fields of mail that passes the content filter are not changed.",
			"Remove the virtual server from match of the rule, and let its pattern select the fields.")
	}
	c.converted(c.name, tracesAtDeparture)
	c.rewrite(departure, always, c.traces...)
}

func (c *headerChecks) rewrite(stage directoryv1.RewriteStage, guard condition, edits ...*directoryv1.HeaderEdit) {
	spec := &directoryv1.MailRule{Action: actionRewrite, Headers: edits}
	if stage == departure {
		spec.Stage = departure
	}
	if c.rule(c.name, c.label(c.name), and(c.match, guard), spec) {
		c.converted(c.name, "rewrite rules for the fields of the message's own header")
	}
	if stage == arrival && c.rechecked() != never { // rules at arrival leave returned mail alone
		c.rewrite(departure, and(c.rechecked(), guard), edits...)
	}
}

// missesOwnTrace says whether a pattern was written for Postfix's own Received field, and does not fit Postroad's.
func (c *headerChecks) missesOwnTrace(h headerCheck) bool {
	if h.pattern == "" || !h.overlaps(headerCheck{names: []string{"Received"}}) {
		return false
	}
	re := regexp.MustCompile("(?i)" + h.pattern) // parseHeaderCheck has compiled it
	clients := []string{"127.0.0.1"}
	from := "from pc "
	if h.isLine() {
		from = "Received: " + from
	}
	for _, network := range c.listeners[0].spec.GetRelay().GetNetworks() {
		address, _, _ := strings.Cut(network, "/")
		clients = append(clients, address)
	}
	for _, ip := range clients {
		for _, with := range []string{"ESMTP", "ESMTPSA"} {
			rest := " with " + with + " id 4F2A1 for <ada@example.net>; Mon, 2 Jun 2025 09:10:00 +0000"
			if re.MatchString(from+"(unknown ["+ip+"]) by "+c.host+" (Postfix)"+rest) && !re.MatchString(from+"(["+ip+"]) by "+c.host+" (node 1a2b)"+rest) {
				return true
			}
		}
	}
	return postfixWords().MatchString(h.pattern)
}

var postfixWords = lazyregexp.New(`(?i)postfix|authenticated.{1,3}sender|using.{1,3}TLS|localhost.{1,4}\[`)

func (c *headerChecks) convert(e *entry) {
	action, text := cutWord(e.value)
	action = strings.ToUpper(action)
	h, ok := parseHeaderCheck(e)
	if ok {
		h.names = slices.DeleteFunc(h.names, func(name string) bool { return !c.sees(name) })
	} else {
		h, ok = parseLineCheck(e)
	}
	v, isVerdict := parseVerdict(e.value)
	switch {
	case ok && len(h.names) == 0, h.isLine() && !c.sees("Subject") && !h.concernsParts() && !h.mayMatch("MIME-Version"):
		c.NotNeeded(e.where, "Postfix never showed these fields to "+c.name+", because the fields of MIME have a parameter of their own.")
	case isDunno(e.value) || isOK(e.value):
		c.NotNeeded(e.where, "The entry changes no message. Message tracking can record subjects in place of WARN and INFO.")
	case !ok:
		c.skip(e, "The entry is left out, because its pattern has if or !.", "Write it like /^Subject: .*text/ in your copy of the table, and convert again.")
		return
	case h.isLine() || h.concernsParts() || c.shadowed(h, action):
		if !c.convertLine(e, h, action) {
			action = "DUNNO"
		}
	case isEdit(action) && c.missesOwnTrace(h):
		c.skip(e, "The pattern looks for words that only Postfix writes into its Received field, so Postroad's field still names the client.",
			"Write a rewrite rule with the stage departure, whose pattern names the client's address.")
		c.edit(e, h, action, text)
	case isVerdict && c.stage == arrival:
		c.addVerdict(v, c.unshadowed(h, action), h.condition())
	case !c.edit(e, h, action, text):
		c.skip(e, "The entry is left out, because no rule takes this action in the same way.",
			"A MailRule can add a header field with a fixed value, change the value of a field, or remove one, but it copies no text into another field. "+
				"Delete the entry in your copy of the table, and convert again.")
		action = "DUNNO"
	}
	guard := always
	if !h.isLine() {
		guard = c.editGuard(h)
	}
	c.earlier = append(c.earlier, earlierCheck{h, action, guard})
}

func (c *headerChecks) addVerdict(v verdict, guard, when condition) {
	c.drafts.add(draft{name: c.name, setting: c.label(c.name), verdict: v, guard: and(c.match, guard)}, when, nil)
	if v.action == actionRefuse { // returned mail is never refused
		v.action = map[bool]directoryv1.MailRuleAction{true: actionHold, false: actionBounce}[v.temporary]
		v.temporary = false
		c.drafts.add(draft{name: c.name, setting: c.label(c.name), verdict: v, guard: and(c.rechecked(), c.match, guard)}, when, nil)
	}
}

// unshadowed holds if no earlier entry with another action takes the header field.
func (c *headerChecks) unshadowed(h headerCheck, action string) condition {
	var taken []condition
	for _, earlier := range c.earlier {
		if earlier.action != action && earlier.action != "REJECT" && earlier.overlaps(h) {
			taken = append(taken, earlier.condition())
		}
	}
	return not(or(taken...))
}

func isEdit(action string) bool {
	return action == "IGNORE" || action == "STRIP" || action == "REPLACE"
}

// editGuard holds if no earlier entry outside an edit's own rule takes the header field. Within a
// rule, the first edit that matches wins by itself.
func (c *headerChecks) editGuard(h headerCheck) condition {
	var others, edits []condition
	for _, earlier := range c.earlier {
		if earlier.overlaps(h) && !isEdit(earlier.action) && earlier.action != "REJECT" {
			others = append(others, earlier.condition())
		}
	}
	for _, earlier := range c.earlier {
		if earlier.overlaps(h) && isEdit(earlier.action) && earlier.guard != not(or(others...)) {
			edits = append(edits, earlier.condition())
		}
	}
	return not(or(append(others, edits...)...))
}

// edit converts IGNORE, STRIP, REPLACE and PREPEND.
func (c *headerChecks) edit(e *entry, h headerCheck, action, text string) bool {
	if name, value, ok := h.newLine(text, h.names[0]); action == "PREPEND" && ok && !strings.Contains(value, "${") && len(h.names) == 1 {
		c.added = append(c.added, addedField{e, and(c.unshadowed(h, ""), h.condition()), name, value})
		return true
	}
	// A condition is about the whole message, so it cannot except one of several Received fields.
	guard := c.editGuard(h)
	if !isEdit(action) || guard != always && h.overlaps(headerCheck{names: []string{"Received"}}) {
		return false
	}
	var edits []*directoryv1.HeaderEdit
	for _, field := range h.names {
		name, value, ok := h.newLine(text, field)
		lacksPattern := h.pattern == "" && strings.Contains(value, "${")
		switch {
		case action != "REPLACE":
			edits = append(edits, &directoryv1.HeaderEdit{Remove: field, Pattern: h.pattern})
		case ok && strings.EqualFold(name, field) && !lacksPattern:
			edits = append(edits, &directoryv1.HeaderEdit{Replace: name, Pattern: h.pattern, Value: value})
		default:
			return false
		}
	}
	edits = slices.DeleteFunc(edits, func(e *directoryv1.HeaderEdit) bool {
		trace := c.stage == arrival && strings.EqualFold(e.Remove+e.Replace, "Received")
		if trace {
			c.traces = append(c.traces, e)
		}
		return trace
	})
	c.addEdits(guard, edits...)
	return true
}

func (c *headerChecks) addEdits(guard condition, edits ...*directoryv1.HeaderEdit) {
	if c.edits[guard] == nil && len(edits) > 0 {
		c.guards = append(c.guards, guard)
	}
	c.edits[guard] = append(c.edits[guard], edits...)
}
