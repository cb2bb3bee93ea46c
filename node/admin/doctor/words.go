package doctor

import (
	"strings"
	"time"

	"github.com/postroad/postroad/store/directory"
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
func shellWord(s string) string { return directory.ShellWord(s) }

// patchCommand is the command that changes fields of an object, which is given as KIND/NAME.
func patchCommand(object string, changes ...string) string {
	kind, name, _ := strings.Cut(object, "/")
	return directory.PatchCommand(directory.Key{Kind: kind, Name: name}, changes...)
}

// applyCommand is the command that adds a new object. It is one line, because a here-document does not survive indentation.
func applyCommand(object string) string {
	return "printf '%s\\n' " + shellWord(object) + " | postroadctl apply -f -"
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 at 15:04 UTC") }
