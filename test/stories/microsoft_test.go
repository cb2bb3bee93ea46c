package stories

import (
	"testing"

	"github.com/postroad/postroad/test/standin"
)

// microsoft is the token service and Graph.
type microsoft struct {
	login  standin.Network
	tokens standin.Tokens
	graph  standin.Graph
	// calls and messages count what the journal has already.
	calls, messages int
}

func newMicrosoft(t *testing.T, n *network) *microsoft {
	m := &microsoft{}
	m.login.Delay, n.graph.Delay = latency, latency
	m.graph.Tokens, m.graph.Mailbox = &m.tokens, usualSender
	m.tokens.Serve(t, m.login.Listen(":443"), n.authority)
	m.graph.Serve(t, n.graph.Listen(":443"), n.authority)
	return m
}

func (m *microsoft) report(j *journal) {
	for _, sent := range m.graph.Accepted()[m.messages:] {
		j.accepted(sent.At, "Graph", subjectOf(sent.Content), sent.To)
		m.messages++
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, at := range m.graph.Calls()[m.calls:] {
		j.events = append(j.events, event{at: at.Sub(j.start), kind: dialogue, text: "Graph gets a call"})
		m.calls++
	}
}
