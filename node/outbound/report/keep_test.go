package report

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
)

// limited may send one report.
func limited(t *testing.T) *Writer {
	r := newWriter(testnode.New(t))
	conf := organization(t, "{reports: {total: 1}}")
	r.Directory = func() *directory.Configuration { return conf }
	r.Postmaster = func(*directory.Configuration) (mail.Address, bool) {
		return target(t, "ada@example.test").Address, true
	}
	return r
}

func bounce(t *testing.T, r *Writer, env *mail.Envelope, to string) error {
	outcomes := []mail.Outcome{mail.Fail(mail.StatusUnknownUser, "no such user")}
	all, err := r.Report(dsn.Failure, env, []mail.Target{target(t, to)}, outcomes, testnode.Content("Subject: x\r\n\r\n"))
	discard(all)
	return err
}

func TestBadmailIsWrittenOnceAndNamesEveryRecipient(t *testing.T) {
	const recipients = 20
	r := limited(t)
	env := &mail.Envelope{ID: mail.ID{1}, From: target(t, "app@example.org").Address}
	fail := func(to string) {
		if err := bounce(t, r, env, to); err != nil {
			t.Error(err)
		}
	}
	fail("bounced@example.net")
	fail("first@example.net")
	path := filepath.Join(r.Badmail, env.ID.String()+".eml")
	if err := os.Link(path, path+".first"); err != nil { // or a new file could get the same inode
		t.Fatal(err)
	}
	var all sync.WaitGroup
	for i := range recipients - 1 {
		all.Go(func() { fail(fmt.Sprintf("x@d%d.test", i)) })
	}
	all.Wait()
	if _, entry, err := badmail.Since(t.Context(), r.Badmail, time.Time{}); len(entry.Recipients) != recipients {
		t.Errorf("the record names %d of %d recipients: %v", len(entry.Recipients), recipients, err)
	}
	first, _ := os.Stat(path + ".first")
	if last, err := os.Stat(path); !os.SameFile(first, last) {
		t.Errorf("the message was written again: %v", err)
	}
}

func TestSuppressedBounceIsKeptInOnePlace(t *testing.T) {
	sender := target(t, "app@example.org").Address
	for name, c := range map[string]struct {
		from    mail.Address
		kept    bool
		err     error
		badmail int // of two messages, of which the second has no report
	}{
		"kept as failed mail": {sender, true, nil, 0},
		"not kept":            {sender, false, nil, 1},
		"the disk fails":      {sender, false, os.ErrPermission, 0},
		"no sender":           {mail.Address{}, true, nil, 1},
		"no sender, not kept": {mail.Address{}, false, nil, 2},
	} {
		r := limited(t)
		var told []bool
		r.KeepFailed = func(_ *mail.Envelope, _ []mail.Target, _ []mail.Outcome, _ mail.Content, suppressed bool) (bool, error) {
			told = append(told, suppressed)
			return c.kept, c.err
		}
		for n := range byte(2) {
			if err := bounce(t, r, &mail.Envelope{ID: mail.ID{1, n}, From: c.from}, "x@example.net"); !errors.Is(err, c.err) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if files, _ := os.ReadDir(r.Badmail); len(files) != 2*c.badmail || !slices.Equal(told, []bool{false, true}) {
			t.Errorf("%s: badmail has %d files, want %d; suppressed: %v", name, len(files), 2*c.badmail, told)
		}
	}
}
