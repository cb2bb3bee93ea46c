package verify

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
)

func TestWithdrawalThatLocksOutIsRefused(t *testing.T) {
	type certs = []*trustv1.Certificate
	byRoot := &trustv1.Withdrawal{Key: "old"}
	oldRoot := &trustv1.Certificate{Role: RoleRoot, Key: "old", Withdrawal: byRoot}
	newRoot := &trustv1.Certificate{Role: RoleRoot, Key: "new"}
	node := &trustv1.Certificate{Role: "server", Name: "oslo-1", Key: "o", InUse: true, Withdrawal: byRoot}
	unused := &trustv1.Certificate{Role: "server", Name: "oslo-1", Key: "u", Withdrawal: byRoot}
	ada := &trustv1.Certificate{Role: "admin", Name: "ada", Key: "a", Withdrawal: byRoot}
	silent := map[string]string{"rome-1": "no answer"}
	for name, c := range map[string]struct {
		Withdrawal
		refusal, forced string
	}{
		"the only root":           {Withdrawal{Lost: certs{oldRoot}}, "only root", "only root"},
		"the issuer":              {Withdrawal{Lost: certs{{Role: RoleIssuer, InUse: true}}}, "ca issuer", "ca issuer"},
		"the caller":              {Withdrawal{Caller: true}, "you are using", "you are using"},
		"one of two members":      {Withdrawal{Members: 2, MembersLost: 1}, "1 of the 2", "1 of the 2"},
		"one of three members":    {Withdrawal{Members: 3, MembersLost: 1}, "", ""},
		"the asked node":          {Withdrawal{Node: "oslo-1"}, "--endpoint", ""},
		"a root with a node":      {Withdrawal{Lost: certs{oldRoot, node}, Kept: certs{newRoot}}, "server/oslo-1", ""},
		"the asked node's root":   {Withdrawal{Lost: certs{oldRoot, node}, Kept: certs{newRoot}, Node: "oslo-1"}, "server/oslo-1", "server/oslo-1"},
		"a root with a person":    {Withdrawal{Lost: certs{oldRoot, ada}, Kept: certs{newRoot}}, "admin/ada", ""},
		"a root that is left":     {Withdrawal{Lost: certs{oldRoot, unused, ada}, Kept: certs{newRoot, {Role: "admin", Name: "ada"}}}, "", ""},
		"a root, a silent node":   {Withdrawal{Lost: certs{oldRoot}, Kept: certs{newRoot}, Silent: silent}, "rome-1", ""},
		"a person, a silent node": {Withdrawal{Lost: certs{ada}, Silent: silent}, "", ""},
	} {
		for force, want := range map[bool]string{false: c.refusal, true: c.forced} {
			if err := c.Refusal(force); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s, force %v: got %v, want %q", name, force, err, want)
			}
		}
	}
}

func TestTargetsOfAWithdrawal(t *testing.T) {
	list := &trustv1.ListResponse{Missing: map[string]string{"rome-1": "no answer"}, Certificates: []*trustv1.Certificate{
		{Role: RoleIssuer, Name: "paris-1", Key: "aaaaaaaa01"},
		{Role: "server", Name: "paris-1", Key: "aaaaaaaa02"},
		{Role: "member", Name: "paris-1", Key: "bbbbbbbb01"},
		{Role: "server", Name: "mail", Key: "c"},
		{Role: "admin", Name: "mail", Key: "d"},
		{Role: "admin", Name: "Ada", Key: "e"},
		{Role: "viewer", Name: "Ada", Key: "f"},
	}}
	for text, want := range map[string]string{
		"PARIS-1":        "server/paris-1",
		"member/paris-1": "member/paris-1",
		"issuer/paris-1": "aaaaaaaa01",
		"rome-1":         "server/rome-1",
		"ada":            "admin/Ada viewer/Ada",
		"Viewer/ada":     "viewer/Ada",
		"admin/unlisted": "admin/unlisted",
		"BBBBBBBB":       "bbbbbbbb01",
		"bbbb":           "no certificate is known",
		"admin/x.crt":    "no certificate is known",
		"":               "no certificate is known",
		"aaaaaaaa":       "ambiguous",
		"mail":           "ambiguous",
	} {
		targets, err := Targets(list, text)
		var got []string
		for _, w := range targets {
			got = append(got, cmp.Or(w.GetKey(), w.GetRole()+"/"+w.GetName()))
		}
		if err == nil && strings.Join(got, " ") != want || err != nil && !strings.Contains(err.Error(), " "+want) {
			t.Errorf("%q: got %v, %v; want %s", text, got, err, want)
		}
	}
}
