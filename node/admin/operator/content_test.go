package operator

import (
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/spool"
)

func TestContentOfQuarantinedMail(t *testing.T) {
	const text = "Subject: x\r\n\r\nbody\r\n"
	op := newOperator(t)
	id := mail.ID{1}
	if _, err := op.Content(id); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a message that is not here: %v", err)
	}
	sp := op.stages.Spool
	body := sp.NewBody()
	_, err := io.WriteString(body, text)
	if err = errors.Join(err, sp.Accept(spool.Incoming{ID: spool.ID(id), Envelope: []byte("damaged"), Body: body}), sp.SetAside(spool.ID(id), nil)); err != nil {
		t.Fatal(err)
	}
	content, err := op.Content(id)
	if err != nil {
		t.Fatal(err)
	}
	defer content.Close()
	if got, err := io.ReadAll(content); err != nil || string(got) != text {
		t.Errorf("%q, %v", got, err)
	}
}
