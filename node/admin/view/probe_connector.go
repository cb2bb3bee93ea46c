package view

import (
	"fmt"

	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

// ConnectorTest shows the dialogue and the result of a test message.
func ConnectorTest(m *probev1.TestConnectorResponse) string {
	verdict, notes := ConnectorVerdict(m)
	text := DialogueLines(m.GetLines()) + "\n" + Wrap("", verdict)
	for _, note := range notes {
		text += Wrap("", note)
	}
	return text
}

// ConnectorVerdict words the result of a test message. The notes give the fix, and say what the test has not shown.
func ConnectorVerdict(m *probev1.TestConnectorResponse) (verdict string, notes []string) {
	format := "FAILED: %s could not send the test message through the connector %s%s: %s"
	notes = []string{"No other connector was tried, and the message is not retried."}
	if m.GetAccepted() {
		format = "OK: %s has sent the test message through the connector %s%s: %s"
		notes = []string{"Check that the message arrives, because a provider can still bounce it or file it as spam."}
	}
	if m.GetFix() != "" {
		notes = append(notes, "Fix: "+m.GetFix()+".")
	}
	if m.GetExcludedByRouting() {
		notes = append(notes, "Warning: Real mail with this sender and recipient cannot use the connector now. "+
			"Check its addressSpaces, senders and restrictions, and whether it is disabled, drained or down.")
	}
	if others := m.GetUntestedNodes(); len(others) > 0 {
		notes = append(notes, "Not tested: "+Some(others, ", ")+". Each bridgehead has its own secret file and IP address, "+
			"so test it with 'postroadctl probe send --from NODE'.")
	}
	return OneLine(fmt.Sprintf(format, m.GetNode(), m.GetConnector(), clause(" to ", m.GetRemote()), m.GetReason())), notes
}
