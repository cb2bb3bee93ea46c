package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// A process that dies while it exports leaves nothing that looks like a message, and what it
// left is in nobody's way.
func TestExportedWholeOrNotAtAll(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.eml")
	if err := os.WriteFile(path+".part", []byte("half of a message of an earlier attempt"), 0o600); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("the body is broken")
	for _, want := range []error{broken, nil} {
		err := writeWhole(path, func(w io.Writer) error {
			if _, err := io.WriteString(w, "whole"); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("it is there before it is whole: %v", err)
			}
			return want
		})
		if !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
	}
	if b, err := os.ReadFile(path); err != nil || string(b) != "whole" {
		t.Errorf("%q, %v", b, err)
	}
	if names, err := os.ReadDir(filepath.Dir(path)); err != nil || len(names) != 1 {
		t.Errorf("%v, %v", names, err)
	}
	if err := writeWhole(path, func(io.Writer) error { return nil }); err == nil {
		t.Error("a file that is there was replaced")
	}
}

func TestExportedFileKeepsAFreeze(t *testing.T) {
	data, files := t.TempDir(), t.TempDir()
	s, err := spool.Open(filepath.Join(data, "spool"), spool.Options{})
	if err != nil {
		t.Fatal(err)
	}
	e := &mail.Envelope{ID: mail.ID{1}, Origin: mail.ID{9}, Recipients: []mail.Recipient{{Address: mail.Address{Local: "b", Domain: "x.test"}}}}
	control := `{"early": {"` + e.ID.String() + `": {"note": {"by": "ada", "at": 1}}}}`
	err = errors.Join(s.Accept(spool.Incoming{ID: spool.ID(e.ID), Body: s.NewBody(), Envelope: codec.EncodeEnvelope(e)}), s.SetControl([]byte(control)), s.Close())
	if err != nil {
		t.Fatal(err)
	}
	if out, err := runSpool("export", "--data", data, "--to", files); err != nil || !strings.Contains(out, "1 message will be on hold") {
		t.Errorf("%q, %v", out, err)
	}
	file, err := os.ReadFile(filepath.Join(files, e.ID.String()+".eml"))
	if err != nil {
		t.Fatal(err)
	}
	if l, err := pickup.Read(bytes.NewReader(file)); err != nil || l.Envelope.Quarantine != "before its export, frozen by ada" {
		t.Errorf("%+v, %v", l, err)
	}
}
