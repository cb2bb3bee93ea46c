package local

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestTakenOverIsNotStoredTwice(t *testing.T) {
	root := t.TempDir()
	box := filepath.Join(root, "u@x.example")
	var a *Store
	for i, step := range []struct {
		what           string
		origin         byte
		taken, restart bool
		stored         int
	}{
		{"the first", 1, false, true, 1},
		{"found in cur", 1, true, true, 0},
		{"after the listing", 2, false, false, 1},
		{"known without another listing", 2, true, false, 0},
		{"no double", 3, true, false, 1},
		{"the owner's comes second", 3, false, false, 0},
		{"ordinary mail is not looked for", 1, false, true, 1},
	} {
		if step.restart {
			a = New(Options{Hostname: "me.example", MaildirRoot: root})
		}
		m := message("Subject: x\r\n\r\n", "u@x.example")
		e := m.Envelope
		e.Origin = mail.NewID(time.UnixMilli(7), [10]byte{step.origin})
		e.Created = time.Unix(int64(i), 0)
		e.TakenOver = step.taken
		results := send(t, a, maildirs(), m)
		expect(t, results, map[string]string{"u@x.example": "delivered 2.1.5"})
		names := files(t, filepath.Join(box, "new"))
		if len(names) != step.stored {
			t.Errorf("%s: new has %q", step.what, names)
		}
		for _, name := range names {
			if err := os.Rename(filepath.Join(box, "new", name), filepath.Join(box, "cur", name+":2,S")); err != nil {
				t.Fatal(err)
			}
		}
	}
}
