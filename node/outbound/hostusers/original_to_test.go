package hostusers

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestOriginalRecipient(t *testing.T) {
	for line, want := range map[string]string{
		"RCPT TO:<ada@h>":                              "ada@h",
		"RCPT TO:<ada@h> XORIGINALTO=sales+2Bx@h":      "sales+x@h",
		"RCPT TO:<ada@h> XORIGINALTO=a@h+0ABcc:+20b@h": "ada@h",
		`RCPT TO:<"ada+> XORIGINALTO=boss@h "@h>`:      "ada@h",
	} {
		r := recipient{address: mail.Address{Local: "ada", Domain: "h"}, originalTo: originalTo(line)}
		if got := r.header(allLines()[1:], "pat@h"); got != "Return-Path: <pat@h>\nX-Original-To: "+want+"\nDelivered-To: ada@h\n" {
			t.Errorf("%s: got %q, want %s", line, got, want)
		}
		if env := r.environment("pat@h"); !slices.Contains(env, "ORIGINAL_RECIPIENT="+want) {
			t.Errorf("%s: got %q, want %s", line, env, want)
		}
	}
}
