package console

import (
	"net/http"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
)

// testMessage is the data of the page that sends a test message.
type testMessage struct {
	To      field
	Problem string
	// Story leads to the message that was just queued.
	Story string
}

func newTestMessage(typed string) (*testMessage, *content) {
	m := &testMessage{To: field{Name: "to", Label: "Send it to", Required: true, Value: typed, Example: "you@example.net",
		Help: "The address decides which connector the message takes. Choose a mailbox outside your domains, because some providers refuse only such mail."}}
	return m, &content{title: "Send a test message", template: "provider_trial", data: m}
}

func testMessagePage(r *request) (*content, error) {
	m, c := newTestMessage("")
	if id := r.Form.Get("queued"); id != "" {
		m.Story = storyAddress(id)
	}
	return c, nil
}

// sendTestMessage is only for administrators, who could also give themselves an Account to send with. They choose neither the sender
// nor the text, and the message enters at the console's own node, so the session needs no further signature.
func sendTestMessage(r *request) (*content, error) {
	typed := tidy(r.PostForm.Get("to"))
	m, c := newTestMessage(typed)
	to, err := mail.ParseAddress(syntax.BareAddress(typed))
	if err != nil || to.Domain == "" {
		m.To.Problem = "This is not one mail address. Write it like you@example.net."
		c.status = http.StatusBadRequest
		return c, nil
	}
	id, err := r.cfg.SendTest(r.Context(), to)
	if err != nil {
		m.Problem = r.cfg.Node + " has not accepted the message: " + err.Error() + "."
		c.status = http.StatusConflict
		return c, nil
	}
	r.cfg.Logger.Info("console_test_message", zap.Stringer("who", r.who), zap.Stringer("id", id))
	return &content{redirect: link("/provider/test", "queued", id.String())}, nil
}
