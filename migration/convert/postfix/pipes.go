package postfix

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/outbound/hostusers"
)

// addTransport gives postroad-local a transport unless it has an equal one, and returns its LMTP address.
func (c *converter) addTransport(s *service, t hostusers.Transport) string {
	t.TagSeparators = c.main.get("recipient_delimiter")
	base := fmt.Sprintf("%.40s", notInUnitName().ReplaceAllString(s.name, "-"))
	for name, n := base, 2; ; name, n = fmt.Sprint(base, "-", n), n+1 {
		if other, taken := c.transports[name]; !taken || reflect.DeepEqual(other, t) {
			s.used = true
			c.transports[name] = t
			return "unix:" + hostusers.TransportSocket(hostusers.Socket, name)
		}
	}
}

// pipeAddress converts a pipe service that mail takes to a next hop. It is empty if that cannot be done.
func (c *converter) pipeAddress(s *service, next string) string {
	t, lacks := s.pipe(next, false)
	switch {
	case lacks == "":
		c.Converted(s.String(), "a transport in "+hostusers.ConfigFile+", whose program runs once for each recipient")
		return c.addTransport(s, t)
	case dovecotLDA().MatchString(strings.Join(s.arguments, " ")):
		c.Step("Postroad reaches Dovecot by LMTP, and not by dovecot-lda. Install dovecot-lmtpd, and give protocol lmtp the plugins of protocol lda.")
		return c.main.lmtpAddress("unix:private/dovecot")
	}
	c.reportPipe(s, lacks)
	return ""
}

func (c *converter) reportPipe(s *service, lacks string) {
	c.NotPossible(s.String(), "The service postroad-local cannot run this program, because it does not support "+lacks+".",
		"Change that in your copy of master.cf, and convert again.")
}

var joinedSender = lazyregexp.New(`^-\w+\$\{?sender\}?$`)

// pipe reads the attributes of pipe(8). It also names the first one that postroad-local lacks.
func (s *service) pipe(next string, filter bool) (t hostusers.Transport, lacks string) {
	// A filter hands a bounce back, and that must keep its null sender. But an empty -f${sender} would swallow the next argument.
	if !filter || slices.ContainsFunc(s.arguments, joinedSender().MatchString) {
		t.NullSender = "MAILER-DAEMON"
	}
	for i, word := range s.arguments {
		switch name, value, _ := strings.Cut(word, "="); {
		case name == "argv":
			t.Program, lacks = pipeArguments(append([]string{value}, s.arguments[i+1:]...), next, filter)
			if t.User == "" || t.Program[0] == "" || strings.Contains(t.Program[0], "$") {
				lacks = "a pipe without user= or without a fixed program"
			}
			return t, lacks
		case name == "user":
			t.User = value
		case name == "null_sender":
			t.NullSender = value
		case name == "flags" && strings.Trim(value, "DFORXhqu") == "":
			t.Lowercase = strings.Contains(value, "u")
			for i, line := range []string{"From", "Return-Path", "X-Original-To", "Delivered-To"} {
				if strings.Contains(value, "FROD"[i:i+1]) {
					t.Prepend = append(t.Prepend, line)
				}
			}
		case slices.Contains(list("flags chroot directory eol size"), name):
			return t, word
		}
	}
	return t, "a pipe without argv="
}

// pipeArguments writes the macros of a command line as postroad-local knows them.
func pipeArguments(words []string, next string, filter bool) (args []string, lacks string) {
	for _, word := range words {
		if strings.Contains(word, "$(") {
			lacks = "macros in round brackets"
		}
		args = append(args, os.Expand(unbrace(word), func(macro string) string {
			switch {
			case macro == "$":
				return "$$"
			case macro == "nexthop":
				return cmp.Or(strings.ReplaceAll(next, "$", "$$"), "${domain}")
			case macro == "original_recipient" && filter: // aliases apply only before the filter
				return "${recipient}"
			case !slices.Contains(hostusers.Macros(), macro):
				lacks = "${" + macro + "}"
			}
			return "${" + macro + "}"
		}))
	}
	return args, lacks
}
