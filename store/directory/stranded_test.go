package directory_test

import (
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestStranded(t *testing.T) {
	const (
		ada     = "kind: Recipient\nname: ada\nspec: {addresses: [ada@example.test, a@example.test], mailbox: {homeServer: plain}}\n"
		carl    = "kind: Recipient\nname: carl\nspec: {addresses: [carl@example.test, c@example.test], mailbox: {homeServer: dovecot}}\n"
		plain   = "kind: Server\nname: plain\nspec: {routingGroup: g, fqdn: plain.test}\n"
		dovecot = "kind: Server\nname: dovecot\nspec: {routingGroup: g, fqdn: dovecot.test, localDelivery: {lmtp: {address: 'unix:/run/lmtp'}}}\n"
	)
	objects := func(yaml string) []*directoryv1.Object {
		objs, err := document.DecodeYAML(strings.NewReader(yaml), "test")
		if err != nil {
			t.Fatal(err)
		}
		return objs
	}
	servers := objects(plain + "---\n" + dovecot)
	for name, c := range map[string]struct {
		before, old, new string
		want             []string
	}{
		"nothing":                       {before: ada},
		"new":                           {},
		"a maildir keeps its place":     {before: ada, old: "ada@example.test, a@example.test", new: "a@example.test, ada@example.test"},
		"another address behind LMTP":   {before: carl, old: "[carl@", new: "[karl@", want: []string{"Recipient/carl: addresses: the store at unix:/run/lmtp gets mail by the first address, which is another one; tell it that both are one mailbox, or the mail goes to a new one"}},
		"one more address behind LMTP":  {before: carl, old: ", c@", new: ", x@example.test, c@"},
		"only written otherwise":        {before: carl, old: "[carl@example.test", new: "['SMTP:Carl@Example.test'"},
		"another home":                  {before: ada, old: "plain", new: "dovecot", want: []string{"Recipient/ada: mailbox.homeServer: mail will go to the mailbox on dovecot; what is in the one on plain stays there, so bring it along"}},
		"no mailbox any more":           {before: ada, old: "mailbox: {homeServer: plain}", new: "group: {members: []}"},
		"two that leave one home":       {before: ada + "---\n" + strings.ReplaceAll(ada, "ada", "eve"), old: "plain", new: "dovecot", want: []string{"Recipient/ada: mailbox.homeServer: mail will go to the mailbox on dovecot; what is in the one on plain stays there, so bring it along (the same holds for 1 more)"}},
		"another store":                 {before: plain, old: "fqdn", new: "localDelivery: {maildir: {root: /mail}}, fqdn", want: []string{"Server/plain: localDelivery: mail of its mailboxes will go to the maildirs in /mail once you restart the node; what is in the maildirs in its data folder stays there, so bring it along"}},
		"LMTP comes with the new names": {before: plain + "---\n" + ada, old: "fqdn: plain.test", new: "fqdn: plain.test, localDelivery: {lmtp: {address: 'a:24'}}", want: []string{"Server/plain: localDelivery: mail of its mailboxes will go to the store at a:24; what is in the maildirs in its data folder stays there, so bring it along"}},
	} {
		var changes []directory.Change
		if c.before == "" {
			changes = []directory.Change{{After: objects(ada)[0]}}
		} else {
			before := objects(c.before)
			after := objects(strings.ReplaceAll(c.before, c.old, c.new))
			for i := range before {
				changes = append(changes, directory.Change{Before: before[i], After: after[i]})
			}
		}
		var got []string
		for _, p := range directory.Stranded(changes, func(name string) *directoryv1.Server {
			i := slices.IndexFunc(servers, func(o *directoryv1.Object) bool { return o.GetMetadata().GetName() == name })
			return servers[i].GetServer()
		}) {
			got = append(got, p.Error())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s:\n%s\nwant\n%s", name, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
		}
	}
}
