package console

import (
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

// connectorTestTimeout outlasts the connection timeout of one silent host.
const connectorTestTimeout = time.Minute

// testMessage is the data of the page that sends a test message.
type testMessage struct {
	To, Connector, Sender field
	Problem               string
	// Story leads to the message that was just queued.
	Story  string
	Result *connectorResult
}

// connectorResult is the end of a test through one connector.
type connectorResult struct {
	Accepted                 bool
	Verdict, Dialogue, Story string
	Notes                    []string
}

func newTestMessage(r *request) (*testMessage, *content, error) {
	m := &testMessage{
		To: field{Name: "to", Label: "Send it to", Required: true, Value: tidy(r.PostForm.Get("to")), Example: "you@example.net",
			Help: "Choose a mailbox outside your domains, because some providers refuse only such mail."},
		Connector: field{Name: "connector", Label: "Connector", Value: tidy(r.Form.Get("connector")), Choices: []choice{{Label: "The usual route"}},
			Help: "On the usual route, the message is queued and can fail over like other mail. With a connector, it is sent at once and only there."},
		Sender: field{Name: "sender", Label: "Sender", Value: tidy(r.PostForm.Get("sender")), Example: "scan@mfp3.local",
			Help: "To test a connector, give the address of one of your devices. The default is the postmaster."},
	}
	settings, err := share(r, "provider settings", live, askProviderSettings)
	for _, o := range settings.connectors {
		name := o.GetMetadata().GetName()
		m.Connector.Choices = append(m.Connector.Choices, choice{Value: name, Label: name + " (" + providerTitle(o) + ")"})
	}
	// A browser would replace a connector that is gone by the usual route, and the test would pass.
	if !slices.ContainsFunc(m.Connector.Choices, func(c choice) bool { return c.Value == m.Connector.Value }) {
		m.Connector.Choices = append(m.Connector.Choices, choice{Value: m.Connector.Value})
	}
	return m, &content{title: "Send a test message", template: "provider_trial", data: m}, err
}

func testMessagePage(r *request) (*content, error) {
	m, c, err := newTestMessage(r)
	if err != nil {
		return nil, err
	}
	if id := r.Form.Get("queued"); id != "" {
		m.Story = storyAddress(id)
	}
	return c, nil
}

func sendTestMessage(r *request) (*content, error) {
	m, c, err := newTestMessage(r)
	if err != nil {
		return nil, err
	}
	to := typedAddress(&m.To)
	var from mail.Address
	if m.Sender.Value != "" {
		from = typedAddress(&m.Sender)
		if m.Connector.Value == "" {
			m.Sender.Problem = "Choose a connector, or leave the sender empty."
		}
	}
	switch {
	case m.To.Problem+m.Sender.Problem != "":
		c.status = http.StatusBadRequest
	case m.Connector.Value != "":
		m.sendThroughConnector(r, from, to)
	default:
		c.redirect = m.queue(r, to)
	}
	if m.Problem != "" {
		c.status = http.StatusConflict
	}
	return c, nil
}

// typedAddress reads the address in a field, or marks the field as wrong.
func typedAddress(f *field) mail.Address {
	a, err := mail.ParseAddress(syntax.BareAddress(f.Value))
	if err != nil || a.Domain == "" {
		f.Problem = "This is not one mail address. Write it like " + f.Example + "."
	}
	return a
}

// queue is only for administrators, who could also give themselves an Account to send with. They choose neither the sender
// nor the text, and the message enters at the console's own node, so the session needs no further signature.
func (m *testMessage) queue(r *request, to mail.Address) (nextPage string) {
	id, err := r.cfg.SendTest(r.Context(), to)
	if err != nil {
		m.Problem = r.cfg.Node + " has not accepted the message: " + err.Error() + "."
		return ""
	}
	r.cfg.Logger.Info("console_test_message", zap.Stringer("who", r.who), zap.Stringer("id", id))
	return link("/provider/test", "queued", id.String())
}

func (m *testMessage) sendThroughConnector(r *request, from, to mail.Address) {
	resp, err := probev1.NewProbeServiceClient(r.conn).TestConnector(r.Context(),
		&probev1.TestConnectorRequest{Connector: m.Connector.Value, Address: to.String(), Sender: from.String()})
	if err != nil {
		m.Problem = "The connector could not be tested: " + status.Convert(err).Message()
		return
	}
	r.cfg.Logger.Info("console_test_message", zap.Stringer("who", r.who), zap.String("id", resp.GetId()))
	m.Result = &connectorResult{Accepted: resp.GetAccepted(), Dialogue: view.DialogueLines(resp.GetLines()), Story: storyAddress(resp.GetId())}
	m.Result.Verdict, m.Result.Notes = view.ConnectorVerdict(resp)
}
