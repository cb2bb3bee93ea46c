package console

import (
	"regexp"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Nodes of every version say why mail waits in the words of the command line. Each rewording turns
// one of those texts into a clause that needs no shell. A text that fits none stays as it is.
var rewordings = []struct {
	from func() *regexp.Regexp
	to   string
}{
	{lazyregexp.New(`^the end of rule (\S+) at `), "the rule $1 holds the mail until "},
	{lazyregexp.New(`^(?:the end of|held by) rule (\S+?)([:;] |$)`), "the rule $1 holds the mail$2"},
	{lazyregexp.New("^`message thaw`; "), "the mail is frozen; "},
	{lazyregexp.New("^`message thaw`: all or some were frozen one by one"), "some or all of the messages are frozen"},
	{lazyregexp.New("^`queue thaw --[^`]*`: "), "all such queues are "},
	{lazyregexp.New("^`queue thaw[^`]*`: "), "the queue is "},
	{lazyregexp.New("^`node outbound enable`: "), "outbound mail of the server is "},
	{lazyregexp.New("; `(?:queue thaw --[^`]*|node outbound enable)` lets it go"), "; only the command line can end this freeze"},
	{lazyregexp.New("; `queue thaw [^`]*` lets it go"), "; an operator can thaw the whole queue on the page Queues"},
	{lazyregexp.New("; `message thaw` lets it go"), ""},
	{lazyregexp.New("until `node outbound enable [^`]*`"), "until somebody enables it on the command line"},
	{lazyregexp.New("; `queue quarantine release` or `delete`"), "; only the command line can release it"},
	{lazyregexp.New("`queue retry`"), "“Retry” on the page Queues"},
}

var holdingRule = lazyregexp.New(`^(?:\S+ messages? waits? because )?the rule (\S+) holds the mail`)

// whyItWaits rewords what a node says of a queue or a message.
func whyItWaits(text string) string {
	for _, r := range rewordings {
		text = r.from().ReplaceAllString(text, r.to)
	}
	return text
}

// endHoldLink leads to the form that ends the rule which a reworded text names. It is empty if the text names none.
func endHoldLink(why string) string {
	if m := holdingRule().FindStringSubmatch(why); m != nil {
		return link("/tasks/end-rule", "rule", m[1])
	}
	return ""
}

// rewordFinding fits a finding about stopped mail to the console, and its cure to what the role may do.
func rewordFinding(f *doctorv1.Finding, role trust.Role) {
	if !strings.HasPrefix(f.GetObject(), "queue ") {
		return
	}
	switch admin := role.Includes(trust.RoleAdmin); {
	case f.GetCode() == doctor.MailQuarantined && !admin:
		f.Cure = "Ask an administrator to read the messages, and to release or delete them."
		f.Paste = ""
	case f.GetCode() != doctor.MailFrozen:
		return
	case admin:
		f.Cure, f.Paste = "Read the messages, then thaw or delete them.", ""
	case role.Includes(trust.RoleOperator):
		f.Cure = "Thaw or delete the messages. You can see their senders and recipients, but only an administrator can read them."
		f.Paste = ""
	default:
		f.Cure = "Ask an operator or an administrator to thaw or delete the messages."
		f.Paste = ""
	}
	if waits, cause, ok := strings.Cut(f.GetText(), " for "); ok && whyItWaits(cause) != cause {
		f.Text = waits + " because " + whyItWaits(cause)
	}
}
