package submit_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
)

func TestAdopt(t *testing.T) {
	d := newDesk(t)
	created := noon.Add(-time.Hour)
	e := &mail.Envelope{ID: mail.ID{1}, Origin: mail.ID{2}, Created: created, Returns: 3, Visited: []mail.GUID{{5}, {6}}}
	in, err := d.Adopt(e, "mail.example.test", "by order of (\u00e9);\r\nX: y", strings.NewReader(trace))
	if err != nil {
		t.Fatal(err)
	}
	if err := d.spool.Accept(in); err != nil {
		t.Fatal(err)
	}
	want := "Received: by mail.example.test id " + idText + "\r\n\t(by order of ______X: y);\r\n\tSun, 01 Mar 2026 12:00:00 +0000\r\n" + trace
	if got := d.body(t, e.ID); got != want {
		t.Errorf("content %q", got)
	}
	if e, err = codec.DecodeEnvelope(in.Envelope); err != nil || e.Size != int64(len(want)) || e.Returns != 0 {
		t.Fatalf("%+v, %v", e, err)
	}
	p, err := codec.DecodePassport(codec.EncodePassport(codec.PassportOf(e)))
	if err != nil || !p.TakenOver || p.Origin != (mail.ID{2}) || !p.Created.Equal(created) || !slices.Equal(p.Visited, []mail.GUID{{7}}) {
		t.Errorf("it travels with %+v, %v", p, err)
	}
	if _, err := d.Adopt(e, "h", "", iotest.ErrReader(io.ErrUnexpectedEOF)); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("content that breaks off: %v", err)
	}
}
