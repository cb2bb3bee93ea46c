package maillog

import "time"

// dialogue follows one SMTP session in a log that records commands and replies, as Exchange's receive log and the log
// of IIS do. Each of its methods for a command returns a message that the command has ended, or nil.
type dialogue struct {
	client      Client
	transaction *pendingMessage // This is the message since the accepted MAIL command, or nil between messages.
}

// mail records a MAIL command and its reply. If the reply accepts the sender, a transaction begins. Otherwise mail
// returns the refused message.
func (d *dialogue) mail(at time.Time, place Place, sender string, size int64, reply string) *pendingMessage {
	m := &pendingMessage{Message: Message{Time: at, Place: place, Client: d.client, Sender: sender, Size: size}}
	if !isRefusal(reply) {
		d.transaction = m
		return nil
	}
	d.transaction = nil
	m.setResult(Result{Fate: Refused, Text: reply})
	return m
}

// rcpt records a RCPT command and its reply. An accepted recipient joins the transaction. For a refused recipient,
// rcpt returns a separate message, and the transaction goes on.
func (d *dialogue) rcpt(to, reply string) *pendingMessage {
	if d.transaction == nil {
		return nil
	}
	if !isRefusal(reply) {
		d.transaction.setResult(Result{Recipient: to, Final: to, Fate: Accepted})
		return nil
	}
	refused := &pendingMessage{Message: d.transaction.Message}
	refused.Results = nil
	refused.setResult(Result{Recipient: to, Final: to, Fate: Refused, Text: reply})
	return refused
}

// endOfData records the reply to the message's content, which ends the transaction. It returns the message if that has
// recipients. A refusal applies to all recipients.
func (d *dialogue) endOfData(reply string) *pendingMessage {
	m := d.transaction
	d.transaction = nil
	if m == nil || len(m.Results) == 0 {
		return nil
	}
	if isRefusal(reply) {
		reply = boundedCopy(reply)
		tooLarge := reply[:3] == "552"
		for i := range m.Results {
			result := &m.Results[i]
			result.Fate = Refused
			result.Text = reply
			result.ByContent = !tooLarge
		}
	}
	return m
}

// weight returns the rough size of the session, by which tables limit their memory.
func (d *dialogue) weight() int {
	if d.transaction == nil {
		return 1
	}
	return d.transaction.weight()
}

// isRefusal reports whether an SMTP reply has a 4xx or 5xx code.
func isRefusal(reply string) bool {
	if len(reply) < 3 {
		return false
	}
	return reply[0] == '4' || reply[0] == '5'
}
