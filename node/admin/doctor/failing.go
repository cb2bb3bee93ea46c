package doctor

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// MailFailing is the code of the check that mail does not fail as a whole.
const MailFailing = "mail-failing"

var mailFailingCheck = Check{Code: MailFailing, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No route fails all mail of trusted clients.",
	Causes: []string{PasswordFile, SecretExpired, OutboundPort, SmartHostName, SmartHost, SmartHostTLS, SmartHostLogin, LMTP, MailFolder,
		LinkDown, ProviderHold},
	Impact: Hurts, Title: "mail is bouncing",
	Explanation: "On one node, at least three messages have failed or expired at a connector, and the connector has delivered nothing since. " +
		"The reply does not matter, but the recipients do. It takes ten different ones, or three if the connector has lately delivered to them or has " +
		"never delivered anything. For a list with dead addresses, one failure is ignored for every three deliveries of the last 15 minutes. " +
		"Two recipients are enough, and none is ignored, if they have had half of the connector's last 128 deliveries. " +
		"Only mail from trusted or authenticated clients and from local programs counts, and bounces do not. " +
		"Mail without a connector is checked in the same way. The finding ends with the next delivery on that node, " +
		"which may be the test of `postroadctl probe send`. It also ends when the connector is drained, disabled or deleted, or seven days after the last failure."}

// FailingMail is a path on which a node has failed many recipients, and has delivered none since.
type FailingMail struct {
	Node string
	Path mail.PathKind
	// Connector is set for mail.PathConnector.
	Connector directory.Key
	// DependsOn has the other objects whose faults would explain the failures.
	DependsOn []string
	// Recipients is the number of different recipients. If AtLeast is set, more have failed that were not counted.
	Recipients int
	AtLeast    bool
	Since      time.Time
	LastError  string
	// Kept says that the node has failed mail, which can be sent again.
	Kept bool
}

// Object returns the object of the finding.
func (m FailingMail) Object() string {
	if m.Path == mail.PathConnector {
		return m.Connector.String()
	}
	return server(m.Node)
}

// Judge returns the finding.
func (m FailingMail) Judge() Finding {
	count := fmt.Sprint(m.Recipients)
	if m.AtLeast {
		count = "at least " + count
	}
	where, nothing := m.words()
	f := Finding{Code: MailFailing, Result: Fail, Object: m.Object(), DependsOn: m.DependsOn, LastError: m.LastError,
		Outcome: &doctorv1.Outcome{Kind: Failing},
		Text:    fmt.Sprintf("Mail to %s recipients has failed%s. No mail of a trusted client has %s since %s.", count, where, nothing, date(m.Since)),
		Cure:    "Remove the cause of the last error. Failed mail is not kept, so its senders must send it again. List the mail:",
		Paste:   "postroadctl track find --state failed --since 7d"}
	// The filter leaves out the spam that has failed on the same path.
	filter, node, scope := "submitter != stranger", m.Node, "--node "+shellWord(m.Node)
	if m.Path == mail.PathConnector {
		f.Fault = f.Object
		f.Outcome.Connectors = []string{m.Connector.Name}
		filter, node = fmt.Sprintf("connector = %q and %s", m.Connector.Name, filter), ""
		scope = "--all-nodes" // Root's socket needs the flag.
	}
	if m.Kept {
		f.Cure = "Remove the cause of the last error, then send the failed mail again:"
		f.Paste = "postroadctl message resend --filter " + shellWord(filter) + " " + scope
		f.Remedy = &Remedy{Kind: Resend, Node: node, Filter: filter}
	}
	if advice := codes.OfProvider(m.LastError); advice != "" {
		f.Cure = instruction(advice) + " " + f.Cure
	}
	return f
}

// words says where the mail has failed, and what has not happened since.
func (m FailingMail) words() (where, nothing string) {
	switch m.Path {
	case mail.PathConnector:
		return " at the connector " + m.Connector.Name, "been delivered through it"
	case mail.PathDirect:
		return " on the default route", "been delivered through it"
	case mail.PathMailboxes:
		return " at the mailbox store", "been delivered to a mailbox"
	case mail.PathRouting:
		return " without a working route", "left the node"
	}
	return "", "been delivered"
}
