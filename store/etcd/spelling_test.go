package etcd

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestSpelling(t *testing.T) {
	d := newDirectory(t)
	apply(t, d, loadThreeSites(t)...)
	apply(t, d, mailbox("Zoë.M", "paris-1", "zoe@example.test"), mailbox("ODA", "paris-1", "oda2@example.test"))
	for typed, want := range map[string]string{"zOË.m": "Zoë.M", "ALICE": "alice", "ali": "", "alice2": "", "Oda": "", "": ""} {
		if got := d.Spelling(t.Context(), directory.KindRecipient, typed); got != want {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}
	if err := applyError(t, d, group("team", "Alice")); !strings.Contains(err.Error(), "the Recipient is called alice") {
		t.Error(err)
	}
}
