package admin

import (
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// redactFindings hides the addresses that findings may quote from a reply. It treats all checks alike, so a new check
// needs no code here. Findings pass it on their way to the roles below admin, and to the channels of alerts.
func redactFindings(findings []*doctorv1.Finding, known []string) {
	configured := envelope{}.add(known...)
	for _, f := range findings {
		redactFinding(f, configured)
	}
}

// redactFinding leaves in the text only the finding's own object and the addresses of the configuration, unless the last error has them.
func redactFinding(f *doctorv1.Finding, configured envelope) {
	hidden := envelope{}
	hide := func(address string) bool {
		hidden[address] = true
		return false
	}
	f.LastError = syntax.Redact(f.GetLastError(), hide)
	object := strings.ToLower(f.GetObject())
	f.Text = syntax.Redact(f.GetText(), func(address string) bool {
		isObject := address == object || strings.HasSuffix(object, "/"+address)
		isPublic := isObject || configured[address] || strings.HasPrefix(address, "postmaster@")
		return isPublic && !hidden[address] || hide(address)
	})
	// A fix quotes no reply, and has words such as root@host that must stay. It may repeat an address of the text, though.
	for _, fix := range []*string{&f.Cure, &f.Paste} {
		*fix = syntax.Redact(*fix, func(word string) bool { return !hidden.endsWord(word) })
	}
}

// endsWord reports whether a word ends in one of the addresses, as "sendAs+=ADDRESS" does.
func (e envelope) endsWord(word string) bool {
	for address := range e {
		if strings.HasSuffix(word, address) {
			return true
		}
	}
	return false
}
