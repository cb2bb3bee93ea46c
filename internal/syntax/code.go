package syntax

import "strings"

// SplitCode divides a message at the backticks around its commands. The parts with an odd index are the commands.
// A backtick that another host has written on its own, as in `word', stays in the text.
func SplitCode(text string) (parts []string) {
	prose := ""
	for {
		before, rest, _ := strings.Cut(text, "`")
		code, after, closed := strings.Cut(rest, "`")
		switch {
		case !closed:
			return append(parts, prose+text)
		case code == "" || strings.TrimSpace(code) != code:
			prose, text = prose+before+"`", rest
		default:
			parts = append(parts, prose+before, code)
			prose, text = "", after
		}
	}
}

// ShellWord quotes a word of a command that is to be pasted, unless it needs no quotes.
func ShellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:@+="
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// CommandOn writes a command with one operand and its flags. An operand that begins with a dash would pass for a flag, so it goes last, behind "--".
func CommandOn(command, operand string, flags ...string) string {
	words := append([]string{command, ShellWord(operand)}, flags...)
	if strings.HasPrefix(operand, "-") {
		words = append(append([]string{command}, flags...), "--", ShellWord(operand))
	}
	return strings.Join(words, " ")
}
