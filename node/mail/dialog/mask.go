package dialog

import (
	"slices"
	"strings"
)

// Hidden stands for a text that listeners must not see.
const Hidden = "[hidden]"

// unknownCommand stands for a line that is no command.
const unknownCommand = "[unknown command, hidden]"

// MaskCommand returns the part of a command line that others may read.
//
// A client whose AUTH or DATA was refused may send its password or its message all the same, and
// the server then reads those lines as commands. So a verb is shown only if it is known, and its
// argument only if it has the form that the verb takes.
func MaskCommand(line string) string {
	verb, argument, _ := strings.Cut(strings.TrimRight(line, " \t"), " ")
	words := strings.Fields(argument)
	var fits bool
	switch strings.ToUpper(verb) {
	case "AUTH":
		if len(words) > 1 && IsMechanism(words[0]) {
			return verb + " " + words[0] + " " + Hidden
		}
		fits = len(words) == 1 && IsMechanism(words[0])
	case "MAIL":
		if hasPrefixFold(strings.Join(words, ""), "FROM:") {
			return withoutPassport(line)
		}
	case "RCPT":
		fits = hasPrefixFold(strings.Join(words, ""), "TO:")
	case "HELO", "EHLO", "LHLO", "VRFY", "EXPN", "ETRN", "ATRN":
		fits = len(words) == 1
	case "BDAT":
		fits = len(words) > 0 && strings.Trim(words[0], "0123456789") == "" && (len(words) == 1 || len(words) == 2 && strings.EqualFold(words[1], "LAST"))
	case "XCHECKPOINT":
		fits = len(words) == 2 && strings.Trim(words[0], "0123456789") == "" && len(words[1]) == 64
	case "XCLIENT", "XFORWARD":
		fits = !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(w, "=") })
	case "DATA", "RSET", "NOOP", "QUIT", "HELP", "STARTTLS", "TURN", "X-LINK2STATE", "BURL", "XEXCH50", "X-EXPS":
	default:
		if verb != "" || len(words) > 0 {
			return unknownCommand
		}
	}
	if fits || len(words) == 0 {
		return line
	}
	return verb + " " + Hidden
}

// withoutPassport shortens the XPOSTROAD parameter, which only another node can read.
func withoutPassport(line string) string {
	const name = "XPOSTROAD="
	words := strings.Split(line, " ")
	for i, w := range words {
		if hasPrefixFold(w, name) {
			words[i] = w[:len(name)] + Hidden
		}
	}
	return strings.Join(words, " ")
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// IsMechanism says whether name is one of the SASL mechanisms that clients try. Any other word
// after AUTH may be a password.
func IsMechanism(name string) bool {
	switch strings.TrimSuffix(strings.ToUpper(name), "-PLUS") {
	case "PLAIN", "LOGIN", "CRAM-MD5", "DIGEST-MD5", "NTLM", "GSSAPI", "EXTERNAL", "ANONYMOUS", "XOAUTH2", "OAUTHBEARER",
		"SCRAM-SHA-1", "SCRAM-SHA-224", "SCRAM-SHA-256", "SCRAM-SHA-384", "SCRAM-SHA-512":
		return true
	}
	return false
}
