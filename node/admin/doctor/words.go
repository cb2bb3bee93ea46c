package doctor

import (
	"strings"
	"time"
)

// sentence ends a reason of another package with a full stop.
func sentence(text string) string {
	if text = strings.TrimSpace(text); text == "" || strings.HasSuffix(text, ".") {
		return text
	}
	return text + "."
}

// instruction makes a sentence of advice that begins with a verb.
func instruction(advice string) string {
	if advice == "" {
		return ""
	}
	return sentence(strings.ToUpper(advice[:1]) + advice[1:])
}

// shellWord quotes a path or a name for a command that is to be pasted.
func shellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-:@+"
	if s != "" && strings.Trim(s, plain) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// editCommand is the quoted command that changes an object, which is given as KIND/NAME.
func editCommand(object string) string {
	kind, name, _ := strings.Cut(object, "/")
	return "`postroadctl edit " + kind + " " + shellWord(name) + "`"
}

// addToSpec introduces pasted fields. It advises edit, because apply would reset the object's other fields.
func addToSpec(object string) string {
	return "Run " + editCommand(object) + ", and add this to what the spec already has."
}

// applyCommand is the command that adds a new object. It is one line, because a here-document does not survive indentation.
func applyCommand(object string) string {
	return "printf '%s\\n' " + shellWord(object) + " | postroadctl apply -f -"
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 at 15:04 UTC") }
