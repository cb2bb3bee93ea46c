package operator

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	failedmail "github.com/postroad/postroad/node/outbound/failed"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/spool"
)

type failedContent string

func (c failedContent) Open() (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(string(c))), nil
}
func (c failedContent) Size() int64 { return int64(len(c)) }

// withFailedMail has three messages that failed for a@far.test and b@far.test, but not for ok@far.test.
func withFailedMail(t *testing.T) (p *Operator, ids []string) {
	p = newOperator(t)
	for n := range byte(3) {
		content := failedContent(fmt.Sprintf("Subject: scan %d\r\n\r\npages\r\n", n))
		long := time.Now().Add(-100 * time.Hour)
		env := &mail.Envelope{ID: mail.ID{1, n}, Origin: mail.ID{1, n}, MessageID: fmt.Sprint(n, "@id.test"), Size: content.Size(), Created: long,
			From: mail.Address{Local: "scan", Domain: "mfp3.local"}, Trusted: true, DeliverBy: mail.DeliverBy{Deadline: long, Return: true}}
		var targets []mail.Target
		for i, local := range []string{"a", "b", "ok"} {
			a := mail.Address{Local: local, Domain: "far.test"}
			env.Recipients = append(env.Recipients, mail.Recipient{Address: a})
			targets = append(targets, mail.Target{Address: a, Recipient: i, Destination: mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: a.Domain}})
		}
		outcomes := []mail.Outcome{mail.Fail(mail.StatusUnknownUser, "unknown"), mail.Fail(mail.StatusExpired, "too late")}
		if _, err := p.stages.Failed.Keep(&failedmail.Message{Envelope: env, Targets: targets[:2], Outcomes: outcomes}, content); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, env.ID.String())
	}
	return p, ids
}

// failedRows lists the queue "failed" in pages of one message.
func failedRows(t *testing.T, p *Operator, filter string) string {
	t.Helper()
	var rows []string
	for req := (&queuev1.MessagesRequest{Queue: mail.QueueFailed, Filter: filter, Limit: 1}); ; {
		page, err := p.Messages(req)
		if err != nil || len(page.GetMessages()) > 1 {
			t.Fatal(page, err)
		}
		for _, m := range page.GetMessages() {
			rows = append(rows, m.GetMessageId()[:1]+":"+strings.ReplaceAll(strings.Join(m.GetRecipients(), ""), "@far.test", ""))
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
			return strings.Join(rows, " ")
		}
	}
}

func TestFailedMailIsListed(t *testing.T) {
	p, _ := withFailedMail(t)
	for filter, want := range map[string]string{
		"": "0:ab 1:ab 2:ab", "error ~ 4.4.7*": "0:b 1:b 2:b", `header.Subject = "scan 1" and recipient = a@far.test`: "1:a", "age < 1h": "",
	} {
		if got := failedRows(t, p, filter); got != want {
			t.Errorf("%q lists %q, want %q", filter, got, want)
		}
	}
}

func TestActOnFailedMail(t *testing.T) {
	const resend, remove, all = queuev1.Action_ACTION_RESEND, queuev1.Action_ACTION_DELETE, "0:ab 1:ab 2:ab"
	failed := []string{mail.QueueFailed}
	id := mail.ID{1, 1}.String()
	for name, c := range map[string]struct {
		req             *queuev1.ActRequest
		counted, queued int64
		left            string
		unknown         []string
	}{
		"dry run":          {&queuev1.ActRequest{Action: resend, Queues: failed, DryRun: true}, 3, 0, all, nil},
		"all":              {&queuev1.ActRequest{Action: resend, Queues: failed}, 3, 3, "", nil},
		"by ID":            {&queuev1.ActRequest{Action: resend, Messages: []string{id, id}}, 1, 1, "0:ab 2:ab", nil},
		"by Message-ID":    {&queuev1.ActRequest{Action: resend, Messages: []string{id, "<2@id.test>", "<9@id.test>"}}, 2, 2, "0:ab", []string{"<9@id.test>"}},
		"one recipient":    {&queuev1.ActRequest{Action: resend, Filter: "recipient = a@far.test"}, 3, 3, "0:b 1:b 2:b", nil},
		"delete all":       {&queuev1.ActRequest{Action: remove, Queues: failed}, 3, 0, "", nil},
		"delete by ID":     {&queuev1.ActRequest{Action: remove, Messages: []string{id}}, 1, 0, "0:ab 2:ab", nil},
		"delete by filter": {&queuev1.ActRequest{Action: remove, Filter: "size > 0"}, 0, 0, all, nil},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := withFailedMail(t)
			c.req.OnMessages = true
			c.req.Reason = "why"
			res, err := p.Act(context.Background(), c.req, "ada")
			if err != nil || res.GetError() != "" || res.GetMessages() != c.counted || !slices.Equal(res.GetUnknown(), c.unknown) {
				t.Errorf("%v, %v", res, err)
			}
			if left, queued := failedRows(t, p, ""), p.stages.Spool.Stats().Messages; left != c.left || queued != c.queued {
				t.Errorf("%q is left and %d messages are queued, want %q and %d", left, queued, c.left, c.queued)
			}
		})
	}
}

func TestResentMailBeginsAnew(t *testing.T) {
	p, ids := withFailedMail(t)
	if _, err := p.Act(context.Background(), &queuev1.ActRequest{Action: queuev1.Action_ACTION_RESEND, Messages: ids[:1]}, "ada"); err != nil {
		t.Fatal(err)
	}
	waiting, err := p.stages.Spool.Submitted(spool.ID{}, 2)
	if err != nil || len(waiting) != 1 {
		t.Fatal(waiting, err)
	}
	st, _ := p.stages.Spool.Load(waiting[0])
	e, err := codec.DecodeEnvelope(st.Envelope)
	if err != nil {
		t.Fatal(err)
	}
	// Resolved keeps the journal from recording the same recipients a second time.
	if e.Origin.String() != ids[0] || e.ID == e.Origin || !e.Created.Equal(e.Received) || !e.DeliverBy.IsZero() || len(e.Recipients) != 2 || !e.Resolved || !e.Trusted {
		t.Errorf("%+v", e)
	}
}
