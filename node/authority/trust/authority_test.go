package trust

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

func TestInterruptedAuthorityIsCompleted(t *testing.T) {
	for _, blocked := range []string{AuthorityKey, AuthorityCert, stagedCert} {
		dir := t.TempDir()
		obstacle := filepath.Join(dir, blocked+safefile.Suffix)
		if err := os.MkdirAll(filepath.Join(obstacle, "file"), 0o700); err != nil {
			t.Fatal(err)
		}
		_, _ = OpenAuthority(dir, "example", time.Now()) // it gets as far as the obstacle
		removed := os.RemoveAll(obstacle)
		if _, err := OpenAuthority(dir, "example", time.Now()); errors.Join(removed, err) != nil {
			t.Errorf("after a failed write of %s: %v", blocked, errors.Join(removed, err))
		}
	}

	dir := t.TempDir()
	first, err := OpenAuthority(dir, "example", time.Now())
	if err = errors.Join(err, os.Rename(filepath.Join(dir, AuthorityCert), filepath.Join(dir, stagedCert))); err != nil {
		t.Fatal(err)
	}
	if again, err := OpenAuthority(dir, "example", time.Now()); err != nil || !again.Certificate().Equal(first.Certificate()) {
		t.Errorf("after a crash before the last step: got another authority, or %v", err)
	}
}
